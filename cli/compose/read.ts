import { devNull } from "node:os";
import { basename, dirname, resolve } from "node:path";
import type { FileKind } from "../../src/model/harms/inputs.ts";
import type { ReleaseFiles } from "../../src/model/state/release-rows.ts";
import {
  type Dict,
  dictOf,
  isDict,
  listOf,
  mapValues,
  textOf,
  without,
} from "../compose-file/core/dict.ts";
import { composeError, quoted } from "../compose-file/core/errors.ts";
import { Faults } from "../compose-file/core/faults.ts";
import { type LookUp, substitute, type Variables } from "../compose-file/core/interpolate.ts";
import { isWithin, relativePath } from "../compose-file/core/paths.ts";
import { type Printed, withEscapedDollars } from "../compose-file/core/print.ts";
import { combineFiles } from "../compose-file/core/project/combine.ts";
import { completeService } from "../compose-file/core/project/complete.ts";
import { withoutServiceLabels, withPreStartJobs } from "../compose-file/core/project/hooks.ts";
import { loadResolved } from "../compose-file/core/project/load.ts";
import { locateIn } from "../compose-file/core/project/places.ts";
import { selectedServices } from "../compose-file/core/project/selection.ts";
import { type ReadDeps, readTexts, withHints } from "../compose-file/read-files.ts";
import { writeYaml } from "../compose-file/yaml-write.ts";
import type { Project } from "./core/project.ts";
import { findFiles } from "./find-files.ts";
import { isFile, ProjectFiles } from "./project-files.ts";

/** The flags of `docker compose`. Empty ones have its defaults. */
export interface ProjectOptions {
  /** "-" is standard input. */
  readonly files: readonly string[];
  readonly name?: string | undefined;
  readonly envFiles: readonly string[];
  readonly profiles: readonly string[];
  readonly directory?: string | undefined;
  /** Selects these services and their dependencies, and activates their profiles. */
  readonly services: readonly string[];
  /** For a command that deploys nothing, and so does not need the variables of the services. */
  readonly skipsEnvFiles?: boolean;
}

export interface ProjectDeps extends ReadDeps {
  readonly environment: Readonly<Record<string, string | undefined>>;
}

interface Start {
  readonly paths: readonly string[];
  readonly directory: string;
  readonly variables: Variables;
  readonly envPaths: readonly string[];
  readonly named: readonly FileKind[];
}

function commaList(text: string | undefined): readonly string[] {
  return (text ?? "")
    .split(",")
    .map(word => word.trim())
    .filter(word => word !== "");
}

function callerVariables({ environment, cwd, warn }: ProjectDeps): Variables {
  const values = new Map(Object.entries({ PWD: cwd, ...environment }));
  const told = new Set<string>();
  const onUnset = (name: string): void => {
    if (!told.has(name)) warn(`The variable ${name} is not set, so it is empty`);
    told.add(name);
  };
  return { lookUp: name => values.get(name), onUnset, isCompose: true };
}

/** `.env` may name the compose files, and these may lead to a directory with another `.env`. */
function startOf(options: ProjectOptions, files: ProjectFiles, deps: ProjectDeps): Start {
  const { cwd, environment, warn } = deps;
  const absolute = (path: string): string => resolve(cwd, path);
  const directoryOf = ([first]: readonly string[]): string =>
    absolute(options.directory || (first === undefined ? "." : dirname(first)));
  const named =
    options.envFiles.length > 0 ? options.envFiles : commaList(environment["COMPOSE_ENV_FILES"]);
  const isDisabled = /^(?:1|t|true)$/i.test(environment["COMPOSE_DISABLE_ENV_FILE"] ?? "");
  const hasDefault = named.length === 0 && !isDisabled;
  const given = options.files.map(absolute);
  const start = directoryOf(given);
  let variables = callerVariables(deps);
  if (named.length > 0 || hasDefault)
    variables = files.withEnvFiles(variables, named.map(absolute), start);
  const paths =
    given.length > 0 ? given : findFiles(start, { cwd, warn, lookUp: variables.lookUp });
  const directory = directoryOf(paths);
  if (hasDefault && directory !== start) variables = files.withEnvFiles(variables, [], directory);
  // COMPOSE_FILE is no choice of the command if it comes from a `.env` that was only found.
  const listed = hasDefault ? environment["COMPOSE_FILE"] : variables.lookUp("COMPOSE_FILE");
  const isNamed = { compose: given.length > 0 || Boolean(listed), env: !hasDefault };
  return {
    paths,
    directory,
    variables,
    envPaths: [...files.envFiles].map(absolute).filter(path => path !== devNull),
    named: (["compose", "env"] as const).filter(kind => isNamed[kind]),
  };
}

/** A file far from the project, such as `/etc/shop.env`, has the same path for each checkout. */
function chosenFiles({ paths, envPaths, directory }: Start, cwd: string): ReleaseFiles {
  const nameOf = (path: string): string =>
    [dirname(directory), cwd].some(near => isWithin(near, path))
      ? relativePath(directory, path)
      : path;
  return { compose: paths.map(nameOf), env: envPaths.map(nameOf), directory: "" };
}

function normalName(text: string): string {
  return text
    .toLowerCase()
    .replaceAll(/[^a-z0-9_-]/g, "")
    .replace(/^[_-]+/, "");
}

function nameOf(options: ProjectOptions, start: Start, files: ProjectFiles): string {
  const { directory, variables } = start;
  const given = options.name || variables.lookUp("COMPOSE_PROJECT_NAME") || "";
  if (given !== normalName(given)) {
    throw composeError(
      `invalid project name ${quoted(given)}: use lower-case letters, digits, - and _, ` +
        "and begin with a letter or digit",
    );
  }
  const name = given || defaultNameOf(start, files, text => substitute(text, "name", variables));
  if (name === "") throw composeError(`${directory} gives the project no name. Use -p NAME`);
  return name;
}

function defaultNameOf(
  { paths, directory }: Start,
  files: ProjectFiles,
  fill: (text: string) => string,
): string {
  const written = paths
    .map(path => files.readYaml(path).dict["name"])
    .findLast(given => typeof given === "string");
  return normalName(fill(written ?? "")) || normalName(basename(directory));
}

/** The forms do not depend on where the project lies, because they name its volumes. */
function localPathsOf(
  files: ProjectFiles,
  directory: string,
  home = "/",
): ReadonlyMap<string, string> {
  const shown = (path: string, isAtHome: boolean): string => {
    const isInside = isWithin(directory, path);
    if (isAtHome && !isInside) return `~/${relativePath(resolve(home), path)}`;
    return `${isInside ? "./" : ""}${relativePath(directory, path)}`;
  };
  return new Map([...files.relative].map(([path, isAtHome]) => [path, shown(path, isAtHome)]));
}

/** A service that is not deployed now may lack its files. Optional ones stay, for `lostInputs`. */
function withoutMissingFiles(service: Dict): Dict {
  const stays = ({ path, required }: Dict): boolean => required === false || isFile(textOf(path));
  const files = listOf(service["env_file"]).map(dictOf);
  return files.every(stays) ? service : { ...service, env_file: files.filter(stays) };
}

function resolveProject(options: ProjectOptions, files: ProjectFiles, deps: ProjectDeps): Project {
  const start = startOf(options, files, deps);
  const { paths, directory } = start;
  const name = nameOf(options, start, files);
  const [asked, unset] = [new Set<string>(), new Set<string>()];
  /** Whether each exists. */
  const serviceFiles = new Map<string, boolean>();
  const exists = (path: string): boolean =>
    serviceFiles.getOrInsertComputed(`./${relativePath(directory, path)}`, () => isFile(path));
  const variables: Variables = {
    ...start.variables,
    lookUp: key => {
      if (key === "COMPOSE_PROJECT_NAME") return name;
      asked.add(key);
      return start.variables.lookUp(key);
    },
    onUnset: key => {
      unset.add(key);
      start.variables.onUnset(key);
    },
  };
  const variable: LookUp = key => variables.lookUp(key) ?? files.values.get(key);
  const inputsWith = (isThere: boolean, test: (key: string) => unknown): readonly string[] =>
    [
      ...[...asked].filter(test),
      ...[...serviceFiles].flatMap(([path, has]) => (has === isThere ? path : [])),
    ].sort();
  const { dict, origins } = combineFiles(paths, { directory, variables, trail: [] }, files);
  const locate = locateIn(origins);
  const { services: written = {} } = dict;
  if (!isDict(written)) throw composeError("services must be a mapping");
  const faults = new Faults(locate);
  const all = withPreStartJobs(written, faults);
  const profiles =
    options.profiles.length > 0
      ? options.profiles
      : commaList(variables.lookUp("COMPOSE_PROFILES"));
  const { enabled, selected } = selectedServices(all, profiles, options.services);
  const unselected = without(all, [...enabled]);
  const reading = {
    variables,
    faults,
    warn: deps.warn,
    exists,
    readText: (path: string) => {
      exists(path);
      return files.readText(path);
    },
  };
  const withNeededFiles = (service: Dict, key: string): Dict => {
    if (options.skipsEnvFiles === true) return without(service, ["env_file"]);
    return selected.has(key) ? service : withoutMissingFiles(service);
  };
  const services = mapValues(without(all, Object.keys(unselected)), (service, key) =>
    isDict(service)
      ? withoutServiceLabels(completeService(key, withNeededFiles(service, key), reading))
      : service,
  );
  faults.check();
  const resolved: Dict = { name, ...without(dict, ["name"]), services };
  const inactive = mapValues(unselected, service =>
    listOf(dictOf(service)["profiles"]).map(textOf),
  );
  return {
    name,
    directory,
    files: [...files.composeFiles.values()].map(file => file.name),
    envFiles: [...files.envFiles],
    resolved,
    file: {
      ...loadResolved(resolved, directory, locate),
      inactive: new Map(Object.entries(inactive)),
    },
    unselected,
    selected,
    variable,
    chosen: chosenFiles(start, deps.cwd),
    named: start.named,
    inputs: {
      supplied: inputsWith(true, key => files.values.get(key)),
      filled: [...asked].filter(variable).sort(),
      missing: inputsWith(false, key => !variable(key)),
      unset: [...unset],
    },
    defaultName: defaultNameOf(start, files, text => (text.includes("$") ? "" : text)),
    localPaths: localPathsOf(files, directory, deps.environment["HOME"]),
  };
}

/** Reads a project like `docker compose`. Throws invalid_argument with the file and line of each fault. */
export async function readProject(options: ProjectOptions, deps: ProjectDeps): Promise<Project> {
  const files = new ProjectFiles(deps, deps.environment["HOME"]);
  const [input] = options.files.includes("-") ? await readTexts(["-"], deps) : [];
  if (input !== undefined) files.composeFiles.set(resolve(deps.cwd, "-"), input);
  return withHints(() => resolveProject(options, files, deps), files.composeFiles);
}

function printed(value: unknown): Printed {
  if (Array.isArray(value)) return value.map(printed);
  if (!isDict(value)) return value as Printed;
  return { pairs: Object.entries(value).map(([key, item]) => [key, printed(item)]) };
}

/** The project as one compose file. */
export function printProject({ resolved }: Project): string {
  return writeYaml(withEscapedDollars(printed(resolved)));
}
