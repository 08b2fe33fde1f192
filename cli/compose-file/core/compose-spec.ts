import { ifValid } from "../../../src/base/errors.ts";
import { parsePortRange } from "../../../src/model/service/port-spec.ts";
import { parseSize } from "../../../src/model/text/quantities.ts";
import { checkDependsOn } from "./depends-on.ts";
import { withDeployedSettings } from "./deployed-settings.ts";
import { changed, type Dict, dictOf, eachOf, isDict, textOf, without } from "./dict.ts";
import type { Faults } from "./faults.ts";
import { SECTION_SHAPES, SERVICE_SHAPE } from "./shapes.ts";
import { withValueTypes } from "./value-types.ts";

/**
 * Version 3 of the format lacks many forms of the Compose Specification, which `docker compose
 * config` prints: conditions in `depends_on`, numbers as text, devices as mappings. This function
 * converts them, and leaves out keys without an effect in a stack, which properties.ts names. All
 * other values stay, and are checked later.
 */
export interface ComposeSpecDeps {
  readonly warn: (line: string) => void;
  /** Whether the file does not exist. Files of an env_file can be optional. */
  readonly isMissing: (path: string) => boolean;
  readonly faults: Faults;
}

export function withoutNewerForms(file: Dict, deps: ComposeSpecDeps): Dict {
  const { name, ...rest } = without(file, ["models"]);
  const named = name === undefined || typeof name === "string" ? rest : file;
  const converted = {
    ...named,
    ...changed(file, "services", all =>
      eachOf(all, (service, key) =>
        isDict(service) ? serviceOf(service, { ...deps, key }) : service,
      ),
    ),
    ...changed(file, "networks", all => eachOf(all, network)),
  };
  const sections = Object.entries({ services: SERVICE_SHAPE, ...SECTION_SHAPES }).map(
    ([section, shape]) =>
      changed(converted, section, all => eachOf(all, item => withValueTypes(shape, item))),
  );
  return Object.assign(converted, ...sections) as Dict;
}

type Convert = (value: unknown, deps: ComposeSpecDeps & { readonly key: string }) => unknown;

const CONVERTED: Readonly<Record<string, Convert>> = {
  depends_on: dependencies,
  deploy: withResources,
  devices: value => eachOf(value, device),
  env_file: envFiles,
  gpus: value => (value === "all" ? [{ count: ALL }] : withCounts(value)),
  networks: value => eachOf(value, item => (isDict(item) ? without(item, OF_ATTACHMENTS) : item)),
  ports: value => (Array.isArray(value) ? value.flatMap(port) : value),
  secrets: fileModes,
  configs: fileModes,
  shm_size: value => (typeof value === "number" ? textOf(value) : value),
  volumes: value =>
    eachOf(value, mount =>
      isDict(mount) ? { ...mount, ...changed(mount, "tmpfs", tmpfs) } : mount,
    ),
};
/** `docker compose config` prints these keys for each service, even without a value. */
const NULLABLE = ["command", "entrypoint"];

/**
 * Keys that tell `docker compose` how to work on one machine, and options of containers that
 * services do not have. Deployments warn of them.
 */
const WITHOUT_EFFECT = [
  ...["annotations", "attach", "blkio_config", "cgroup", "cpu_count", "cpu_percent", "cpu_period"],
  ...["cpu_rt_period", "cpu_rt_runtime", "cpu_shares", "cpuset", "develop", "device_cgroup_rules"],
  ...["models", "oom_kill_disable", "platform", "post_start", "pre_stop", "provider"],
  ...["pull_policy", "pull_refresh_after", "storage_opt", "umask", "use_api_socket", "uts"],
];
const OF_PORTS = ["app_protocol", "name"];
const OF_ATTACHMENTS = [
  "gw_priority",
  "interface_name",
  "link_local_ips",
  "priority",
  "use_service_name_alias",
];

function serviceOf(service: Dict, deps: ComposeSpecDeps & { readonly key: string }): Dict {
  const { key: name, faults } = deps;
  const { scale } = service;
  const { replicas = scale } = dictOf(service["deploy"]);
  if (scale !== undefined && scale !== replicas) {
    const message = `services.${name}: scale and deploy.replicas differ: use one of them`;
    faults.add(["services", name, "scale"], message);
  }
  const entries = Object.entries(without(withDeployedSettings(service), WITHOUT_EFFECT))
    .filter(([key, value]) => value !== null || !NULLABLE.includes(key))
    .map(([key, value]): [string, unknown] => {
      const convert = Object.hasOwn(CONVERTED, key) ? CONVERTED[key] : undefined;
      const path = ["services", name, key];
      return [key, faults.attempt(path, () => convert?.(value, deps) ?? value, [])];
    });
  return Object.fromEntries(entries);
}

function network(value: unknown): unknown {
  if (!isDict(value)) return value;
  const withoutOptions = (ipam: unknown): unknown =>
    isDict(ipam) ? without(ipam, ["options"]) : ipam;
  return { ...value, ...changed(value, "ipam", withoutOptions) };
}

/** The size may be a number of bytes, or a text such as "64m". */
function tmpfs(value: unknown): unknown {
  if (!isDict(value)) return value;
  const inBytes = (size: unknown): unknown => (isSize(size) ? parseSize(size) : size);
  return withMode({ ...value, ...changed(value, "size", inBytes) });
}

function isSize(value: unknown): value is string {
  return typeof value === "string" && ifValid(() => parseSize(value) >= 0) === true;
}

function dependencies(
  value: unknown,
  { warn, key }: { warn(line: string): void; key: string },
): unknown {
  if (!isDict(value)) return value;
  checkDependsOn(key, value);
  if (Object.values(value).some(dependency => dictOf(dependency)["restart"] === true)) {
    warn(
      `${key}: depends_on: restart has no effect, services are not restarted with their dependencies`,
    );
  }
  return Object.keys(value);
}

function envFiles(value: unknown, { isMissing }: ComposeSpecDeps): unknown {
  if (!Array.isArray(value)) return value;
  return value.flatMap((entry: unknown) => {
    if (!isDict(entry) || typeof entry["path"] !== "string") return [entry];
    return entry["required"] === false && isMissing(entry["path"]) ? [] : [entry["path"]];
  });
}

function fileModes(value: unknown): unknown {
  return Array.isArray(value) ? value.map(withMode) : value;
}

/** A mode in a text is octal. */
function withMode(value: unknown): unknown {
  if (!isDict(value)) return value;
  const { mode } = value;
  const isOctal = typeof mode === "string" && /^[0-7]+$/.test(mode);
  return isOctal ? { ...value, mode: Number.parseInt(mode, 8) } : value;
}

/** `published` may be a number or a range in a text. */
function port(value: unknown): unknown {
  if (!isDict(value)) return [value];
  const known = Object.entries(value).filter(([key]) => !OF_PORTS.includes(key));
  const { published } = value;
  const range = typeof published === "string" ? parsePortRange(published) : null;
  if (range === null) return [Object.fromEntries(known)];
  const [first, last] = range;
  return Array.from({ length: last - first + 1 }, (_, i) => ({
    ...Object.fromEntries(known),
    published: first + i,
  }));
}

function device(value: unknown): unknown {
  if (!isDict(value) || typeof value["source"] !== "string") return value;
  return [value["source"], value["target"], value["permissions"]]
    .filter(part => part !== undefined)
    .map(textOf)
    .join(":");
}

/** The number that `docker compose config` prints for all devices. */
const ALL = -1;

function withCounts(requests: unknown): unknown {
  if (!Array.isArray(requests)) return requests;
  return requests.map((request: unknown) => {
    const count = isDict(request) ? request["count"] : undefined;
    if (!isDict(request) || typeof count !== "string") return request;
    if (count === "all") return { ...request, count: ALL };
    return /^\d+$/.test(count) ? { ...request, count: Number(count) } : request;
  });
}

/** Processors may be a number, and a count of devices a text. */
function withResources(deploy: unknown): unknown {
  if (!isDict(deploy)) return deploy;
  const limits = (value: unknown): unknown =>
    isDict(value)
      ? {
          ...value,
          ...changed(value, "cpus", cpus => (typeof cpus === "number" ? textOf(cpus) : cpus)),
          ...changed(value, "devices", withCounts),
        }
      : value;
  return { ...deploy, ...changed(deploy, "resources", resources => eachOf(resources, limits)) };
}
