import { ifValid } from "../../../../src/base/errors.ts";
import { omitEmpty } from "../api-object.ts";
import { changed, type Dict, dictOf, eachOf, isDict, mapValues, textOf, without } from "../dict.ts";
import type { Faults } from "../faults.ts";
import { parsePortMappings } from "../ports.ts";
import { hosts } from "../value-types.ts";
import { parseVolume } from "../volume-spec.ts";

/**
 * Gives each key of a file one form, and makes its paths absolute, so that files from different
 * directories can be merged. Invalid values stay, and the loader reports them.
 */

/** Returns the absolute form of a path in the file. */
export type Absolute = (path: string) => string;

type Convert = (value: unknown, absolute: Absolute) => unknown;
type Converters = Readonly<Record<string, Convert>>;

function converted(value: unknown, converters: Converters, absolute: Absolute): unknown {
  if (!isDict(value)) return value;
  return mapValues(value, (item, key) =>
    Object.hasOwn(converters, key) && item !== null ? converters[key]?.(item, absolute) : item,
  );
}

function struct(converters: Converters): Convert {
  return (value, absolute) => converted(value, converters, absolute);
}

function each(convert: Convert): Convert {
  return (value, absolute) => eachOf(value, item => convert(item, absolute));
}

/** A string is short for a mapping with this key. */
function short(key: string, convert: Convert): Convert {
  return (value, absolute) =>
    convert(typeof value === "string" ? { [key]: value } : value, absolute);
}

/** A string is short for a list with one item. */
function list(convert: Convert = value => value): Convert {
  return (value, absolute) => each(convert)(typeof value === "string" ? [value] : value, absolute);
}

const path: Convert = (value, absolute) => (typeof value === "string" ? absolute(value) : value);

/** A repository, an image or a service. */
export function isRemoteContext(context: string): boolean {
  return /^(?:[a-z][a-z0-9+-]*:\/\/|git@|github\.com\/|service:)/.test(context);
}

const context: Convert = (value, absolute) =>
  typeof value === "string" && isRemoteContext(value) ? value : path(value, absolute);

/** NAME=VALUE items become a mapping. A name alone has the value null. */
function pairs(value: unknown): unknown {
  if (!Array.isArray(value)) {
    return eachOf(value, item => (typeof item === "object" ? item : textOf(item)));
  }
  if (value.some(item => typeof item === "object")) return value;
  const entries = value.map(item => {
    const [name = "", text = null] = textOf(item).split(/=(.*)/s);
    return [name, text] as const;
  });
  return Object.fromEntries(entries.filter(([name]) => name !== ""));
}

/** A list of names becomes a mapping. */
function names(entry: unknown): Convert {
  return value =>
    Array.isArray(value) && value.every(item => typeof item === "string")
      ? Object.fromEntries(value.map(name => [name, entry]))
      : value;
}

function port(value: unknown): readonly unknown[] {
  if (isDict(value)) {
    const { published = "" } = value;
    return [
      omitEmpty({ mode: "ingress", protocol: "tcp", ...value, published: textOf(published) }),
    ];
  }
  const mappings = ifValid(() => parsePortMappings(textOf(value)));
  if (mappings === null) return [value];
  return mappings.map(({ address, target, hostPort, protocol }) =>
    omitEmpty({ mode: "ingress", host_ip: address, target, published: hostPort, protocol }),
  );
}

function shortMount(text: string): Dict {
  const mount = parseVolume(text);
  if (mount.type !== "bind") return without(mount, ["bind"]);
  const selinux = /:.*[:,]([zZ])(?:,|$)/.exec(text)?.[1];
  return { ...mount, bind: omitEmpty({ ...mount.bind, create_host_path: true, selinux }) };
}

const mount: Convert = (value, absolute) => {
  const long = typeof value === "string" ? shortMount(value) : value;
  if (!isDict(long)) return long;
  const source =
    long["type"] === "bind" ? changed(long, "source", item => path(item, absolute)) : {};
  const target = changed(long, "target", item =>
    typeof item === "string" ? item.replaceAll(/\/+/g, "/").replace(/(.)\/\.?$/, "$1") : item,
  );
  return { ...long, ...source, ...target };
};

const references = each(short("source", value => value));

const hooks = each(struct({ environment: pairs }));

const BUILD: Converters = {
  additional_contexts: (value, absolute) => each(context)(pairs(value), absolute),
  args: pairs,
  context,
  extra_hosts: hosts,
  labels: pairs,
  secrets: references,
  ssh: (value, absolute) => each(path)(pairs(value), absolute),
};

const SERVICE: Converters = {
  annotations: pairs,
  build: short("context", struct(BUILD)),
  configs: references,
  depends_on: names({ condition: "service_started" }),
  deploy: struct({ labels: pairs }),
  dns: list(),
  dns_search: list(),
  env_file: list(short("path", struct({ path }))),
  environment: pairs,
  extends: short("service", struct({ file: path })),
  extra_hosts: hosts,
  label_file: list(path),
  labels: pairs,
  networks: names(null),
  ports: value => (Array.isArray(value) ? value.flatMap(port) : value),
  post_start: hooks,
  pre_start: each((hook, absolute) => converted(hook, SERVICE, absolute)),
  pre_stop: hooks,
  secrets: references,
  sysctls: pairs,
  tmpfs: list(),
  volumes: each(mount),
};

/** The directory that a volume of the driver `local` binds. Null for other volumes. */
export function boundDirectory(volume: Dict): string | null {
  const { o: options = "", device } = dictOf(volume["driver_opts"]);
  const isBound = textOf(options).split(",").includes("bind");
  const isLocal = (volume["driver"] ?? "local") === "local";
  return isLocal && isBound && typeof device === "string" ? device : null;
}

const volume: Convert = (value, absolute) => {
  const options =
    boundDirectory(dictOf(value)) === null ? {} : { driver_opts: struct({ device: path }) };
  return converted(value, { labels: pairs, ...options }, absolute);
};

const FILE_OBJECTS = each(struct({ file: path, labels: pairs }));

const SECTIONS: Converters = {
  include: each(
    short("path", struct({ path: list(path), env_file: list(path), project_directory: path })),
  ),
  networks: each(struct({ labels: pairs })),
  volumes: each(volume),
  secrets: FILE_OBJECTS,
  configs: FILE_OBJECTS,
  "x-swarmd": struct({ data: list(path), code: list(path) }),
};

export function withLongForms(file: Dict, absolute: Absolute, faults: Faults): Dict {
  const services: Convert = all =>
    eachOf(all, (service, name) =>
      faults.attempt(["services", name], () => converted(service, SERVICE, absolute), service),
    );
  return dictOf(converted(file, { ...SECTIONS, services }, absolute));
}
