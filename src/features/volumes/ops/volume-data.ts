import { CLUSTER } from "../../../control/access/subjects.ts";
import { againIfStale, askerOf, type OperationContext } from "../../../control/context.ts";
import { refuse, rpcError } from "../../../control/core/errors.ts";
import { findNode, nodeHostname } from "../../../control/core/lookup.ts";
import { requireImages } from "../../../control/needed-images.ts";
import { operation } from "../../../control/operation.ts";
import { needsOfMove } from "../../../images/core/needs.ts";
import type { MoveOffer } from "../../../model/answers/slot-views.ts";
import { askNode } from "../../../model/node/ask.ts";
import type { DirectoryCopy } from "../../../model/node/compose-mounts.ts";
import { QUESTIONS } from "../../../model/node/questions.ts";
import type { JobReport, MeasuredVolume } from "../../../model/node/volume-work.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Node, Task } from "../../../model/state/rows.ts";
import { occupiesNode } from "../../../model/state/serving.ts";
import type { Standby } from "../../../model/state/standby-rows.ts";
import { isWanted } from "../../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../../model/state/view.ts";
import type { MoveFields } from "../../../model/state/volume-rows.ts";
import { timeOfDay } from "../../../model/text/durations.ts";
import { whyHeld } from "../../../model/volumes/holds.ts";
import { homesOf, recordOn, tasksMounting } from "../../../model/volumes/homes.ts";
import { exportCommand, lostWritesOf } from "../../../model/volumes/lost-writes.ts";
import { whyMoving } from "../../../model/volumes/moves.ts";
import { readVolume } from "../../../model/volumes/read-volume.ts";
import {
  fenceStandbys,
  hasAllWrites,
  standbyOn,
  whyUnreliable,
} from "../../../model/volumes/standbys.ts";
import { groupOf, usersOf } from "../../../model/volumes/users.ts";
import { isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { givenUp } from "../../../orchestrator/core/slot-release.ts";
import { fenced, type Permit } from "../core/guard.ts";
import { splitWarnings } from "../core/warnings.ts";
import { ofVolume, ofVolumeGroup } from "./access.ts";
import { permitOf, withVolumesLocked } from "./permits.ts";
import { checkHostsAreOff } from "./silent-hosts.ts";
import { offerOf } from "./volume-moves.ts";
import { reportOf } from "./volume-reports.ts";

/**
 * The operations that choose one of a volume's copies as its home (`volume use`), and that export and
 * import volumes. A *switch* is a move without a source node: the tasks stop, and start again on the
 * chosen node. Restores and failovers start their switches here too.
 */

/** Docker's rule for the names of local volumes. */
const VOLUME_NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]{1,254}$/;
/** Long enough for two requests to the node: about its images, and then about its volumes. */
const USE_TIMEOUT_MS = 30_000;

interface VolumeRef {
  readonly node: string;
  readonly name: string;
}

interface SwitchArgs extends VolumeRef {
  readonly id: string;
  /** Switch even if a node that is down may still run tasks of the volume. */
  readonly force: boolean;
}

/**
 * The live tasks that mount the volumes. Tasks of global services count only on the target, because
 * they have their own copies elsewhere.
 */
function liveTasks(view: StateView, names: readonly string[], target: Node): readonly Task[] {
  return [...view.table("nodes").all()]
    .flatMap(({ id }) => tasksMounting(view, id, names))
    .filter(
      task => task.nodeId === target.id || !readService(specOfTask(view, task)?.spec).isGlobal,
    )
    .filter(occupiesNode);
}

function isSilent(view: StateView, { nodeId }: Task): boolean {
  return isGone(nodeOf(view, nodeId));
}

/** The tasks that mount the volumes and may still be running on a node that is down. */
export function silentTasks(view: StateView, names: readonly string[], to: Node): readonly Task[] {
  return liveTasks(view, names, to).filter(task => isSilent(view, task));
}

export function checkName(name: string): void {
  if (!VOLUME_NAME.test(name))
    throw rpcError("invalid_argument", `${name} is not a valid volume name`);
}

/** Throws if tasks could not follow the volumes to the node, or might go on writing to another copy. */
export function checkSwitch(
  view: StateView,
  node: Node,
  names: readonly string[],
  force: boolean,
): void {
  const host = nodeHostname(view, node.id);
  if (node.spec.Availability !== "active") {
    refuse(`node ${host} takes no tasks: swarmd node update --availability active ${host}`);
  }
  for (const { service } of names.flatMap(name => usersOf(view, name))) {
    const { name, placement, isGlobal } = readService(service.spec);
    if (!isGlobal && !placement.meets(node))
      refuse(`node ${host} does not meet the constraints of ${name}`);
  }
  const [silent] = silentTasks(view, names, node);
  if (silent === undefined || force) return;
  refuse(
    `node ${nodeHostname(view, silent.nodeId)} is down and may still run ${silent.serviceName}: ` +
      "make sure that it does not, then add --force",
  );
}

/** Creates the move's row, and gives up the tasks that may still be running on a node that is down. */
export function switchChanges(
  { view, nowMs }: OperationContext,
  node: Node,
  row: MoveFields,
): readonly Change[] {
  const ends = silentTasks(view, row.names, node).map(task =>
    givenUp(task, "its volume got another node while this one was down", nowMs),
  );
  return [...fenceStandbys(view, row.names), ...ends, { op: "create", table: "moves", row }];
}

/** Starts a move without a source node: the tasks stop, and start again on the node. */
export async function startSwitch(
  ctx: OperationContext,
  node: Node,
  fields: Pick<MoveFields, "id" | "kind" | "names"> & Partial<MoveFields>,
  askGuard: () => readonly Permit[] = () => [],
): Promise<MoveOffer & { readonly id: string }> {
  const { view } = ctx;
  const rest = { fromId: "", toId: node.id, bytes: 0, copiedBytes: 0, message: "" };
  const row: MoveFields = { ...rest, phase: "stopping", ...fields };
  // Retry on conflicts, because each standby round and each failover writes the standby's row.
  await againIfStale(() => {
    const moving = whyMoving(view, row.names);
    if (moving !== null) refuse(moving);
    return ctx.submit(fenced(askGuard(), switchChanges(ctx, node, row)));
  });
  for (const text of splitWarnings(view, row.names, node)) ctx.warn(text);
  return { ...offerOf(view, row), id: row.id };
}

function requireVolume(
  view: StateView,
  node: Node,
  name: string,
  volumes: readonly MeasuredVolume[],
): MeasuredVolume {
  const volume = volumes.find(found => found.name === name);
  if (volume !== undefined) return volume;
  throw rpcError("not_found", `node ${nodeHostname(view, node.id)} has no volume ${name}`);
}

/** Starts a failover that a user has asked for. The writes since the last round stay on the old home. */
function promote(
  ctx: OperationContext,
  node: Node,
  standby: Standby,
  { id, name, force }: SwitchArgs,
): Promise<MoveOffer & { readonly id: string }> {
  const { view } = ctx;
  const { id: standbyId, names, homeId, copy, isHomeEmpty } = standby;
  const host = nodeHostname(view, node.id);
  const home = nodeHostname(view, homeId);
  const isLost = isGone(nodeOf(view, homeId));
  // After a restore of the state, a home is `unverified` until its node has answered, and a failover must
  // wait for that. A lost home will never answer, so it does not count. That is safe, because any newer
  // data on the standby's node is set aside, and not overwritten.
  const isUnverified = homesOf(view, name).some(row => readVolume(row).trust === "unverified");
  const held = !isLost && isUnverified ? whyHeld(view, [name], "move") : null;
  if (held !== null) refuse(held);
  const homeStillHasData = !isHomeEmpty && !isLost;
  if (homeStillHasData && !force) {
    refuse(
      `node ${host} has the standby of volume ${name}, which lacks the last writes on node ${home}: ` +
        `run swarmd volume move ${name} ${host}, or add --force to continue without them`,
    );
  }
  checkSwitch(view, node, names, force);
  const time = timeOfDay(copy?.atMs ?? 0);
  if (!hasAllWrites(standby))
    ctx.warn(
      `${names.join(", ")} will have the data of ${time}: later writes stay on node ${home}`,
    );
  const caveat = copy && whyUnreliable(copy);
  if (caveat !== null) ctx.warn(`check the data afterwards: ${caveat}`);
  return startSwitch(ctx, node, { id, kind: "failover", standbyId, names });
}

/** Makes a node's copy the home. The other volumes of its services switch too, if the node has them. */
async function useVolume(
  ctx: OperationContext,
  args: SwitchArgs & { readonly ifOff?: boolean },
): Promise<MoveOffer & { readonly id: string }> {
  const { view } = ctx;
  const node = findNode(view, args.node);
  const record = recordOn(view, node.id, args.name);
  // Writes that a failover has left behind may be set aside under another name, which no service mounts.
  const original = lostWritesOf(record)?.name ?? args.name;
  if (record && original !== args.name && usersOf(view, args.name).length === 0) {
    refuse(
      `no service mounts volume ${args.name}. To give its data to ${original}, run ` +
        `${exportCommand(view, record)}, and import that file: see swarmd volume import --help`,
    );
  }
  const group = groupOf(view, [args.name], () => true).names;
  // Check the images first, because the tasks stop as soon as the choice is recorded.
  const needs = needsOfMove(view, { kind: "use", names: group, fromId: "", toId: node.id });
  if (!isGone(node)) await requireImages(ctx, needs, "refuse");
  let { force } = args;
  // `ifOff` forces the switch, but only if no other node can reach the silent hosts.
  if (args.ifOff) {
    const silent = silentTasks(view, [args.name], node).map(({ nodeId }) =>
      nodeHostname(view, nodeId),
    );
    await checkHostsAreOff(ctx, silent);
    force ||= silent.length > 0;
  }
  const standby = standbyOn(view, node.id, [args.name]);
  // After a state restore, the node that is recorded as the standby may really be the newer home.
  const isNewer = homesOf(view, args.name).some(home => readVolume(home).newerOn === node.id);
  if (standby !== undefined && !isNewer)
    return withVolumesLocked(ctx, standby.names, () =>
      promote(ctx, node, standby, { ...args, force }),
    );
  // The node is asked under the lock, so that its copy is not removed after its answer.
  return withVolumesLocked(ctx, group, async () => {
    const { volumes } = await reportOf(ctx, node, group);
    requireVolume(view, node, args.name, volumes);
    const hasDataOnNode = (name: string): boolean =>
      volumes.some(volume => volume.name === name && !volume.isEmpty);
    const { names } = groupOf(view, [args.name], hasDataOnNode);
    checkSwitch(view, node, names, force);
    return startSwitch(ctx, node, { id: args.id, kind: "use", names });
  });
}

export function checkCopyable({ name, obstacle }: MeasuredVolume): void {
  if (obstacle !== "") refuse(`swarmd cannot copy volume ${name}: ${obstacle}`);
}

async function prepareExport(
  ctx: OperationContext,
  args: VolumeRef,
): Promise<{ readonly nodeId: string }> {
  const node = findNode(ctx.view, args.node);
  const { volumes } = await reportOf(ctx, node, [args.name]);
  checkCopyable(requireVolume(ctx.view, node, args.name, volumes));
  return { nodeId: node.id };
}

/**
 * Throws if the import is not allowed. `needsEmpty` is set if tasks run on the volume, which is empty now.
 * The import then fails if they have written to it by the time that it is installed.
 */
async function checkImport(
  ctx: OperationContext,
  node: Node,
  { name, force }: SwitchArgs,
): Promise<{ readonly needsEmpty: boolean; readonly askGuard: () => readonly Permit[] }> {
  const { view } = ctx;
  checkName(name);
  const report = await reportOf(ctx, node, [name]);
  const copy = { nodeId: node.id, name, found: report.volumes[0] };
  const askGuard = (): readonly Permit[] => [permitOf(view, { ...copy, action: "replace", force })];
  // Throws if the guard (core/guard.ts) protects the present data. It is asked again when the move starts.
  askGuard();
  report.volumes.forEach(checkCopyable);
  checkSwitch(view, node, [name], force);
  const running = liveTasks(view, [name], node).filter(
    task => isWanted(task.desiredState) && !isSilent(view, task),
  );
  const isEmpty = report.volumes.every(volume => volume.isEmpty);
  // A running task is in the way, unless it runs on this node and the volume there is still empty.
  const user = running.find(({ nodeId }) => !isEmpty || nodeId !== node.id)?.serviceName;
  if (user === undefined) return { needsEmpty: running.length > 0, askGuard };
  return refuse(
    `${user} is running on the data of volume ${name}: stop it first, with swarmd scale ${user}=0`,
  );
}

async function prepareImport(
  ctx: OperationContext,
  args: SwitchArgs,
): Promise<{ readonly nodeId: string }> {
  const node = findNode(ctx.view, args.node);
  await checkImport(ctx, node, args);
  return { nodeId: node.id };
}

/** Starts the move that installs an archive, which the node has unpacked into the stage `args.id`. */
async function finishImport(
  ctx: OperationContext,
  args: SwitchArgs,
): Promise<MoveOffer & { readonly id: string }> {
  const node = findNode(ctx.view, args.node);
  const names = [args.name];
  return withVolumesLocked(ctx, names, async () => {
    const { needsEmpty, askGuard } = await checkImport(ctx, node, args);
    const row = { id: args.id, kind: "import", names, ...(needsEmpty && { needsEmpty }) } as const;
    return startSwitch(ctx, node, row, askGuard);
  });
}

/** Starts a copy, or reports its progress. `finishImport` follows the last copy. */
function copyDirectory(
  ctx: OperationContext,
  { node, ...job }: VolumeRef & DirectoryCopy,
): Promise<JobReport> {
  checkName(job.name);
  if (!job.path.startsWith("/")) throw rpcError("invalid_argument", "Path must be absolute");
  if (!/^[a-z0-9]{16,32}$/.test(job.id))
    throw rpcError("invalid_argument", "Id must have 16 to 32 lower-case letters and digits");
  return askNode(
    askerOf(ctx),
    findNode(ctx.view, node).id,
    { ...job, kind: "copy-directory" },
    ctx.signal,
  );
}

function reportJob(
  ctx: OperationContext,
  args: VolumeRef & { readonly id: string },
): Promise<JobReport> {
  const question = { kind: "volume-job", id: args.id } as const;
  return askNode(askerOf(ctx), findNode(ctx.view, args.node).id, question, ctx.signal);
}

export const VOLUME_DATA_OPERATIONS = {
  /** Makes the copy on one node the home of a volume. */
  "volume.use": operation({
    kind: "write",
    repeatable: false,
    timeoutMs: USE_TIMEOUT_MS,
    access: { role: "deploy", on: ofVolumeGroup },
    run: useVolume,
  }),
  "volume.prepareExport": operation({
    kind: "leader",
    access: { role: "deploy", on: ofVolume },
    run: prepareExport,
  }),
  "volume.prepareImport": operation({
    kind: "leader",
    access: { role: "deploy", on: ofVolume },
    run: prepareImport,
  }),
  "volume.finishImport": operation({
    kind: "write",
    repeatable: false,
    access: { role: "deploy", on: ofVolume },
    run: finishImport,
  }),
  /** Copies a directory of a host into a stage. The caller can read any file of the host with it. */
  "volume.copyDirectory": operation({
    kind: "leader",
    timeoutMs: QUESTIONS["copy-directory"].timeoutMs,
    access: { role: "admin", on: () => [CLUSTER] },
    run: copyDirectory,
  }),
  /** Reports the progress of an export or import. */
  "volume.job": operation({
    kind: "leader",
    timeoutMs: QUESTIONS["volume-job"].timeoutMs,
    access: { role: "deploy", on: ofVolume },
    run: reportJob,
  }),
};
