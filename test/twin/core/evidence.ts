import { type Difference, type Facts, sourceOf } from "./facts.ts";
import type { Service, Step } from "./history.ts";

/** A step that both sides have taken. */
export interface Played extends Step {
  readonly compose: Facts;
  readonly swarmd: Facts;
  /** What swarmd has printed. */
  readonly output: string;
}

/** A difference with its circumstances, by which the table of accepted differences judges it. */
export interface Evidence extends Difference {
  readonly service: string;
  /** The service in the present `compose.yaml`. */
  readonly definition: Service;
  /** Of a file, as in `sourceOf`. */
  readonly source: string;
  /** What swarmd's side had when it was last seen before this step. */
  readonly previous: string | undefined;
  readonly step: Played;
  /** Ends with `step`. */
  readonly steps: readonly Played[];
}

export function evidenceOf(
  difference: Difference,
  step: Played,
  steps: readonly Played[],
): Evidence {
  const [service = ""] = difference.subject.split(".");
  const definition = definitionOf(steps, service);
  const source = sourceOf(step.compose, difference.subject, difference.name);
  const { subject, kind, name } = difference;
  const seen = steps.slice(0, -1).findLast(({ swarmd }) => `${service}.1 process user` in swarmd);
  const previous = seen?.swarmd[`${subject} ${kind} ${name}`];
  return { ...difference, service, definition, source, previous, step, steps };
}

function servicesOf(steps: readonly Step[]): Readonly<Record<string, Service>> {
  const file = steps.findLast(({ files }) => "compose.yaml" in files)?.files["compose.yaml"];
  return (typeof file === "object" && file?.services) || {};
}

function definitionOf(steps: readonly Step[], service: string): Service {
  return servicesOf(steps)[service] ?? {};
}

/** Whether swarmd has replaced containers that `docker compose` has kept, each of them once. */
export function startsMore({ kind, compose, swarmd, step, service }: Evidence): boolean {
  const running = Number(step.swarmd[`${service} running containers`]);
  if (kind === "kept") return swarmd === undefined;
  return kind === "started" && Number(swarmd) > Number(compose ?? 0) && Number(swarmd) <= running;
}

/** Whether swarmd has kept containers that `docker compose` has replaced. */
export function startsFewer({ kind, compose, swarmd }: Evidence): boolean {
  if (kind === "kept") return compose === undefined;
  return kind === "started" && Number(swarmd ?? 0) < Number(compose);
}

/** Whether swarmd's side still has all containers, files and variables of the step before. */
export function keepsEverything({ step, steps }: Evidence): boolean {
  return Object.entries(steps.at(-2)?.swarmd ?? {})
    .filter(([key]) => !/^command | (started|source|moved) /.test(key))
    .every(([key, value]) => step.swarmd[key] === value);
}

/** Whether swarmd has failed with such a message, and has changed nothing. */
export function isRefusal(evidence: Evidence, message: RegExp): boolean {
  const { swarmd, output } = evidence.step;
  return (
    swarmd["command exit code"] !== "0" &&
    message.test(output) &&
    !Object.keys(swarmd).some(key => key.includes(" started ")) &&
    keepsEverything(evidence)
  );
}

/** The steps from the last edit at or below a source such as "./src" on. */
export function stepsSinceEdit(steps: readonly Played[], source: string): readonly Played[] {
  const isBelow = (path: string): boolean => `./${path}/`.startsWith(`${source}/`);
  const index = steps.findLastIndex(({ files }) => Object.keys(files).some(isBelow));
  return index < 1 ? [] : steps.slice(index);
}

/** Whether the step runs one of these compose commands for the service, by its name or for all services. */
export function addresses({ command }: Step, verbs: readonly string[], service: string): boolean {
  return command.split("&&").some(part => {
    const words = part.trim().split(" ");
    const named = words.filter(word => /^(web|db|worker|tool|cache|job)$/.test(word));
    const isActive = service !== "tool" || words.includes("tools");
    const isMeant = named.length > 0 ? named.includes(service) : isActive;
    return isMeant && words[0] !== "docker" && words.some(word => verbs.includes(word));
  });
}

/** Whether a step deploys the service, itself or as a dependency. */
export function deploys(step: Played, { steps, service }: Evidence): boolean {
  if (step.compose["command exit code"] !== "0" && !step.output.includes("Deploying")) return false;
  const until = steps.slice(0, steps.indexOf(step) + 1);
  const isDependant = (name: string): boolean =>
    addresses(step, ["up", "run"], name) &&
    Object.hasOwn(definitionOf(until, name)["depends_on"] ?? {}, service);
  return (
    addresses(step, ["up"], service) ||
    (!step.command.includes("--no-deps") && step.command.split(" ").some(isDependant))
  );
}

/** The same for the service's mounted files, which `run` may leave with a warning. */
export function deploysFiles(step: Played, evidence: Evidence): boolean {
  const isLeft =
    step.command.startsWith("compose run") &&
    step.output.includes(`warning: ${evidence.service} differs`);
  return deploys(step, evidence) && !isLeft;
}

/** Whether this is the first step that deploys an edit of the service's mounted files. */
export function getsEditedFiles(evidence: Evidence): boolean {
  const { step, steps } = evidence;
  return sourcesOf(evidence).some(
    path => stepsSinceEdit(steps, path).find(one => deploysFiles(one, evidence)) === step,
  );
}

/** Whether the plan of a step lists such a change of the service. */
export function isListed(
  { output }: Played,
  service: string,
  change: "files" | "volumes",
): boolean {
  const changes = output.split(/^Changes:$/m)[1] ?? "";
  return new RegExp(`^  ${service}: .*\\b${change}\\b`, "m").test(changes);
}

/** Whether only this side has restarted a dependency that has `restart: true`. That is judged by itself. */
export function followsRestart(
  { definition, step }: Evidence,
  side: "swarmd" | "compose",
): boolean {
  const other = side === "swarmd" ? step.compose : step.swarmd;
  return Object.entries(definition["depends_on"] ?? {}).some(([name, how]) => {
    const key = `${name} started containers`;
    return how.restart === true && key in step[side] && !(key in other);
  });
}

/** The service as it was last deployed before this step. */
export function lastDeployed(evidence: Evidence): Service {
  const { steps, service } = evidence;
  const last = steps.slice(0, -1).findLastIndex(one => deploys(one, evidence));
  return definitionOf(steps.slice(0, last + 1), service);
}

/** The paths that other services mount at, above or below one of this service's paths. */
export function sharedPaths(evidence: Evidence): string[] {
  const { step, steps, service } = evidence;
  const isWithin = (outer: string, inner: string): boolean => `${inner}/`.startsWith(`${outer}/`);
  const own = sourcesOf(evidence).filter(source => source.startsWith("."));
  const ofContainers = Object.entries(step.compose).flatMap(([key, path]) =>
    key.includes(" source ") && !key.startsWith(`${service}.`) ? path : [],
  );
  // A service counts as soon as it is in the file, even if it has no container.
  const ofFile = Object.entries(servicesOf(steps.slice(0, steps.indexOf(step) + 1)))
    .flatMap(([name, definition]) => (name === service ? [] : (definition["volumes"] ?? [])))
    .map(mount => String(mount).replace(/:.*/, ""));
  return [...ofContainers, ...ofFile].filter(path =>
    own.some(one => isWithin(one, path) || isWithin(path, one)),
  );
}

/** What the service mounts, as in `sourceOf`. */
export function sourcesOf({ service, step }: Evidence): string[] {
  return Object.entries(step.compose).flatMap(([key, source]) =>
    key.startsWith(`${service}.1 source `) ? source : [],
  );
}

/**
 * Whether `run` has written this file at a path for which the service names no source. The replica may
 * have kept an earlier mount there, which other services can mount too.
 */
export function isWrittenToUnnamedVolume({ name, steps }: Evidence): boolean {
  const file = name.slice(name.lastIndexOf("/"));
  return steps.some((step, index) => {
    const [, service] = /^compose run .* (\w+) sh -c/.exec(step.command) ?? [];
    if (service === undefined || !step.command.includes(`>$path${file};`)) return false;
    const mounts = String(definitionOf(steps.slice(0, index + 1), service)["volumes"]);
    return Object.keys(step.swarmd).some(key => {
      const [, path] = key.split(`${service}.1 source `);
      const isShared = `${service}.1 file ${path}${file}` in step.swarmd;
      return path !== undefined && isShared && !mounts.includes(`:${path}`);
    });
  });
}

export function isSecretOrConfig(evidence: Evidence): boolean {
  const { name, definition } = evidence;
  const configs = JSON.stringify([definition, lastDeployed(evidence)].map(one => one["configs"]));
  return name.startsWith("/run/secrets/") || configs.includes(`"${name}"`);
}

/** Whether a container mounts this source, and can write to it. */
export function hasWriter(facts: Facts, source: string): boolean {
  return Object.entries(facts).some(
    ([key, value]) =>
      key.includes(" source ") &&
      value === source &&
      key.replace(" source ", " writable ") in facts,
  );
}
