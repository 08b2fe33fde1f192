import type { Clock } from "../base/clock.ts";
import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { MS_PER_MINUTE } from "../base/units.ts";
import { initDirectoryOf } from "../model/service/database-servers.ts";
import type { TaskStatus } from "../model/state/rows.ts";
import { wasInterrupted } from "../model/state/task-state.ts";
import type { Executor } from "./executor.ts";
import type { TaskRecord } from "./local-store.ts";

/**
 * Detects a database that fails during its initialization (src/model/volumes/failed-init.ts). The
 * initialization ends when a port opens, because the server accepts only local clients until then.
 */

/** Assume that the initialization is over after this time: a database may only use a Unix socket. */
const INIT_MAX_MS = 180 * MS_PER_MINUTE;

interface FirstStartDeps {
  readonly executor: Pick<Executor, "hasDatabase">;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Whether the task is about to initialize a database in an empty volume. Call this before it starts. */
export async function createsDatabase(
  record: TaskRecord,
  deps: FirstStartDeps,
  signal: AbortSignal,
): Promise<boolean> {
  return (await findDatabase(record, deps, signal)) === "absent";
}

/**
 * Whether a failed task has left a half-initialized database. False if it created no files, for example
 * for lack of a password, because the init scripts then run again at the next start.
 */
export async function hasFailedInit(
  record: TaskRecord,
  end: TaskStatus,
  deps: FirstStartDeps,
  signal: AbortSignal,
): Promise<boolean> {
  const { firstStartAtMs, status } = record;
  // The task has begun no initialization, or has finished it and opened a port.
  if (firstStartAtMs === undefined || status.listening !== undefined) return false;
  // The Engine or the host ended the task, or the initialization must long be over.
  if (wasInterrupted(end) || deps.clock.nowMs() - firstStartAtMs > INIT_MAX_MS) return false;
  return (await findDatabase(record, deps, signal)) === "present";
}

async function findDatabase(
  { assigned }: TaskRecord,
  { executor, logger }: FirstStartDeps,
  signal: AbortSignal,
): Promise<"present" | "absent" | "unknown"> {
  const directory = initDirectoryOf(assigned.spec);
  if (directory === null) return "unknown";
  try {
    return (await executor.hasDatabase(directory, signal)) ? "present" : "absent";
  } catch (error) {
    logger.info("cannot look for a database in a volume", { error: errorMessage(error) });
    return "unknown";
  }
}
