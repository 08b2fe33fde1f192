import { deepEqual } from "../../src/base/deep-equal.ts";
import type { Labels } from "../../src/model/api/service-spec.ts";
import type { NodeRole } from "../../src/model/state/rows.ts";
import { OWN_VERSION } from "../../src/model/state/versions.ts";
import { againIfOutdated } from "../changes.ts";
import type { ApiClient } from "../client.ts";
import { updateNode } from "../node/update.ts";
import type { ApiInfo, ApiNode } from "../types.ts";
import type { Remembered, SeenCluster } from "./core/facts.ts";
import { isApiAddr, isManagerCount } from "./core/flags.ts";

export const CLUSTER_PORT = 2377;
const ANY_ADDRESS = `0.0.0.0:${CLUSTER_PORT}`;

/** Labels of the cluster, so that each laptop finds them. */
const MANAGERS_LABEL = "swarmd.managers";
const API_LABEL = "swarmd.api-addr";

interface ApiSwarm {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly Labels?: Readonly<Record<string, string>> };
  readonly JoinTokens: { readonly Worker: string; readonly Manager: string };
}

export function nameOf({ ID, Description }: ApiNode): string {
  return Description?.Hostname ?? ID;
}

export async function seeCluster(manager: ApiClient): Promise<SeenCluster> {
  const { ID, Spec } = await manager.get<ApiSwarm>("/swarm");
  const nodes = await manager.get<ApiNode[]>("/nodes");
  const [managers = "", apiAddr = ""] = [MANAGERS_LABEL, API_LABEL].map(
    label => Spec.Labels?.[label],
  );
  return {
    id: ID,
    version: manager.versions?.cluster ?? OWN_VERSION,
    nodes: nodes.map(node => ({
      id: node.ID,
      name: nameOf(node),
      role: node.Spec.Role,
      isLeader: node.ManagerStatus?.Leader === true,
      isDown: node.Status.State === "down",
      isUsable: node.Status.State === "ready" && node.Spec.Availability !== "drain",
      managerAddr: node.ManagerStatus?.Addr ?? "",
    })),
    remembered: {
      managers: isManagerCount(managers) ? Number(managers) : null,
      apiAddr: isApiAddr(apiAddr) ? apiAddr : null,
    },
  };
}

/** Stores the flags that were given in the cluster. */
export function remember(manager: ApiClient, { managers, apiAddr }: Remembered): Promise<void> {
  const labels: Record<string, string> = {};
  if (managers !== null) labels[MANAGERS_LABEL] = String(managers);
  if (apiAddr !== null) labels[API_LABEL] = apiAddr;
  return editClusterLabels(manager, present => ({ ...present, ...labels }));
}

export function editClusterLabels(
  manager: ApiClient,
  edit: (labels: Labels) => Labels,
): Promise<void> {
  return againIfOutdated(async () => {
    const { Version, Spec } = await manager.get<ApiSwarm>("/swarm");
    const labels = edit(Spec.Labels ?? {});
    if (deepEqual(labels, Spec.Labels ?? {})) return;
    await manager.post("/swarm/update", { ...Spec, Labels: labels }, { version: Version.Index });
  });
}

export async function createCluster(client: ApiClient, fields: object): Promise<void> {
  await client.post("/swarm/init", {
    ListenAddr: ANY_ADDRESS,
    Availability: "active",
    Spec: {},
    ...fields,
  });
}

export async function joinCluster(
  client: ApiClient,
  manager: ApiClient,
  role: NodeRole,
  fields: object,
): Promise<void> {
  const { JoinTokens } = await manager.get<ApiSwarm>("/swarm");
  const { Swarm } = await manager.get<ApiInfo>("/info");
  await client.post("/swarm/join", {
    RemoteAddrs: (Swarm.RemoteManagers ?? []).map(({ Addr }) => Addr),
    JoinToken: role === "manager" ? JoinTokens.Manager : JoinTokens.Worker,
    ListenAddr: ANY_ADDRESS,
    Availability: "active",
    ...fields,
  });
}

export async function promote(manager: ApiClient, nodeId: string): Promise<void> {
  await updateNode(manager, nodeId, spec => ({ ...spec, Role: "manager" }));
}
