import { ApiClient } from "../client.ts";
import type { DockerContext } from "../docker-contexts.ts";
import { CliError } from "../errors.ts";
import { isMember, type SeenCluster, type SeenHost } from "./core/facts.ts";
import type { Fleet } from "./fleet.ts";
import { seeCluster } from "./membership.ts";

/** An existing cluster, and the manager that commands ask. */
export interface Cluster {
  readonly manager: ApiClient;
  readonly seen: SeenCluster;
}

/**
 * Finds the cluster that the hosts join: that of a listed host, else that of the Docker context. Null:
 * there is none yet.
 */
export async function findCluster(
  fleet: Fleet,
  seen: readonly SeenHost[],
  context: DockerContext | null,
): Promise<Cluster | null> {
  const manager = seen.find(({ facts }) => facts.swarmd.isManager);
  if (manager !== undefined) {
    const client = await fleet.host(manager.host).client();
    const cluster = { manager: client, seen: await seeCluster(client) };
    if (context !== null && context.clusterId !== cluster.seen.id) throw foreignContext(context);
    return cluster;
  }
  const worker = seen.find(({ facts }) => isMember(facts));
  if (context === null && worker === undefined) return null;
  if (context === null) {
    const managers = worker?.facts.swarmd.managers.join(", ");
    throw new CliError(
      `${worker?.host} is a worker of a cluster. List one of its managers, too: ${managers}`,
    );
  }
  return clusterOfContext(context, seen);
}

async function clusterOfContext(
  context: DockerContext,
  seen: readonly SeenHost[],
): Promise<Cluster | null> {
  const managers = [context.host, ...context.others];
  // The same servers, installed anew.
  if (managers.every(manager => seen.some(({ host }) => manager.includes(`//${host}/`))))
    return null;
  const client = new ApiClient(context.host, context);
  try {
    return { manager: client, seen: await seeCluster(client) };
  } catch (error) {
    client.close();
    if (!(error instanceof Error)) throw error;
    throw new CliError(
      `The hosts would join the cluster of the context '${context.name}', ` +
        `which does not answer (${error.message}).\n` +
        `For a new cluster, add --context with another name, or run: docker context rm ${context.name}`,
    );
  }
}

export function foreignContext({ name }: DockerContext): CliError {
  return new CliError(
    `The context '${name}' belongs to another cluster: add --context with another name`,
  );
}
