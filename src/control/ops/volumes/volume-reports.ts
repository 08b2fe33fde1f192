import { errorMessage } from "../../../base/errors.ts";
import { MS_PER_S } from "../../../base/units.ts";
import type { ServiceSpec } from "../../../model/api/service-spec.ts";
import { askNode } from "../../../model/node/ask.ts";
import { MEASURED_AT_ONCE, type VolumeReport } from "../../../model/node/volume-work.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Node } from "../../../model/state/rows.ts";
import { backupOf } from "../../../model/volumes/backups.ts";
import { keepsData, mountedNames } from "../../../model/volumes/users.ts";
import { standbyNotes } from "../../../standby/core/plan-notes.ts";
import { allVolumes } from "../../../volumes/core/listing.ts";
import { copiesWarning, volumeWarnings } from "../../../volumes/core/warnings.ts";
import { askerOf, type OperationContext } from "../../context.ts";
import { rpcError } from "../../core/errors.ts";
import { nodeHostname } from "../../core/lookup.ts";
import type { Written } from "../../views.ts";

/** Asks nodes about their volumes, for operations. */

/** A node needs this long for its answer, besides measuring. */
const ANSWER_MS = 3_000;

/** Sizes that take longer than `waitMs` are left out. Throws the errors of the question. */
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
  const further = Array.from({ length: Math.ceil(names.length / MEASURED_AT_ONCE) - 1 }, (_, i) => {
    return (i + 1) * MEASURED_AT_ONCE;
  });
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

export function answered(
  reports: ReadonlyMap<string, VolumeReport | string>,
): ReadonlyMap<string, VolumeReport> {
  return new Map(
    [...reports].flatMap(([id, report]) => (typeof report === "string" ? [] : [[id, report]])),
  );
}

/** Tells a user who gives up these volumes that the bucket has them. */
export function warnOfBackups(ctx: OperationContext, names: readonly string[]): void {
  for (const name of names) {
    const last = backupOf(ctx.view, name)?.last;
    if (!last) continue;
    const textOf = (ms: number): string => new Date(ms).toISOString().replace(/\.\d+Z/, "Z");
    // Later backups are of the new, empty volume.
    const command = `swarmd volume restore ${name} --at ${textOf(ctx.nowMs - MS_PER_S)}`;
    ctx.warn(`volume ${name} has a backup of ${textOf(last.atMs)}. To go back to it: ${command}`);
  }
}

/** A deployment waits no longer for sizes. */
const WARNING_WAIT_MS = 1_000;
/** More volumes than this are those of single replicas. */
const COMPARED_MAX = 10;

/**
 * What the user must know about the volumes of a service that was just written. When it begins to keep
 * its data, the copy that it uses may be the empty one of an earlier accident.
 */
export async function dataWarnings(
  ctx: OperationContext,
  id: string,
  before: ServiceSpec = {},
): Promise<Written> {
  const service = ctx.view.table("services").get(id);
  const names =
    service === undefined ? [] : [...mountedNames(service).keys()].slice(0, COMPARED_MAX);
  if (service === undefined || names.length === 0) return {};
  const warnings = [
    ...volumeWarnings(ctx.view, service, before),
    ...standbyNotes(ctx.view, service, ctx.nowMs),
  ];
  if (keepsData(service) && readService(before).data !== "keep" && ctx.asker !== null) {
    const reports = await reportsOf(ctx, readyNodes(ctx), names, WARNING_WAIT_MS);
    const volumes = allVolumes(ctx.view, answered(reports));
    warnings.push(
      ...names.flatMap(name => copiesWarning(ctx.view, name, volumes, ctx.nowMs) ?? []),
    );
  }
  return warnings.length === 0 ? {} : { warnings };
}
