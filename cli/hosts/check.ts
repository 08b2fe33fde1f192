import { OWN_VERSION } from "../../src/model/state/versions.ts";
import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import { doctorText } from "../network/doctor.ts";
import { settledReport } from "../network/settled.ts";
import type { ApiInfo, ApiNode } from "../types.ts";
import { CLUSTER_PORT, nameOf } from "./membership.ts";
import type { RemoteHost } from "./remote-host.ts";
import { until } from "./until.ts";

function untilDaemons(context: CliContext, missing: () => Promise<string>): Promise<void> {
  const afterwards = "See `journalctl -u swarmd` there, and run the command again to continue";
  return until(context, missing, { afterwards });
}

/** Waits until the nodes with these ids answer the managers. */
export function untilReady(
  context: CliContext,
  manager: ApiClient,
  ids: readonly string[],
): Promise<void> {
  return untilDaemons(context, async () => {
    const nodes = await manager.get<ApiNode[]>("/nodes");
    const waiting = nodes.filter(({ ID, Status }) => ids.includes(ID) && Status.State !== "ready");
    return waiting.length === 0 ? "" : `${namesOf(waiting)} must be ready`;
  });
}

/** Waits until all managers take part in decisions, so that one of them can restart. */
export function untilHealthy(context: CliContext, manager: ApiClient): Promise<void> {
  return untilDaemons(context, async () => {
    const nodes = await manager.get<ApiNode[]>("/nodes");
    const away = nodes.filter(
      ({ ManagerStatus }) =>
        ManagerStatus !== undefined && ManagerStatus.Reachability !== "reachable",
    );
    return away.length === 0 ? "" : `${namesOf(away)} must be reachable`;
  });
}

/** Waits until a node that was promoted has its vote. */
export function untilManager(context: CliContext, manager: ApiClient, id: string): Promise<void> {
  return untilDaemons(context, async () => {
    const node = await manager.get<ApiNode>(`/nodes/${id}`);
    const isReachable = node.ManagerStatus?.Reachability === "reachable";
    return isReachable ? "" : `${nameOf(node)} must become a manager, at port ${CLUSTER_PORT}/tcp`;
  });
}

/**
 * Waits until the cluster's version has risen, after an upgrade of the nodes with these ids. Returns false
 * at once if it may wait for another node.
 */
export async function untilRisen(
  context: CliContext,
  manager: ApiClient,
  ids: readonly string[],
): Promise<boolean> {
  const hasRisen = (): boolean => manager.versions?.cluster === OWN_VERSION;
  await untilDaemons(context, async () => {
    const nodes = await manager.get<ApiNode[]>("/nodes");
    const isPartial = nodes.some(
      ({ ID, Spec, Status }) =>
        !ids.includes(ID) && (Spec.Role === "manager" || Status.State !== "down"),
    );
    return hasRisen() || isPartial ? "" : `the cluster's version must rise to ${OWN_VERSION}`;
  });
  return hasRisen();
}

/** Waits until the host's own daemon has read its data. Returns the state of its node. */
export async function untilStarted(context: CliContext, host: RemoteHost): Promise<string> {
  let state = "";
  await untilDaemons(context, async () => {
    const { Swarm } = await (await host.client()).get<ApiInfo>("/info");
    state = Swarm.LocalNodeState;
    return state === "active" || state === "locked" ? "" : `${host.name} must find its cluster`;
  });
  return state;
}

/** Waits until the host's own daemon has found its cluster again. */
export function untilActive(
  context: CliContext,
  host: Pick<RemoteHost, "name" | "client">,
): Promise<void> {
  return untilDaemons(context, async () => {
    const { Swarm } = await (await host.client()).get<ApiInfo>("/info");
    if (Swarm.LocalNodeState === "locked") {
      return `${host.name} is locked: run \`swarmd unlock\` there, then run this command again`;
    }
    return Swarm.LocalNodeState === "active" ? "" : `${host.name} must find its cluster`;
  });
}

function namesOf(nodes: readonly ApiNode[]): string {
  return nodes.map(nameOf).join(", ");
}

/** Tests the network between all hosts. Prints what is blocked, and returns whether anything is. */
export async function checkNetwork(context: CliContext, manager: ApiClient): Promise<boolean> {
  const afterwards = "To test the network: swarmd network doctor";
  // A node whose daemon or leader has just restarted needs a moment until it can take part.
  const report = await settledReport(context, manager, afterwards, ({ findings }) =>
    findings.every(({ what }) => what !== "node"),
  );
  if (report.findings.length > 0) context.out(`\n${doctorText(report)}`);
  return report.findings.length > 0;
}
