import type { Task } from "./rows.ts";

type Initial =
  | "version"
  | "createdAtMs"
  | "updatedAtMs"
  | "status"
  | "runningSinceMs"
  | "endedAtMs"
  | "assignedGeneric"
  | "networks";

/** The row of a task that nothing has happened to yet. */
export function newTask(nowMs: number, fields: Omit<Task, Initial>): Task {
  return {
    version: 0,
    createdAtMs: nowMs,
    updatedAtMs: nowMs,
    ...fields,
    status: {
      state: "new",
      timestampMs: nowMs,
      message: "created",
      err: "",
      containerId: "",
      pid: 0,
      exitCode: 0,
      ports: [],
    },
    runningSinceMs: 0,
    endedAtMs: 0,
    assignedGeneric: [],
    networks: [],
  };
}
