import { tiedPaths } from "../../src/model/service/host-tie.ts";
import { type ApiClient, ApiError } from "../client.ts";
import type { CliContext } from "../context.ts";
import { sshContextsOf } from "../docker-contexts.ts";
import { CliError } from "../errors.ts";
import { awaitDrain, fetchImagesForDrain, prepareDrain } from "../node/drain.ts";
import { refuseTies, servicesTiedTo } from "../node/tied-services.ts";
import { setRole, updateNode } from "../node/update.ts";
import type { ApiInfo, ApiNode } from "../types.ts";
import { moveAllVolumes } from "../volume/moves.ts";
import {
  confirmDrain,
  confirmUnusedData,
  deleteNode,
  refuseKeptData,
} from "../volume/node-volumes.ts";
import { openApiPort } from "./api-port.ts";
import { untilManager } from "./check.ts";
import type { SeenCluster, SeenNode } from "./core/facts.ts";
import { isPromotable } from "./core/plan.ts";
import { survivesLoss } from "./core/roles.ts";
import { writeManagers } from "./managers-context.ts";
import { nameOf, promote, seeCluster } from "./membership.ts";
import type { RemoteHost } from "./remote-host.ts";
import { isWorkingManager, withHost, withOtherManager } from "./routes.ts";

export interface RemovalFlags {
  readonly promote?: boolean;
  readonly moveData?: boolean;
  readonly force?: boolean;
  readonly yes?: boolean;
  readonly timeout?: string;
}

/** `swarmd host rm`. */
export async function removeHost(
  context: CliContext,
  node: ApiNode,
  flags: RemovalFlags,
): Promise<void> {
  const name = nameOf(node);
  const isDown = node.Status.State === "down";
  const cluster = await seeCluster(context.client());
  const successor = successorOf(node, cluster, flags.promote === true);
  if (successor === null) checkQuorumWithout(node, await context.client().get<ApiNode[]>("/nodes"));
  if (flags.force !== true) {
    const tied = await servicesTiedTo(context, node.ID);
    refuseTies(
      tied.filter(spec => flags.moveData === true || tiedPaths(spec).length > 0),
      "Add --force to remove the host anyway",
    );
  }
  if (flags.moveData !== true && flags.force !== true) await refuseKeptData(context, node.ID);
  const remove = async (host: RemoteHost | null): Promise<void> => {
    // A successor is only restarted while all managers work, so a dead one goes first.
    if (host === null) await removeLostNode(context, node);
    else await prepareRemoval(context, node, flags);
    if (successor !== null) await replaceBy(context, successor, cluster);
    const finish = async (asked: CliContext): Promise<void> => {
      if (host !== null) await removeNode(asked, node, await host.client(), flags.timeout);
      if (node.Spec.Role !== "manager") return;
      for (const known of sshContextsOf(cluster.id)) {
        await writeManagers(known, asked.client(), [known.host, ...known.others]);
      }
      const warning = quorumWarning(await asked.client().get<ApiNode[]>("/nodes"));
      if (warning !== null) context.warn(warning);
    };
    // The node itself ends in no cluster.
    const { Swarm } = await context.client().get<ApiInfo>("/info");
    if (Swarm.NodeID !== node.ID) return finish(context);
    await withOtherManager(context, node, await context.client().get("/nodes"), finish);
  };
  if (flags.force === true && isDown) return remove(null);
  const advice = `\nIf the host is permanently off, use: swarmd host rm --force ${name}`;
  await withHost(context, node, remove, isDown ? advice : "");
}

async function removeLostNode(context: CliContext, node: ApiNode): Promise<void> {
  if (node.Spec.Role === "manager") await setRole(context, [node.ID], "worker");
  await deleteNode(context, node.ID, true);
  context.out(`${nameOf(node)} is removed. If its host returns, run there: swarmd leave --force\n`);
}

/** Sends the images ahead. Moves the volumes, or makes sure that they may stay. */
async function prepareRemoval(
  context: CliContext,
  node: ApiNode,
  flags: RemovalFlags,
): Promise<void> {
  const isForced = flags.force === true;
  if (!isForced) await fetchImagesForDrain(context, node, flags);
  if (flags.moveData === true) {
    await moveAllVolumes(context, node.ID, flags);
    // Some volumes cannot move.
    if (!isForced) await refuseKeptData(context, node.ID);
  }
  const isConfirmed = isForced || flags.yes === true;
  await confirmUnusedData(context, node.ID, isConfirmed);
  await confirmDrain(context, node.ID, isConfirmed);
}

/**
 * The worker that takes the place of a manager. An odd number of managers needs none: for example, an
 * interrupted command has promoted one already.
 */
export function successorOf(
  node: ApiNode,
  { nodes }: SeenCluster,
  isWanted: boolean,
): SeenNode | null {
  const left = nodes.filter(({ id, role }) => role === "manager" && id !== node.ID).length;
  if (node.Spec.Role !== "manager" || left % 2 === 1) return null;
  const worker = nodes.find(isPromotable);
  if (worker === undefined && (isWanted || left === 0)) {
    throw new CliError(
      `no worker is ready to replace the ${left === 0 ? "only " : ""}manager ${nameOf(node)}. ` +
        "Add a host first: swarmd up USER@HOST",
    );
  }
  if (isWanted) return worker ?? null;
  if (left > 0) return null;
  throw new CliError("this is the only manager: add --promote, so that a worker replaces it");
}

async function replaceBy(
  context: CliContext,
  { id, name }: SeenNode,
  { remembered: { apiAddr } }: SeenCluster,
): Promise<void> {
  const manager = context.client();
  if (apiAddr !== null) {
    const node = await manager.get<ApiNode>(`/nodes/${id}`);
    await withHost(context, node, host => openApiPort(context, manager, host, apiAddr));
  }
  await promote(manager, id);
  await untilManager(context, manager, id);
  context.out(`${name} is a manager now.\n`);
}

/** The leader would refuse the demotion too, but only after the node was drained. */
export function checkQuorumWithout({ ID, Spec }: ApiNode, nodes: readonly ApiNode[]): void {
  if (Spec.Role !== "manager") return;
  const others = nodes.filter(node => node.ID !== ID && node.Spec.Role === "manager");
  const away = others.filter(node => !isWorkingManager(node)).map(nameOf);
  if (away.length < others.length / 2 || away.length === 0) return;
  throw new CliError(
    `the other managers would have no quorum without ${away.join(", ")}: ` +
      `start that host, or remove it first with swarmd host rm --force ${away[0]}`,
  );
}

/** Null if the cluster can lose a manager. */
export function quorumWarning(nodes: readonly ApiNode[]): string | null {
  const managers = nodes.filter(({ Spec }) => Spec.Role === "manager").length;
  const working = nodes.filter(isWorkingManager).length;
  if (survivesLoss(managers, working)) return null;
  const worker = nodes.find(
    ({ Spec, Status }) => Spec.Role === "worker" && Status.State === "ready",
  );
  const risk = `The cluster cannot lose a manager now: it has ${managers}`;
  if (working < managers) return `${risk}, and only ${working} of them work. See: swarmd node ls`;
  return worker === undefined
    ? `${risk}, and needs 3. Add a host: swarmd up USER@HOST`
    : `${risk}, and needs 3. Promote a worker: swarmd node promote ${nameOf(worker)}`;
}

/** An earlier attempt may have left volumes in the pool. Without any, the host says that it has left. */
async function finishLeaving(host: ApiClient): Promise<void> {
  await host.post("/swarm/leave", undefined, { force: true }).catch((error: unknown) => {
    if (!(error instanceof ApiError) || error.status !== 503) throw error;
  });
}

/**
 * Takes a node out of the cluster, after its tasks have moved and it has handed over its vote. `host` is
 * the daemon of its host, and `context` asks another manager. After an interruption it can be repeated.
 */
export async function removeNode(
  context: CliContext,
  node: ApiNode,
  host: ApiClient,
  timeout: string | undefined,
): Promise<void> {
  const name = nameOf(node);
  const { Swarm } = await host.get<ApiInfo>("/info");
  const isOther = Swarm.NodeID !== "" && Swarm.NodeID !== node.ID;
  const hasLeft = isOther || Swarm.LocalNodeState === "inactive";
  if (!hasLeft) {
    const drain = await prepareDrain(context, node);
    await updateNode(context.client(), node.ID, spec => ({ ...spec, Availability: "drain" }));
    const afterwards =
      `${name} is drained, but not removed. Run the command again to continue, ` +
      `or undo it: swarmd node update --availability active ${name}`;
    await awaitDrain(context, drain, { timeout, afterwards });
    context.out(`${name} no longer runs any tasks.\n`);
  }
  if (node.Spec.Role === "manager") await setRole(context, [node.ID], "worker");
  if (!hasLeft) await host.post("/swarm/leave", undefined, { force: true });
  else if (!isOther) await finishLeaving(host);
  // If the host has joined again, its new node has the volumes.
  if (isOther)
    await context.client().call("DELETE", `/nodes/${node.ID}`, { query: { force: true } });
  else await deleteNode(context, node.ID, true);
  const rest = isOther
    ? `Its host has joined again as node ${Swarm.NodeID}, which stays.`
    : "Its Docker Engine and volumes stay.";
  context.out(`${name} has left the cluster. ${rest}\n`);
}
