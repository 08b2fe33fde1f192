import { changed, type Dict, dictOf, eachOf, isDict, listOf, textOf, without } from "../dict.ts";
import { Faults, type Locate } from "../faults.ts";
import { booleanOf } from "../interpolate.ts";
import { loadFiles } from "../load.ts";
import type { ComposeFile } from "../model.ts";

/** The translation reads these keys from the resolved file. The loader does not have all their forms. */
const READ_LATER = ["build", "profiles", "volumes_from"];

/** Of a range of published ports for one target, Docker takes the first free one. */
export function firstOfRange(port: unknown): string | null {
  return /^(\d+)-\d+$/.exec(textOf(dictOf(port)["published"]))?.[1] ?? null;
}

function dependency(value: unknown): unknown {
  if (!isDict(value)) return value;
  const required = changed(value, "required", item => booleanOf(textOf(item)) ?? item);
  return { ...without(value, ["restart"]), ...required };
}

function loadable(service: unknown): unknown {
  if (!isDict(service)) return service;
  const port = (entry: unknown): unknown =>
    firstOfRange(entry) === null ? entry : { ...dictOf(entry), published: firstOfRange(entry) };
  return {
    ...without(service, READ_LATER),
    ...changed(service, "ports", ports => eachOf(ports, port)),
    ...changed(service, "depends_on", all => eachOf(all, dependency)),
  };
}

function checkLaterKeys(resolved: Dict, faults: Faults): void {
  for (const [name, value] of Object.entries(dictOf(resolved["services"]))) {
    const service = dictOf(value);
    const wrong = (key: string, form: string): void =>
      faults.add(["services", name, key], `services.${name}.${key} must be a ${form}`);
    if (!isDict(service["build"] ?? {})) wrong("build", "string or mapping");
    for (const key of ["profiles", "volumes_from"]) {
      if (!Array.isArray(service[key] ?? [])) wrong(key, "list");
    }
  }
  const { "x-swarmd": own = {} } = resolved;
  const isPaths = (value: unknown): boolean =>
    Array.isArray(value) && listOf(value).every(item => typeof item === "string");
  const [wrongKey] =
    Object.entries(dictOf(own)).find(
      ([key, value]) => !["data", "code"].includes(key) || !isPaths(value),
    ) ?? [];
  if (!isDict(own) || wrongKey !== undefined) {
    faults.add(
      ["x-swarmd", wrongKey ?? "data"],
      "x-swarmd must be a mapping with only data and code, which are lists of paths",
    );
  }
}

/** Checks and decodes a resolved file with the loader of stacks, which has nothing left to look up. */
export function loadResolved(resolved: Dict, directory: string, locate: Locate): ComposeFile {
  const faults = new Faults(locate);
  checkLaterKeys(resolved, faults);
  faults.check();
  const services = changed(resolved, "services", all => eachOf(all, loadable));
  const file = loadFiles(
    [{ ...resolved, ...services }],
    { workingDir: directory, interpolates: false, verb: "config" },
    {
      lookUp: () => undefined,
      readText: () => "",
      exists: () => false,
      // Its remaining warnings are about deprecated forms, which work.
      warn: () => undefined,
      locate: [locate],
    },
  );
  return { ...file, locate };
}
