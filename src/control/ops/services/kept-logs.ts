import { askNode } from "../../../model/node/ask.ts";
import type { KeptLog } from "../../../model/node/kept-logs.ts";
import type { Asked } from "../../access/powers.ts";
import { askerOf, askNodes, type OperationContext, warnOfSilence } from "../../context.ts";
import { nodeHostname } from "../../core/lookup.ts";
import { operation } from "../../operation.ts";

/** Reads the logs that nodes keep after the containers of a service were removed. */

/** The service may have been removed, so its name decides who may read its logs. */
interface OfService {
  readonly service: string;
}

interface LogOnNode extends KeptLog {
  readonly nodeId: string;
  readonly hostname: string;
}

async function listLogs(ctx: OperationContext, { service }: OfService): Promise<LogOnNode[]> {
  const keepers = [...ctx.view.table("nodes").all()].filter(node => node.description !== null);
  const nodes = keepers.filter(({ status }) => status.state === "ready");
  const away = keepers.filter(({ status }) => status.state !== "ready");
  warnOfSilence(ctx, new Map(away.map(({ id }) => [id, "it is down, and may have more logs"])));
  const answers = await askNodes(ctx, nodes, { kind: "kept-logs", service });
  return [...answers]
    .flatMap(([nodeId, { logs }]) =>
      logs.map(log => ({ ...log, nodeId, hostname: nodeHostname(ctx.view, nodeId) })),
    )
    .sort((a, b) => a.fromMs - b.fromMs);
}

interface PageArgs extends OfService {
  readonly nodeId: string;
  readonly taskId: string;
  readonly offset: number;
}

function readPage(
  ctx: OperationContext,
  { nodeId, service, taskId, offset }: PageArgs,
): Promise<{ readonly data: string }> {
  return askNode(askerOf(ctx), nodeId, { kind: "kept-log", service, taskId, offset }, ctx.signal);
}

const access = {
  role: "view",
  on: (_: Asked, { service }: OfService) => [{ noun: "service", ref: service, name: service }],
} as const;

export const KEPT_LOG_OPERATIONS = {
  /** The logs of a service's removed tasks on all nodes, the oldest first. */
  "keptLog.list": operation({ kind: "leader", access, run: listLogs }),
  "keptLog.read": operation({ kind: "leader", access, run: readPage }),
};
