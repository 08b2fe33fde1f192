import { isSwarmError, SwarmError } from "../../../base/errors.ts";
import { badRequestAs500 } from "../../../model/api/validate-errors.ts";
import { taskName } from "../../../model/service/task-context.ts";
import type { Change } from "../../../model/state/change.ts";
import { VNI_OPTION, withoutPrefix } from "../../../model/state/overlay.ts";
import { isEncrypted, type Node, type Task } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { normalizeNetworkSpec, validateNetworkSpec } from "../../../model/validation/objects.ts";
import { needsRole } from "../../access/refusals.ts";
import { seesNetwork, shownNetwork } from "../../access/sight.ts";
import { checkSeen, created, ofAnyProject, ofNetwork } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { checkEncryptionPorts } from "../../core/conflicts/cluster-ports.ts";
import { checkNetworkSeal } from "../../core/conflicts/forks.ts";
import { isIngress, refuseNetworkInUse } from "../../core/conflicts/references.ts";
import { rpcError } from "../../core/errors.ts";
import { clusterOf, findNetwork } from "../../core/lookup.ts";
import { createNetworkChanges } from "../../core/networks/network-plan.ts";
import { nodesOn } from "../../core/networks/network-status.ts";
import { operation } from "../../operation.ts";
import type { Create, NetworkService, NetworkView, None, Ref } from "../../views.ts";
import { createOnce } from "../creation.ts";

function listNetworks(ctx: OperationContext): readonly NetworkView[] {
  return [...ctx.view.table("networks").all()].map(network => ({
    network,
    services: [],
    peers: [],
  }));
}

function getNetwork(ctx: OperationContext, args: Ref): NetworkView {
  const network = findNetwork(ctx.view, args.ref);
  const peers = nodesOn(ctx.view, network).map(node => ({ nodeId: node.id, addr: addrOf(node) }));
  return { network, services: servicesOf(ctx.view, network.id), peers } satisfies NetworkView;
}

/** The address to which other hosts send packets of overlay networks. */
function addrOf(node: Node | undefined): string {
  return node?.description?.overlay?.addr || node?.status.addr || "";
}

function servicesOf(view: StateView, networkId: string): NetworkService[] {
  const byService = Map.groupBy(tasksOn(view, networkId), ({ serviceId }) => serviceId);
  const taskEntries = (own: readonly Task[]): NetworkService["tasks"] =>
    own.map(task => ({
      name: task.serviceId === "" ? task.id : taskName(task),
      addr: addressOn(task, networkId),
      hostAddr: addrOf(view.table("nodes").get(task.nodeId)),
    }));
  return [...byService].flatMap(([id, own]) => {
    if (id === "") return [{ name: "", vip: "", ports: [], tasks: taskEntries(own) }];
    const service = view.table("services").get(id);
    if (service === undefined) return [];
    const { ports, virtualIps } = service.endpoint;
    const vip = virtualIps.find(virtualIp => virtualIp.networkId === networkId);
    const name = service.spec.Name;
    return [{ name, vip: withoutPrefix(vip?.addr ?? ""), ports, tasks: taskEntries(own) }];
  });
}

function addressOn(task: Task, networkId: string): string {
  const attachment = task.networks.find(network => network.networkId === networkId);
  return withoutPrefix(attachment?.addresses[0] ?? "");
}

function tasksOn(view: StateView, networkId: string): readonly Task[] {
  return [...view.table("tasks").all()].filter(
    task =>
      task.status.state === "running" &&
      task.networks.some(attachment => attachment.networkId === networkId),
  );
}

async function createNetwork(
  ctx: OperationContext,
  args: Create,
): Promise<{ readonly id: string }> {
  const spec = normalizeNetworkSpec(args.spec);
  refuseTakenName(ctx.view, args.id, spec.Name);
  validateNetworkSpec(spec);
  if (spec.ConfigFrom?.Network)
    ctx.warn(
      "--config-from has no effect on an overlay network: give it --subnet and --opt itself",
    );
  const { id } = args;
  const submit = (changes: readonly Change[]): Promise<void> =>
    ctx.submit(changes).catch(withoutRpcPrefix);
  await ctx.exclusive(["networks", "ports"], () =>
    createOnce({ ...ctx, submit }, { table: "networks", id, spec }, () => {
      checkNetworkSeal(ctx.view, spec);
      if (spec.Ingress === true) checkOnlyIngress(ctx.view);
      if (isEncrypted({ spec })) checkEncryptionPorts(ctx.view);
      return createNetworkChanges(ctx.view, clusterOf(ctx.view), { id, spec });
    }),
  );
  return { id };
}

/** Every Engine has these networks. Swarm mode refuses their names too. */
const PREDEFINED: ReadonlySet<string> = new Set(["bridge", "host"]);

/** Refuses an empty or used name. Docker checks this before the rest of the spec. */
function refuseTakenName(view: StateView, id: string, name: string): void {
  if (name === "") throw badRequestAs500("invalid name: ");
  const isTaken = [...view.table("networks").all()].some(
    network => network.spec.Name === name && network.id !== id,
  );
  if (!isTaken && !PREDEFINED.has(name)) return;
  throw new SwarmError("already_exists", `network with name ${name} already exists`);
}

/** Drops the `rpc error` prefix for a used name, which Docker finds before it calls its control API. */
function withoutRpcPrefix(error: unknown): never {
  if (!isSwarmError(error, "already_exists")) throw error;
  throw new SwarmError("already_exists", error.message, {}, error);
}

function checkOnlyIngress(view: StateView): void {
  for (const network of view.table("networks").all()) {
    if (!isIngress(network)) continue;
    const text = `ingress network (${network.id}) is already present`;
    throw rpcError("already_exists", text);
  }
}

async function removeNetwork(ctx: OperationContext, args: Ref): Promise<None> {
  const { id } = findNetwork(ctx.view, args.ref);
  await ctx.exclusive([`network/${id}`, "ports"], async () => {
    refuseNetworkInUse(ctx.view, findNetwork(ctx.view, id));
    await ctx.submit([{ op: "delete", table: "networks", id }]);
  });
  return {};
}

export const NETWORK_OPERATIONS = {
  "network.list": operation({
    kind: "read",
    access: {
      role: "view",
      on: ofAnyProject,
      show: (asked, views) =>
        views
          .filter(view => seesNetwork(asked, view.network))
          .map(view => shownNetwork(asked, view)),
    },
    run: listNetworks,
  }),
  "network.get": operation({
    kind: "read",
    access: {
      role: "view",
      on: ofAnyProject,
      check: checkSeen,
      show: shownNetwork,
    },
    run: getNetwork,
  }),
  "network.create": operation({
    kind: "write",
    repeatable: true,
    access: {
      role: "deploy",
      on: (_asked, { spec }) => created("network", normalizeNetworkSpec(spec)),
      check: ({ person }, args) => {
        const { Ingress, Options = {} } = normalizeNetworkSpec(args.spec);
        // Only admins may create the ingress network or choose a VXLAN id. With the id of a removed network,
        // a user would receive the packets of its last containers.
        if (Ingress !== true && Options[VNI_OPTION] === undefined) return args;
        throw needsRole(person, "admin", "");
      },
    },
    run: createNetwork,
  }),
  "network.remove": operation({
    kind: "write",
    repeatable: false,
    access: { role: "deploy", on: ofNetwork },
    run: removeNetwork,
  }),
};
