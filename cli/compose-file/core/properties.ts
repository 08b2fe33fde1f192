import { mainServiceOf } from "./companions.ts";
import { isSecurityOption, isSharedNamespace } from "./container-options.ts";
import { withDeployedSettings } from "./deployed-settings.ts";
import { byText, type Dict, dictOf, listOf } from "./dict.ts";
import { composeError } from "./errors.ts";
import { type Kind, PORT_SHAPE, SECTION_SHAPES, SERVICE_SHAPE } from "./shapes.ts";

/** Docker reports these keys of a service as unsupported. */
const UNSUPPORTED: readonly string[] = SERVICE_SHAPE.fields
  .filter(([, kind]) => kind.unsupported === true)
  .map(([key]) => key);

const DEPRECATED: Readonly<Record<string, string>> = {
  container_name: "Setting the container name is not supported.",
  expose:
    "Exposing ports is unnecessary - services on the same network can access each other's " +
    "containers on any port.",
};

/** Docker's texts for these keys. Version 3 of the format does not have them. */
const FORBIDDEN: Readonly<Record<string, string>> = {
  extends: "Support for `extends` is not implemented yet.",
  volume_driver:
    "Instead of setting the volume driver on the service, define a volume using the top-level " +
    "`volumes` option and specify the driver there.",
  volumes_from:
    "To share a volume between services, define it using the top-level `volumes` option and " +
    "reference it from each service that shares it using the service-level `volumes` option.",
  pre_start:
    "Make the step a separate service, and let this one depend on it with the condition " +
    "service_completed_successfully.",
};

/** The same for keys at the top of a file. */
const FORBIDDEN_SECTIONS: Readonly<Record<string, string>> = {
  jobs:
    "Make each job a service. Give it a schedule with the label swarmd.cron under deploy.labels, " +
    "or a profile to start it by hand with `swarmd compose run`.",
};

function keysSaid(file: Dict): Set<string> {
  const services = Object.values(dictOf(file["services"])).map(dictOf);
  const isUsed = (service: Dict, key: string): boolean =>
    key === "network_mode" && mainServiceOf(service) !== null;
  return new Set(
    services.flatMap(service => Object.keys(service).filter(key => !isUsed(service, key))),
  );
}

function told(said: ReadonlySet<string>, words: Readonly<Record<string, string>>): string[] {
  return Object.entries(words)
    .filter(([key]) => said.has(key))
    .map(([key, why]) => `${key}: ${why}`)
    .sort(byText);
}

export function refuseForbidden(file: Dict, verb: "deploy" | "config"): void {
  const forbidden = [
    ...told(new Set(Object.keys(file)), FORBIDDEN_SECTIONS),
    ...told(keysSaid(file), FORBIDDEN),
  ];
  if (forbidden.length === 0) return;
  const what =
    verb === "config"
      ? "Configuration contains forbidden properties"
      : "Compose file contains unsupported options";
  throw composeError(`${what}:\n\n${forbidden.join("\n\n")}\n`);
}

const PORTS: Kind = { is: "list", of: PORT_SHAPE };

/**
 * Keys below `value` without an effect. The path leaves out positions in lists and names in
 * mappings.
 */
function unusedKeys(kind: Kind, value: unknown, path: string): string[] {
  if (kind.is === "list") {
    return (Array.isArray(value) ? value : []).flatMap(item => unusedKeys(kind.of, item, path));
  }
  if (kind.is === "map") {
    return Object.values(dictOf(value)).flatMap(item => unusedKeys(kind.of, item, path));
  }
  if (kind.unused === true) return [path];
  if (kind.is === "ports") return unusedKeys(PORTS, value, path);
  if (kind.is !== "struct") return [];
  const kinds = new Map(kind.fields);
  return Object.entries(dictOf(value))
    .filter(([key]) => kinds.has(key) || !key.startsWith("x-"))
    .flatMap(([key, item]) => {
      const own = path === "" ? key : `${path}.${key}`;
      const field = kinds.get(key);
      return field === undefined ? [own] : unusedKeys(field, item, own);
    });
}

/** Keys that docker ignores without a warning. */
export function silentlyUnused(file: Dict): string[] {
  const services = Object.values(dictOf(file["services"])).flatMap(service =>
    unusedKeys(SERVICE_SHAPE, withDeployedSettings(dictOf(service)), "").filter(
      path => !isToldByDocker(path),
    ),
  );
  const others = Object.entries(SECTION_SHAPES).flatMap(([section, shape]) =>
    Object.values(dictOf(file[section])).flatMap(entry => unusedKeys(shape, entry, section)),
  );
  const models = file["models"] === undefined ? [] : ["models"];
  return [...services, ...others, ...models];
}

function isToldByDocker(path: string): boolean {
  const [key = ""] = path.split(".");
  return UNSUPPORTED.includes(key) || Object.hasOwn(DEPRECATED, key);
}

/** For these keys, only some values are ignored. */
const PARTLY_SUPPORTED: readonly (readonly [string, (value: unknown) => boolean])[] = [
  ["ipc", isSharedNamespace],
  ["pid", isSharedNamespace],
  ["security_opt", value => listOf(value).some(option => !isSecurityOption(option))],
];

/** The warnings for everything that a deployment ignores. Docker does not report all of it. */
export function passedOver(files: readonly Dict[]): string[] {
  const said = new Set(files.flatMap(file => [...keysSaid(file)]));
  const services = files.flatMap(file => Object.values(dictOf(file["services"])).map(dictOf));
  const inPart = PARTLY_SUPPORTED.filter(([key, isIgnored]) =>
    services.some(service => isIgnored(service[key])),
  ).map(([key]) => key);
  const unsupported = [...UNSUPPORTED.filter(key => said.has(key)), ...inPart].sort(byText);
  const deprecated = told(said, DEPRECATED);
  const notes: string[] = [];
  if (unsupported.length > 0) {
    notes.push(`Ignoring unsupported options: ${unsupported.join(", ")}\n`);
  }
  if (deprecated.length > 0) {
    notes.push(`Ignoring deprecated options:\n\n${deprecated.join("\n\n")}\n`);
  }
  const unused = new Set(files.flatMap(silentlyUnused));
  if (unused.size > 0) {
    const names = [...unused].sort(byText).join(", ");
    notes.push(`Ignoring options that have no effect in a stack: ${names}\n`);
  }
  return notes;
}
