import { ADMINS } from "../../../control/access/subjects.ts";
import type { OperationContext } from "../../../control/context.ts";
import { submitInParts } from "../../../control/context.ts";
import { refuse } from "../../../control/core/errors.ts";
import { findNode, nodeHostname } from "../../../control/core/lookup.ts";
import { operation } from "../../../control/operation.ts";
import { nodeRemoval } from "../../../control/ops/nodes/nodes.ts";
import type { RecoveryView, RestoreView } from "../../../model/answers/bucket-views.ts";
import { forkOwning } from "../../../model/forks/seal-check.ts";
import { BACKED_UP_AT_ONCE, type BackupPart } from "../../../model/node/backup-work.ts";
import type { DiskAmount, MeasuredVolume, VolumeReport } from "../../../model/node/volume-work.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Node } from "../../../model/state/rows.ts";
import { isSupported, runsOlder } from "../../../model/state/versions.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { MoveFields } from "../../../model/state/volume-rows.ts";
import { composeCommand } from "../../../model/text/compose-commands.ts";
import { timeOfDay } from "../../../model/text/durations.ts";
import { isDirectory, readDirectory } from "../../../model/volumes/directories.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { standbysOf } from "../../../model/volumes/standbys.ts";
import { supersede } from "../../../model/volumes/superseded.ts";
import { groupOf, isKept } from "../../../model/volumes/users.ts";
import { isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { resticRepository } from "../../../recovery/repositories.ts";
import type { Permit } from "../../volumes/core/guard.ts";
import { MoveTargets, spaceShortage } from "../../volumes/core/move-plan.ts";
import { ofVolume, ofVolumeGroup } from "../../volumes/ops/access.ts";
import { permitOf, withVolumesLocked } from "../../volumes/ops/permits.ts";
import { checkHostsAreOff } from "../../volumes/ops/silent-hosts.ts";
import {
  checkCopyable,
  checkSwitch,
  silentTasks,
  startSwitch,
} from "../../volumes/ops/volume-data.ts";
import { offerOf } from "../../volumes/ops/volume-moves.ts";
import { answered, readyNodes, reportOf, reportsOf } from "../../volumes/ops/volume-reports.ts";
import { freeReplacedName } from "../../volumes/replaced-name.ts";
import { isBound, isCopyable, keptNames, projectOf } from "../core/coverage.ts";
import { isBackedUp } from "../core/policy.ts";
import { recordOf } from "../core/project-backups.ts";
import { markUndone, unseenJobs, unseenText } from "../core/undone-jobs.ts";
import { type BackupChoice, chooseBackups, listBackups, withoutRecord } from "./backup-choice.ts";
import { patchBackups, theBucket } from "./bucket.ts";
import { lostDirectories } from "./lost-directories.ts";

/**
 * Brings volumes back from the bucket. A restore is a move whose source is a snapshot. A *kept* volume
 * ties its services to the node that has its data, its *home*.
 */

const TIMEOUT_MS = 120_000;
/** How long `recover` waits for the first node to connect. */
const CONNECT_MS = 60_000;

interface RestoreArgs {
  readonly id: string;
  readonly name: string;
  /** Further volumes of the same services. */
  readonly others?: readonly string[];
  /** Empty: the volume's node, or one that the scheduler chooses. */
  readonly to: string;
  /** Null: the newest backup. */
  readonly atMs: number | null;
  /** Restores even if a node that is down may still run tasks of the volume. */
  readonly force: boolean;
  /** Like `force`, but only if no other node can reach that host. It overrides `force`. */
  readonly ifOff?: boolean;
  /** Only checks, and returns what would happen. */
  readonly isPlan: boolean;
}

/** The nodes that are up, and are homes of the volumes. */
function liveHomes(view: StateView, names: readonly string[]): readonly Node[] {
  const nodes = names.flatMap(name => homesOf(view, name)).map(home => nodeOf(view, home.nodeId));
  return [...new Set(nodes)].filter(node => node !== undefined).filter(node => !isGone(node));
}

/** Chooses backups of the named volumes, and of the lost volumes that their services need too. */
async function chooseAll(ctx: OperationContext, args: RestoreArgs): Promise<BackupChoice> {
  const { view } = ctx;
  const names = [...new Set([args.name, ...(args.others ?? [])])];
  // Only the restore of a project keeps the services stopped if a directory is left half-written.
  for (const { stack, path } of names.filter(isDirectory).map(readDirectory))
    refuse(`${path} is restored with its project: ${composeCommand(stack, "restore")}`);
  if (names.length > BACKED_UP_AT_ONCE)
    refuse(`restore at most ${BACKED_UP_AT_ONCE} volumes at once`);
  const group = groupOf(view, [args.name], name => isKept(view, name)).names;
  const unrelated = names.find(name => !group.includes(name));
  if (unrelated !== undefined) {
    refuse(`no service keeps both ${args.name} and ${unrelated}: restore one after the other`);
  }
  const rest = group.filter(name => !names.includes(name) && isBackedUp(view, name));
  const isLost = (name: string): boolean => liveHomes(view, [name]).length === 0;
  const lost = rest.filter(isLost).slice(0, BACKED_UP_AT_ONCE - names.length);
  const choice = await chooseBackups(ctx, names, lost, args.atMs);
  const staying = rest.filter(name => !isLost(name)).slice(0, BACKED_UP_AT_ONCE - names.length);
  if (staying.length > 0) {
    ctx.warn(
      `the present data stays in ${staying.join(", ")}. If it belongs together, run instead: ` +
        `swarmd volume restore ${[...names, ...staying].join(",")}`,
    );
  }
  for (const { copy } of standbysOf(view, names.filter(isLost))) {
    if (copy === null || isGone(nodeOf(view, copy.nodeId))) continue;
    ctx.warn(
      `the standby on ${copy.hostname} has the data of ${timeOfDay(copy.atMs)}. ` +
        "To continue with that instead, follow swarmd status",
    );
  }
  return choice;
}

/**
 * The volume's home. If that is lost, a node with other volumes of its services, or else any suitable
 * node.
 */
export async function nodeToRestoreOn(
  ctx: OperationContext,
  name: string,
  size: DiskAmount,
): Promise<Node> {
  const { view } = ctx;
  const group = groupOf(view, [name], other => isKept(view, other));
  const own = liveHomes(view, [name]);
  const [home, other] = own.length > 0 ? own : liveHomes(view, group.names);
  if (other !== undefined) refuse(`several nodes have volume ${name}: name one`);
  if (home !== undefined) return home;
  const candidates = readyNodes(ctx).filter(isSupported);
  // Ask only for free space, and about no volumes: data that a node already has under this name does not
  // matter, because the restore keeps it under another name.
  const reports = await reportsOf(ctx, candidates, [], 0);
  const node = new MoveTargets(view, "", reports).take(group, size, candidates);
  return typeof node === "string" ? refuse(`no node can take volume ${name}: ${node}`) : node;
}

export function checkTarget(
  view: StateView,
  node: Node,
  report: VolumeReport,
  size: DiskAmount,
): void {
  const host = nodeHostname(view, node.id);
  if (!isSupported(node)) refuse(runsOlder(`node ${host}`));
  report.volumes.forEach(checkCopyable);
  const shortage = spaceShortage(host, size, report.room);
  if (shortage !== null) refuse(shortage);
}

/** Chooses the backups and the node, checks that the restore is safe, and starts it unless it is a plan. */
async function restoreVolume(ctx: OperationContext, args: RestoreArgs): Promise<RestoreView> {
  const { view, nowMs } = ctx;
  const { chosen, rivals } = await chooseAll(ctx, args);
  const names = chosen.map(({ name }) => name);
  const size = { bytes: chosen.reduce((sum, { bytes }) => sum + bytes, 0), files: 0 };
  const node =
    args.to === "" ? await nodeToRestoreOn(ctx, args.name, size) : findNode(view, args.to);
  return withVolumesLocked(ctx, names, async () => {
    const report = await reportOf(ctx, node, names);
    checkTarget(view, node, report, size);
    const foundOf = (name: string): MeasuredVolume | undefined =>
      report.volumes.find(volume => volume.name === name);
    // A restore needs no --force to replace data, because it keeps that data under another name.
    const request = { action: "replace", force: true, nodeId: node.id } as const;
    const checkPermits = (): readonly Permit[] =>
      names.map(name => permitOf(view, { ...request, name, found: foundOf(name) }));
    // This call only throws if the data must not be replaced, so that a plan is refused too. `startSwitch`
    // checks again when it starts the move.
    checkPermits();
    const silentHosts = silentTasks(view, names, node).map(({ nodeId }) =>
      nodeHostname(view, nodeId),
    );
    if (args.ifOff) await checkHostsAreOff(ctx, silentHosts);
    checkSwitch(view, node, names, args.force || args.ifOff || args.isPlan);
    const replacedNameOf = (name: string): string => freeReplacedName(view, node.id, name, nowMs);
    const backups = chosen.map(({ id, name, length }) => {
      return { snapshot: id, ...(length && { length }), keptAs: replacedNameOf(name) };
    });
    const row: MoveFields = {
      id: args.id,
      kind: "restore",
      names,
      backups,
      fromId: "",
      toId: node.id,
      phase: "copying",
      bytes: size.bytes,
      copiedBytes: 0,
      message: "",
    };
    const volumes = chosen.map(backup => {
      // `keptAs` is the new name of the present data, and empty if the node has none.
      const hasData = foundOf(backup.name)?.isEmpty === false;
      return { ...withoutRecord(backup), keptAs: hasData ? replacedNameOf(backup.name) : "" };
    });
    const stack = projectOf(view, args.name);
    // The project's jobs, such as migrations, whose effects the restored data lacks.
    const unseen = stack === null ? [] : unseenJobs(ctx, stack, recordOf(chosen)?.history);
    const jobNames = unseen.map(({ spec }) => spec.Name);
    if (stack !== null && unseen.length > 0) ctx.warn(unseenText(stack, jobNames));
    // Mark those jobs as undone, so that the next deployment runs them again. This comes before the
    // restore: if that then fails, they merely run once more than necessary.
    if (!args.isPlan) await submitInParts(ctx, unseen.map(markUndone));
    if (!args.isPlan) await startSwitch(ctx, node, row, checkPermits);
    const { to, services } = offerOf(view, row);
    return {
      id: args.isPlan ? "" : row.id,
      to,
      volumes,
      services,
      rivals,
      silentHosts: [...new Set(silentHosts)],
    };
  });
}

interface ExportArgs {
  readonly name: string;
  readonly atMs: number | null;
  /** Below the volume's root. Empty: all files. */
  readonly paths: readonly string[];
}

/** Prepares the export of a backup. The result has the bucket's keys: pass it to the node, never the user. */
async function prepareExport(
  ctx: OperationContext,
  { name, atMs, paths }: ExportArgs,
): Promise<{ readonly nodeId: string; readonly part: BackupPart; readonly atMs: number }> {
  const { view } = ctx;
  const outside = paths.find(path => path.split("/").includes("..") || path.includes("\0"));
  if (outside !== undefined) refuse(`${outside} is not a path below the root of the volume`);
  const [backup] = (await chooseBackups(ctx, [name], [], atMs)).chosen;
  const { id: snapshot = "", bytes = 0, length } = backup ?? {};
  // The export runs on the volume's node or on the leader, which get the bucket's keys anyway.
  const home = liveHomes(view, [name]).find(isSupported);
  const repository = resticRepository(theBucket(view), name);
  const part = { repository, snapshot, paths, bytes, length };
  return { nodeId: home?.id ?? ctx.status().nodeId, part, atMs: backup?.atMs ?? 0 };
}

/**
 * Removes the nodes of a restored cluster that have not come back. Unlike after `node rm`, stateful
 * replicas keep waiting for their data.
 */
async function recover(
  ctx: OperationContext,
  { isPlan }: { readonly isPlan: boolean },
): Promise<RecoveryView> {
  const { view, nowMs } = ctx;
  if (!theBucket(view).isPaused) {
    refuse("this cluster was not restored, or was resumed since: use swarmd volume restore");
  }
  const managers = ctx.members.managers().map(({ nodeId }) => nodeId);
  // Right after `swarmd restore`, the only node has not connected yet.
  const isConnected = (): boolean => readyNodes(ctx).length > 0;
  await ctx.waitFor(["nodes"], isConnected, CONNECT_MS);
  if (!isConnected()) refuse("no node is ready yet: see swarmd node ls, and try again");
  const old = [...view.table("nodes").all()].filter(({ id, status }) => {
    return status.state !== "ready" && !managers.includes(id);
  });
  const removed = old.map(({ id }) => nodeHostname(view, id)).sort();
  const isOld = (nodeId: string): boolean =>
    !nodeOf(view, nodeId) || old.some(({ id }) => id === nodeId);
  // A fork has no backups, so the recovery does not wait for it. It stays sealed until its refresh.
  const names = keptNames(view).filter(name => !forkOwning(view, name));
  const { missing = [], bound = [] } = Object.groupBy(
    names.filter(name => homesOf(view, name).every(({ nodeId }) => isOld(nodeId))),
    name => (isBound(view, name) ? "bound" : "missing"),
  );
  if (!isPlan) {
    await ctx.exclusive(["roles"], async () => {
      await submitInParts(ctx, patchBackups(ctx, missing, { isAwaited: true }));
      for (const { id } of old) await submitInParts(ctx, nodeRemoval(view, id, nowMs));
      // Nothing waits for a volume that only mounts a directory: the Engine creates it again.
      const homes = bound.flatMap(name => homesOf(view, name));
      await submitInParts(
        ctx,
        homes.map(home => supersede(view, home)),
      );
    });
  }
  const ready = readyNodes(ctx);
  const copies = [...answered(await reportsOf(ctx, ready, missing, 0))].flatMap(([id, report]) => {
    const withData = report.volumes.filter(({ isEmpty }) => !isEmpty);
    return withData.map(({ name }) => ({ name, host: nodeHostname(view, id) }));
  });
  // The services whose constraints no ready node meets.
  const unmet = [...view.table("services").all()].flatMap(({ spec, pendingDelete }) => {
    const { name: service, placement, forkOf } = readService(spec);
    if (pendingDelete || forkOf !== null || ready.some(placement.meets)) return [];
    return { service, constraints: placement.constraintTexts };
  });
  const lost = missing.map(name => ({
    name,
    isBackedUp: isBackedUp(view, name),
    ...(!isCopyable(view, name) && { hasDriver: true as const }),
    foundOn: copies.filter(copy => copy.name === name).map(({ host }) => host),
  }));
  return { removed, lost, directories: await lostDirectories(ctx), unmet };
}

export const RESTORE_OPERATIONS = {
  /** The backups of a volume in the bucket, the newest first. */
  "volume.snapshots": operation({
    kind: "leader",
    timeoutMs: TIMEOUT_MS,
    access: { role: "view", on: ofVolume },
    run: listBackups,
  }),
  "volume.prepareBackupExport": operation({
    kind: "leader",
    timeoutMs: TIMEOUT_MS,
    access: { role: "deploy", on: ofVolume },
    run: prepareExport,
  }),
  "volume.restore": operation({
    kind: "write",
    repeatable: false,
    timeoutMs: TIMEOUT_MS,
    access: { role: "deploy", on: ofVolumeGroup },
    run: restoreVolume,
  }),
  "bucket.recover": operation({
    kind: "write",
    repeatable: true,
    timeoutMs: TIMEOUT_MS,
    access: ADMINS,
    run: recover,
  }),
};
