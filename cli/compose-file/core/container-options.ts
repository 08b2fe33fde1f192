import {
  containerOption,
  optionLabel,
} from "../../../src/model/service/options/container-options.ts";
import { type DeviceRequest, gpuText } from "../../../src/model/service/options/devices.ts";
import { composeError, quoted } from "./errors.ts";
import type { ComposeFile, ComposeService, DeviceSettings } from "./model.ts";

/**
 * Keys for options that the API of services does not have. They become labels for swarmd
 * (src/model/service/options/container-options.ts).
 */

/**
 * A namespace of another container or service. Only containers on one host can share one, so stacks
 * do not support it.
 */
const SHARED_NAMESPACE = /^(?:container|service):/;

export function isSharedNamespace(value: unknown): boolean {
  return typeof value === "string" && SHARED_NAMESPACE.test(value);
}

/**
 * Returns the option in the form of `docker run`. Older files have a colon between name and value.
 */
function securityOption(said: string): string {
  return said.includes("=") ? said : said.replace(":", "=");
}

/** Whether nodes can apply a security option. They do not have the files of seccomp profiles. */
export function isSecurityOption(said: unknown): boolean {
  return typeof said === "string" && isValidOption("security-opt", securityOption(said));
}

function isValidOption(name: string, value: string): boolean {
  return containerOption(name)?.read(value) !== null;
}

const GPU = "gpu";
const ALL = -1;

function deviceRequest(said: DeviceSettings, key: string): DeviceRequest {
  const { driver = "", count, device_ids: ids = [], capabilities = [], options = {} } = said;
  if (count !== undefined && ids.length > 0) {
    throw composeError(`${key}: count and device_ids are mutually exclusive`);
  }
  if (count === 0) throw composeError(`${key}: count must be all, or 1 or more`);
  return {
    Driver: driver,
    Count: ids.length > 0 ? 0 : (count ?? ALL),
    DeviceIDs: ids,
    Capabilities: [capabilities],
    Options: options,
  };
}

function requestsOf({ gpus = [], deploy }: ComposeService): DeviceRequest[] {
  const key = "deploy.resources.reservations.devices";
  const reserved = deploy?.resources?.reservations?.devices ?? [];
  for (const { capabilities = [] } of reserved) {
    if (!capabilities.includes(GPU)) throw composeError(`${key}: capabilities must include gpu`);
  }
  return [
    ...gpus.map(said => deviceRequest(said, "gpus")),
    ...reserved.map(said => deviceRequest(said, key)),
  ];
}

/** Throws if a value is invalid. */
export function optionLabels(service: ComposeService): Readonly<Record<string, string>> {
  const { devices = [], shm_size = "", ipc = "", pid = "" } = service;
  const { cgroup_parent = "", runtime = "" } = service;
  const security = (service.security_opt ?? []).filter(isSecurityOption);
  const values = [
    ["devices", "device", [...new Set(devices)].join(",")],
    ["gpus", "gpus", requestsOf(service).map(gpuText).join(";")],
    ["privileged", "privileged", service.privileged === true ? "true" : ""],
    ["shm_size", "shm-size", shm_size],
    ["ipc", "ipc", isSharedNamespace(ipc) ? "" : ipc],
    ["pid", "pid", isSharedNamespace(pid) ? "" : pid],
    ["cgroup_parent", "cgroup-parent", cgroup_parent],
    ["runtime", "runtime", runtime],
    ["tmpfs", "tmpfs", [...new Set(service.tmpfs)].join(";")],
    ["security_opt", "security-opt", security.map(securityOption).join(";")],
  ] as const;
  const said = values.filter(([, , value]) => value !== "");
  for (const [key, name, value] of said) {
    const option = containerOption(name);
    if (option?.read(value) !== null) continue;
    throw composeError(`invalid ${key} ${quoted(value)}: it must be ${option.allowed}`);
  }
  return Object.fromEntries(said.map(([, name, value]) => [optionLabel(name), value]));
}

/** Values that give containers power over their hosts, if the cluster allows this. */
const HOST_ACCESS: Readonly<Record<string, unknown>> = {
  privileged: true,
  ipc: "host",
  pid: "host",
};

/**
 * Removes the options that give containers power over their hosts. Swarm mode ignores them too.
 * `left` has the removed options by service.
 */
export function withoutHostAccess(file: ComposeFile): {
  readonly file: ComposeFile;
  readonly left: ReadonlyMap<string, readonly string[]>;
} {
  const left = new Map<string, readonly string[]>();
  const services = Object.entries(file.services).map(([name, service]) => {
    const keys = Object.keys(HOST_ACCESS).filter(key => service[key] === HOST_ACCESS[key]);
    if (keys.length > 0) left.set(name, keys);
    const kept = Object.entries(service).filter(([key]) => !keys.includes(key));
    return [name, Object.fromEntries(kept)] as const;
  });
  return { file: { ...file, services: Object.fromEntries(services) }, left };
}
