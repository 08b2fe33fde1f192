import type { ComposeFile, History, Step } from "./history.ts";

/** Removes steps, events, services and keys of services for as long as the history still fails. */
export async function shrink(
  failing: History,
  fails: (history: History) => Promise<boolean>,
): Promise<History> {
  let smallest = failing;
  for (const cut of cutsOf(failing)) {
    const candidate = { ...smallest, steps: cut(smallest.steps) };
    const isSmaller = JSON.stringify(candidate) !== JSON.stringify(smallest);
    if (isSmaller && (await fails(candidate))) smallest = candidate;
  }
  return smallest;
}

type Cut = (steps: readonly Step[]) => readonly Step[];
type Services = ComposeFile["services"];

/** Each attempt takes a run in the lab, so the large cuts come first, and each is tried once. */
function* cutsOf({ steps }: History): Generator<Cut> {
  yield all => all.map(({ files, command }) => ({ files, command }));
  for (let index = steps.length - 2; index >= 0; index -= 1) yield withoutStep(index);
  const services = steps.flatMap(step => Object.entries(composeFileOf(step)?.services ?? {}));
  for (const name of new Set(services.map(([name]) => name)))
    yield withServices(all => without(all, name));
  for (const key of new Set(services.flatMap(([, service]) => Object.keys(service)))) {
    if (["image", "build", "command"].includes(key)) continue;
    yield withServices(all =>
      Object.fromEntries(Object.entries(all).map(([name, one]) => [name, without(one, key)])),
    );
  }
}

/** The next step writes the files of the removed one. */
function withoutStep(index: number): Cut {
  return steps =>
    steps.flatMap((step, i) => {
      if (i === index) return [];
      return i === index + 1 ? { ...step, files: { ...steps[index]?.files, ...step.files } } : step;
    });
}

function withServices(change: (services: Services) => Services): Cut {
  return steps =>
    steps.map(step => {
      const file = composeFileOf(step);
      if (file === null) return step;
      const changed = { ...file, services: change(file.services) };
      return { ...step, files: { ...step.files, "compose.yaml": changed } };
    });
}

function composeFileOf({ files }: Step): ComposeFile | null {
  const file = files["compose.yaml"];
  return typeof file === "object" ? file : null;
}

function without<T>(record: Readonly<Record<string, T>>, key: string): Record<string, T> {
  const { [key]: _, ...rest } = record;
  return rest;
}
