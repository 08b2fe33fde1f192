import { keyAdvice } from "./compose-advice.ts";
import { withoutNewerForms } from "./compose-spec.ts";
import { decodeShape, extrasOf } from "./decode.ts";
import { longDependsOn } from "./depends-on.ts";
import { type Dict, dictOf, listOf, sortedEntries, textOf } from "./dict.ts";
import { composeValue, literalValues, parseEnvFile } from "./env-file.ts";
import { composeError, quoted } from "./errors.ts";
import { Faults, type Locate } from "./faults.ts";
import { unusedAddresses } from "./fixed-addresses.ts";
import { interpolate, type LookUp, type Variables } from "./interpolate.ts";
import { lostKeys, mergeFiles } from "./merge.ts";
import type { ComposeFile, ServiceVolume } from "./model.ts";
import { absolutePath, isWindowsAbsolute } from "./paths.ts";
import { refuseForbidden } from "./properties.ts";
import { NEWEST_VERSION } from "./schema.ts";
import { FILE_OBJECT_SHAPE, NETWORK_SHAPE, SERVICE_SHAPE, VOLUME_SHAPE } from "./shapes.ts";
import { validateFile } from "./validate.ts";

export interface LoadOptions {
  /** Absolute. Relative paths start here. */
  readonly workingDir: string;
  readonly interpolates: boolean;
  readonly verb: "deploy" | "config";
}

export interface LoadDeps {
  readonly lookUp: LookUp;
  /** Throws if the file cannot be read. */
  readText(path: string): string;
  exists(path: string): boolean;
  warn(line: string): void;
  /** Where the values of a file are, by its position in the list of files. */
  readonly locate?: readonly Locate[];
}

interface Loading {
  readonly faults: Faults;
  readonly options: LoadOptions;
  readonly deps: LoadDeps;
  readonly version: string;
  readonly variables: Variables;
}

/** Warns once of each variable that is not set, and adds it to `told`. */
function variablesOf({ lookUp, warn }: LoadDeps, told: Set<string>): Variables {
  const onUnset = (name: string): void => {
    if (told.has(name)) return;
    told.add(name);
    warn(`The variable ${name} is not set, so it is empty. Export it first: .env is not read`);
  };
  return { lookUp, onUnset };
}

function versionOf(file: Dict): string {
  const said = file["version"] === undefined ? "" : textOf(file["version"]);
  return said === "" || said === "3" ? NEWEST_VERSION : said;
}

function atLeast(version: string, minor: number): boolean {
  return Number(version.split(".")[1] ?? 0) >= minor;
}

function resolveEnvironment(service: Dict, { options, deps }: Loading): Dict {
  const resolved: Record<string, string | null> = {};
  const replaced = new Set<string>();
  const put = (name: string, value: string | null): void => {
    const own = deps.lookUp(name);
    if (value === "" && own !== undefined && own !== "") replaced.add(name);
    else replaced.delete(name);
    resolved[name] = (value === null || value === "") && own !== undefined ? own : value;
  };
  for (const file of (service["env_file"] ?? []) as readonly string[]) {
    const path = absolutePath(options.workingDir, file);
    const lines = parseEnvFile(path, deps.readText(path), deps.lookUp);
    for (const { name, value } of lines) put(name, value);
    const note = literalValues(path, lines);
    if (note !== null) deps.warn(note);
  }
  const said = dictOf(service["environment"]);
  for (const [name, value] of Object.entries(said)) put(name, value as string | null);
  if (replaced.size > 0) {
    deps.warn(
      `empty variables get the values of your own environment, as in docker stack, but not in ` +
        `docker compose: ${[...replaced].join(", ")}`,
    );
  }
  return resolved;
}

/** The service's own labels win over those of its files. */
function resolveLabels(files: unknown, labels: unknown, { options, deps }: Loading): Dict {
  const resolved: Record<string, unknown> = {};
  for (const file of listOf(files) as readonly string[]) {
    const path = absolutePath(options.workingDir, file);
    for (const { name, value } of parseEnvFile(path, deps.readText(path), () => "")) {
      resolved[name] = composeValue(value);
    }
  }
  return { ...resolved, ...dictOf(labels) };
}

function resolveVolume(volume: ServiceVolume, { options, deps }: Loading): ServiceVolume {
  if (volume.type !== "bind") return volume;
  const { source = "" } = volume;
  if (source === "") {
    throw composeError('invalid mount config for type "bind": field Source must not be empty');
  }
  const path = expandHome(source, deps);
  const isAbsolute = path.startsWith("/") || isWindowsAbsolute(path);
  return { ...volume, source: isAbsolute ? path : absolutePath(options.workingDir, path) };
}

function expandHome(path: string, deps: LoadDeps): string {
  if (!path.startsWith("~")) return path;
  const home = deps.lookUp("HOME");
  if (home !== undefined) return home + path.slice(1);
  deps.warn("cannot expand '~', because the environment lacks HOME");
  return path;
}

function loadService(value: unknown, loading: Loading): Dict {
  const { label_file: files, ...service } = decodeShape(SERVICE_SHAPE, value);
  const environment = resolveEnvironment(service, loading);
  const volumes = service["volumes"] as readonly ServiceVolume[] | undefined;
  return {
    ...service,
    ...(files === undefined ? {} : { labels: resolveLabels(files, service["labels"], loading) }),
    ...(Object.keys(environment).length === 0 ? {} : { environment }),
    ...(volumes === undefined
      ? {}
      : { volumes: volumes.map(volume => resolveVolume(volume, loading)) }),
    extras: extrasOf(dictOf(value)),
  };
}

interface ExternalRules {
  readonly what: string;
  readonly name: string;
  /** The minor version in which `name` replaced `external.name`. */
  readonly since: number;
}

/** Converts the old form `external: {name: …}` to `external: true` with `name`. */
function settleExternal(object: Dict, rules: ExternalRules, loading: Loading): Dict {
  const said = dictOf(object["external"]);
  if (object["external"] !== true && said["external"] !== true) return object;
  const { what, name, since } = rules;
  const old = textOf(said["name"] ?? "");
  const own = textOf(object["name"] ?? "");
  if (old === "") return { ...object, external: true, name: own === "" ? name : own };
  if (own !== "") {
    throw composeError(
      `${what} ${name}: ${what}.external.name and ${what}.name conflict; only use ${what}.name`,
    );
  }
  if (atLeast(loading.version, since)) {
    loading.deps.warn(
      `${what} ${name}: ${what}.external.name is deprecated in favor of ${what}.name`,
    );
  }
  return { ...object, external: true, name: old };
}

function isExternal(object: Dict): boolean {
  return object["external"] === true || dictOf(object["external"])["external"] === true;
}

function loadNetwork(name: string, value: unknown, loading: Loading): Dict {
  const network = decodeShape(NETWORK_SHAPE, value);
  const settled = settleExternal(network, { what: "network", name, since: 5 }, loading);
  return isExternal(network) ? { ...settled, extras: extrasOf(dictOf(value)) } : settled;
}

function loadVolume(name: string, value: unknown, loading: Loading): Dict {
  const volume = decodeShape(VOLUME_SHAPE, value);
  if (!isExternal(volume)) return volume;
  for (const key of ["driver", "driver_opts", "labels"]) {
    const said = volume[key];
    const isSaid = typeof said === "string" ? said !== "" : Object.keys(dictOf(said)).length > 0;
    if (isSaid) {
      throw composeError(
        `conflicting parameters "external" and ${quoted(key)} specified for volume ${quoted(name)}`,
      );
    }
  }
  return settleExternal(volume, { what: "volume", name, since: 4 }, loading);
}

function loadFileObject(
  what: "secret" | "config",
  name: string,
  value: unknown,
  loading: Loading,
): Dict {
  const object = decodeShape(FILE_OBJECT_SHAPE, value);
  const extras = extrasOf(dictOf(value));
  if (isExternal(object)) {
    return { ...settleExternal(object, { what, name, since: 5 }, loading), extras };
  }
  const file = textOf(object["file"] ?? "");
  if (textOf(object["driver"] ?? "") !== "") {
    if (file === "") return { ...object, extras };
    throw composeError(
      `${what} ${name}: ${what}.driver and ${what}.file conflict; only use ${what}.driver`,
    );
  }
  const sources = ["file", "environment", "content"].filter(key => object[key] !== undefined);
  if (sources.length > 1) {
    throw composeError(`${what} ${name}: ${sources.join(" and ")} conflict: use one of them`);
  }
  if (sources.some(key => key !== "file")) return { ...object, extras };
  return { ...object, file: absolutePath(loading.options.workingDir, file), extras };
}

type Loader = (name: string, value: unknown) => Dict;

function section(
  file: Dict,
  key: string,
  faults: Faults,
  load: Loader,
): Readonly<Record<string, Dict>> {
  const entries = sortedEntries(dictOf(file[key])).map(([name, value]): [string, Dict] => [
    name,
    faults.attempt([key, name], () => load(name, value), {}),
  ]);
  return Object.fromEntries(entries);
}

function loadOne(raw: Dict, loading: Loading): ComposeFile {
  const { options, deps, version, variables, faults } = loading;
  for (const line of keyAdvice(raw, options.verb)) deps.warn(line);
  refuseForbidden(raw, options.verb);
  const filled = options.interpolates ? interpolate(raw, variables, faults) : raw;
  faults.check();
  const file = withoutNewerForms(filled, {
    faults,
    warn: line => deps.warn(line),
    isMissing: path => !deps.exists(absolutePath(options.workingDir, path)),
  });
  validateFile(file, version, faults);
  faults.check();
  const load = (key: string, loader: Loader): Readonly<Record<string, Dict>> =>
    section(file, key, faults, loader);
  const loaded: ComposeFile = {
    version,
    services: load("services", (name, value) =>
      loadService({ ...dictOf(value), ...longDependsOn(filled, name) }, loading),
    ),
    networks: load("networks", (name, value) => loadNetwork(name, value, loading)),
    volumes: load("volumes", (name, value) => loadVolume(name, value, loading)),
    secrets: load("secrets", (name, value) => loadFileObject("secret", name, value, loading)),
    configs: load("configs", (name, value) => loadFileObject("config", name, value, loading)),
    extras: extrasOf(file),
  };
  faults.check();
  return loaded;
}

/**
 * Loads parsed compose files. Replaces variables, checks the format, converts short forms to long
 * ones, reads env_files, makes paths absolute, and merges each file over the previous ones. Throws
 * invalid_argument with the error of the docker command line.
 */
export function loadFiles(
  raws: readonly Dict[],
  options: LoadOptions,
  deps: LoadDeps,
): ComposeFile {
  const [first, ...rest] = raws;
  if (first === undefined) throw composeError("Specify a Compose file (with --compose-file)");
  const version = versionOf(first);
  for (const other of rest) {
    if (versionOf(other) !== version) {
      throw composeError(
        `version mismatched between two composefiles : ${version} and ${versionOf(other)}`,
      );
    }
  }
  const unset = new Set<string>();
  const variables = variablesOf(deps, unset);
  const load = (raw: Dict, i: number): ComposeFile =>
    loadOne(raw, { options, deps, version, variables, faults: new Faults(deps.locate?.[i]) });
  const loaded = load(first, 0);
  const others = rest.map((raw, i) => load(raw, i + 1));
  const lost = lostKeys([loaded, ...others]);
  if (lost.length > 0) {
    deps.warn(
      "a network, volume, secret or config in a later file replaces the whole earlier one, as in " +
        `docker stack, but not in docker compose. This is lost: ${lost.join(", ")}`,
    );
  }
  const merged = mergeFiles(loaded, others);
  if (options.verb === "deploy") unusedAddresses(merged).forEach(deps.warn);
  return unset.size === 0 ? merged : { ...merged, unset: [...unset] };
}
