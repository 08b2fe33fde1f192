import { type Dict, dictOf, isDict, listOf, mapValues, textOf, without } from "./dict.ts";

/**
 * A service with `profiles` belongs to a stack only while one of them is active, as in `docker
 * compose`. Inactive services are left out before anything else is read, because their variables
 * and files may be missing.
 */
export interface ActiveServices {
  /** The files without `profiles`. */
  readonly files: readonly Dict[];
  /** The services that were left out, each with its profiles. */
  readonly inactive: ReadonlyMap<string, readonly string[]>;
}

/** Stands for all profiles. */
const ALL = "*";

export function isActive(own: readonly string[], active: readonly string[]): boolean {
  return own.length === 0 || active.some(profile => profile === ALL || own.includes(profile));
}

function entriesOf(files: readonly Dict[], section: string): [string, Dict][] {
  const all = files.flatMap(file => Object.entries(dictOf(file[section])));
  return all.map(([name, value]) => [name, dictOf(value)]);
}

/** The secrets or configs that some services use. */
function usedBy(services: readonly Dict[], section: string): ReadonlySet<string> {
  const references = services.flatMap(service => listOf(service[section]));
  return new Set(
    references.map(reference => textOf(isDict(reference) ? reference["source"] : reference)),
  );
}

function withoutNames(file: Dict, section: string, isLeft: (name: string) => boolean): Dict {
  const objects = file[section];
  if (!isDict(objects)) return file;
  const kept = Object.entries(objects).filter(([name]) => !isLeft(name));
  return { ...file, [section]: Object.fromEntries(kept) };
}

function withoutProfiles(file: Dict): Dict {
  const plain = (service: unknown): unknown =>
    isDict(service) ? without(service, ["profiles"]) : service;
  return isDict(file["services"])
    ? { ...file, services: mapValues(file["services"], plain) }
    : file;
}

/** The profiles in several files add up. */
export function withActiveServices(
  files: readonly Dict[],
  active: readonly string[],
): ActiveServices {
  const services = entriesOf(files, "services");
  const profiles = new Map<string, string[]>();
  for (const [name, service] of services) {
    const own = listOf(service["profiles"]).map(textOf);
    profiles.getOrInsert(name, []).push(...own);
  }
  const inactive = new Map([...profiles].filter(([, own]) => !isActive(own, active)));
  const isLeft = (name: string): boolean => inactive.has(name);
  const left = services.filter(([name]) => isLeft(name)).map(([, service]) => service);
  const kept = services.filter(([name]) => !isLeft(name)).map(([, service]) => service);
  let rest = files.map(file => withoutNames(withoutProfiles(file), "services", isLeft));
  for (const section of ["secrets", "configs"]) {
    const [unused, needed] = [usedBy(left, section), usedBy(kept, section)];
    rest = rest.map(file =>
      withoutNames(file, section, name => unused.has(name) && !needed.has(name)),
    );
  }
  return { files: rest, inactive };
}
