import { deepEqual } from "../../base/deep-equal.ts";
import { patchOf } from "../../model/state/change.ts";
import type { TaskStatus } from "../../model/state/rows.ts";
import type { RowStep } from "./step.ts";

/** The errors as those releases worded them. They are copies, because today's texts may change. */
const UNHEALTHY = "dockerexec: unhealthy container";
const INTERRUPTED = /(the Docker Engine or the host was restarted|the Docker Engine has stopped)$/;
const DISK_FULL = /not enough disk space for the image|no space left on device/;

/**
 * Adds the fields that nodes once reported only in the text of the error: `health` in 0.1, and
 * `isInterrupted` and `isDiskFull` until 0.6.
 */
export function withFlags(status: TaskStatus): TaskStatus {
  const { state, health, isDiskFull } = status;
  // Release 0.1 stored what nodes sent, whatever its type.
  const err = typeof status.err === "string" ? status.err : "";
  return {
    ...status,
    err,
    ...(state === "running" && err === UNHEALTHY && { health: health ?? "unhealthy" }),
    ...(state === "failed" && INTERRUPTED.test(err) && { isInterrupted: true }),
    ...(state === "rejected" && DISK_FULL.test(err) && { isDiskFull: isDiskFull ?? true }),
  };
}

export const taskFlags: RowStep = {
  what: "store why tasks have failed as fields",
  changes: view =>
    [...view.table("tasks").all()].flatMap(task => {
      const status = withFlags(task.status);
      return deepEqual(status, task.status) ? [] : patchOf("tasks", task, { status });
    }),
};
