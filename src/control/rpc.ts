import { SwarmError, toSwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { LogRequest } from "../model/node/assignment.ts";
import type { LogBatch } from "../model/node/logs.ts";
import { IN_BATCHES } from "../model/previous-release/requests.ts";
import type { PeerInfo } from "../raft/ports.ts";
import type { RpcClients } from "../rpc/clients.ts";
import {
  type CallRequest,
  ControlService as ControlDefinition,
} from "../rpc/gen/swarmd/v1/control.ts";
import type { Handlers } from "../rpc/handlers.ts";
import { decodeLines, encodeLines, resized } from "../rpc/log-lines.ts";
import type { Access } from "../rpc/ports.ts";
import type { NameIn, OperationTable } from "./operation.ts";
import type { LeaderRequest, LeaderTransport, RequestOrigin } from "./ports.ts";
import type { ControlService } from "./service.ts";

/** Operation name of log requests between managers. */
const LOGS_OP = "logs";

/** Managers call these for the users of their sockets. Nobody else may. */
export const CONTROL_ACCESS: Readonly<Record<string, Access>> = {
  call: "manager",
  callStream: "manager",
};

/** The leader's handlers of forwarded calls, for `RpcServer.addService`. */
export function controlHandlers<Ops extends OperationTable>(
  service: ControlService<Ops>,
  deps: { readonly logger: Logger },
): Handlers<typeof ControlDefinition> {
  return {
    call: async (request, { signal }) => {
      const op = forwardedOp(service, request);
      deps.logger.debug("forwarded operation", { op, caller: request.caller });
      const warnings: string[] = [];
      const from = { ...callerOf(request, signal), warn: (text: string) => warnings.push(text) };
      const result = await service.runAsLeader(op, JSON.parse(request.argsJson), from);
      return { resultJson: JSON.stringify(result), warnings };
    },
    async *callStream(request, { signal }) {
      if (request.op !== LOGS_OP) throw new SwarmError("unimplemented", "no such stream");
      const asked = JSON.parse(request.argsJson) as LogRequest;
      const { serviceIds, taskIds, options } = asked;
      const batches = service.logs({ serviceIds, taskIds, options }, callerOf(request, signal));
      for await (const batch of resized(batches)) yield encodeLines(batch, asked);
    },
  };
}

/** A request without a key is from a user of the manager's socket. */
function callerOf(
  { key, caller: nodeId }: Pick<CallRequest, "key" | "caller">,
  signal: AbortSignal,
): RequestOrigin {
  return { key: key === "" ? null : key, nodeId, signal };
}

/** Local operations are about the manager that was asked, so nobody forwards them. */
function forwardedOp<Ops extends OperationTable>(
  service: ControlService<Ops>,
  { op }: CallRequest,
): NameIn<Ops> {
  if (service.knows(op) && service.declared(op).kind !== "local") return op;
  throw new SwarmError("unimplemented", `this manager does not know the operation "${op}"`);
}

/** Calls to the leader over the cluster port. */
export class RpcLeaderTransport implements LeaderTransport {
  readonly #clients: Pick<RpcClients, "unary" | "serverStream">;

  constructor(clients: Pick<RpcClients, "unary" | "serverStream">) {
    this.#clients = clients;
  }

  async call(peer: PeerInfo, request: LeaderRequest, signal: AbortSignal): Promise<string> {
    try {
      const { resultJson, warnings } = await this.#clients.unary(
        ControlDefinition.call,
        peer.addr,
        {
          op: request.op,
          argsJson: request.argsJson,
          caller: request.caller,
          key: request.key ?? "",
        },
        {
          signal,
          nodeId: peer.nodeId,
          ...(request.timeoutMs !== undefined && { timeoutMs: request.timeoutMs }),
        },
      );
      for (const text of warnings) request.warn?.(text);
      return resultJson;
    } catch (error) {
      throw withUnknownOutcome(error);
    }
  }

  async *logs(peer: PeerInfo, request: LogRequest, from: RequestOrigin): AsyncIterable<LogBatch> {
    const asked = {
      op: LOGS_OP,
      argsJson: JSON.stringify({ ...request, ...IN_BATCHES }),
      caller: "",
      key: from.key ?? "",
    };
    const batches = this.#clients.serverStream(ControlDefinition.callStream, peer.addr, asked, {
      signal: from.signal,
      nodeId: peer.nodeId,
    });
    for await (const batch of batches) yield decodeLines(batch);
  }
}

/** Turns a time-out into `unknown_outcome`, because the leader may have carried out the call. */
function withUnknownOutcome(error: unknown): SwarmError {
  const known = toSwarmError(error, "unknown_outcome");
  if (known.code !== "deadline_exceeded") return known;
  return new SwarmError("unknown_outcome", known.message, known.details, error);
}
