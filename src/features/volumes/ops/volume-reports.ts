import { errorMessage } from "../../../base/errors.ts";
import { askerOf, type OperationContext, type ServiceCheck } from "../../../control/context.ts";
import { rpcError } from "../../../control/core/errors.ts";
import { nodeHostname } from "../../../control/core/lookup.ts";
import { askNode } from "../../../model/node/ask.ts";
import { MEASURED_AT_ONCE, type VolumeReport } from "../../../model/node/volume-work.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Node } from "../../../model/state/rows.ts";
import { allVolumes } from "../../../model/volumes/listing.ts";
import { keepsData, mountedNames } from "../../../model/volumes/users.ts";
import { copiesWarning } from "../core/warnings.ts";

/** Asks nodes about their volumes, for operations. */

/** The time that a node gets for its answer, in addition to the time for measuring. */
const ANSWER_MS = 3_000;

/** Asks a node for its report, in batches. Sizes that take longer than `waitMs` are left out. */
async function askForReport(
  ctx: OperationContext,
  nodeId: string,
  names: readonly string[],
  waitMs: number,
): Promise<VolumeReport> {
  const ask = (at: number): Promise<VolumeReport> => {
    const part = names.slice(at, at + MEASURED_AT_ONCE);
    const question = { kind: "measure-volumes", names: part, waitMs } as const;
    return askNode(askerOf(ctx), nodeId, question, ctx.signal, waitMs + ANSWER_MS);
  };
  // Always send the first request, because even without names it reports the node's free space.
  const further: number[] = [];
  for (let at = MEASURED_AT_ONCE; at < names.length; at += MEASURED_AT_ONCE) further.push(at);
  const [first, ...others] = await Promise.all([ask(0), ...further.map(ask)]);
  return { ...first, volumes: [first, ...others].flatMap(({ volumes }) => volumes) };
}

/** By node id: the report, or why there is none. */
export async function reportsOf(
  ctx: OperationContext,
  nodes: readonly Node[],
  names: readonly string[],
  waitMs: number,
): Promise<ReadonlyMap<string, VolumeReport | string>> {
  const asking = nodes.map(async ({ id }) => {
    return [id, await askForReport(ctx, id, names, waitMs).catch(errorMessage)] as const;
  });
  const reports = new Map(await Promise.all(asking));
  ctx.signal.throwIfAborted();
  return reports;
}

/** Throws failed_precondition if the node does not answer. */
export async function reportOf(
  ctx: OperationContext,
  node: Node,
  names: readonly string[],
  waitMs = 0,
): Promise<VolumeReport> {
  const { state } = node.status;
  const report =
    state === "down" ? "it is down" : (await reportsOf(ctx, [node], names, waitMs)).get(node.id);
  if (typeof report === "object") return report;
  throw rpcError(
    "failed_precondition",
    `no answer from node ${nodeHostname(ctx.view, node.id)}: ${report}`,
  );
}

export function readyNodes({ view }: OperationContext): readonly Node[] {
  return [...view.table("nodes").all()].filter(({ status }) => status.state === "ready");
}

/** The reports without the errors of the nodes that did not answer. */
export function answered(
  reports: ReadonlyMap<string, VolumeReport | string>,
): ReadonlyMap<string, VolumeReport> {
  return new Map(
    [...reports].flatMap(([id, report]) => (typeof report === "string" ? [] : [[id, report]])),
  );
}

/** How long a deployment waits for sizes. */
const WARNING_WAIT_MS = 1_000;
/** At most this many volumes are compared. A service with more has separate volumes for each replica. */
const COMPARED_MAX = 10;

/**
 * When a service gets `swarmd.data=keep`, warns if several nodes have its volumes. The service is about to
 * be tied to the copy that it uses now, which may be an accidentally created empty one.
 */
export const checkCopies: ServiceCheck = async (ctx, service, before) => {
  if (!keepsData(service) || readService(before).data === "keep" || ctx.asker === null) return [];
  const names = [...mountedNames(service).keys()].slice(0, COMPARED_MAX);
  const reports = await reportsOf(ctx, readyNodes(ctx), names, WARNING_WAIT_MS);
  const volumes = allVolumes(ctx.view, answered(reports));
  return names.flatMap(name => copiesWarning(ctx.view, name, volumes, ctx.nowMs) ?? []);
};
