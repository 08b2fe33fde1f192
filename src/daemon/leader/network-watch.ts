import { sleep } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import { MS_PER_MINUTE } from "../../base/units.ts";
import type { DutyDeps } from "../../state/on-changes.ts";

/** A probe starts some programs on each host, so it is rare while all is well. */
const USUAL_MS = 5 * MS_PER_MINUTE;
const AFTER_FAULT_MS = 30_000;
/** The work grows with the square of their number. */
const NODES_MAX = 50;

/** Runs `network doctor`, which records what it finds. */
export type ProbeNetwork = (signal: AbortSignal) => Promise<unknown>;

/** Runs on the leader. Sessions of nodes do not show a firewall that drops only the packets of containers. */
export async function watchNetwork(
  probe: ProbeNetwork,
  { store, clock, logger }: DutyDeps,
  signal: AbortSignal,
): Promise<void> {
  for (let waitedMs = AFTER_FAULT_MS; ; waitedMs += AFTER_FAULT_MS) {
    await sleep(clock, AFTER_FAULT_MS, signal);
    const nodes = store.view.table("nodes").unordered();
    const hasFault = nodes.some(one => one.status.state === "ready" && one.unreachableFrom?.length);
    const isSmall = nodes.length > 1 && nodes.length <= NODES_MAX;
    if (!(waitedMs % USUAL_MS === 0 ? isSmall || hasFault : isSmall && hasFault)) continue;
    await probe(signal).catch((error: unknown) => {
      logger.info("cannot probe the network between the hosts", { error: errorMessage(error) });
    });
  }
}
