import type { OperationContext } from "../../control/context.ts";
import { refusePlainly } from "../../control/core/errors.ts";
import { nodeHostname } from "../../control/core/lookup.ts";
import type { NamedSpec } from "../../model/api/service-spec.ts";
import { whyEscapes } from "../../model/forks/escapes.ts";
import { existingFork, forkedVolumeName } from "../../model/forks/fork.ts";
import { type ForkNames, isVolumeOfFork } from "../../model/forks/own-volumes.ts";
import type { MeasuredVolume, VolumeReport } from "../../model/node/volume-work.ts";
import { databaseDirectories, hasLastingDatabase } from "../../model/service/database-servers.ts";
import { hostPathOf } from "../../model/service/host-paths.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Fork, ForkedVolume } from "../../model/state/fork-rows.ts";
import type { Release } from "../../model/state/release-rows.ts";
import { currentOf, releasesOf } from "../../model/state/releases.ts";
import { unscoped } from "../../model/state/stack-names.ts";
import type { StateView } from "../../model/state/view.ts";
import { cleanPath, isInside } from "../../model/text/clean-path.ts";
import { composeCommand } from "../../model/text/compose-commands.ts";
import { awaitsRestore, backupOf } from "../../model/volumes/backups.ts";
import {
  directoriesWrittenBy,
  directoryName,
  isDirectory,
  readDirectory,
} from "../../model/volumes/directories.ts";
import { hostOfVolume, recordOn } from "../../model/volumes/homes.ts";
import { isDormant } from "../../model/volumes/superseded.ts";
import { mountedNames } from "../../model/volumes/users.ts";
import { volumesOfProject } from "../backups/core/projects.ts";
import { nodesOfSource } from "../backups/core/sources.ts";
import { chooseWithRelease } from "../releases/ops/restore-choice.ts";
import { answered, readyNodes, reportsOf } from "../volumes/ops/volume-reports.ts";
import { whyUnfitSource } from "./copy-sources.ts";
import { checkRoom, chooseNode } from "./room.ts";

/** Decides which data and which release a fork gets, and on which node. It changes nothing. */

/** How long the nodes may measure. They go on afterwards, so a second attempt gets the sizes. */
const MEASURE_WAIT_MS = 10_000;

export interface CopyRequest {
  readonly of: string;
  readonly name: string;
  /** Takes the last backup until this time. Null: the present data, or the newest backup. */
  readonly atMs: number | null;
  /** Empty: the node with most of the data. */
  readonly node: string;
  readonly isFromBucket: boolean;
  readonly isRehearsal?: boolean;
}

export interface CopyPlan extends Pick<Fork, "release" | "nodeId" | "dataAtMs" | "volumes"> {
  readonly notes: readonly string[];
}

type Reports = ReadonlyMap<string, VolumeReport>;

interface Data extends Pick<CopyPlan, "volumes"> {
  /** The volumes and directories that start empty although production has them, each with the reason. */
  readonly empty: ReadonlyMap<string, string>;
}

/** Throws if the fork cannot be made, would take a volume that is not its own, or does not fit. */
export async function planCopy(ctx: OperationContext, request: CopyRequest): Promise<CopyPlan> {
  const { view } = ctx;
  const { of, atMs, isFromBucket } = request;
  const fork = { id: request.name, of };
  const backup = atMs !== null || isFromBucket ? await chooseBackup(ctx, request) : null;
  const release = backup?.release ?? presentRelease(view, of);
  const specs = release.services.filter(spec => whyEscapes(spec) === null);
  const names = sourcesOf(specs);
  const targets = names.map(name => forkedVolumeName(fork, name));
  const twice = targets.find((name, i) => targets.indexOf(name) !== i);
  if (twice !== undefined)
    refusePlainly(`two volumes of ${of} would have the name ${twice} in the fork: rename one`);
  // Each node is asked only about its own directories, because another host may have the same path.
  const asked = (nodeId: string): readonly string[] =>
    backup ? [] : names.filter(name => !isDirectory(name) || isWanted(view, name, nodeId));
  const asking = readyNodes(ctx).map(node =>
    reportsOf(ctx, [node], [...asked(node.id), ...targets], MEASURE_WAIT_MS),
  );
  const reports = answered(new Map((await Promise.all(asking)).flatMap(report => [...report])));
  checkNamesAreFree(view, fork, targets, reports);
  const { volumes, empty } = backup
    ? backedUpData(names, backup.volumes)
    : presentData(view, names, reports);
  if (request.isRehearsal) checkHasDatabases(of, specs, empty);
  const notes = [...empty].map(([name, why]) => startsEmpty(name, why));
  const node = chooseNode(view, { of, node: request.node, specs, volumes });
  const roomNotes = await checkRoom(ctx, { fork, node, specs, volumes, reports });
  return {
    release: release.number,
    nodeId: node.id,
    dataAtMs: backup?.atMs ?? 0,
    volumes,
    notes: [...(backup?.notes ?? []), ...notes, ...roomNotes],
  };
}

function presentRelease(view: StateView, of: string): Release {
  const releases = releasesOf(view, of);
  const current = currentOf(releases);
  if (current === undefined || current.services.length === 0)
    refusePlainly(`project ${of} is not deployed: ${composeCommand(of, "up")}`);
  // Its migrations may be half done.
  if (releases.at(-1)?.state === "deploying")
    refusePlainly(`release ${current.number} of ${of} is still being deployed: try again after it`);
  return current;
}

async function chooseBackup(
  ctx: OperationContext,
  { of, atMs, isFromBucket }: CopyRequest,
): Promise<
  Pick<CopyPlan, "volumes" | "notes"> & { readonly atMs: number; readonly release: Release }
> {
  const { backup, release } = await chooseWithRelease(ctx, of, atMs);
  const volumes = backup.volumes.map(({ name, bytes, id, length = 0 }) => {
    return { from: name, bytes, source: { snapshot: id, length } };
  });
  const notes = backup.isOneMoment ? [] : ["The volumes of this backup are not from one moment."];
  if (release !== undefined) return { atMs: backup.atMs, release, volumes, notes };
  const problem =
    backup.release === 0
      ? "does not say which release it is from"
      : `is from release ${backup.release}, whose code is no longer kept`;
  if (!isFromBucket)
    refusePlainly(
      `that backup of ${of} ${problem}. Choose a later one: ${composeCommand(of, "backup --list")}`,
    );
  // A recovery from this backup would run the present release too.
  const present = presentRelease(ctx.view, of);
  const note = `The backup ${problem}, so the fork runs release ${present.number}.`;
  return { atMs: backup.atMs, release: present, volumes, notes: [...notes, note] };
}

/** The volumes that the services mount, and the directories to which they write. */
function sourcesOf(specs: readonly NamedSpec[]): readonly string[] {
  const names = specs.flatMap(spec => {
    const bound = readService(spec).mounts.filter(mount => hostPathOf(mount) !== null);
    const volumes = [...mountedNames({ id: spec.Name, spec }).keys()];
    return [
      ...volumes.filter(name => bound.every(({ Source }) => Source !== name)),
      ...directoriesWrittenBy(spec),
    ];
  });
  return [...new Set(names)].sort();
}

/** Whether the node has this directory, and backups would have it. Others may be of any size. */
function isWanted(view: StateView, name: string, nodeId: string): boolean {
  const isBackedUp = volumesOfProject(view, readDirectory(name).stack).includes(name);
  return isBackedUp && nodesOfSource(view, name).includes(nodeId);
}

/** Throws if any node has a volume under one of the fork's names that is not the fork's own. */
function checkNamesAreFree(
  view: StateView,
  fork: ForkNames,
  targets: readonly string[],
  reports: Reports,
): void {
  const refuse = (name: string, host: string): never =>
    refusePlainly(
      `node ${host} has a volume ${name} that belongs to no fork of ${fork.of}: ` +
        "give the fork another name, or remove that volume",
    );
  for (const [nodeId, { volumes }] of reports) {
    const other = volumes.find(own => targets.includes(own.name) && !isVolumeOfFork(fork, own));
    if (other !== undefined) refuse(other.name, nodeHostname(view, nodeId));
  }
  // For a node that does not answer, the records must do. Those from before the fork cannot be its own.
  const sinceMs = existingFork(view, fork.id)?.createdAtMs ?? Number.POSITIVE_INFINITY;
  const record = targets
    .flatMap(name => view.volumesNamed(name))
    .find(row => !reports.has(row.nodeId) && row.createdAtMs < sinceMs && !isDormant(view, row));
  if (record !== undefined) refuse(record.name, hostOfVolume(view, record));
}

function startsEmpty(name: string, why: string): string {
  const what = isDirectory(name) ? readDirectory(name).path : `Volume ${name}`;
  return `${what} is empty in the fork: ${why}.`;
}

/** A migration passes on an empty database, and a site may answer too. */
function checkHasDatabases(of: string, specs: readonly NamedSpec[], empty: Data["empty"]): void {
  for (const spec of specs) {
    const service = readService(spec);
    // A database with a dump loads it at its first start.
    if (!hasLastingDatabase(service) || service.backup.before !== null) continue;
    for (const { mount } of databaseDirectories(spec)) {
      const path = hostPathOf(mount);
      const name = path === null ? (mount.Source ?? "") : directoryName(of, cleanPath(path));
      const why = empty.get(name);
      if (why === undefined) continue;
      refusePlainly(
        `${startsEmpty(name, why)} A rehearsal proves nothing without the database of ` +
          unscoped(of, spec.Name),
      );
    }
  }
}

/** The names that are neither copied nor inside a directory that is. */
function lacking(names: readonly string[], volumes: readonly ForkedVolume[]): readonly string[] {
  return names.filter(name => volumes.every(({ from }) => !isInside(from, name)));
}

function backedUpData(names: readonly string[], all: readonly ForkedVolume[]): Data {
  const volumes = all.filter(({ from }) => names.includes(from));
  const empty = new Map(lacking(names, volumes).map(name => [name, "the backup lacks it"]));
  return { volumes, empty };
}

function presentData(view: StateView, names: readonly string[], reports: Reports): Data {
  const volumes: ForkedVolume[] = [];
  const obstacles = new Map<string, string>();
  for (const name of names) {
    if (isDirectory(name) && !volumesOfProject(view, readDirectory(name).stack).includes(name)) {
      obstacles.set(name, "only directories with backups are copied");
      continue;
    }
    const copy = presentCopy(view, name, reports);
    if (copy === null) continue;
    const { nodeId, found } = copy;
    if (found.obstacle !== "") obstacles.set(name, found.obstacle);
    // A directory that does not exist is empty, and has no size.
    else if (!isDirectory(name) || !found.isEmpty || found.size !== null)
      volumes.push({ from: name, bytes: bytesOf(view, found), source: { nodeId } });
  }
  const missing = lacking([...obstacles.keys()], volumes);
  return { volumes, empty: new Map([...obstacles].filter(([name]) => missing.includes(name))) };
}

/** The copy that production uses. Null if there is none yet. Throws if its data cannot be had. */
function presentCopy(
  view: StateView,
  name: string,
  reports: Reports,
): { readonly nodeId: string; readonly found: MeasuredVolume } | null {
  const unfit = whyUnfitSource(view, name);
  if (unfit !== null) refusePlainly(unfit);
  const homes = nodesOfSource(view, name);
  // The volume of a global service, for example, has no record.
  const unrecorded = [...reports.keys()].filter(id => recordOn(view, id, name) === undefined);
  for (const nodeId of homes.length > 0 ? homes : unrecorded) {
    const found = reports.get(nodeId)?.volumes.find(volume => volume.name === name);
    if (found !== undefined) return { nodeId, found };
  }
  const silent = homes.find(id => !reports.has(id));
  if (silent !== undefined)
    refusePlainly(`node ${nodeHostname(view, silent)} has ${name}, and does not answer`);
  if (awaitsRestore(view, name)) refusePlainly(`volume ${name} waits for its restore`);
  return null;
}

function bytesOf(view: StateView, { name, isEmpty, size }: MeasuredVolume): number {
  const bytes = size?.bytes ?? (isEmpty ? 0 : backupOf(view, name)?.last?.bytes);
  return (
    bytes ?? refusePlainly(`the size of ${name} is still being measured: try again in a moment`)
  );
}
