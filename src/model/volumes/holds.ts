import { isIn } from "../../base/lookups.ts";
import { hasMounts } from "../service/local-volumes.ts";
import { readService } from "../service/read-service.ts";
import type { RowEvent } from "../state/change.ts";
import type { Task } from "../state/rows.ts";
import { stackOf } from "../state/stack-names.ts";
import type { Standby } from "../state/standby-rows.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import type { ProjectRestore, SlotVolume } from "../state/volume-rows.ts";
import { composeCommand } from "../text/compose-commands.ts";
import { bucketOf } from "./backups.ts";
import { homesOf, hostOfVolume } from "./homes.ts";
import { commandToRepeat, partialRestoreOf } from "./project-restores.ts";
import { volumesOn } from "./slot-volumes.ts";
import { hostOf, isCurrent } from "./standbys.ts";
import { mayBeOutdatedHome, restoredHomeAdvice } from "./trust.ts";
import { isKept, type Mounting, namesOfSlot, withCompanions } from "./users.ts";

/**
 * A volume is *on hold* while it may have the wrong data. A hold forbids certain actions, such as starting
 * tasks or making backups, usually until a user chooses the data. Holds are derived from the state and
 * never stored. docs/design/volumes.md explains why each kind forbids what it does.
 *
 * A volume's *home* is the node whose copy the tasks use. A disk was *reverted* if it has gone back to an
 * earlier state, as from a snapshot of its virtual machine.
 */

export type HoldKind =
  /** A cluster that was restored from this one's backups has taken its place. */
  | "replaced-cluster"
  /** A restore of the project has failed after it began to replace data. */
  | "partial-restore"
  /** The cluster's state was restored, and the volume may have moved since that state was saved. */
  | "restored-state"
  /** The volume's standby has newer data than its home. */
  | "behind-standby"
  /** The home's disk was reverted, and the bucket has a newer backup. */
  | "behind-backup"
  /** The home's disk was reverted, and there is no newer backup. */
  | "older-disk";

/**
 * What a hold can forbid: that tasks `start`, that started tasks continue to `run`, a `backup`, a `move` to
 * another node, and the `removal` of copies other than the home's.
 */
export type HeldAction = "start" | "run" | "backup" | "move" | "removal";

export interface Hold {
  readonly kind: HoldKind;
  /** The node whose copy may be wrong. Absent if the hold concerns all nodes. */
  readonly nodeId?: string;
  readonly reason: string;
  /** How a user ends the hold. Null if it ends by itself. */
  readonly remedy: string | null;
}

type HoldCause = Omit<Hold, "kind">;

interface HoldRule {
  readonly forbids: Readonly<Record<HeldAction, boolean>>;
  readonly find: (view: StateView, name: string) => readonly HoldCause[];
}

/** If a volume has several holds, users are told of the first one. */
const HOLDS: Readonly<Record<HoldKind, HoldRule>> = {
  "replaced-cluster": {
    forbids: { start: true, run: true, backup: true, move: true, removal: true },
    find: (view, name) => (bucketOf(view)?.replacedAtMs && isKept(view, name) ? [REPLACED] : []),
  },
  "partial-restore": {
    forbids: { start: true, run: false, backup: true, move: false, removal: false },
    find: (view, name) =>
      view
        .table("moves")
        .unordered()
        .filter(({ isTorn, names }) => isTorn && isIn(names, name))
        .flatMap(({ project }) => partialRestoreOf(view, project?.stack ?? "") ?? [])
        .map(partlyRestored),
  },
  "restored-state": {
    forbids: { start: true, run: false, backup: true, move: true, removal: true },
    find: (view, name) =>
      homesOf(view, name)
        .filter(mayBeOutdatedHome)
        .map(home => ({ nodeId: home.nodeId, ...restoredHomeAdvice(view, home) })),
  },
  "behind-standby": {
    forbids: { start: true, run: true, backup: true, move: true, removal: true },
    find: (view, name) =>
      view
        .table("standbys")
        .unordered()
        .filter(row => isAheadOfHome(row) && isIn(row.names, name) && isCurrent(view, row))
        .map(row => behindStandby(view, row, name)),
  },
  "behind-backup": {
    forbids: { start: false, run: false, backup: true, move: true, removal: true },
    find: (view, name) =>
      homesOf(view, name)
        .filter(({ wentBack }) => wentBack?.hasNewerBackup === true)
        .map(home => behindBackup(view, home)),
  },
  "older-disk": {
    forbids: { start: false, run: false, backup: false, move: true, removal: true },
    find: (view, name) =>
      homesOf(view, name)
        .filter(({ wentBack }) => wentBack?.hasNewerBackup === false)
        .map(home => olderDisk(view, home)),
  },
};

export const HOLD_KINDS = Object.keys(HOLDS) as readonly HoldKind[];

export function holdsOfKind(view: StateView, name: string, kind: HoldKind): readonly Hold[] {
  return HOLDS[kind].find(view, name).map(cause => ({ ...cause, kind }));
}

function holdsAgainst(
  view: StateView,
  names: readonly string[],
  action: HeldAction,
): readonly Hold[] {
  const kinds = HOLD_KINDS.filter(kind => HOLDS[kind].forbids[action]);
  return kinds.flatMap(kind => names.flatMap(name => holdsOfKind(view, name, kind)));
}

/** The error message if a hold on one of the volumes forbids the action. Else null. */
export function whyHeld(
  view: StateView,
  names: readonly string[],
  action: HeldAction,
): string | null {
  const [hold] = holdsAgainst(view, names, action);
  return hold === undefined ? null : holdText(hold);
}

export function holdText({ reason, remedy }: Hold): string {
  return remedy === null ? reason : `${reason}: ${remedy}`;
}

/**
 * The hold on a whole project after a partial restore. It includes services without a volume, because
 * they use the data of the others.
 */
export function holdOnProject(
  view: StateView,
  stack: string,
  action: HeldAction,
): Hold | undefined {
  const kind = "partial-restore";
  const restore = HOLDS[kind].forbids[action] ? partialRestoreOf(view, stack) : undefined;
  return restore && { ...partlyRestored(restore), kind };
}

/**
 * The hold that forbids the action for the task on the node. With an empty `nodeId`, only holds that
 * concern all nodes count. The volumes of the task's companions (sidecars) count too.
 */
export function holdOnTask(
  view: StateView,
  task: Task,
  action: "start" | "run",
  nodeId: string,
): Hold | undefined {
  const spec = specOfTask(view, task)?.spec;
  if (spec === undefined) return undefined;
  const ofProject = holdOnProject(view, stackOf(spec.Labels), action);
  // A shortcut, because the planner calls this for every task, and most have no volume.
  const isAlone = readService(spec).main === null && view.companionsOf(spec.Name).length === 0;
  if (isAlone && !hasMounts(spec)) return ofProject;
  const names = withCompanions(view, { id: task.serviceId, spec }).flatMap(service =>
    neededVolumes(view, service, task.slot, nodeId),
  );
  const appliesToNode = (hold: Hold): boolean =>
    hold.nodeId === undefined || hold.nodeId === nodeId;
  return holdsAgainst(view, names, action).find(appliesToNode) ?? ofProject;
}

/** The volumes of which the slot must get the right copy. */
function neededVolumes(
  view: StateView,
  service: Mounting,
  slot: number,
  nodeId: string,
): readonly string[] {
  const node = view.table("nodes").get(nodeId);
  const mounted = new Set([
    ...namesOfSlot(service, slot),
    ...(node ? volumesOn(service, slot, node) : []),
  ]);
  const { isGlobal, data } = readService(service.spec);
  const acceptsAnyCopy = isGlobal || data === "disposable";
  // A kept volume, whose tasks wait for its data, needs the right copy whichever service mounts it.
  return [...mounted].filter(name => !acceptsAnyCopy || isKept(view, name));
}

/**
 * Whether a hold begins or ends with this change. Changes of the table `volumes` can do that too, but are
 * left out, because planners react to all of those anyway.
 */
export function togglesHold({ table, before, after }: RowEvent): boolean {
  if (table === "bucket") return Boolean(before?.replacedAtMs) !== Boolean(after?.replacedAtMs);
  if (table === "moves") return Boolean(before?.isTorn) !== Boolean(after?.isTorn);
  return table === "standbys" && isAheadOfHome(before) !== isAheadOfHome(after);
}

/** Whether the standby's copy has newer data than the home, the node whose copy the tasks use. */
function isAheadOfHome(row: Standby | null): boolean {
  // `isHomeEmpty`: the home has lost data that the copy has. `isHomeOlder`: it still has older data, on
  // which tasks could run. `isDetached`: the difference has a known reason, such as a user's choice of
  // other data.
  return Boolean(row?.isHomeEmpty && row.isHomeOlder && row.copy && !row.copy.isDetached);
}

const REPLACED: HoldCause = {
  reason: "another cluster has replaced this one",
  remedy: "choose one of the two, as swarmd status explains",
};

function partlyRestored(restore: ProjectRestore): HoldCause {
  return {
    reason: `a restore of ${restore.stack} has failed half-way, so its volumes may not fit each other`,
    remedy:
      `finish it with ${commandToRepeat(restore)}, ` +
      `or accept the data as it is with ${composeCommand(restore.stack, "start")}`,
  };
}

function behindStandby(view: StateView, { homeId, copy }: Standby, name: string): HoldCause {
  return {
    nodeId: homeId,
    reason: `the standby of volume ${name} has newer data than its home`,
    remedy:
      `promote it with swarmd volume use --force ${copy?.hostname}/${name}, ` +
      `or keep the older data with swarmd volume use ${hostOf(view, homeId)}/${name}`,
  };
}

function behindBackup(view: StateView, home: SlotVolume): HoldCause {
  const { nodeId, name } = home;
  const host = hostOfVolume(view, home);
  return {
    nodeId,
    reason: `the disk of node ${host} is older than the last backup of volume ${name}`,
    remedy:
      `keep the present data with swarmd volume use ${host}/${name}, ` +
      `or replace it with swarmd volume restore ${name}`,
  };
}

function olderDisk(view: StateView, home: SlotVolume): HoldCause {
  const host = hostOfVolume(view, home);
  return {
    nodeId: home.nodeId,
    reason: `the disk of node ${host} has gone back in time`,
    remedy: `confirm its data with swarmd volume use ${host}/${home.name}`,
  };
}
