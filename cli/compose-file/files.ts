import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { ifValid } from "../../src/base/errors.ts";
import { decodeText } from "../../src/base/text.ts";
import { dotenvAdvice, pathAdvice, socketWarnings } from "./core/compose-advice.ts";
import { composeError } from "./core/errors.ts";
import { Faults, type Locate, type Place } from "./core/faults.ts";
import type { LookUp } from "./core/interpolate.ts";
import { loadFiles } from "./core/load.ts";
import { type ComposeFile, serviceOf } from "./core/model.ts";
import { checkImage } from "./core/names.ts";
import { withOverrides } from "./core/overrides.ts";
import { withActiveServices } from "./core/profiles.ts";
import { passedOver } from "./core/properties.ts";
import { readBytes } from "./read-bytes.ts";
import type { ReadDeps } from "./read-files.ts";
import { type ReadFile, readTexts, readYamlFiles, type TextFile, withHints } from "./read-files.ts";

export interface StackFileOptions {
  /**
   * Paths of the files; "-" is standard input. Relative paths inside the files start at the folder
   * of the first one.
   */
  readonly files: readonly string[];
  readonly interpolates?: boolean;
  /** The active profiles. If empty, those of the variable COMPOSE_PROFILES. */
  readonly profiles?: readonly string[];
  readonly verb: "deploy" | "config";
}

export interface StackFileDeps extends ReadDeps {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Reads a file that a compose file names. Default: from this machine. */
  readonly readBytes?: (path: string) => Uint8Array;
}

function profilesOf({ profiles = [] }: StackFileOptions, deps: StackFileDeps): readonly string[] {
  if (profiles.length > 0) return profiles;
  return (deps.environment["COMPOSE_PROFILES"] ?? "").split(",").map(name => name.trim());
}

/** Of several files with the value, the last one counts. */
function lastPlace(files: readonly ReadFile[]): Locate {
  return path => files.reduce<Place | null>((place, { locate }) => locate(path) ?? place, null);
}

function leftOut(inactive: ReadonlyMap<string, readonly string[]>): string {
  const services = [...inactive].map(([name, profiles]) => `${name} (${profiles.join(", ")})`);
  return `Skipping services whose profiles are not active: ${services.join(", ")}. Use --profile`;
}

/**
 * Loads compose files like `docker stack deploy` and `docker stack config`. For a deployment, it
 * reports ignored keys, and every service must have an image. Throws invalid_argument with the
 * error of the docker command line.
 */
export async function loadStackFiles(
  options: StackFileOptions,
  deps: StackFileDeps,
): Promise<ComposeFile> {
  const [first] = options.files;
  if (first === undefined) throw composeError("Specify a Compose file (with --compose-file)");
  const workingDir =
    first === "-" && options.files.length === 1 ? deps.cwd : dirname(resolve(deps.cwd, first));
  const texts = await readTexts(options.files, deps);
  const unset = new Set<string>();
  const lookUp: LookUp = name => {
    if (deps.environment[name] === undefined) unset.add(name);
    return deps.environment[name];
  };
  try {
    return withHints(() => load(texts, workingDir, options, { ...deps, lookUp }), texts);
  } finally {
    if (unset.size > 0)
      for (const line of dotenvAdvice(dotenvIn(workingDir, deps), unset)) deps.warn(line);
  }
}

/** Empty if there is none that can be read: a stack does not need it. */
function dotenvIn(directory: string, deps: StackFileDeps): string {
  return ifValid(() => textAt(resolve(directory, ".env"), deps)) ?? "";
}

function textAt(path: string, deps: StackFileDeps): string {
  return decodeText((deps.readBytes ?? readBytes)(path), path, { utf16: true });
}

function load(
  texts: readonly TextFile[],
  workingDir: string,
  options: StackFileOptions,
  deps: StackFileDeps & { readonly lookUp: LookUp },
): ComposeFile {
  const read = readYamlFiles(texts, deps);
  const { files: dicts, inactive } = withActiveServices(
    withOverrides(read.map(({ dict }) => dict)),
    profilesOf(options, deps),
  );
  if (inactive.size > 0) deps.warn(leftOut(inactive));
  const file = loadFiles(
    dicts,
    { workingDir, interpolates: options.interpolates ?? true, verb: options.verb },
    {
      lookUp: deps.lookUp,
      readText: path => textAt(path, deps),
      exists: path => deps.readBytes !== undefined || existsSync(path),
      warn: line => deps.warn(line),
      locate: read.map(({ locate }) => locate),
    },
  );
  const locate = lastPlace(read);
  if (options.verb === "deploy") {
    const advice = [...pathAdvice(file, dicts, workingDir), ...socketWarnings(file)];
    for (const note of [...passedOver(dicts), ...advice]) deps.warn(note);
    const faults = new Faults(locate);
    for (const [name, service] of Object.entries(file.services)) {
      const path = ["services", name, "image"];
      faults.attempt(path, () => checkImage(name, serviceOf(service).image ?? ""), undefined);
    }
    faults.check();
  }
  return { ...file, inactive, locate };
}
