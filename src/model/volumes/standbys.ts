import { isIn } from "../../base/lookups.ts";
import { MS_PER_S } from "../../base/units.ts";
import { authOf } from "../service/edit-spec.ts";
import { imagesOf } from "../service/images.ts";
import { readService } from "../service/read-service.ts";
import { type Change, patchOf } from "../state/change.ts";
import { hostnameOf, type Node } from "../state/rows.ts";
import type { SentRounds, Standby, StandbyCopy } from "../state/standby-rows.ts";
import { isWanted } from "../state/task-state.ts";
import { isSupported, runsOlder } from "../state/versions.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import type { VolumeMove } from "../state/volume-rows.ts";
import { homesOf } from "./homes.ts";
import { groupOf, isKept, mountedNames } from "./users.ts";

/**
 * Queries and changes of standbys (docs/design/standby.md). A standby is a copy of volumes on another
 * node, which takes over if their node, the *home*, fails. Each *round* sends it one snapshot. It is
 * *armed* while it may take over automatically, and the home's *gate* is the firewall rule that then
 * prevents two writers.
 */

/** The longest time between two rounds. It applies while nothing is written. */
export const ROUND_MS = 10_000;
/** The time between two rounds while data changes, if the hosts are fast enough. */
export const SHORT_ROUND_MS = 3_000;
/** The gate of an armed home closes this long after the start of the last recorded round. */
export const LEASE_MS = 30_000;
/**
 * The delay of a failover if the host is still on, or has shut down cleanly. It outlasts a restart of
 * the daemon and most reboots.
 */
export const PROMOTE_LIVING_AFTER_MS = 90_000;

/**
 * The most nodes in `Standby.sent`, which records the newest round that each node may have. If a node has
 * dropped out of that list, its snapshots may be newer than is known, so they are kept as volumes.
 */
const SENT_NODES_MAX = 16;

/** A reason why a standby is not armed. It lasts only if a task fails again and again. */
export const STARTING = "a container is starting (see swarmd ps)";
export const LATE = `a round took more than ${ROUND_MS / MS_PER_S} s: lower the load of its two hosts`;

/** The node's host name, or its id if that is unknown. */
export function hostOf(view: StateView, nodeId: string): string {
  const node = view.table("nodes").get(nodeId);
  return (node && hostnameOf(node)) || nodeId;
}

/** Maps each volume that should have a standby to all volumes that fail over with it, sorted. */
export function standbyGroups(view: StateView): ReadonlyMap<string, readonly string[]> {
  const groups = new Map<string, readonly string[]>();
  for (const service of view.table("services").unordered()) {
    if (service.pendingDelete || !readService(service.spec).hasStandby) continue;
    const start = [...mountedNames(service).keys()].filter(name => isKept(view, name));
    if (start.every(name => groups.has(name))) continue;
    const names = groupOf(view, start, name => isKept(view, name)).names.toSorted();
    for (const name of names) groups.set(name, names);
  }
  return groups;
}

/** The images that a failover needs, with credentials. In a paused update, some tasks keep an older image. */
export function imagesToTakeOver(
  view: StateView,
  names: readonly string[],
): ReadonlyMap<string, string> {
  const images = new Map<string, string>();
  // Only the users of these volumes count, so no other volume joins the group.
  const { users } = groupOf(view, names, () => false);
  for (const { service } of users) {
    const tasks = view.tasksOfService(service.id).filter(task => isWanted(task.desiredState));
    const specs = [...tasks.flatMap(task => specOfTask(view, task)?.spec ?? []), service.spec];
    for (const spec of specs)
      for (const image of imagesOf(readService(spec))) images.set(image, authOf(spec));
  }
  return images;
}

/** Those of the volumes that have their only home on the node. */
export function namesAtHome(
  view: StateView,
  nodeId: string,
  names: readonly string[],
): readonly string[] {
  return names.filter(name => {
    const [home, other] = homesOf(view, name);
    return home?.nodeId === nodeId && other === undefined;
  });
}

/**
 * Whether the standby still protects a volume. False after its volumes were removed, or got another
 * home without it.
 */
export function isCurrent(view: StateView, { homeId, names }: Standby): boolean {
  return namesAtHome(view, homeId, names).length > 0;
}

/** The current standbys of these volumes. */
export function standbysOf(view: StateView, names: readonly string[]): readonly Standby[] {
  const all = [...view.table("standbys").all()];
  return all.filter(row => row.names.some(name => isIn(names, name)) && isCurrent(view, row));
}

/** The standby that has a copy of all these volumes on the node. */
export function standbyOn(
  view: StateView,
  nodeId: string,
  names: readonly string[],
): Standby | undefined {
  return standbysOf(view, names).find(row => {
    return row.copy?.nodeId === nodeId && names.every(name => isIn(row.names, name));
  });
}

/**
 * Called when a move starts. The empty patch raises the version of each standby's row, so that a write that
 * was decided before the move, such as the record of a round, fails its version check.
 */
export function fenceStandbys(view: StateView, names: readonly string[]): readonly Change[] {
  return standbysOf(view, names).map(row => patchOf("standbys", row, {}));
}

/**
 * Takes a volume out of its standby, because a user has removed the volume. If a home's data is gone for
 * any other reason, the standby's copy stays, because it may be the last one.
 */
export function withoutStandby(view: StateView, name: string): readonly Change[] {
  return standbysOf(view, [name]).map(({ id, names: all }) => {
    const names = all.filter(other => other !== name);
    const fields = { names, isHomeEmpty: false, ...(names.length === 0 && { copy: null }) };
    return { op: "patch", table: "standbys", id, fields };
  });
}

/**
 * Whether the copy has all writes, because the home sent it at its shutdown. A home that returns starts
 * no container until the standby is disarmed.
 */
export function hasAllWrites({ isArmed, copy }: Standby): boolean {
  return isArmed && copy?.isLast === true;
}

/** A round's id begins with the Raft index at which the round began, so that rounds can be ordered. */
export function roundId(index: number, unique: string): string {
  return `${index}_${unique}`;
}

/** The index of the state when the round began. STORED(0.5): 0 for the rounds of its leaders. */
export function indexOfRound(round: string): number {
  return Number(/^(\d+)_/.exec(round)?.[1] ?? 0);
}

/** The Raft index of the newest round that the node may have. A host that rejoined is found by its name. */
export function sentIndexOf(view: StateView, { sent = [] }: Standby, nodeId: string): number {
  const own = sent.find(rounds => rounds.nodeId === nodeId);
  const isFormerSelf = (rounds: SentRounds): boolean => {
    const state = view.table("nodes").get(rounds.nodeId)?.status.state ?? "down";
    return state === "down" && rounds.hostname === hostOf(view, nodeId);
  };
  return (own ?? sent.find(isFormerSelf))?.index ?? 0;
}

/** Records that these nodes may have this round, and earlier ones. */
export function sentTo(
  view: StateView,
  row: Standby,
  nodeIds: readonly string[],
  round: string,
): Pick<Standby, "sent"> {
  const raised = nodeIds.map(nodeId => {
    const index = Math.max(indexOfRound(round), sentIndexOf(view, row, nodeId));
    return { nodeId, hostname: hostOf(view, nodeId), index };
  });
  const others = (row.sent ?? []).filter(({ nodeId }) => !nodeIds.includes(nodeId));
  return { sent: [...raised, ...others].slice(0, SENT_NODES_MAX) };
}

/**
 * Marks the copy as one whose snapshot the home lacks for a known reason. Without the mark, that would
 * suggest that the home's disk was reverted.
 */
export function detached({ copy }: Standby): Pick<Standby, "copy"> {
  return { copy: copy && { ...copy, isDetached: true } };
}

/**
 * Updates the standbys at the end of a move. All are disarmed, so no older copy is promoted
 * automatically.
 */
export function standbysAfter(view: StateView, move: VolumeMove): readonly Change[] {
  return standbysOf(view, move.names).map(row => {
    const disarmed = { isArmed: false, reason: "", triedFor: "" };
    // The move did not use this standby's copy.
    if (row.id !== move.standbyId || row.copy === null) {
      // If the home had lost data (`isHomeEmpty`), the user has now chosen other data than the copy's.
      return patchOf("standbys", row, { ...disarmed, ...(row.isHomeEmpty && detached(row)) });
    }
    // The node with the copy has become the home. After a planned move the two nodes swap roles. After a
    // failover there is no copy until the next round.
    const { homeId: fromId, names, copy } = row;
    const nodeIds = [...row.nodeIds.filter(id => id !== move.toId), fromId];
    const swapped = { ...disarmed, homeId: move.toId, nodeIds, isHomeEmpty: false };
    // The old home still has the snapshot that it has sent.
    const sent = { ...copy, nodeId: fromId, hostname: hostOf(view, fromId) };
    if (move.kind === "move") return patchOf("standbys", row, { ...swapped, copy: sent });
    const failover = {
      atMs: move.updatedAtMs,
      dataAtMs: copy.atMs,
      fromId,
      toId: move.toId,
      names,
      ...(hasAllWrites(row) && { isLossless: true as const }),
    };
    return patchOf("standbys", row, { ...swapped, copy: null, failover });
  });
}

/** Why the host can be neither a home with a standby nor a standby. Null if it can. */
export function whyNoStandbySupport(node: Node): string | null {
  const who = `node ${hostnameOf(node) || node.id}`;
  const { standbyLack } = node.description ?? {};
  if (!isSupported(node)) return runsOlder(who);
  return standbyLack === undefined ? null : `${who} cannot keep a standby: ${standbyLack}`;
}

/** Why the copy may differ from its source. Null if a comparison has shown that it does not. */
export function whyUnreliable({ chain, omitted }: StandbyCopy): string | null {
  if (omitted !== undefined) return omitted;
  if (chain?.differs) return "its copy differs from the original";
  return chain?.verifiedAtMs === undefined ? "its copy has not been verified yet" : null;
}
