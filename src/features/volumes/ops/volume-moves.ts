import { isIn } from "../../../base/lookups.ts";
import { NS_PER_MS } from "../../../base/units.ts";
import { ADMINS, ofAnyProject } from "../../../control/access/subjects.ts";
import { againIfStale, type OperationContext } from "../../../control/context.ts";
import { refuse, rpcError } from "../../../control/core/errors.ts";
import { findNode, nodeHostname } from "../../../control/core/lookup.ts";
import { operation } from "../../../control/operation.ts";
import type { None, Ref } from "../../../control/views.ts";
import type { MoveOffer, MoveView, PlannedMove } from "../../../model/answers/slot-views.ts";
import type { DiskAmount, VolumeReport } from "../../../model/node/volume-work.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Node } from "../../../model/state/rows.ts";
import { occupiesNode } from "../../../model/state/serving.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { MoveFields, VolumeMove } from "../../../model/state/volume-rows.ts";
import { whyHeld } from "../../../model/volumes/holds.ts";
import { homesOf, isHome, recordOn } from "../../../model/volumes/homes.ts";
import { isRoutine, lastCopyMs, MOVE_KINDS, moveOf } from "../../../model/volumes/moves.ts";
import { failParts, isIrreversible, partsOf } from "../../../model/volumes/project-restores.ts";
import { fenceStandbys, standbyOn, standbysOf } from "../../../model/volumes/standbys.ts";
import { usersOf, type VolumeGroup } from "../../../model/volumes/users.ts";
import { lossOf, patchMove } from "../../../orchestrator/core/move-planner.ts";
import {
  blockerAtSource,
  currentBlocker,
  MoveTargets,
  movingWith,
  rsyncAdvice,
} from "../core/move-plan.ts";
import { ofVolumeGroup, shownMoves } from "./access.ts";
import { withVolumesLocked } from "./permits.ts";
import { answered, readyNodes, reportOf, reportsOf } from "./volume-reports.ts";

/**
 * The operations that start, list and cancel moves of volumes. They only check a move and write its row;
 * mover.ts carries it out.
 */

/** How long a move waits for sizes. A slower node keeps measuring, and has the size at the next attempt. */
const MEASURE_WAIT_MS = 10_000;
const TIMEOUT_MS = 30_000;
/** The moves of one drain begin in one transaction. */
const MOVES_AT_ONCE_MAX = 200;

/** Describes a move for users, with host names and the affected services. */
export function offerOf(
  view: StateView,
  { kind, names, fromId, toId, bytes }: MoveFields,
): MoveOffer {
  const users = names.flatMap(name => usersOf(view, name));
  const services = [...new Set(users.map(({ service }) => service.spec.Name))].sort();
  return {
    kind,
    volumes: names,
    from: nodeHostname(view, fromId),
    to: nodeHostname(view, toId),
    bytes,
    services,
  };
}

interface MoveOptions {
  /** The id of the first move. Further moves append a number to it. */
  readonly id: string;
  /** Only plan the moves, and change nothing. */
  readonly isPlan: boolean;
}

function sizeOf({ names }: VolumeGroup, report: VolumeReport): DiskAmount {
  const sizes = report.volumes
    .filter(({ name }) => isIn(names, name))
    .map(({ name, size }) => {
      return (
        size ??
        refuse(`volume ${name} is large, and its node is still measuring it: try again in a minute`)
      );
    });
  const sum = (key: keyof DiskAmount): number =>
    sizes.reduce((total, size) => total + size[key], 0);
  return { bytes: sum("bytes"), files: sum("files") };
}

function runsOn(view: StateView, service: string, node: Node): boolean {
  return view.tasksOfNode(node.id).some(task => task.serviceName === service && occupiesNode(task));
}

interface Moving extends MoveOptions {
  readonly from: Node;
  readonly groups: readonly VolumeGroup[];
  readonly candidates: readonly Node[];
  readonly drains: boolean;
}

/** Starts all moves, or none. For a drain, volumes that can never move only cause a warning. */
async function startMoves(ctx: OperationContext, moving: Moving): Promise<readonly PlannedMove[]> {
  const { view } = ctx;
  const { from, groups, candidates, drains } = moving;
  const host = nodeHostname(view, from.id);
  const names = groups.flatMap(group => group.names);
  const source = await reportOf(ctx, from, names, MEASURE_WAIT_MS);
  if (!source.hasRsync) refuse(rsyncAdvice(host));
  const reports = await reportsOf(ctx, candidates, names, 0);
  const start = async (): Promise<readonly PlannedMove[]> => {
    const targets = new MoveTargets(view, from.id, reports);
    const moves = groups.flatMap((group, i) => {
      const cannot = `volume ${group.names[0]} cannot leave node ${host}`;
      const blocker = blockerAtSource(view, group, source);
      // A drain skips volumes that cannot move, with a warning. The exception is a *hold*, a doubt about
      // which copy has the right data. It refuses the whole drain, because the user can end it, and
      // draining would stop the services.
      if (blocker !== null && drains && whyHeld(view, group.names, "move") === null) {
        ctx.warn(`${cannot}: ${blocker}`);
        return [];
      }
      const reason = blocker ?? currentBlocker(view, group.names, source);
      if (reason !== null) return refuse(`${cannot}: ${reason}`);
      const size = sizeOf(group, source);
      const to = targets.take(group, size, candidates);
      // Instead of a node, `take` may return why none fits.
      if (typeof to === "string") return refuse(`${cannot}: ${to}`);
      const standbyId = standbyOn(view, to.id, group.names)?.id;
      const row: MoveFields = {
        id: i === 0 ? moving.id : `${moving.id}${i}`,
        kind: "move",
        names: group.names,
        fromId: from.id,
        toId: to.id,
        phase: "copying",
        bytes: size.bytes,
        copiedBytes: 0,
        message: "",
        ...(drains && { drains }),
        ...(standbyId && { standbyId }),
      };
      return { row, size };
    });
    const changes = moves.map(({ row }): Change => ({ op: "create", table: "moves", row }));
    if (!moving.isPlan && changes.length > 0)
      await ctx.submit([...fenceStandbys(view, names), ...changes]);
    return moves.map(({ row, size }) => {
      const offer = offerOf(view, row);
      const targetVolumes = answered(reports).get(row.toId)?.volumes ?? [];
      const services = offer.services.filter(name => runsOn(view, name, from));
      const gracesNs = services.map(
        name => readService(view.serviceByName(name)?.spec).container.StopGracePeriod ?? 0,
      );
      return {
        ...offer,
        services,
        stopGraceMs: Math.ceil(Math.max(0, ...gracesNs) / NS_PER_MS),
        id: moving.isPlan ? "" : row.id,
        lastCopyMs: row.standbyId === undefined ? lastCopyMs(size) : 0,
        replaced: row.names.filter(name =>
          targetVolumes.some(volume => volume.name === name && !volume.isEmpty),
        ),
      };
    });
  };
  // Retry on conflicts, because each standby round writes the standby's row.
  return withVolumesLocked(ctx, names, () => againIfStale(start));
}

interface MoveVolumeArgs extends MoveOptions {
  readonly node: string;
  readonly name: string;
  /** The target node. If it is empty, the scheduler chooses. */
  readonly to: string;
}

async function moveVolume(
  ctx: OperationContext,
  args: MoveVolumeArgs,
): Promise<readonly PlannedMove[]> {
  const { view } = ctx;
  const { name } = args;
  const from = findNode(view, args.node);
  const host = nodeHostname(view, from.id);
  const volume = recordOn(view, from.id, name);
  if (volume === undefined || !isHome(volume)) {
    refuse(
      `no task goes to volume ${name} on node ${host}: to make it the home, ` +
        `run swarmd volume use ${host}/${name}`,
    );
  }
  const to = args.to === "" ? null : findNode(view, args.to);
  if (to?.id === from.id) return [];
  const candidates = to === null ? readyNodes(ctx).filter(({ id }) => id !== from.id) : [to];
  const groups = [movingWith(view, from.id, name)];
  return startMoves(ctx, { ...args, from, groups, candidates, drains: false });
}

async function moveAll(
  ctx: OperationContext,
  args: Ref & MoveOptions,
): Promise<readonly PlannedMove[]> {
  const { view } = ctx;
  const from = findNode(view, args.ref);
  const groups: VolumeGroup[] = [];
  for (const volume of view.table("volumes").all()) {
    const isListed = groups.some(({ names }) => isIn(names, volume.name));
    if (volume.nodeId !== from.id || !isHome(volume) || isListed) continue;
    const isOwnCopy = homesOf(view, volume.name).length > 1;
    if (isOwnCopy) ctx.warn(`volume ${volume.name} stays: other nodes have their own copies`);
    else groups.push(movingWith(view, from.id, volume.name));
    if (groups.length > MOVES_AT_ONCE_MAX) {
      refuse(
        `the node has more than ${MOVES_AT_ONCE_MAX} volumes: move some with swarmd volume move first`,
      );
    }
  }
  if (groups.length === 0) return [];
  // Place the groups with a standby first, so that the other volumes of their project follow them.
  groups.sort((a, b) => standbysOf(view, b.names).length - standbysOf(view, a.names).length);
  const candidates = readyNodes(ctx).filter(({ id }) => id !== from.id);
  return startMoves(ctx, { ...args, from, groups, candidates, drains: true });
}

function listMoves({ view }: OperationContext): readonly MoveView[] {
  const moves = [...view.table("moves").all()].sort((a, b) => a.createdAtMs - b.createdAtMs);
  return moves.map(move => {
    const { id, phase, copiedBytes, message, asideNames } = move;
    const listed = { ...offerOf(view, move), id, phase, copiedBytes, message };
    // Say more only for a move that replaces data, such as a restore, and only once the node has been
    // ordered to install the new data. `asideNames` then has the names under which the old data is set
    // aside.
    if (asideNames === undefined || isRoutine(move)) return listed;
    // The node may have carried out the order, and failed before it could say so.
    const open = phase === "failed" ? `; node ${listed.to} may have the new data already` : "";
    return { ...listed, message: message + open, keptAs: asideNames.filter(Boolean) };
  });
}

/**
 * The changes that cancel a project's restore. Past the point of no return, it can be canceled only if
 * it is stuck, for example on a node that was lost half-way.
 */
function cancellation(
  { view, by }: OperationContext,
  parts: readonly VolumeMove[],
): readonly Change[] {
  // Each part is the move of one node. One that has its data but has not installed it (`filled`) is stuck
  // if it reports a message or has lost its node.
  const isStuck = parts.some(
    move => move.step === "filled" && (move.message !== "" || lossOf(view, move) !== null),
  );
  if (isIrreversible(parts) && !isStuck) refuse("the restore is about to end");
  return failParts(view, parts, `canceled by ${by}`);
}

/** Cancels a move. That is possible until its order to install, before which it has changed no volume. */
async function cancelMove(
  ctx: OperationContext,
  { name }: { readonly name: string },
): Promise<None> {
  // Retry on conflicts, because the move writes its progress into the same row.
  await againIfStale(async () => {
    const move = moveOf(ctx.view, name);
    if (move?.project) return ctx.submit(cancellation(ctx, partsOf(ctx.view, move.project.id)));
    if (!move || !MOVE_KINDS[move.kind].cancelableIn.includes(move.phase))
      throw rpcError("not_found", `volume ${name} is not being moved`);
    if (move.asideNames !== undefined) refuse(`the move of volume ${name} is about to end`);
    await ctx.submit([patchMove(move, { phase: "failed", message: `canceled by ${ctx.by}` })]);
  });
  return {};
}

export const MOVE_OPERATIONS = {
  /** Moves a volume, and those that must be on the same node. */
  "volume.move": operation({
    kind: "write",
    repeatable: false,
    timeoutMs: TIMEOUT_MS,
    access: { role: "deploy", on: ofVolumeGroup },
    run: moveVolume,
  }),
  /** Moves all volumes of a node to nodes that the scheduler chooses, and then drains it. */
  "node.moveData": operation({
    kind: "write",
    repeatable: false,
    timeoutMs: TIMEOUT_MS,
    access: ADMINS,
    run: moveAll,
  }),
  /** The moves that are under way, or have ended in the last hour. */
  "move.list": operation({
    kind: "read",
    access: { role: "view", on: ofAnyProject, show: shownMoves<MoveView> },
    run: listMoves,
  }),
  "move.cancel": operation({
    kind: "write",
    repeatable: false,
    access: { role: "deploy", on: ofVolumeGroup },
    run: cancelMove,
  }),
};
