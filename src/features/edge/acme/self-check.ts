import { startDeadline } from "../../../base/deadline.ts";
import type { Change } from "../../../model/state/change.ts";
import type { SiteCertificate } from "../../../model/state/rows.ts";
import type { DutyDeps } from "../../../state/on-changes.ts";

const CHECK_TIMEOUT_MS = 5_000;
const CHECK_RETRY_MS = 30_000;
/** After this time a name is ordered despite failed checks: some hosts cannot reach their own address. */
const CHECK_WAIT_MAX_MS = 10 * 60_000;

export interface SelfCheckDeps extends DutyDeps {
  /** Returns why the edge does not answer at a name; null if it does. Ends when the signal aborts. */
  readonly selfCheck: (
    name: string,
    thumbprint: string,
    signal: AbortSignal,
  ) => Promise<string | null>;
}

/**
 * Authorities limit failed orders, so the leader checks that a new name points to the cluster before it
 * orders. Returns the names that can be ordered now. The others are postponed together, in one write.
 */
export async function passSelfCheck(
  names: readonly string[],
  thumbprint: string,
  { store, clock, selfCheck }: SelfCheckDeps,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const rowToCheck = (name: string): SiteCertificate | undefined => {
    const row = store.view.table("certificates").get(name);
    return row !== undefined && needsSelfCheck(row, clock.nowMs()) ? row : undefined;
  };
  const deadline = startDeadline(clock, "the answer", CHECK_TIMEOUT_MS, signal);
  const problems = await Promise.all(
    names.map(name => (rowToCheck(name) ? selfCheck(name, thumbprint, deadline.signal) : null)),
  ).finally(deadline.done);
  signal.throwIfAborted();
  const passed: string[] = [];
  const postponed: Change[] = [];
  names.forEach((id, i) => {
    // Reads the row again, because it may have changed during the checks.
    const row = rowToCheck(id);
    const problem = problems[i] ?? null;
    if (row === undefined || problem === null) passed.push(id);
    else {
      const fields = { problem, orderAtMs: clock.nowMs() + CHECK_RETRY_MS };
      postponed.push({ op: "patch", table: "certificates", id, fields, ifVersion: row.version });
    }
  });
  if (postponed.length > 0) await store.submit(postponed, signal);
  return passed;
}

/**
 * Whether a name is new and recent enough to be checked. `swarmd edge retry` sets `orderAtMs` to 0 to
 * skip the check.
 */
function needsSelfCheck(row: SiteCertificate, nowMs: number): boolean {
  const isNew = row.certificatePem === "" && row.order === null && row.failures === 0;
  return isNew && row.orderAtMs !== 0 && Math.abs(nowMs - row.createdAtMs) < CHECK_WAIT_MAX_MS;
}
