import { deepEqual } from "../../../base/deep-equal.ts";
import { MS_PER_HOUR } from "../../../base/units.ts";
import { FAILOVER_LABEL } from "../../../model/service/options/failover.ts";
import { readService } from "../../../model/service/read-service.ts";
import { type Change, patchOf } from "../../../model/state/change.ts";
import { occupiesNode } from "../../../model/state/serving.ts";
import type { Standby, StandbyCopy } from "../../../model/state/standby-rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { MoveFields } from "../../../model/state/volume-rows.ts";
import { holdsOfKind } from "../../../model/volumes/holds.ts";
import { tasksMounting } from "../../../model/volumes/homes.ts";
import { moveOf, stopsTasks } from "../../../model/volumes/moves.ts";
import {
  hasAllWrites,
  LEASE_MS,
  PROMOTE_LIVING_AFTER_MS,
  STARTING,
  standbysOf,
  whyUnreliable,
} from "../../../model/volumes/standbys.ts";
import { usersOf } from "../../../model/volumes/users.ts";
import { elapsedMs } from "../../../orchestrator/core/elapsed.ts";
import { isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { givenUp } from "../../../orchestrator/core/slot-release.ts";
import { Places } from "./places.ts";
import { purposeOf } from "./purpose.ts";

/**
 * When a standby may be armed, and when the leader promotes it (docs/design/standby.md).
 *
 * An *armed* standby fails over without asking: if the *home* (the node that has the volumes) is lost,
 * the leader *promotes* the copy to be the volumes. That is safe because the home's *gate* blocks its
 * containers' traffic when its lease runs out, and only a recorded *round* (a sent snapshot) renews it.
 */

/** The earliest failover after a round: the lease, and a margin for clocks that run at different speeds. */
export const PROMOTE_AFTER_MS = LEASE_MS + 5_000;
/** The minimum time between failovers, so that a service cannot crash one host after another. */
export const REST_AFTER_FAILOVER_MS = MS_PER_HOUR;
const MANAGERS_MIN = 3;

const FEW_MANAGERS = `the cluster has fewer than ${MANAGERS_MIN} managers`;

function hasFewManagers(view: StateView): boolean {
  return view.table("members").size < MANAGERS_MIN;
}

/** Whether the managers keep a quorum if the home is lost. Without one, nobody could promote the copy. */
export function canLoseManager(
  view: StateView,
  { homeId }: Standby,
  votes: ArmingFacts["votes"],
): boolean {
  const members = view.table("members").unordered();
  const present = members.filter(({ nodeId, raftId }) => {
    const node = nodeOf(view, nodeId);
    // A stopping home still counts here, because its loss is subtracted below.
    const isLeaving = node?.status.restarts || (node?.description?.isStopping && nodeId !== homeId);
    // A node in the state `unknown` counts as present: a new leader has just not heard from it yet.
    return !isGone(node) && !isLeaving && votes(raftId);
  });
  return present.length - 1 > members.length / 2;
}

export interface ArmingFacts {
  readonly nowMs: number;
  /** Whether a manager can vote. One with a full disk cannot, although its node is ready. */
  readonly votes: (raftId: number) => boolean;
}

/**
 * The time from the last round to a promotion. With several services, the longest setting wins. A home that
 * has shut down cleanly (`hasAllWrites`) gets longer, because it may only be rebooting.
 */
export function promoteAfterMs(view: StateView, row: Standby): number {
  const users = row.names.flatMap(name => usersOf(view, name));
  return Math.max(
    hasAllWrites(row) ? PROMOTE_LIVING_AFTER_MS : PROMOTE_AFTER_MS,
    ...users.map(({ service }) => readService(service.spec).failoverAfterMs),
  );
}

/** Why the standby is not expected to fail over now. Null if it is, and so should be armed. */
export function whyNotIntended(
  view: StateView,
  row: Standby | undefined,
  nowMs: number,
): string | null {
  if (hasFewManagers(view)) return FEW_MANAGERS;
  if (row && promoteAfterMs(view, row) === Number.POSITIVE_INFINITY)
    return `${FAILOVER_LABEL} is never`;
  // After a failover the standby *rests*: it stays unarmed for `REST_AFTER_FAILOVER_MS`. That does not
  // apply if the failover followed a clean shutdown, and so has lost nothing.
  const isResting =
    row?.failover &&
    !row.failover.isLossless &&
    elapsedMs(nowMs, row.failover.atMs) < REST_AFTER_FAILOVER_MS;
  return isResting ? "it has failed over within the last hour" : null;
}

/** Why the standby must not be armed, regardless of what its home reports. Null if it may be armed. */
export function whyNotArmed(
  view: StateView,
  row: Standby,
  { nowMs, votes }: ArmingFacts,
): string | null {
  const whyNot = whyNotIntended(view, row, nowMs);
  if (whyNot !== null) return whyNot;
  if (!canLoseManager(view, row, votes))
    return "the cluster cannot lose another manager (see swarmd node ls)";
  const standbyNode = nodeOf(view, row.copy?.nodeId ?? "");
  if (isGone(standbyNode))
    return "its standby is down: start that host, or add one that can run the services";
  if (standbyNode?.spec.Availability !== "active")
    return "its standby takes no tasks: make that node active, or add another";
  // A container that starts now would have no gate. The home cannot rule that out alone, because its Engine
  // may still start one after the daemon has stopped waiting. A starting task with a process (`pid`) does
  // not count: it only waits for its checks, which can take minutes.
  const tasks = tasksMounting(view, row.homeId, row.names);
  if (tasks.some(({ status }) => status.state === "starting" && status.pid === 0)) return STARTING;
  return mismatchOf(view, row) ?? (row.copy && whyUnreliable(row.copy));
}

export const AFTER_OUTAGE =
  "the managers had no quorum after its last copy, so somebody may have lifted its gate";

/**
 * Whether a user may have run `swarmd volume lift-gate` while there was no leader. Nothing records that,
 * so the home may have taken hours of writes that the copy lacks. The copy's age alone does not prove an
 * outage, because clocks may differ.
 */
export function mayBeLifted(copy: StandbyCopy, leaderlessMs: number, nowMs: number): boolean {
  return leaderlessMs > LEASE_MS && elapsedMs(nowMs, copy.atMs) > LEASE_MS;
}

/** Why the standby no longer matches what its services ask for. Null if it does. */
function mismatchOf(view: StateView, row: Standby): string | null {
  const { state, names } = purposeOf(view, row);
  if (state !== "wanted") return "no service asks for it";
  const hasSameVolumes = deepEqual(names, row.names) && standbysOf(view, names).length === 1;
  return hasSameVolumes ? null : "its services have other volumes now";
}

/**
 * Whether a restore or a failover may give the volumes another home without this home's consent. The gate
 * is then left unchanged.
 */
export function isInQuestion(view: StateView, { names, homeId }: Standby): boolean {
  return names.some(name => {
    const move = moveOf(view, name);
    const isLeaving = move && move.kind !== "move" && stopsTasks(move) && move.toId !== homeId;
    return isLeaving || holdsOfKind(view, name, "restored-state").length > 0;
  });
}

/**
 * The changes that start a failover; empty if a user must decide. The caller has made sure that the
 * home does not answer, and that the row's round was recorded at least `PROMOTE_AFTER_MS` ago.
 */
export function promotion(
  view: StateView,
  row: Standby,
  { moveId, nowMs }: { readonly moveId: string; readonly nowMs: number },
): readonly Change[] {
  const { id, names, homeId, copy, isArmed } = row;
  // No failover without an armed copy that matches its services, is not moving, and could run them.
  if (!isArmed || copy === null) return [];
  if (mismatchOf(view, row) !== null || names.some(name => moveOf(view, name))) return [];
  if (new Places(view, names).objection(copy.nodeId) !== null) return [];
  const move: MoveFields = {
    id: moveId,
    kind: "failover",
    standbyId: id,
    names,
    fromId: "",
    toId: copy.nodeId,
    phase: "stopping",
    bytes: 0,
    copiedBytes: 0,
    message: "",
  };
  const ends = tasksMounting(view, homeId, names)
    .filter(occupiesNode)
    .map(task => givenUp(task, "its volume failed over while this node did not answer", nowMs));
  // The row stays armed until the move is done, so that a failed move is retried.
  // The empty patch makes the transaction fail if the row has changed meanwhile.
  return [patchOf("standbys", row, {}), ...ends, { op: "create", table: "moves", row: move }];
}
