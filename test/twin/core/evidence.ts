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
  const file = steps.findLast(({ files }) => "compose.yaml" in files)?.files["compose.yaml"];
  const definition = (typeof file === "object" && file?.services[service]) || {};
  const source = sourceOf(step.compose, difference.subject, difference.name);
  return { ...difference, service, definition, source, step, steps };
}

export function startsMore({ kind, compose, swarmd }: Evidence): boolean {
  return kind === "started" && Number(swarmd ?? 0) > Number(compose ?? 0);
}

export function startsFewer(evidence: Evidence): boolean {
  return evidence.kind === "started" && !startsMore(evidence);
}

/** Whether swarmd has failed with such a message, and has neither started nor stopped anything. */
export function isRefusal({ step, steps }: Evidence, message: RegExp): boolean {
  const containers = (facts: Facts = {}, kinds = /running/): string =>
    String(
      Object.entries(facts)
        .filter(([key]) => kinds.test(key))
        .sort(),
    );
  return (
    step.swarmd["command exit code"] !== "0" &&
    message.test(step.output) &&
    containers(step.swarmd, /running|started/) === containers(steps.at(-2)?.swarmd)
  );
}

/** The steps from the last edit at or below a source such as "./src" on. */
export function stepsSinceEdit(steps: readonly Played[], source: string): readonly Played[] {
  const isBelow = (path: string): boolean => `./${path}/`.startsWith(`${source}/`);
  const index = steps.findLastIndex(({ files }) => Object.keys(files).some(isBelow));
  return index < 1 ? [] : steps.slice(index);
}

/** Whether the step runs one of these commands for the service, by its name or for all services. */
export function addresses({ command }: Step, verbs: readonly string[], service: string): boolean {
  return command.split("&&").some(part => {
    const words = part.trim().split(" ");
    const named = words.filter(word => /^(web|db|worker|tool|cache)$/.test(word));
    const isMeant =
      named.length > 0 ? named.includes(service) : service !== "tool" || words.includes("tools");
    return isMeant && words.some(word => verbs.includes(word));
  });
}

/** The paths of the project that the service mounts. */
export function projectSources({ service, step }: Evidence): string[] {
  return Object.entries(step.compose)
    .filter(([key, source]) => key.startsWith(`${service}.1 source `) && source.startsWith("."))
    .map(([, source]) => source);
}
