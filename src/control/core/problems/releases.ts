import { groupBy } from "../../../base/group-by.ts";
import type { Problem } from "../../../model/answers/problem.ts";
import { isUndone } from "../../../model/service/code.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { RestorePhase } from "../../../model/state/volume-rows.ts";
import { composeCommand } from "../../../model/text/compose-commands.ts";
import { commandToRepeat, readRestores } from "../../../model/volumes/project-restores.ts";
import { visibleServices } from "../lookup.ts";
import { isWorking } from "../releases/release-planner.ts";
import { obstacleOf, restoreText } from "../releases/restore-progress.ts";

export function releaseProblems(view: StateView, nowMs: number): readonly Problem[] {
  return [...failedReleases(view, nowMs), ...undoneJobs(view)];
}

/** A failed release is a problem until it works, or its stack gets the next one. */
function failedReleases(view: StateView, nowMs: number): readonly Problem[] {
  const byStack = groupBy(view.table("releases").unordered(), ({ stack }) => stack);
  return [...byStack].flatMap(([stack, releases]) => {
    const last = releases.reduce((a, b) => (a.number > b.number ? a : b));
    const { number, state, failure } = last;
    const isBroken = state === "failed" && !isWorking(view, last, nowMs);
    if (!isBroken && state !== "rolled back") return [];
    return {
      key: `release/${stack}/${number}`,
      kind: "release",
      level: state === "failed" ? "urgent" : "warning",
      text: `Release ${number} of ${stack} ${state === "failed" ? state : "was rolled back"}`,
      detail: failure === undefined ? "" : `${failure.service}: ${failure.reason}`,
      command: `swarmd stack ps ${stack}`,
      link: `#/stacks/${stack}`,
      owner: stack,
    };
  });
}

const KEEPS_STOPPED: readonly RestorePhase[] = ["stopping", "replacing", "starting"];

/** The projects that a restore keeps stopped. */
export function restoreProblems(view: StateView): readonly Problem[] {
  const stacks = view
    .table("moves")
    .unordered()
    .flatMap(({ project }) => project?.stack ?? []);
  return [...new Set(stacks)].flatMap(stack => {
    const restores = readRestores(view, stack);
    const restore =
      restores.find(({ phase }) => KEEPS_STOPPED.includes(phase)) ??
      restores.findLast(({ phase }) => phase === "torn");
    if (restore === undefined) return [];
    const [isTorn, text] = [restore.phase === "torn", restoreText(view, restore)];
    const state = obstacleOf(view, restore.parts) === "" ? "is in progress" : "cannot continue";
    return {
      key: `restore/${stack}`,
      kind: "data",
      level: "urgent",
      text: `${stack} is stopped, because its restore ${isTorn ? "has failed half-way" : state}`,
      detail: isTorn ? `${text}. Its volumes may not fit each other` : text,
      command: isTorn ? commandToRepeat(restore) : "swarmd volume moves",
      link: `#/stacks/${stack}`,
      owner: stack,
    };
  });
}

/** Only a note, because a job may have had nothing to do. */
function undoneJobs(view: StateView): readonly Problem[] {
  return [...visibleServices(view)].filter(isUndone).map(({ id, spec }) => {
    const stack = stackOf(spec.Labels);
    const command = composeCommand(stack, "up");
    return {
      key: `undone/${id}`,
      kind: "data",
      level: "note",
      text: `The restored data of ${stack} may lack the work of ${spec.Name}`,
      detail: `to run it again: ${command}`,
      command,
      link: `#/stacks/${stack}`,
      owner: stack,
    };
  });
}
