import { type ApiClient, ApiError } from "../client.ts";
import { type CliContext, withClient } from "../context.ts";
import { CliError } from "../errors.ts";
import { updateEncryption } from "../network/encrypt-all.ts";
import type { ApiInfo } from "../types.ts";
import { untilManager } from "./check.ts";
import type { Cluster } from "./cluster.ts";
import type { Remembered } from "./core/facts.ts";
import { type ClusterPlan, type HostPlan, makesManager } from "./core/plan.ts";
import { membershipText } from "./core/words.ts";
import type { Fleet } from "./fleet.ts";
import { createCluster, joinCluster, promote, remember, seeCluster } from "./membership.ts";

const UNAVAILABLE = 503;

/**
 * Managers join one after the other, because each changes the quorum. Then workers join at once.
 * Returns the cluster. `fields` replace those of the requests that create and join it.
 */
export async function joinAll(
  context: CliContext,
  fleet: Fleet,
  plan: ClusterPlan,
  present: Cluster | null,
  wish: Remembered & { readonly encryptsAll: boolean | null },
  fields: object = {},
): Promise<Cluster> {
  const { encryptsAll } = wish;
  const optOut = encryptsAll === false && { Unencrypted: true };
  const cluster = present ?? (await found(fleet, plan, { ...fields, ...optOut }));
  const { manager } = cluster;
  if (present !== null && encryptsAll !== null) {
    // The user has agreed to the plan, which says that this interrupts connections.
    await updateEncryption(withClient(context, manager), encryptsAll, true);
  }
  await remember(manager, wish);
  const run = async ({ host: name, membership: step }: HostPlan): Promise<void> => {
    if (step === null || step.kind === "create") return;
    fleet.tell(name, membershipText(step));
    if (step.kind === "promote") {
      await promote(manager, step.nodeId);
      return untilManager(context, manager, step.nodeId);
    }
    await fleet.each([name], async host => {
      const client = await host.client();
      const joining = joinCluster(client, manager, step.role, {
        AdvertiseAddr: step.address,
        ...fields,
      });
      const joined =
        step.role === "manager" ? untilJoined(context, joining, client, manager) : joining;
      await fleet.during(name, "join", joined);
    });
  };
  const all = [...plan.hosts, ...plan.others];
  const managers = all.filter(({ membership }) => membership !== null && makesManager(membership));
  for (const manager of managers) await run(manager);
  await Promise.all(all.filter(other => !managers.includes(other)).map(run));
  return cluster;
}

/** The request of a slow manager ends after 20 s, as in Docker's API, while its daemon goes on. */
export async function untilJoined(
  context: CliContext,
  request: Promise<void>,
  client: ApiClient,
  manager: ApiClient,
): Promise<void> {
  try {
    await request;
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== UNAVAILABLE) throw error;
    const { NodeID } = (await client.get<ApiInfo>("/info")).Swarm;
    if (NodeID === "") throw error;
    await untilManager(context, manager, NodeID);
  }
}

async function found(fleet: Fleet, plan: ClusterPlan, fields: object): Promise<Cluster> {
  for (const { host: name, membership: step } of plan.hosts) {
    if (step?.kind !== "create") continue;
    fleet.tell(name, membershipText(step));
    const manager = await fleet.host(name).client();
    await createCluster(manager, { AdvertiseAddr: step.address, ...fields });
    return { manager, seen: await seeCluster(manager) };
  }
  throw new CliError("no host can create the cluster");
}
