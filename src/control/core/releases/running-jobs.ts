import { SwarmError } from "../../../base/errors.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isScheduled } from "../../../model/service/schedule-state.ts";
import type { Service } from "../../../model/state/rows.ts";
import { isTerminal } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { servicesOfStack } from "./history.ts";

/*
 * A migration that is stopped half-way does more harm than a deployment that comes later. A restart of
 * its database stops it too, so every change of the stack waits.
 */

/** Runs on a schedule are not steps of a release. Nobody waits for a node that is down. */
export function isJobRunning(view: StateView, service: Service): boolean {
  if (!readService(service.spec).isJob || isScheduled(service)) return false;
  return view.tasksOfService(service.id).some(({ desiredState, status, nodeId }) => {
    // A node reports the start only after a moment.
    const isUnreported = status.state === "assigned" && status.err === "";
    const hasProcess =
      isUnreported || status.pid > 0 || ["starting", "running"].includes(status.state);
    const isLive = desiredState === "complete" && !isTerminal(status.state);
    return isLive && hasProcess && !isGone(nodeOf(view, nodeId));
  });
}

export function runningJobs(view: StateView, stack: string): readonly string[] {
  return servicesOfStack(view, stack)
    .filter(service => isJobRunning(view, service))
    .map(({ spec }) => spec.Name);
}

/** Throws the refusal `job-running`, after which clients wait and try again. */
export function checkNoJobRuns(view: StateView, stack: string): void {
  const [job] = runningJobs(view, stack);
  if (job === undefined) return;
  throw new SwarmError(
    "failed_precondition",
    `job ${job} is still running: try again when it has ended, or add --interrupt-jobs`,
    { refusal: "job-running" },
  );
}
