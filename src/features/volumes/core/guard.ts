import { replicaName } from "../../../model/answers/slot-views.ts";
import { type ForkNames, isVolumeOfFork } from "../../../model/forks/own-volumes.ts";
import type { Permitted } from "../../../model/node/permitted.ts";
import type { MeasuredVolume } from "../../../model/node/volume-work.ts";
import { type Change, patchOf } from "../../../model/state/change.ts";
import { occupiesNode } from "../../../model/state/serving.ts";
import type { Standby } from "../../../model/state/standby-rows.ts";
import { isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { whyHeld } from "../../../model/volumes/holds.ts";
import {
  homesOf,
  hostOfVolume,
  isHome,
  lineageOn,
  recordOn,
  tasksMounting,
} from "../../../model/volumes/homes.ts";
import { isInUse } from "../../../model/volumes/listing.ts";
import { whyIrreplaceable } from "../../../model/volumes/lost-writes.ts";
import { whyMoving } from "../../../model/volumes/moves.ts";
import {
  fenceStandbys,
  hostOf,
  indexOfRound,
  sentIndexOf,
} from "../../../model/volumes/standbys.ts";

/**
 * The *guard*: the one place that decides whether a copy of a volume may lose its data
 * (docs/design/volumes.md). Several nodes can have a copy of one volume, and the copy that tasks use is
 * the *home*; the others are *left*. A volume is *on hold* while its home may have the wrong data.
 *
 * The guard answers with a reason to refuse, or with a `Permit`. A permit has a *fence*: empty patches
 * that check row versions, so that the transaction fails if the facts have changed since.
 */

/**
 * A request to destroy the data of one copy:
 * - `remove`: a user has asked to remove this copy.
 * - `overwrite`: the copy gets a later state from the home on `fromId`, and its own data is lost.
 * - `replace`: the copy gets other data, and its own data is set aside.
 */
export type Request = {
  readonly nodeId: string;
  readonly name: string;
  /** What the node has reported about the copy. Absent if it has none, and for a user's removal. */
  readonly found?: MeasuredVolume | undefined;
  /** The move that makes the request, if it has already started. */
  readonly moveId?: string;
  /** The fork that makes the request. */
  readonly fork?: ForkNames;
} & (
  | { readonly action: "remove" }
  | { readonly action: "overwrite"; readonly fromId: string }
  | { readonly action: "replace"; readonly force: boolean }
);

export interface Permit {
  /** The volume's name, with the branded type that a destructive order to a node requires. */
  readonly name: Permitted;
  /** Changes that fail if the state has changed since the decision. Commit them before sending the order. */
  readonly fence: readonly Change[];
}

/** Returns why the request must be refused, with a remedy, or null if there is no objection. */
type Objection = (view: StateView, request: Request) => string | null;

const OBJECTIONS: readonly Objection[] = [
  foreignToFork,
  usedByService,
  beingMoved,
  sourceLost,
  holdsOtherData,
  usedByContainer,
  possiblyNewest,
];

/**
 * Returns a permit to destroy the copy's data, or the reason to refuse. An operation that calls this must
 * hold the volume's lock.
 */
export function mayDestroy(view: StateView, request: Request): Permit | string {
  for (const objection of OBJECTIONS) {
    const reason = objection(view, request);
    if (reason !== null) return reason;
  }
  const { nodeId, name, moveId } = request;
  const records = [recordOn(view, nodeId, name), homesOf(view, name)[0]];
  return {
    name: name as Permitted,
    fence: [
      ...records.flatMap(record => (record ? patchOf("volumes", record, {}) : [])),
      // Fence the standby too. A failover starts without the volume's lock, but it writes the standby's
      // row, so this commit then fails.
      ...(moveId === undefined ? fenceStandbys(view, [name]) : []),
    ],
  };
}

/**
 * Whether a former standby node may delete its snapshots (`rounds`). That is safe if the home has their
 * writes: either the home has one of these snapshots too (`ofHome`), or the cluster's state shows that one
 * was sent to that node. Other snapshots come from a cluster state that was lost, and may hold the only
 * copy of some writes.
 */
export function mayDropRounds(
  view: StateView,
  row: Standby,
  { nodeId, rounds }: { readonly nodeId: string; readonly rounds: readonly string[] },
  ofHome: readonly string[],
): boolean {
  const isKnown = (round: string): boolean =>
    ofHome.includes(round) || indexOfRound(round) <= sentIndexOf(view, row, nodeId);
  return rounds.length === 0 || rounds.some(isKnown);
}

/**
 * Combines the permits' fences and the changes into one transaction. A row that is changed needs no
 * fence.
 */
export function fenced(permits: readonly Permit[], changes: readonly Change[]): readonly Change[] {
  const rowOf = (change: Change): string =>
    "ifVersion" in change ? `${change.table}/${"id" in change ? change.id : change.row.id}` : "";
  const fences = new Map(
    permits.flatMap(({ fence }) => fence).map(change => [rowOf(change), change]),
  );
  for (const change of changes) fences.delete(rowOf(change));
  return [...fences.values(), ...changes];
}

/** Whether the copy is empty, or an older state of the volume on `fromId`. */
export function isReplaceable(
  view: StateView,
  fromId: string,
  toId: string,
  copy: MeasuredVolume,
): boolean {
  // Copies with the same lineage are states of the same data.
  const lineage = lineageOn(view, fromId, copy.name);
  const record = recordOn(view, toId, copy.name);
  if (copy.obstacle !== "" || (record !== undefined && isHome(record))) return false;
  return copy.isEmpty || (lineage !== null && lineageOn(view, toId, copy.name) === lineage);
}

/** A fork destroys data that no user has named, so the copy's labels must prove that it is the fork's. */
function foreignToFork(
  view: StateView,
  { action, nodeId, name, found, fork }: Request,
): string | null {
  if (fork === undefined) return null;
  if (found === undefined ? action !== "remove" : isVolumeOfFork(fork, found)) return null;
  return `volume ${name} on node ${hostOf(view, nodeId)} does not belong to fork ${fork.id}`;
}

/** Objects to removing a copy that a service uses. Moves are exempt, because they stop the tasks. */
function usedByService(view: StateView, { action, nodeId, name }: Request): string | null {
  if (action !== "remove") return null;
  const record = recordOn(view, nodeId, name);
  const live = tasksMounting(view, nodeId, [name]).find(
    task => occupiesNode(task) && isWanted(task.desiredState),
  );
  const user = record !== undefined && isInUse(view, record) ? record : live;
  if (user === undefined) return null;
  const host = record === undefined ? hostOf(view, nodeId) : hostOfVolume(view, record);
  return `volume ${name} on node ${host} is in use by ${replicaName(user.serviceName, user.slot)}`;
}

function beingMoved(view: StateView, { name, moveId }: Request): string | null {
  return moveId === undefined ? whyMoving(view, [name]) : null;
}

/**
 * Objects to an overwrite whose source is not a trusted home any more. During the copy, a hold may have
 * begun, or tasks of a service without `swarmd.data=keep` may have started on other nodes.
 */
function sourceLost(view: StateView, request: Request): string | null {
  if (request.action !== "overwrite") return null;
  const { name, fromId } = request;
  const isStillHome = homesOf(view, name).some(home => home.nodeId === fromId);
  return isStillHome
    ? whyHeld(view, [name], "move")
    : `another copy of volume ${name} was used meanwhile`;
}

function holdsOtherData(view: StateView, request: Request): string | null {
  const { nodeId, name, found } = request;
  if (request.action !== "overwrite" || found === undefined) return null;
  if (isReplaceable(view, request.fromId, nodeId, found)) return null;
  const host = hostOf(view, nodeId);
  return (
    whyIrreplaceable(view, nodeId, name) ??
    `node ${host} has another volume ${name} with data: go back to that one ` +
      `(swarmd volume use ${host}/${name}), or remove it (swarmd volume rm ${host}/${name})`
  );
}

function usedByContainer(_: StateView, { name, found }: Request): string | null {
  const container = found?.containers[0];
  return container === undefined
    ? null
    : `container ${container} uses volume ${name}: stop it first`;
}

/**
 * Objects while the volume is on hold, because a copy that is recorded as left may have the newest data.
 * The home itself is exempt. So is a `replace`, which only sets data aside, if it is forced or the copy is
 * empty or missing.
 */
function possiblyNewest(view: StateView, request: Request): string | null {
  const { nodeId, name, found } = request;
  const record = recordOn(view, nodeId, name);
  const heldReason =
    record !== undefined && isHome(record) ? null : whyHeld(view, [name], "removal");
  if (heldReason === null || request.action !== "replace") return heldReason;
  if (request.force || found === undefined || found.isEmpty) return null;
  return `${heldReason}. To set that copy aside, add --force`;
}
