import { posix } from "node:path";
import { CLUSTER_SOCKET_NAME } from "../../src/model/node/container-requests.ts";
import type { ApiClient } from "../client.ts";
import { type DockerContext, findContext, writeContext } from "../docker-contexts.ts";
import { parseSshHost, sshUrl } from "../ssh/address.ts";
import type { ApiNode } from "../types.ts";
import type { SshRoute } from "./core/ssh-label.ts";
import { hostOf, labelledRoute, routeTo } from "./routes.ts";

/**
 * Writes a Docker context with all managers of the cluster. `urls` are the ways that this machine has
 * used, the best one first. They come before the nodes' labels, which may name another user.
 *
 * The manager that the context uses stays first while it works, because it has the user's images.
 */
export async function writeManagers(
  { name, clusterId }: Pick<DockerContext, "name" | "clusterId">,
  manager: ApiClient,
  urls: readonly string[],
): Promise<void> {
  const nodes = await manager.get<ApiNode[]>("/nodes");
  const managers = nodes.filter(({ Spec }) => Spec.Role === "manager");
  const missing = new Map(
    managers.flatMap(node => {
      const route = labelledRoute(node);
      return route === null ? [] : [[hostAndPort(route), node] as const];
    }),
  );
  // Any of the known addresses may be that of a manager without a label.
  const keepsAll = missing.size < managers.length;
  const present = findContext(name)?.host ?? "";
  const used = present.startsWith("ssh://") ? await placeOfUrl(present) : "";
  const isUsable = missing.get(used)?.ManagerStatus?.Reachability === "reachable";
  const kept: string[] = [];
  for (const url of new Set(urls.filter(other => other.startsWith("ssh://")))) {
    const place = await placeOfUrl(url);
    const isNew = missing.delete(place);
    if (isNew && isUsable && place === used) kept.unshift(url);
    else if (isNew || keepsAll) kept.push(url);
  }
  const added = await Promise.all([...missing.values()].map(hostOf));
  const [host, ...others] = [...kept, ...added.map(sshUrl)];
  if (host === undefined) return;
  await writeContext({ name, host, others, clusterId });
  await writeAllHosts(allHostsContext(name), host);
}

/** The name of the context in which `docker ps` shows the tasks of all hosts. */
export function allHostsContext(name: string): string {
  return `${name}-all`;
}

/** It is for `docker` alone: without the cluster's id, swarmd does not take it for a second cluster. */
async function writeAllHosts(name: string, managerUrl: string): Promise<void> {
  const known = findContext(name);
  if (known !== null && !known.host.includes(`/${CLUSTER_SOCKET_NAME}`)) return;
  const manager = parseSshHost(managerUrl);
  const socket = posix.join(posix.dirname(manager.socket), CLUSTER_SOCKET_NAME);
  await writeContext({ name, host: sshUrl({ ...manager, socket }), others: [], clusterId: "" });
}

async function placeOfUrl(url: string): Promise<string> {
  return hostAndPort(await routeTo(parseSshHost(url)));
}

/** HOST[:PORT], without the user. */
function hostAndPort({ address }: SshRoute): string {
  return address.replace(/^.*@/, "");
}
