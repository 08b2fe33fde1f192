import type { BucketAccess } from "../../src/model/state/bucket-rows.ts";
import { restoreCluster } from "../bucket/restore.ts";
import { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import type { DockerContext } from "../docker-contexts.ts";
import { CliError } from "../errors.ts";
import { type Cluster, findCluster } from "./cluster.ts";
import type { SeenHost } from "./core/facts.ts";
import type { ClusterPlan } from "./core/plan.ts";
import type { Fleet } from "./fleet.ts";
import { seeCluster } from "./membership.ts";

/** The steps in which `swarmd up --restore` differs from `swarmd up`. */

/** Returns the cluster that an interrupted run has restored on these hosts; null if they have none. */
export async function findRestored(
  fleet: Fleet,
  seen: readonly SeenHost[],
  context: DockerContext | null,
): Promise<Cluster | null> {
  const cluster = await findCluster(fleet, seen, null);
  try {
    if (cluster !== null && !(await cluster.manager.own("GET /swarmd/v1/bucket")).isPaused) {
      throw new CliError(
        "A listed host is in a cluster already, and --restore needs hosts without one. To bring back " +
          "the data of one lost host, run: swarmd volume restore NAME",
      );
    }
    if (context !== null) await checkContext(context, cluster);
    return cluster;
  } catch (error) {
    cluster?.manager.close();
    throw error;
  }
}

/** A drill must not take the context of the cluster that is in production. Both have the same id. */
async function checkContext(context: DockerContext, restored: Cluster | null): Promise<void> {
  const client = new ApiClient(context.host, context);
  // A cluster that was lost does not answer.
  const seen = await seeCluster(client).catch(() => null);
  client.close();
  const leader = seen?.nodes.find(({ isLeader }) => isLeader);
  if (leader === undefined) return;
  if (restored?.seen.nodes.some(({ id, managerAddr }) => id === leader.id && managerAddr !== ""))
    return;
  throw new CliError(
    `The cluster of the context '${context.name}' is running. For a drill, add --context with another name`,
  );
}

/** Restores the state on the host that would create the cluster. */
export async function foundFromBucket(
  context: CliContext,
  fleet: Fleet,
  plan: ClusterPlan,
  access: BucketAccess,
): Promise<Cluster> {
  for (const { host: name, membership: step } of plan.hosts) {
    if (step?.kind !== "create") continue;
    fleet.tell(name, "restore the cluster's state and images");
    const manager = await fleet.host(name).client();
    const restoring = restoreCluster(context, manager, access, { advertiseAddr: step.address });
    await fleet.during(name, "read the bucket", restoring);
    return { manager, seen: await seeCluster(manager) };
  }
  throw new CliError("no host can restore the cluster");
}
