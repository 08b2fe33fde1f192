import type { CliContext } from "../context.ts";
import { findContext } from "../docker-contexts.ts";
import { sshUrl } from "../ssh/address.ts";
import { untilReady } from "./check.ts";
import type { Cluster } from "./cluster.ts";
import { formatRoute, SSH_LABEL } from "./core/ssh-label.ts";
import type { Fleet } from "./fleet.ts";
import { labelNode } from "./labels.ts";
import { writeManagers } from "./managers-context.ts";
import { routeTo } from "./routes.ts";

export interface RouteOptions {
  readonly contextName: string;
  readonly labels: Readonly<Record<string, string>>;
}

/** Stores how the hosts are reached: in the cluster, and on this machine. */
export async function recordRoutes(
  context: CliContext,
  fleet: Fleet,
  { manager, seen: { id } }: Cluster,
  { contextName, labels }: RouteOptions,
): Promise<void> {
  const members = await fleet.gatherFacts();
  const ids = members.map(({ facts }) => facts.swarmd.nodeId);
  await untilReady(context, manager, ids);
  await fleet.each(fleet.names, async ({ name, ssh }) => {
    const own = members.find(({ host }) => host === name)?.facts.swarmd.nodeId ?? "";
    const route = formatRoute(await routeTo(ssh));
    await labelNode(manager, own, { ...labels, [SSH_LABEL]: route });
  });
  const managers = fleet.stillIn(members).filter(({ facts }) => facts.swarmd.isManager);
  const listed = managers.map(({ host }) => sshUrl(fleet.host(host).ssh));
  const known = findContext(contextName);
  const before = known?.clusterId === id ? [known.host, ...known.others] : [];
  await writeManagers({ name: contextName, clusterId: id }, manager, [...listed, ...before]);
}
