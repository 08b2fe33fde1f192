import { OUTER_FAULTS } from "./check-commands.ts";
import { contains, type Finding, type PlayedRound, type ProjectHistory } from "./history.ts";
import { FORK_ACTIONS } from "./plan.ts";

/** The rule `data` covers production's records, and the rule `rest` what forks leave behind. */

function hasOnlyForks({ steps, before }: PlayedRound): boolean {
  return before.isWorking && steps.every(({ action }) => FORK_ACTIONS.some(one => one === action));
}

export function checkForks({ rounds, visits, containers }: ProjectHistory): readonly Finding[] {
  return rounds.filter(hasOnlyForks).flatMap(round => {
    const { fault, commands, endMs } = round;
    const isOfBucket = fault?.kind === "full-bucket" || fault?.kind === "bucket-fails";
    const alarms = commands
      .filter(({ output }) => !isOfBucket && output.includes("did not start from its backup"))
      .map(({ output }) => `a sound backup is blamed: ${output}`);
    const failures = commands
      .filter(({ code }) => fault === null && code !== 0 && code !== null)
      .map(({ line, output }) => `\`${line}\` fails without a fault: ${output}`);
    const harms = [
      ...visits
        .filter(({ startMs, error }) => error !== "" && contains(round, startMs))
        .map(({ error }) => `a fork has cost production a request: ${error}`),
      ...containers
        .filter(({ startMs }) => contains(round, startMs))
        .map(({ role }) => `a fork has made production start its ${role}`),
    ];
    const isSpared = fault === null || OUTER_FAULTS.includes(fault.kind);
    return [...alarms, ...failures, ...(isSpared ? harms : [])]
      .slice(0, 1)
      .map(text => ({ atMs: endMs, text }));
  });
}
