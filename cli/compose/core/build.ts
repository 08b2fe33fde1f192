import { csvText } from "../../../src/model/text/csv-pairs.ts";
import { type Dict, dictOf, listOf, sortedEntries, textOf } from "../../compose-file/core/dict.ts";
import { composeError, quoted } from "../../compose-file/core/errors.ts";
import { booleanOf } from "../../compose-file/core/interpolate.ts";
import { absolutePath } from "../../compose-file/core/paths.ts";
import { isRemoteContext } from "../../compose-file/core/project/long-forms.ts";
import type { Project } from "./project.ts";
import type { Build } from "./sources.ts";

/** Converts the `build` of a service to the flags of `docker build`. */

/** Keys whose value, or each of whose items, is that of a flag. */
const VALUES: Readonly<Record<string, string>> = {
  cache_from: "--cache-from",
  cache_to: "--cache-to",
  entitlements: "--allow",
  extra_hosts: "--add-host",
  network: "--network",
  no_cache_filter: "--no-cache-filter",
  shm_size: "--shm-size",
  target: "--target",
};
const SWITCHES: Readonly<Record<string, string>> = { no_cache: "--no-cache", pull: "--pull" };
const OTHERS = [
  "additional_contexts",
  "args",
  "context",
  "dockerfile",
  "dockerfile_inline",
  "labels",
  "secrets",
  "ssh",
  "tags",
  "ulimits",
];

/** In its environment, these variables would change how the program `docker` works. */
const OF_THE_BUILDER =
  /^(?:PATH|HOME|TMPDIR|(?:DOCKER|BUILDX|BUILDKIT|LD|SSH|SSL|XDG)_.*|.*_PROXY)$/i;

export function ignoredBuildKeys(build: Dict): readonly string[] {
  const known = [...Object.keys(VALUES), ...Object.keys(SWITCHES), ...OTHERS];
  // BuildKit takes the owner and mode of a secret from the Dockerfile.
  const ofSecrets = ["gid", "mode", "uid"].filter(key =>
    listOf(build["secrets"]).some(secret => dictOf(secret)[key] !== undefined),
  );
  return [
    ...Object.keys(build).filter(key => !known.includes(key) && !key.startsWith("x-")),
    ...ofSecrets.map(key => `secrets.${key}`),
  ];
}

function serviceIn(context: unknown): string | undefined {
  return /^service:(.*)$/.exec(textOf(context))?.[1];
}

/** The services whose images the build starts from. */
export function baseServices(build: Dict): readonly string[] {
  return Object.values(dictOf(build["additional_contexts"])).flatMap(
    context => serviceIn(context) ?? [],
  );
}

/** A flag with its value, and the variable that it names. */
interface Flag {
  readonly words: readonly string[];
  readonly variable?: readonly [name: string, value: string];
}

/** Other users of a machine can see command lines. */
function argument([name, value]: readonly [string, unknown]): readonly Flag[] {
  if (value === null) return [];
  if (OF_THE_BUILDER.test(name)) return [{ words: ["--build-arg", `${name}=${textOf(value)}`] }];
  return [{ words: ["--build-arg", name], variable: [name, textOf(value)] }];
}

export type BuildArguments = Readonly<Record<string, string>>;

/** These win over the arguments of the file, because `docker build` takes the last of a name. */
export function withArguments(build: Build, values: BuildArguments): Build {
  const named = Object.entries(values).flatMap(argument);
  return {
    ...build,
    flags: [...build.flags, ...named.flatMap(({ words }) => words)],
    environment: { ...build.environment, ...variablesOf(named) },
  };
}

function variablesOf(flags: readonly Flag[]): Build["environment"] {
  return Object.fromEntries(flags.flatMap(({ variable }) => (variable ? [variable] : [])));
}

function secret(reference: unknown, i: number, { resolved, variable }: Project): Flag {
  const { source, target = source } = dictOf(reference);
  const { file, environment } = dictOf(dictOf(resolved["secrets"])[textOf(source)]);
  const id = `id=${textOf(target)}`;
  if (typeof file === "string") return { words: ["--secret", csvText([id, `src=${file}`])] };
  const what = `build secret ${quoted(textOf(source))}`;
  if (typeof environment !== "string") {
    throw composeError(`${what} needs an entry in secrets, with file or environment`);
  }
  const value = variable(environment);
  if (value === undefined) throw composeError(`${what}: the variable ${environment} is not set`);
  const name = `SWARMD_BUILD_SECRET_${i}`;
  return { words: ["--secret", csvText([id, `env=${name}`])], variable: [name, value] };
}

function limit(value: unknown): string {
  const { soft = value, hard = value } = dictOf(value);
  return `${textOf(soft)}:${textOf(hard)}`;
}

function plainFlags(build: Dict, imageOf: (service: string) => string): readonly string[] {
  const pairs = (key: string, flag: string, show = textOf): readonly string[] =>
    sortedEntries(dictOf(build[key])).flatMap(([name, value]) => [
      flag,
      value === null ? name : `${name}=${show(value)}`,
    ]);
  const context = (value: unknown): string => {
    const service = serviceIn(value);
    return service === undefined ? textOf(value) : `docker-image://${imageOf(service)}`;
  };
  return [
    ...Object.entries(VALUES).flatMap(([key, flag]) =>
      [build[key] ?? []]
        .flat()
        .filter(item => item !== "")
        .flatMap(item => [flag, textOf(item)]),
    ),
    ...Object.entries(SWITCHES).flatMap(([key, flag]) =>
      booleanOf(textOf(build[key])) ? [flag] : [],
    ),
    ...pairs("additional_contexts", "--build-context", context),
    ...pairs("labels", "--label"),
    ...pairs("ssh", "--ssh"),
    ...pairs("ulimits", "--ulimit", limit),
  ];
}

/** `imageOf` returns a name that the builder's Docker has for the image of a service. */
export function buildOf(
  build: Dict,
  project: Project,
  imageOf: (service: string) => string,
): Omit<Build, "tags"> {
  const context = textOf(build["context"] || project.directory);
  const { dockerfile: file, dockerfile_inline: inline } = build;
  if (file && inline) throw composeError("build: dockerfile and dockerfile_inline conflict");
  const path = isRemoteContext(context) ? textOf(file) : absolutePath(context, textOf(file));
  const named = [
    ...sortedEntries(dictOf(build["args"])).flatMap(argument),
    ...listOf(build["secrets"]).map((entry, i) => secret(entry, i, project)),
  ];
  return {
    context,
    flags: [
      ...(file ? ["--file", path] : []),
      ...plainFlags(build, imageOf),
      ...named.flatMap(({ words }) => words),
    ],
    ...(inline ? { dockerfile: textOf(inline) } : {}),
    environment: variablesOf(named),
  };
}
