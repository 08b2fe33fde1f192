import { ofAnyProject, only } from "../../../control/access/subjects.ts";
import {
  againIfStale,
  askerOf,
  type OperationContext,
  submitInParts,
  warnOfSilence,
} from "../../../control/context.ts";
import { refuse, rpcError } from "../../../control/core/errors.ts";
import { findNode, findService, nodeHostname } from "../../../control/core/lookup.ts";
import { operation } from "../../../control/operation.ts";
import { warnOfBackups } from "../../../control/ops/nodes/lost-volumes.ts";
import type { None, Ref } from "../../../control/views.ts";
import {
  replicaName,
  type SlotTie,
  type VolumeDetails,
  type VolumeView,
} from "../../../model/answers/slot-views.ts";
import { askNode } from "../../../model/node/ask.ts";
import { QUESTIONS } from "../../../model/node/questions.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Service, Task } from "../../../model/state/rows.ts";
import { isTerminal } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { SlotVolume } from "../../../model/state/volume-rows.ts";
import { backupOf, removeData } from "../../../model/volumes/backups.ts";
import {
  forgetRuns,
  hostOfVolume,
  isHome,
  recordOn,
  tasksMounting,
} from "../../../model/volumes/homes.ts";
import { allVolumes, keptVolumes, namesInCluster } from "../../../model/volumes/listing.ts";
import { moveOf, whyMoving } from "../../../model/volumes/moves.ts";
import { volumesOfTask } from "../../../model/volumes/slot-volumes.ts";
import { withoutStandby } from "../../../model/volumes/standbys.ts";
import { supersede } from "../../../model/volumes/superseded.ts";
import { isKept, keepsData, mountedNames, usersOf } from "../../../model/volumes/users.ts";
import { pinOf, releaseChanges } from "../../../orchestrator/core/slot-release.ts";
import { fenced } from "../core/guard.ts";
import { ofReplica, ofVolume, shownVolumes } from "./access.ts";
import { permitOf } from "./permits.ts";
import { answered, readyNodes, reportsOf } from "./volume-reports.ts";

/**
 * The operations that list and remove volumes, and that release a replica from its node. A replica with
 * kept volumes is *tied* to the node that has them, and waits for that node. To *release* the replica is
 * to give up that data, so that it can start empty on another node.
 */

/** How long a listing waits for sizes. */
const SIZE_WAIT_MS = 3_000;
const SURVEY_TIMEOUT_MS = 15_000;

/** Lists volumes with what the nodes report about them. `name` selects one volume; empty means all. */
async function surveyVolumes(
  ctx: OperationContext,
  { name }: { readonly name: string },
): Promise<readonly VolumeDetails[]> {
  const isListed = (volume: string): boolean => name === "" || volume === name;
  const names = namesInCluster(ctx.view).filter(isListed);
  const reports = await reportsOf(
    ctx,
    names.length === 0 ? [] : readyNodes(ctx),
    names,
    SIZE_WAIT_MS,
  );
  const errors = new Map<string, string>();
  for (const [id, report] of reports) if (typeof report === "string") errors.set(id, report);
  warnOfSilence(ctx, errors);
  return allVolumes(ctx.view, answered(reports)).filter(volume => isListed(volume.name));
}

interface Replica {
  readonly service: Service;
  readonly slot: number;
}

/** Reads `SERVICE.SLOT`. */
function findReplica(view: StateView, ref: string): Replica {
  const [, name = "", digits = ""] = /^(.+)\.(\d{1,7})$/.exec(ref) ?? [];
  if (name === "") {
    throw rpcError(
      "invalid_argument",
      `${ref} is not a replica: name it SERVICE.SLOT, such as db.1`,
    );
  }
  const service = findService(view, name);
  const isTied =
    keepsData(service) || [...mountedNames(service).keys()].some(volume => isKept(view, volume));
  if (isTied) return { service, slot: Number(digits) };
  const text =
    `service ${service.spec.Name} is not stateful and keeps no data: ` +
    "its replicas are tied to no node";
  throw rpcError("failed_precondition", text);
}

/** What ties the replica to its node. Throws failed_precondition if nothing does, or if the replica runs. */
function tieOfReplica(view: StateView, ref: string): SlotTie {
  const { service, slot } = findReplica(view, ref);
  // `awaited`: volumes that only the bucket has. `silent`: tasks that may still run on a node that is down.
  const { nodeId, volumes, awaited, silent, running } = pinOf(view, service, slot);
  const replica = replicaName(service.spec.Name, slot);
  const hostname =
    volumes[0] === undefined ? nodeHostname(view, nodeId) : hostOfVolume(view, volumes[0]);
  if (nodeId === "" && awaited.length === 0)
    throw rpcError("failed_precondition", `${replica} is tied to no node`);
  if (running !== null) {
    const text =
      `${replicaName(running.serviceName, running.slot)} runs on node ` +
      `${nodeHostname(view, running.nodeId)}: drain the node first`;
    throw rpcError("failed_precondition", text);
  }
  const names = volumes.map(({ name }) => name);
  return { replica, nodeId, hostname, volumes: names, mayRun: silent.length > 0 };
}

function getTie({ view }: OperationContext, { ref }: Ref): SlotTie {
  return tieOfReplica(view, ref);
}

interface ReleaseSlotArgs extends Ref {
  /** Release the replica even if its node is down and may still run it. */
  readonly force: boolean;
}

async function releaseSlot(
  ctx: OperationContext,
  { ref, force }: ReleaseSlotArgs,
): Promise<SlotTie> {
  const tie = tieOfReplica(ctx.view, ref);
  if (tie.mayRun && !force) {
    const text = `node ${tie.hostname} is down and may still run ${tie.replica}: make sure that it`;
    throw rpcError("failed_precondition", `${text} does not, then release ${tie.replica} by force`);
  }
  const { service, slot } = findReplica(ctx.view, ref);
  const { awaited } = pinOf(ctx.view, service, slot);
  const moving = whyMoving(ctx.view, [...tie.volumes, ...awaited]);
  if (moving !== null) refuse(moving);
  await submitInParts(ctx, releaseChanges(ctx.view, service, slot, ctx.nowMs));
  warnOfBackups(ctx, [...tie.volumes, ...awaited]);
  return tie;
}

/** Removes the ended stateful tasks that mount the volume, which would still tie their slots to the node. */
function endedTasks(view: StateView, nodeId: string, name: string): readonly Change[] {
  return tasksMounting(view, nodeId, [name])
    .filter(
      task =>
        task.stateful === true && isTerminal(task.status.state) && task.desiredState !== "remove",
    )
    .map(({ id }) => ({ op: "patch", table: "tasks", id, fields: { desiredState: "remove" } }));
}

/** Removes a volume that nothing uses, first on its node and then from the list. */
async function removeVolume(
  ctx: OperationContext,
  { node, name }: { readonly node: string; readonly name: string },
): Promise<None> {
  const { view } = ctx;
  // `node` may be the id of a removed node, because the record of a kept volume outlives its node.
  const nodeId = recordOn(view, node, name)?.nodeId ?? findNode(view, node).id;
  const volume = recordOn(view, nodeId, name);
  const host = volume === undefined ? nodeHostname(view, nodeId) : hostOfVolume(view, volume);
  if (!namesInCluster(view).includes(name)) {
    throw rpcError("not_found", `no service has or had volume ${name} on node ${host}`);
  }
  // Take only the volume's own lock, so that a slow node does not delay deployments.
  await ctx.exclusive([`volume/${name}`], async () => {
    const permit = await againIfStale(async () => {
      const given = permitOf(view, { action: "remove", nodeId, name });
      const ended = [...endedTasks(view, nodeId, name), ...forgetRuns(view, nodeId, [name])];
      await submitInParts(ctx, fenced([given], ended));
      return given;
    });
    if (view.table("nodes").get(nodeId) !== undefined)
      await askNode(askerOf(ctx), nodeId, { kind: "remove-volume", name: permit.name }, ctx.signal);
    await againIfStale(() => submitInParts(ctx, withoutRecord(ctx, nodeId, name)));
  });
  if (volume !== undefined && isHome(volume) && backupOf(view, name)?.last)
    ctx.warn(`the backups of ${name} remain in the bucket: swarmd volume backup --list ${name}`);
  return {};
}

/**
 * Drops the record of a removed copy. If that was the home, the volume's data is given up, together with
 * its standby. That does not happen if a move, such as a failover, has begun during the removal.
 */
function withoutRecord(
  { view, nowMs }: OperationContext,
  nodeId: string,
  name: string,
): readonly Change[] {
  const volume = recordOn(view, nodeId, name);
  if (volume === undefined) return [];
  const isGivenUp = isHome(volume) && moveOf(view, name) === undefined;
  return [
    // The copy on a removed node still exists, so keep a record that recognizes it if the host returns.
    view.table("nodes").get(nodeId) === undefined
      ? supersede(view, volume)
      : { op: "delete", table: "volumes", id: volume.id, ifVersion: volume.version },
    ...(isGivenUp ? [...removeData(view, name, nowMs), ...withoutStandby(view, name)] : []),
    ...withoutWarnings(view, volume),
  ];
}

/** Ends the warning that a task runs without its data, when a user removes the last copy that it lacks. */
function withoutWarnings(view: StateView, removed: SlotVolume): readonly Change[] {
  const lacksOnlyIt = (task: Task): boolean => {
    const [lacked, ...others] = volumesOfTask(view, task)
      .flatMap(name => view.volumesNamed(name))
      .filter(({ nodeId }) => nodeId !== task.nodeId);
    return lacked?.id === removed.id && others.length === 0;
  };
  return usersOf(view, removed.name)
    .flatMap(({ service }) => view.tasksOfService(service.id))
    .filter(task => task.volumeNote && lacksOnlyIt(task))
    .map(({ id }) => ({ op: "patch", table: "tasks", id, fields: { volumeNote: "" } }));
}

export const VOLUME_OPERATIONS = {
  /** The volumes of stateful services and the kept ones, on all nodes. */
  "volume.list": operation({
    kind: "read",
    access: { role: "view", on: ofAnyProject, show: only(volume => volume.service) },
    run: ({ view }: OperationContext): readonly VolumeView[] => keptVolumes(view),
  }),
  /** The volumes of all services, as far as the state knows them. */
  "volume.records": operation({
    kind: "read",
    access: { role: "view", on: ofAnyProject, show: shownVolumes },
    run: ({ view }: OperationContext) => allVolumes(view, new Map()),
  }),
  /** The volumes of all services with their sizes, and with the copies that only the nodes know. */
  "volume.survey": operation({
    kind: "leader",
    timeoutMs: SURVEY_TIMEOUT_MS,
    access: { role: "view", on: ofAnyProject, show: shownVolumes },
    run: surveyVolumes,
  }),
  /** Removes a volume that nothing uses from its node. */
  "volume.remove": operation({
    kind: "write",
    repeatable: true,
    timeoutMs: QUESTIONS["remove-volume"].timeoutMs,
    access: { role: "deploy", on: ofVolume },
    run: removeVolume,
  }),
  /** What keeps a replica (`SERVICE.SLOT`) on its node, and what stays there after a release. */
  "slot.get": operation({ kind: "read", access: { role: "view", on: ofReplica }, run: getTie }),
  /** Lets a replica that waits for its node run on another one. */
  "slot.release": operation({
    kind: "write",
    repeatable: false,
    access: { role: "deploy", on: ofReplica },
    run: releaseSlot,
  }),
};
