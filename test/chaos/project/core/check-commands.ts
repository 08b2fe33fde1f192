import {
  type Command,
  contains,
  type Finding,
  hasAction,
  type PlayedRound,
  type ProjectHistory,
} from "./history.ts";
import type { Action, FaultKind } from "./plan.ts";

/** How a command that fails says that something has changed, or may have. */
const ADMITS_CHANGE =
  /goes on|go on|continu(es|ing)|may have|not known whether|keep trying|^Remov|rolled back|returned to|is back at|another deployment has| on \S+ now|scaled to|returns to release|^Deploying release|keeps its new/im;

/** These change nothing that the start-first service needs. */
const GOOD_RELEASES: readonly Action[] = [
  "deploy",
  "deploy-slow",
  "change-secret",
  "change-mounts",
  "rename",
  "rollback",
];
/** These leave all hosts and daemons alone. */
export const OUTER_FAULTS: readonly FaultKind[] = ["kill-command", "full-bucket", "bucket-fails"];

export function mayHaveChanged({ code, output }: Command): boolean {
  return code === 0 || code === null || ADMITS_CHANGE.test(output);
}

function falseSuccesses({ commands }: PlayedRound, command: Command): readonly string[] {
  // An undo returns to the release before the last, and the other user may have made either of them.
  const hasMovedTarget = (other: Command): boolean =>
    command.line.includes("rollback --data") && other.action !== command.action;
  // The work of a command that has failed may go on after its end.
  const rivals = commands.filter(
    other =>
      other !== command &&
      other.startMs < command.endMs &&
      (other.code !== 0 || other.endMs > command.startMs || hasMovedTarget(other)),
  );
  return Object.entries(command.effect).flatMap(([name, wanted]) => {
    const seen = command.seen[name];
    if (wanted === null || seen === undefined || seen === wanted) return [];
    if (rivals.some(({ effect }) => name in effect)) return [];
    // The restore of a project stops its services for a while.
    const isStopped = name === "replicas" && seen === "0";
    if (isStopped && rivals.some(({ action }) => action === "restore-project")) return [];
    return `\`${command.line}\` exited with 0, but ${name} is ${seen} instead of ${wanted}`;
  });
}

function silentChanges({ commands, before, after }: PlayedRound): readonly string[] {
  const open = commands.filter(mayHaveChanged);
  return Object.entries(after.facts).flatMap(([name, value]) => {
    const earlier = before.facts[name] ?? value;
    if (value === earlier || open.some(({ effect }) => name in effect)) return [];
    return `${name} has changed from ${earlier} to ${value}, and no command has said so`;
  });
}

export function checkExitCodes({ rounds }: ProjectHistory): readonly Finding[] {
  return rounds.flatMap(round => {
    const succeeded = round.commands.filter(({ code }) => code === 0);
    const broken = succeeded.filter(({ effect }) => effect["version"]?.startsWith("broken"));
    return [
      ...broken.map(({ line }) => `\`${line}\` exited with 0 for a broken release`),
      ...succeeded.flatMap(command => falseSuccesses(round, command)),
      ...silentChanges(round),
    ].map(text => ({ atMs: round.endMs, text }));
  });
}

export function checkReleases({ rounds, visits, containers }: ProjectHistory): readonly Finding[] {
  const undisturbed = rounds.filter(
    ({ fault }) => fault === null || OUTER_FAULTS.includes(fault.kind),
  );
  const failedPages = visits.filter(({ target, error }) => target === "page" && error !== "");
  const outages = undisturbed
    .filter(
      ({ before, steps }) =>
        before.isWorking && steps.every(({ action }) => GOOD_RELEASES.includes(action)),
    )
    .flatMap(round => failedPages.find(({ startMs }) => contains(round, startMs)) ?? [])
    .map(({ startMs, error }) => ({
      atMs: startMs,
      text: `a good release has failed a request: ${error}`,
    }));
  // After `down`, there is no release to return to.
  const stuck = rounds
    .filter(round => round.before.isWorking && !hasAction(round, "down-up"))
    .filter(({ after }) => after.facts["version"]?.startsWith("broken"))
    .map(({ endMs }) => ({ atMs: endMs, text: "a broken release has stayed" }));
  // A host that is replaced is lost first.
  const intact = undisturbed.filter(round => !hasAction(round, "replace-host"));
  const cut = containers
    .filter(({ role, isKilled }) => role === "migration" && isKilled)
    .filter(({ endMs }) => intact.some(round => contains(round, endMs)))
    .map(({ endMs, host }) => ({ atMs: endMs, text: `a migration on ${host} was cut short` }));
  return [...outages, ...stuck, ...cut];
}
