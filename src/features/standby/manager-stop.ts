import { type Clock, sleep } from "../../base/clock.ts";
import { withDeadline } from "../../base/deadline.ts";
import { isSwarmError } from "../../base/errors.ts";
import type { Standby } from "../../model/state/standby-rows.ts";
import { currentStandbys } from "../../model/volumes/standby-view.ts";
import { hasAllWrites } from "../../model/volumes/standbys.ts";
import { isGone, nodeOf } from "../../orchestrator/core/nodes.ts";
import { untilState } from "../../state/on-changes.ts";
import type { StateStore } from "../../state/ports.ts";
import { canLoseManager } from "./core/arming.ts";

const DISARM_WAIT_MS = 5_000;
/** Extra time after the disarming commit, because the leader needs its quorum until the gates are open. */
const OPEN_MS = 2_000;

interface ManagerStopDeps {
  readonly store: StateStore;
  readonly clock: Clock;
  readonly nodeId: string;
  /** Puts `isStopping` into the node's description. */
  readonly sayStopping: () => void;
}

/**
 * Before this manager stops, waits for the leader to disarm the standbys of other hosts if necessary.
 * If a second manager stopped too, no leader would be left to keep their gates open.
 */
export async function haveOthersDisarmed({
  store,
  clock,
  nodeId,
  sayStopping,
}: ManagerStopDeps): Promise<void> {
  // The standbys whose homes are other running hosts, and so depend on a leader for their gates.
  const others = (): readonly Standby[] =>
    currentStandbys(store.view).filter(
      row => row.homeId !== nodeId && !hasAllWrites(row) && !isGone(nodeOf(store.view, row.homeId)),
    );
  if (others().length === 0) return;
  const wasArmed = others().some(({ isArmed }) => isArmed);
  const isSafe = (): boolean =>
    nodeOf(store.view, nodeId)?.description?.isStopping === true &&
    others().every(row => !row.isArmed || canLoseManager(store.view, row, () => true));
  sayStopping();
  try {
    await withDeadline(clock, "disarming", DISARM_WAIT_MS, new AbortController().signal, signal =>
      untilState(store, ["nodes", "standbys"], isSafe, signal),
    );
  } catch (error) {
    // There is no leader, or one of an earlier release.
    if (isSwarmError(error, "deadline_exceeded")) return;
    throw error;
  }
  if (wasArmed) await sleep(clock, OPEN_MS);
}
