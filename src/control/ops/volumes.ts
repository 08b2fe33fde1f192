import { replicaName, type SlotTie, type VolumeView } from "../../model/answers/slot-views.ts";
import { askNode } from "../../model/node/ask.ts";
import { QUESTIONS } from "../../model/node/questions.ts";
import { readService } from "../../model/service/read-service.ts";
import { tiesOf } from "../../model/service/slot-volumes.ts";
import type { Change } from "../../model/state/change.ts";
import type { Service, SlotVolume } from "../../model/state/rows.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { holdOf, releaseChanges } from "../../orchestrator/core/slot-release.ts";
import { sees } from "../access/sight.ts";
import { ofAnyProject, ofReplica, only } from "../access/subjects.ts";
import { askerOf, type OperationContext } from "../context.ts";
import { rpcError } from "../core/errors.ts";
import { findService, findVolume, hostOf } from "../core/lookup.ts";
import { operation } from "../operation.ts";
import type { None, Ref } from "../views.ts";

/** Whether a slot that exists is tied to its node by the volume. */
function isInUse(view: StateView, volume: SlotVolume): boolean {
  const service = view.serviceByName(volume.serviceName);
  if (service === undefined || !readService(service.spec).stateful) return false;
  if (volume.slot > readService(service.spec).replicas) return false;
  return tiesOf(view, service, volume.slot).some(({ id }) => id === volume.id);
}

function volumeView(view: StateView, volume: SlotVolume): VolumeView {
  const { name, nodeId, serviceName: service, slot } = volume;
  const state = isInUse(view, volume) ? "in use" : "left";
  return { name, nodeId, hostname: hostOf(view, nodeId), service, slot, state };
}

function listVolumes({ view }: OperationContext): readonly VolumeView[] {
  return [...view.table("volumes").all()].map(volume => volumeView(view, volume));
}

interface Replica {
  readonly service: Service;
  readonly slot: number;
}

/** Reads `SERVICE.SLOT`. */
function findReplica(view: StateView, ref: string): Replica {
  const [, name = "", digits = ""] = /^(.+)\.([1-9]\d{0,6})$/.exec(ref) ?? [];
  if (name === "") {
    throw rpcError(
      "invalid_argument",
      `${ref} is not a replica: name it SERVICE.SLOT, such as db.1`,
    );
  }
  const service = findService(view, name);
  if (readService(service.spec).stateful) return { service, slot: Number(digits) };
  const text = `service ${service.spec.Name} is not stateful: its replicas are tied to no node`;
  throw rpcError("failed_precondition", text);
}

/** Throws failed_precondition if nothing keeps the replica, or if it runs. */
function tieOfReplica(view: StateView, ref: string): SlotTie {
  const { service, slot } = findReplica(view, ref);
  const { nodeId, volumes, silent, running } = holdOf(view, service, slot);
  const replica = replicaName(service.spec.Name ?? "", slot);
  const hostname = hostOf(view, nodeId);
  if (nodeId === "") throw rpcError("failed_precondition", `${replica} is tied to no node`);
  if (running !== null) {
    const text = `${replica} runs on node ${hostOf(view, running.nodeId)}: drain the node first`;
    throw rpcError("failed_precondition", text);
  }
  const names = volumes.map(({ name }) => name);
  return { replica, nodeId, hostname, volumes: names, mayRun: silent.length > 0 };
}

function getTie({ view }: OperationContext, { ref }: Ref): SlotTie {
  return tieOfReplica(view, ref);
}

interface ReleaseSlotArgs extends Ref {
  /** Also if its node is down and may still run it. */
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
  await ctx.submit(releaseChanges(ctx.view, service, slot, ctx.nowMs));
  return tie;
}

/** Ended tasks of the slot on this node. Their containers would keep the volume. */
function endedTasks(view: StateView, { nodeId, serviceName, slot }: SlotVolume): readonly Change[] {
  return view
    .tasksOfNode(nodeId)
    .filter(task => task.serviceName === serviceName && task.slot === slot)
    .filter(task => isTerminal(task.status.state) && task.desiredState !== "remove")
    .map(({ id }) => {
      return { op: "patch", table: "tasks", id, fields: { desiredState: "remove" } } as const;
    });
}

/** Removes a volume that nothing uses, first on its node and then from the list. */
async function removeVolume(
  ctx: OperationContext,
  args: { readonly node: string; readonly name: string },
): Promise<None> {
  const volume = findVolume(ctx.view, args);
  const { name, nodeId } = volume;
  const host = hostOf(ctx.view, nodeId);
  const replica = replicaName(volume.serviceName, volume.slot);
  if (isInUse(ctx.view, volume)) {
    const text = `volume ${name} on node ${host} is in use by ${replica}`;
    throw rpcError("failed_precondition", text);
  }
  const ended = endedTasks(ctx.view, volume);
  if (ended.length > 0) await ctx.submit(ended);
  await askNode(askerOf(ctx), nodeId, { kind: "remove-volume", name }, ctx.signal);
  await ctx.submit([{ op: "delete", table: "volumes", id: volume.id }]);
  return {};
}

export const VOLUME_OPERATIONS = {
  /** Volumes of stateful services on all nodes. */
  "volume.list": operation({
    kind: "read",
    access: { role: "view", on: ofAnyProject, show: only(volume => volume.service) },
    run: listVolumes,
  }),
  /** Removes a volume that nothing uses from its node. */
  "volume.remove": operation({
    kind: "write",
    repeatable: true,
    timeoutMs: QUESTIONS["remove-volume"].timeoutMs,
    access: {
      role: "deploy",
      on: (asked, args) => {
        const isSeen = ({ serviceName }: SlotVolume): boolean => sees(asked, serviceName);
        const { name, serviceName } = findVolume(asked.view, args, isSeen);
        return [{ noun: "volume", ref: name, name: serviceName }];
      },
    },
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
