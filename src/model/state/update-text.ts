import type { Service } from "./rows.ts";
import { isWaitReason } from "./wait-reasons.ts";

/**
 * The status messages of updates. Docker's API and older rows have only the message to tell what has
 * happened, so this file both writes and recognizes each form. Running clusters have stored these forms,
 * so they must not change.
 */

const ROLLED_BACK = "update rolled back";
const CANARY_WAIT = "waits until the first new task has run for";

export function canaryText(time: string): string {
  return `${CANARY_WAIT} ${time}`;
}

/** Whether the update waits for other services, or for its *canary*: the first new task, which runs alone. */
export function saysWaiting(message: string): boolean {
  const isForOthers = isWaitReason("service", message) || isWaitReason("settle", message);
  return isForOthers || message.startsWith(CANARY_WAIT);
}

/**
 * The message of an update or release that has missed its deadline and still waits. `rollback` is the
 * command with which the user can go back.
 */
export function overdueText(reason: string, rollback: string): string {
  return (
    `${reason}. Nothing was stopped, because the new version may be migrating its data. ` +
    "To continue, wait until it answers, or deploy a fix. " +
    `To go back, if the old version can still read the data: ${rollback}`
  );
}

/** Null unless the update of the service is overdue. */
export function overdueUpdateText({ updateStatus, spec }: Service): string | null {
  if (!updateStatus?.isOverdue) return null;
  return overdueText(updateStatus.message, `swarmd service rollback ${spec.Name}`);
}

export function pausedText(what: "update" | "rollback", reason: string): string {
  return `${what} paused due to ${reason}`;
}

export function rolledBackText(reason: string): string {
  return `${ROLLED_BACK} due to ${reason}`;
}

/**
 * The message of a completed update or rollback. After an automatic rollback it keeps `before`, which
 * has the reason.
 */
export function completedText(what: "update" | "rollback", before: string): string {
  const isKept = what === "rollback" && before.startsWith(ROLLED_BACK);
  return `${what} completed${isKept ? `; ${before}` : ""}`;
}

/** The message for a service that has failed permanently after its update was completed. */
export function withLaterFailure(completed: string, reason: string): string {
  return `${completed}, but ${reason}`;
}

/**
 * Matches the part of a message that names a failed task by its id, as swarm mode does. swarmd appends the
 * task's name, its host and the cause, which tell users more, so `updateText` drops this part.
 */
const FAILED_TASK =
  / due to (?:failure or early termination of task \w+|task \w+ (not running after \d+s)): /g;

/** Captures the part of a message that swarm mode has too, without the details that swarmd appends. */
const SWARM_MODE =
  /^(rollback completed); .*$|^(.* due to failure or early termination of task \w+): .*$/s;

/** Returns the part of an update's message that swarm mode has too. Programs compare it. */
export function dockerText(message: string): string {
  return message.replace(SWARM_MODE, "$1$2");
}

/** Returns the message of an update for users: `update paused: web.2 on w1: non-zero exit (1)`. */
export function updateText(message: string): string {
  return message.replaceAll(FAILED_TASK, (_all, late: string | undefined) =>
    late === undefined ? ": " : `: ${late}: `,
  );
}
