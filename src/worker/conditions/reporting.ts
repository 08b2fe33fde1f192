import type { Clock } from "../../base/clock.ts";
import { waitAtMost } from "../../base/deadline.ts";
import type { AgentPort } from "../../model/node/assignment.ts";
import type { FailedProbes } from "../../model/state/host-faults.ts";
import type { NodeDescription } from "../../model/state/rows.ts";

/** How long to wait for a new description. A session cannot open without one, so the node would go down. */
const DESCRIBE_WAIT_MS = 1_500;

export interface ReportingDeps {
  readonly failed: () => FailedProbes;
  /** Called when a description that took longer than `DESCRIBE_WAIT_MS` is ready. */
  readonly onLate: () => void;
  readonly clock: Clock;
}

/**
 * Adds the failed probes to the node's description. Describing the host reads its disks, so while that
 * hangs, the last description is sent again with the failed probes.
 */
export function withFailedProbes(agent: AgentPort, deps: ReportingDeps): AgentPort {
  let last: NodeDescription | null = null;
  let overdueCalls = 0;
  const never = new AbortController().signal;

  const current = async (): Promise<NodeDescription> => {
    // While an earlier call hangs, start no further one.
    if (last !== null && overdueCalls > 0) return last;
    const before = last;
    const describing = agent.describe().then(description => {
      last = description;
      return description;
    });
    // The first description has no substitute, so wait for it without a limit.
    if (before === null) return describing;
    let isDone = false;
    const ended = describing.finally(() => {
      isDone = true;
    });
    await waitAtMost(deps.clock, DESCRIBE_WAIT_MS, ended, never);
    if (isDone) return describing;
    overdueCalls += 1;
    // Decrement after `onLate`, so that its `describe` returns this result and starts no new request.
    void Promise.allSettled([describing]).then(() => {
      deps.onLate();
      overdueCalls -= 1;
    });
    return last ?? before;
  };

  return {
    describe: async () => ({ ...(await current()), failedProbes: deps.failed() }),
    applyAssignments: (changes, complete) => agent.applyAssignments(changes, complete),
    programmed: () => agent.programmed(),
    readLogs: (subscription, signal) => agent.readLogs(subscription, signal),
  };
}
