import { changed, type Dict, dictOf, isDict, listOf, textOf, without } from "../dict.ts";
import { parseEnvFile } from "../env-file.ts";
import { composeError, quoted } from "../errors.ts";
import type { Faults } from "../faults.ts";
import { booleanOf, type Variables } from "../interpolate.ts";
import { commandWords } from "./command-words.ts";
import { readDotenv } from "./dotenv.ts";
import { impliedDependencies } from "./selection.ts";

/** The last steps for a service that runs. The files of other services may be missing. */

export interface CompleteDeps {
  readonly variables: Variables;
  readonly faults: Faults;
  /** Throws if the file cannot be read. */
  readText(path: string): { readonly name: string; readonly text: string };
  exists(path: string): boolean;
  warn(line: string): void;
}

/** The values of the files, and over them the service's own. */
function withFiles(files: readonly unknown[], own: unknown, deps: CompleteDeps): unknown {
  if (own !== undefined && !isDict(own)) return own;
  const said = new Map(Object.entries(own ?? {}));
  const lookUp = (name: string): string | undefined => {
    const value = deps.variables.lookUp(name) ?? said.get(name);
    return typeof value === "string" ? value : undefined;
  };
  const values = new Map<string, string>();
  for (const { path, required = true, format = "" } of files.map(dictOf)) {
    if (typeof path !== "string") throw composeError("each file needs a path");
    if (booleanOf(textOf(required)) === false && !deps.exists(path)) continue;
    const file = deps.readText(path);
    if (format === "") readDotenv(file, values, { ...deps.variables, lookUp });
    else if (format === "raw") {
      for (const line of parseEnvFile(file.name, file.text, lookUp))
        values.set(line.name, line.value);
    } else throw composeError(`unknown format ${quoted(textOf(format))}: only raw is supported`);
  }
  return { ...Object.fromEntries(values), ...own };
}

function words(value: unknown, place: string, deps: CompleteDeps): unknown {
  if (typeof value !== "string") return value;
  const { words: found, lost } = commandWords(value);
  const [operator] = /^[;&|<>]+/.exec(lost) ?? [];
  if (operator !== undefined && lost.trim() !== ";") {
    deps.warn(
      `${place} ends at ${operator}, as in docker compose, because no shell runs it. ` +
        `To run all of it, write: sh -c "…"`,
    );
  }
  return found;
}

function dependencies(service: Dict): Dict {
  const linked = impliedDependencies({ links: service["links"] });
  const implied = impliedDependencies(service).map(name => [
    name,
    { condition: "service_started", ...(linked.includes(name) && { restart: true }) },
  ]);
  const { depends_on: said = {} } = service;
  if (implied.length === 0 || !isDict(said)) return {};
  return { depends_on: { ...Object.fromEntries(implied), ...said } };
}

/** Reads `env_file` and `label_file`, splits commands, and adds the dependencies that other keys imply. */
export function completeService(name: string, service: Dict, deps: CompleteDeps): Dict {
  const attempt = (key: string, work: (value: unknown) => Dict): Dict =>
    service[key] === undefined
      ? {}
      : deps.faults.attempt(["services", name, key], () => work(service[key]), {});
  const split = (key: string): Dict =>
    attempt(key, () =>
      changed(service, key, command => words(command, `service ${name}: ${key}`, deps)),
    );
  return {
    ...without(service, ["env_file", "label_file"]),
    ...attempt("env_file", files => ({
      environment: withFiles(listOf(files), service["environment"], deps),
    })),
    ...attempt("label_file", paths => ({
      labels: withFiles(
        listOf(paths).map(path => ({ path })),
        service["labels"],
        deps,
      ),
    })),
    ...split("command"),
    ...split("entrypoint"),
    ...dependencies(service),
  };
}
