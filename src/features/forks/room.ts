import { askerOf, type OperationContext } from "../../control/context.ts";
import { refusePlainly } from "../../control/core/errors.ts";
import { findNode, nodeHostname } from "../../control/core/lookup.ts";
import type { NamedSpec } from "../../model/api/service-spec.ts";
import { type ForkNames, isVolumeOfFork } from "../../model/forks/own-volumes.ts";
import { askAll } from "../../model/node/ask.ts";
import { usageById } from "../../model/node/usage.ts";
import type { DiskAmount, VolumeReport } from "../../model/node/volume-work.ts";
import { readService } from "../../model/service/read-service.ts";
import type { ForkedVolume } from "../../model/state/fork-rows.ts";
import { hostnameOf, type Node, type Task } from "../../model/state/rows.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import { runsAtLeast, runsOlder } from "../../model/state/versions.ts";
import type { StateView } from "../../model/state/view.ts";
import { bytes } from "../../model/text/amounts.ts";
import { platformKey } from "../../scheduler/core/demand.ts";
import { fitsAny } from "../../scheduler/core/filters.ts";
import { nodesOfSource } from "../backups/core/sources.ts";
import { memoryShortage, runningTasks } from "../releases/ops/switch-room.ts";
import { spaceShortage } from "../volumes/core/move-plan.ts";

/** Chooses the node of a fork, and checks that the fork leaves production its disk and its memory. */

interface Content {
  /** The services of production that the fork gets. */
  readonly specs: readonly NamedSpec[];
  readonly volumes: readonly ForkedVolume[];
}

/** The node that the user has named, or else the one with most of production's data, or of its tasks. */
export function chooseNode(
  view: StateView,
  { of, node: ref, specs, volumes }: Content & { readonly of: string; readonly node: string },
): Node {
  const tasks = tasksOf(view, specs);
  const bytesOn = ({ id }: Node): number =>
    sum(volumes.map(volume => (nodesOf(view, volume).includes(id) ? volume.bytes : 0)));
  const tasksOn = ({ id }: Node): number => tasks.filter(({ nodeId }) => nodeId === id).length;
  const nodes = ref === "" ? [...view.table("nodes").all()] : [findNode(view, ref)];
  nodes.sort((a, b) => bytesOn(b) - bytesOn(a) || tasksOn(b) - tasksOn(a));
  const reasons = nodes.map(node => whyUnfit(node, specs));
  return nodes[reasons.indexOf(null)] ?? refusePlainly(`cannot fork ${of}: ${reasons[0]}`);
}

function nodesOf(view: StateView, { from, source }: ForkedVolume): readonly string[] {
  return "nodeId" in source ? [source.nodeId] : nodesOfSource(view, from);
}

function whyUnfit(node: Node, specs: readonly NamedSpec[]): string | null {
  const host = `node ${hostnameOf(node)}`;
  if (node.status.state !== "ready") return `${host} is not ready`;
  if (node.spec.Availability !== "active") return `${host} takes no new tasks`;
  if (!runsAtLeast(node, "0.9")) return runsOlder(host);
  const foreign = specs.find(spec => {
    const { platforms } = readService(spec).placement;
    return !fitsAny(node.description, new Set(platforms.map(platformKey)));
  });
  return foreign === undefined ? null : `the image of ${foreign.Name} does not run on ${host}`;
}

interface Placed extends Content {
  readonly fork: ForkNames;
  readonly node: Node;
  /** By node id: the sizes of production's volumes, and of those that the fork has already. */
  readonly reports: ReadonlyMap<string, VolumeReport>;
}

/** Throws unless the fork fits. What an earlier copy takes counts as free. Returns notes for the plan. */
export async function checkRoom(ctx: OperationContext, placed: Placed): Promise<readonly string[]> {
  const { node, volumes } = placed;
  checkDisk(ctx.view, placed, node.id, volumes);
  // Data on another node is first copied there, so that the pause does not depend on the network.
  const bySource = Map.groupBy(volumes, ({ source }) =>
    "nodeId" in source ? source.nodeId : node.id,
  );
  for (const [nodeId, own] of bySource) checkDisk(ctx.view, placed, nodeId, own);
  return checkMemory(ctx, placed);
}

function checkDisk(
  view: StateView,
  { fork, node, reports }: Placed,
  nodeId: string,
  volumes: readonly ForkedVolume[],
): void {
  const host = nodeHostname(view, nodeId);
  const report = reports.get(nodeId) ?? refusePlainly(`node ${host} does not answer`);
  const holder = view.table("nodes").get(nodeId);
  if (holder !== undefined && !runsAtLeast(holder, "0.9")) refusePlainly(runsOlder(`node ${host}`));
  if (volumes.length === 0) return;
  if (!report.hasRsync && volumes.some(({ source }) => "nodeId" in source))
    refusePlainly(`node ${host} has no rsync: install it, for example with apt install rsync`);
  const filesOf = ({ from, source }: ForkedVolume): number => {
    const found = "nodeId" in source ? reports.get(source.nodeId)?.volumes : [];
    return found?.find(({ name }) => name === from)?.size?.files ?? 0;
  };
  const needed = { bytes: sum(volumes.map(own => own.bytes)), files: sum(volumes.map(filesOf)) };
  const earlier = report.volumes.filter(volume => isVolumeOfFork(fork, volume));
  const free = (unit: keyof DiskAmount): number =>
    (report.room?.[unit] ?? 0) + sum(earlier.map(({ size }) => size?.[unit] ?? 0));
  const room = report.room && { bytes: free("bytes"), files: free("files") };
  const shortage = spaceShortage(host, needed, room);
  if (shortage === null) return;
  const why =
    nodeId === node.id ? "the fork does not fit" : "the data is first copied on its own node";
  refusePlainly(`${why}: ${shortage}`);
}

async function checkMemory(
  ctx: OperationContext,
  { fork, node, specs }: Placed,
): Promise<readonly string[]> {
  const { view, signal } = ctx;
  const host = hostnameOf(node);
  const tasks = tasksOf(view, specs);
  const nodeIds = new Set([node.id, ...tasks.map(({ nodeId }) => nodeId)]);
  const question = { kind: "usage", onlyMemory: true } as const;
  const { answers } = await askAll(askerOf(ctx), [...nodeIds], question, signal);
  const usage = usageById({ nodes: Object.fromEntries(answers) });
  const used = ({ id }: Task): number => usage.tasks.get(id)?.memoryBytes ?? 0;
  const hostBytes = usage.hosts.get(node.id)?.memoryBytes;
  if (hostBytes === undefined)
    refusePlainly(`node ${host} does not say how much memory it has left`);
  const needs = specs.map(spec => {
    const { reservations, isGlobal } = readService(spec);
    const each = tasksOf(view, [spec]).map(task => Math.max(used(task), reservations.memoryBytes));
    // The fork has one task of a global service. A service that does not run counts with its reservation.
    return Math.max(reservations.memoryBytes, ...(isGlobal ? each : [sum(each)]));
  });
  const isOfFork = ({ serviceId }: Task): boolean =>
    stackOf(view.table("services").get(serviceId)?.spec.Labels) === fork.id;
  const earlier = sum(view.tasksOfNode(node.id).filter(isOfFork).map(used));
  const shortage = memoryShortage(node, hostBytes - earlier, sum(needs));
  if (shortage !== null)
    refusePlainly(
      `the fork does not fit: node ${host} has ${bytes(shortage.available)} of memory available, ` +
        `and it needs ${bytes(shortage.needed)}`,
    );
  const isMeasured = tasks.length > 0 && tasks.every(({ id }) => usage.tasks.has(id));
  return isMeasured ? [] : [`It is not known how much memory all tasks of ${fork.of} use.`];
}

function tasksOf(view: StateView, specs: readonly NamedSpec[]): readonly Task[] {
  // The first list is that of the service itself. Its companions have their own specs.
  return specs.flatMap(({ Name }) => runningTasks(view, Name)[0] ?? []);
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => a + b, 0);
}
