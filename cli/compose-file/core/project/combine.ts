import { changed, type Dict, dictOf, eachOf, isDict, listOf, textOf, without } from "../dict.ts";
import { composeError, quoted } from "../errors.ts";
import { Faults, type Path } from "../faults.ts";
import { interpolate, type Variables } from "../interpolate.ts";
import { splitTags, withoutPlaces } from "../overrides.ts";
import { parentOf } from "../paths.ts";
import { withLongForms } from "./long-forms.ts";
import { mergeProjects } from "./merge.ts";
import { inherited, type Origin } from "./places.ts";

/** Makes one file of the files of a project, with all that they extend and include. */

export interface CombineDeps {
  /** Throws if the file cannot be read. Paths are absolute. */
  readYaml(path: string): Origin;
  /** The variables with those of the env files, or else of the directory's `.env`. */
  withEnvFiles(variables: Variables, paths: readonly string[], directory: string): Variables;
  absolute(directory: string, path: string): string;
}

export interface Scope {
  /** Relative paths start here. */
  readonly directory: string;
  readonly variables: Variables;
  /** The files and services that led here. */
  readonly trail: readonly string[];
}

export interface Combined {
  readonly dict: Dict;
  /** Later ones win. */
  readonly origins: readonly Origin[];
}

/** A file with its variables filled in, and in its long forms. */
interface Part {
  readonly path: string;
  readonly origin: Origin;
  readonly dict: Dict;
  readonly tagged: readonly Path[];
}

const TRAIL_MAX = 16;
/** With `jobs`, so that they are refused and do not vanish. */
const INCLUDED_SECTIONS = [
  "services",
  "networks",
  "volumes",
  "secrets",
  "configs",
  "models",
  "jobs",
];

function readPart(path: string, scope: Scope, deps: CombineDeps): Part {
  const origin = deps.readYaml(path);
  const faults = new Faults(origin.locate);
  const { own, tagged } = splitTags(origin.dict);
  const filled = interpolate(own, scope.variables, faults);
  faults.check();
  const dict = withLongForms(filled, relative => deps.absolute(scope.directory, relative), faults);
  faults.check();
  return { path, origin, dict, tagged };
}

function entered(scope: Scope, step: string, what: string): Scope {
  if (scope.trail.includes(step)) throw composeError(`${what} itself`);
  if (scope.trail.length < TRAIL_MAX) return { ...scope, trail: [...scope.trail, step] };
  throw composeError(`extends and include are nested more than ${TRAIL_MAX} levels deep`);
}

/** A file with only this service, and with what it inherits. */
function extended(part: Part, name: string, scope: Scope, deps: CombineDeps): Combined {
  const service = dictOf(dictOf(part.dict["services"])[name]);
  const own = { services: { [name]: without(service, ["extends"]) } };
  if (service["extends"] === undefined) return { dict: own, origins: [] };
  const { file, service: base } = dictOf(service["extends"]);
  if (typeof base !== "string") throw composeError(`service ${name}: extends needs a service`);
  const inner = entered(scope, `${part.path} ${name}`, `service ${name} extends`);
  const isElsewhere = typeof file === "string";
  const next = isElsewhere ? { ...inner, directory: parentOf(file) } : inner;
  const source = isElsewhere ? readPart(file, next, deps) : part;
  if (!Object.hasOwn(dictOf(source.dict["services"]), base)) {
    const where = isElsewhere ? file : "the file";
    throw composeError(`service ${name}: extends: ${where} has no service ${quoted(base)}`);
  }
  const { dict, origins } = extended(source, base, next, deps);
  const renamed = { services: { [name]: dictOf(dict["services"])[base] } };
  return {
    dict: mergeProjects(withoutPlaces(renamed, part.tagged), own),
    origins: [...origins, source.origin].map(origin => inherited(origin, base, name)),
  };
}

function included(entry: unknown, scope: Scope, deps: CombineDeps): Combined {
  const { path, env_file: envFiles, project_directory: said } = dictOf(entry);
  const paths = listOf(path).map(textOf);
  const [first] = paths;
  if (first === undefined) throw composeError("include needs a path");
  const directory = typeof said === "string" ? said : parentOf(first);
  const variables = deps.withEnvFiles(scope.variables, listOf(envFiles).map(textOf), directory);
  const inner = { ...entered(scope, first, `${first} includes`), directory, variables };
  const { dict, origins } = combineFiles(paths, inner, deps);
  const sections = Object.entries(dict).filter(([key]) => INCLUDED_SECTIONS.includes(key));
  return { dict: Object.fromEntries(sections), origins };
}

const NOTHING: Combined = { dict: {}, origins: [] };

function over(base: Combined, next: Combined, tagged: readonly Path[] = []): Combined {
  return {
    dict: mergeProjects(withoutPlaces(base.dict, tagged), next.dict),
    origins: [...base.origins, ...next.origins],
  };
}

function withFile(base: Combined, path: string, scope: Scope, deps: CombineDeps): Combined {
  const part = readPart(path, scope, deps);
  const faults = new Faults(part.origin.locate);
  const { include = [] } = part.dict;
  if (!Array.isArray(include)) faults.add(["include"], "include must be a list");
  const imports = listOf(include).map((entry, i) =>
    faults.attempt(["include", String(i)], () => included(entry, scope, deps), NOTHING),
  );
  const origins: Origin[] = [];
  const services = changed(part.dict, "services", all =>
    eachOf(all, (service, name) => {
      if (dictOf(service)["extends"] === undefined) return service;
      const place = ["services", name, "extends"];
      const whole = faults.attempt(place, () => extended(part, name, scope, deps), NOTHING);
      origins.push(...whole.origins);
      return dictOf(whole.dict["services"])[name];
    }),
  );
  faults.check();
  const dict = { ...without(part.dict, ["include", "version"]), ...services };
  const earlier = imports.reduce((all, imported) => over(all, imported), base);
  return over(earlier, { dict, origins: [...origins, part.origin] }, part.tagged);
}

/** Fills in what depends on the directory and the variables of the service's own project. */
function settled(service: unknown, { directory, variables }: Scope): unknown {
  if (!isDict(service)) return service;
  const inherit = (values: unknown): unknown =>
    isDict(values)
      ? eachOf(values, (given, name) => given ?? variables.lookUp(name) ?? null)
      : values;
  const build = (said: unknown): unknown =>
    isDict(said) ? { context: directory, ...said, ...changed(said, "args", inherit) } : said;
  return {
    ...service,
    ...changed(service, "environment", inherit),
    ...changed(service, "build", build),
  };
}

/** Throws invalid_argument with the file and the line of each fault. */
export function combineFiles(paths: readonly string[], scope: Scope, deps: CombineDeps): Combined {
  const { dict, origins } = paths.reduce((all, path) => withFile(all, path, scope, deps), NOTHING);
  const services = changed(dict, "services", all => eachOf(all, item => settled(item, scope)));
  return { dict: { ...dict, ...services }, origins };
}
