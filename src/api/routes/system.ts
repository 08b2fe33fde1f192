import { availableParallelism, hostname, totalmem } from "node:os";
import { errorMessage, isSwarmError } from "../../base/errors.ts";
import type { LoopHealth } from "../../base/loop-health.ts";
import type { ResultOf } from "../../control/operation.ts";
import type { CoreOperations } from "../../control/operations.ts";
import type { RaftView } from "../../control/views.ts";
import type { Fields } from "../../model/api/untrusted.ts";
import { formatApiVersion } from "../../model/api/version.ts";
import { swarmInfoDto, swarmWarnings } from "../dto/swarm.ts";
import { toHttpError } from "../errors.ts";
import type { Exchange } from "../exchange.ts";
import { parseJson } from "../http/json-body.ts";
import { swarmHeader } from "../node-state.ts";
import type { LocalNodeInfo } from "../ports.ts";
import { type ApiRoute, ownRoute } from "../route.ts";

/**
 * The time-out for the Engine. `docker node ls` calls `/info`, and must still work while the Engine
 * hangs.
 */
const ENGINE_WAIT_MS = 15_000;

async function ping(exchange: Exchange): Promise<void> {
  const { engine, lifecycle } = exchange.deps;
  const identity = await engine.identity();
  const head = exchange.request.method === "HEAD";
  const { response } = exchange;
  response.setHeader("Cache-Control", "no-cache, no-store, must-revalidate");
  response.setHeader("Pragma", "no-cache");
  response.setHeader("Swarm", swarmHeader(lifecycle.state()));
  if (identity.builderVersion !== "") {
    response.setHeader("Builder-Version", identity.builderVersion);
  }
  response.writeHead(200, {
    "Content-Type": "text/plain; charset=utf-8",
    "Content-Length": head ? 0 : 2,
  });
  response.end(head ? undefined : "OK");
}

/**
 * Returns the Engine's answer as an object. If the Engine refuses, this sends its error to the client and
 * returns null. Throws `unavailable` if the Engine does not answer.
 */
async function engineObject(exchange: Exchange, path: string): Promise<Fields | null> {
  const { engine } = exchange.deps;
  const versioned = `/v${formatApiVersion(exchange.version)}${path}`;
  const answer = await engine.request("GET", versioned, {
    signal: exchange.signal,
    timeoutMs: ENGINE_WAIT_MS,
  });
  const body = parseJson(answer.body.toString("utf8"));
  if (answer.status === 200) return body as Fields;
  exchange.reply(answer.status, body);
  return null;
}

/**
 * The answer to `/info` while the Engine is down. Commands such as `docker node ls` need it too. Outside
 * a cluster, the Engine's error is thrown instead.
 */
function withoutEngine(error: unknown, { localNodeState }: LocalNodeInfo): Fields {
  if (!isSwarmError(error, "unavailable") || localNodeState === "inactive") throw error;
  return {
    ID: "",
    Name: hostname(),
    ServerVersion: "",
    OSType: "linux",
    NCPU: availableParallelism(),
    MemTotal: totalmem(),
    Containers: 0,
    ContainersRunning: 0,
    ContainersPaused: 0,
    ContainersStopped: 0,
    Images: 0,
    Warnings: [`WARNING: ${error.message}`],
  };
}

async function info(exchange: Exchange): Promise<void> {
  const found = await infoOf(exchange);
  if (found !== null) exchange.reply(200, found);
}

/** The answer to `/info`. Null if the Engine's error has already been sent to the client. */
export async function infoOf(exchange: Exchange): Promise<Fields | null> {
  const { lifecycle, portProblem } = exchange.deps;
  const local = lifecycle.state();
  const engineInfo = await engineObject(exchange, "/info").catch((error: unknown) =>
    withoutEngine(error, local),
  );
  if (engineInfo === null) return null;
  const control = exchange.controlOrNull();
  let cluster: ResultOf<CoreOperations["system.info"]> | null = null;
  let { error } = local;
  if (control !== null) {
    try {
      cluster = await control.call("system.info", {}, exchange.signal);
    } catch (failure) {
      error = toHttpError(failure).message || errorMessage(failure);
    }
  }
  const swarm = swarmInfoDto(local, control !== null, cluster, error);
  const engineWarnings = engineInfo["Warnings"];
  const problem = portProblem();
  const warnings = [
    ...(Array.isArray(engineWarnings) ? engineWarnings : []),
    ...swarmWarnings(local, cluster),
    ...(problem === null ? [] : [`WARNING: remote users cannot connect: ${problem}`]),
  ];
  const all = warnings.length > 0 ? { Warnings: warnings } : {};
  return { ...engineInfo, ...all, Swarm: swarm };
}

async function version(exchange: Exchange): Promise<void> {
  const engineVersion = await engineObject(exchange, "/version");
  if (engineVersion === null) return;
  const components = engineVersion["Components"];
  const { minApiVersion } = await exchange.deps.engine.identity();
  const MinAPIVersion = formatApiVersion(minApiVersion);
  const ours = {
    Name: "swarmd",
    Version: exchange.deps.productVersion,
    Details: { MinAPIVersion },
  };
  exchange.reply(200, {
    ...engineVersion,
    Components: [...(Array.isArray(components) ? components : []), ours],
    MinAPIVersion,
  });
}

interface DaemonStatus {
  readonly version: string;
  readonly node: LocalNodeInfo;
  readonly raft: RaftView | null;
  readonly eventLoop: LoopHealth | null;
}

/** Returns the state of this daemon. Works without a quorum and outside a cluster. */
async function statusOf(exchange: Exchange): Promise<DaemonStatus> {
  const { lifecycle, productVersion, loopHealth } = exchange.deps;
  const control = exchange.controlOrNull();
  const raft = control === null ? null : await control.call("system.status", {}, exchange.signal);
  const eventLoop = loopHealth?.() ?? null;
  return { version: productVersion, node: lifecycle.state(), raft, eventLoop };
}

export const SYSTEM_ROUTES = [
  { method: "GET", pattern: "/_ping", access: "view", handler: ping },
  { method: "HEAD", pattern: "/_ping", access: "view", handler: ping },
  { method: "GET", pattern: "/info", access: "view", handler: info },
  { method: "GET", pattern: "/version", access: "view", handler: version },
  ownRoute({
    method: "GET",
    pattern: "/swarmd/v1/status",
    access: "view",
    page: "read",
    answer: (_, exchange) => statusOf(exchange),
    help:
      "Returns the state of this daemon, its Raft member and its event loop. Works without a " +
      "quorum and outside a cluster.",
  }),
] as const satisfies readonly ApiRoute[];
