import { isSwarmError, SwarmError } from "../../base/errors.ts";
import { valuesOf } from "../../control/core/filters.ts";
import type { EngineAnswer } from "../../engine/engine-client.ts";
import { isAtLeast } from "../../model/access/projects.ts";
import type { Fields } from "../../model/api/untrusted.ts";
import { fieldsOf, jsonOf } from "../../model/api/untrusted.ts";
import { type AttachedNetwork, withoutNdots } from "../../model/node/name-resolution.ts";
import { withoutContainerValues } from "../access/containers.ts";
import { roleOnContainer } from "../access/sight.ts";
import { hideOwnMarks } from "../engine/own-marks.ts";
import { withFilter } from "../engine/shared-networks.ts";
import type { Exchange } from "../exchange.ts";
import { parseJson, readBody } from "../http/json-body.ts";
import { filtersParam, withParams } from "../http/query.ts";
import type { ApiRoute } from "../route.ts";
import { refuseEmptyVolumes } from "./local-volumes.ts";
import { removeRunByName } from "./remove-run.ts";
import { startServiceByName } from "./start-by-name.ts";
import { refuseUnreachedTask } from "./task-changes.ts";

/**
 * The container routes that swarmd adjusts before the local Engine gets them. They translate the ids of
 * the cluster's networks, create such a network on the Engine when a container needs it, and protect the
 * containers of tasks.
 */

/** A container may take long to start. Its client decides how long it waits. */
const START_TIMEOUT_MS = 600_000;
const LIST_TIMEOUT_MS = 120_000;

/** Every container of a task has this label. */
const TASK_LABEL = "com.docker.swarm.task";

/** The end of the Engine's error for a container whose network does not exist. */
const NO_NETWORK = /\bnetwork ([^" ]+) not found"/;

/** Networks of these kinds never belong to the cluster. */
const NOT_SHARED: ReadonlySet<string> = new Set(["default", "bridge", "host", "none", "container"]);

function replyAsEngine(exchange: Exchange, answer: EngineAnswer, body: string): void {
  const { response } = exchange;
  const type = answer.headers["content-type"];
  const bytes = Buffer.from(body);
  response.writeHead(answer.status, {
    ...(type === undefined ? {} : { "Content-Type": type }),
    ...(bytes.length > 0 ? { "Content-Length": bytes.length } : {}),
  });
  response.end(bytes);
}

/** Passes a read to the Engine, and replaces the Engine's network ids in the answer with the cluster's. */
export async function passWithClusterIds(exchange: Exchange): Promise<void> {
  await passFiltered(exchange, text => text);
}

/** Sends the request to the Engine. Answers with the result of `select`, with the cluster's ids. */
async function passFiltered(exchange: Exchange, select: (json: string) => string): Promise<void> {
  const { request, deps, signal } = exchange;
  const options = { signal, timeoutMs: LIST_TIMEOUT_MS };
  const answer = await deps.engine.request("GET", request.url ?? "", options);
  const raw = answer.body.toString("utf8");
  const text = hideOwnMarks(answer.status === 200 ? select(raw) : raw);
  replyAsEngine(exchange, answer, await deps.networks.inClusterIds(text, signal));
}

/**
 * Lists containers. Two filters of `docker ps` must be translated: the Engine has other ids for the cluster's
 * networks, and does not know which containers belong to tasks. The Engine cannot exclude tasks, or hide
 * other projects from a user, so in these cases its answer is filtered here.
 */
async function list(exchange: Exchange): Promise<void> {
  const { request, query, deps, signal, limited } = exchange;
  // `limited` is a remote user who is not an admin. They see only the tasks of their projects.
  const mustTranslate = /"(?:network|is-task)"/.test(query.get("filters") ?? "");
  if (!mustTranslate && limited === null) return passWithClusterIds(exchange);
  const filters = filtersParam(query);
  let url = request.url ?? "";
  const networks = valuesOf(filters, "network");
  if (networks.length > 0) {
    const known = networks.map(ref => deps.networks.engineRef(ref, signal));
    url = withFilter(url, "network", await Promise.all(known));
  }
  const isTask = valuesOf(filters, "is-task");
  if (isTask.includes("true")) {
    url = withFilter(url, "label", [...valuesOf(filters, "label"), TASK_LABEL]);
    url = withFilter(url, "is-task", null);
  }
  const limit = Number(query.get("limit") ?? 0);
  const excludesTasks = !isTask.includes("true") && isTask.includes("false");
  const shown = (container: Fields): unknown => {
    const labels = fieldsOf(container["Labels"]);
    if (excludesTasks && Object.hasOwn(labels, TASK_LABEL)) return null;
    const role = limited === null ? "admin" : roleOnContainer(limited, labels);
    if (role === null) return null;
    return isAtLeast(role, "deploy") ? container : withoutContainerValues(container);
  };
  const filtersHere = excludesTasks || limited !== null;
  // The Engine would count the containers that are dropped here, so `selected` applies the limit instead.
  // `all` is set because in Docker a limit also lists stopped containers.
  if (filtersHere && limit > 0) url = withParams(url, { limit: "0", all: "1" });
  request.url = url;
  await passFiltered(exchange, json => (filtersHere ? selected(json, shown, limit) : json));
}

/** Returns the containers for which `show` does not return null, and at most `limit` if that is not 0. */
function selected(json: string, show: (container: Fields) => unknown, limit: number): string {
  const shown = (parseJson(json) as readonly Fields[]).flatMap(container => show(container) ?? []);
  return JSON.stringify(limit > 0 ? shown.slice(0, limit) : shown);
}

/** `docker rm`. The container of `compose run -d --name NAME` is removed by removing its job. */
async function remove(exchange: Exchange): Promise<void> {
  if (await removeRunByName(exchange)) return exchange.replyEmpty(204);
  await refuseUnreachedTask(exchange, "rm");
  await exchange.passToEngine();
}

/** A route that goes to the Engine, unless it names a task's container that is on another host. */
function guardedRoute(verb: "stop" | "pause" | "unpause") {
  const handler = async (exchange: Exchange): Promise<void> => {
    await refuseUnreachedTask(exchange, verb);
    await exchange.passToEngine();
  };
  return {
    method: "POST",
    pattern: `/containers/{ref}/${verb}`,
    access: "admin",
    handler,
  } as const;
}

async function restart(exchange: Exchange): Promise<void> {
  await refuseUnreachedTask(exchange, "restart");
  await start(exchange);
}

/** `docker start`. For the container of a stopped compose service, this starts the service. */
async function startServiceOrContainer(exchange: Exchange): Promise<void> {
  if (await startServiceByName(exchange)) exchange.response.writeHead(204).end();
  else await start(exchange);
}

/**
 * Starts or restarts a container. If a network of the container is missing on the Engine, creates
 * it and tries again.
 */
async function start(exchange: Exchange): Promise<void> {
  const attached = new Set<string>();
  for (;;) {
    const answer = await exchange.deps.engine.request("POST", exchange.request.url ?? "", {
      signal: exchange.signal,
      timeoutMs: START_TIMEOUT_MS,
      headers: { "Content-Length": 0 },
    });
    const text = answer.body.toString("utf8");
    const missing = answer.status === 404 ? (NO_NETWORK.exec(text)?.[1] ?? null) : null;
    const mayRetry =
      missing !== null &&
      !attached.has(missing) &&
      (await attachClusterNetwork(exchange, missing)) !== null;
    if (!mayRetry) return replyAsEngine(exchange, answer, text);
    attached.add(missing);
  }
}

/**
 * Creates the cluster's network with this name or id on the local Engine. Returns null if the
 * cluster has none, or if the Engine has its own. Throws Docker's error if the network is not
 * attachable.
 */
async function attachClusterNetwork(
  exchange: Exchange,
  ref: string,
): Promise<AttachedNetwork | null> {
  const { deps, signal } = exchange;
  const { lifecycle, networks } = deps;
  // A network mode may have an argument, as in `container:NAME`.
  if (ref === "" || NOT_SHARED.has(ref.split(":")[0] ?? "")) return null;
  const isInCluster = lifecycle.state().nodeId !== "";
  if (!isInCluster || (await networks.isOwn(ref, signal))) return null;
  try {
    const id = await clusterId(exchange, ref);
    const worker = deps.worker();
    if (worker === null) throw new SwarmError("unavailable", "the worker is starting");
    return await worker.attachNetwork(id, signal);
  } catch (error) {
    if (isSwarmError(error, "not_found")) return null;
    if (!isSwarmError(error, "permission_denied")) throw error;
    const why = `rpc error: code = PermissionDenied desc = ${error.message}`;
    throw new SwarmError("permission_denied", `Could not attach to network ${ref}: ${why}`);
  }
}

/**
 * Returns the id of a cluster network. A manager looks it up in the state, because its node may still know a
 * removed network with the same name. A worker has no state, and returns `ref` unchanged.
 */
async function clusterId(exchange: Exchange, ref: string): Promise<string> {
  const control = exchange.controlOrNull();
  if (control === null) return ref;
  return (await control.call("network.get", { ref }, exchange.signal)).network.id;
}

/**
 * Creates a container. On a network of the cluster it gets a DNS server that knows the names of all
 * hosts. The Engine's own only knows containers of this host.
 */
async function create(exchange: Exchange): Promise<void> {
  const raw = await readBody(exchange.request, exchange.deps.clock);
  const body = parsedOrNull(raw);
  // Pass an invalid body on unchanged, so that the Engine reports the fault.
  if (body === null) return exchange.passToEngine(raw);
  await refuseEmptyVolumes(exchange, fieldsOf(body["HostConfig"]));
  await exchange.passToEngine(await withNameserver(exchange, raw, body));
}

/**
 * Attaches the cluster networks that a new container names. Returns the request's body with the Engine's
 * names for them, and with the first one's gateway as the DNS server unless the user chose one.
 */
async function withNameserver(exchange: Exchange, raw: Buffer, body: Fields): Promise<Buffer> {
  const host = fieldsOf(body["HostConfig"]);
  const networking = fieldsOf(body["NetworkingConfig"]);
  const endpoints = fieldsOf(networking["EndpointsConfig"]);
  const mode = String(host["NetworkMode"] ?? "");
  const engineNames = new Map<string, string>();
  let gateway: string | null = null;
  let hostOptions: readonly string[] = [];
  for (const ref of new Set([mode, ...Object.keys(endpoints)])) {
    const attached = await attachClusterNetwork(exchange, ref).catch(deferRefusal);
    if (attached === null) continue;
    gateway ??= attached.gateway || null;
    hostOptions = attached.hostOptions;
    const name = await exchange.deps.networks.engineName(attached.id, exchange.signal);
    if (name !== null && name !== ref) engineNames.set(ref, name);
  }
  const askedDns = host["Dns"];
  const keepsDns = gateway === null || (Array.isArray(askedDns) && askedDns.length > 0);
  if (keepsDns && engineNames.size === 0) return raw;
  const renamed = Object.entries(endpoints).map(([ref, value]) => [
    engineNames.get(ref) ?? ref,
    value,
  ]);
  return Buffer.from(
    JSON.stringify({
      ...body,
      HostConfig: {
        ...host,
        ...(mode === "" ? {} : { NetworkMode: engineNames.get(mode) ?? mode }),
        ...(keepsDns ? {} : { Dns: [gateway], ...resolverOptions(host, hostOptions) }),
      },
      ...(renamed.length === 0
        ? {}
        : { NetworkingConfig: { ...networking, EndpointsConfig: Object.fromEntries(renamed) } }),
    }),
  );
}

/** Ignores a refused network for now. As in swarm mode, the container is created, and its start fails. */
function deferRefusal(error: unknown): null {
  if (isSwarmError(error, "permission_denied")) return null;
  throw error;
}

/** The container's DNS options, or else the host's, without `ndots`, which would hide service names. */
function resolverOptions(host: Fields, hostOptions: readonly string[]): Fields {
  const asked = host["DnsOptions"];
  const options = withoutNdots(Array.isArray(asked) ? asked.map(String) : [], hostOptions);
  return options.length > 0 ? { DnsOptions: options } : {};
}

/**
 * `network connect`. The network may have to be created on this Engine first. A container that does
 * not exist is reported before a fault of the network, as the Engine does.
 */
async function connect(exchange: Exchange): Promise<void> {
  const { request, deps, signal } = exchange;
  const body = await readBody(request, deps.clock);
  const container = parsedOrNull(body)?.["Container"];
  if (typeof container === "string" && container !== "") {
    const path = `/containers/${encodeURIComponent(container)}/json`;
    const found = await deps.engine.request("GET", path, { signal });
    if (found.status === 404) return replyAsEngine(exchange, found, found.body.toString("utf8"));
  }
  const attached = await attachClusterNetwork(exchange, exchange.param("ref"));
  await forwardTo(exchange, attached?.id ?? exchange.param("ref"), body);
}

async function disconnect(exchange: Exchange): Promise<void> {
  await forwardTo(exchange, exchange.param("ref"));
}

/** Passes on a request about a network, with the Engine's id. */
async function forwardTo(exchange: Exchange, networkRef: string, body?: Buffer): Promise<void> {
  const { request, deps, signal } = exchange;
  const ref = exchange.param("ref");
  const engineId = await deps.networks.engineRef(networkRef, signal);
  request.url = (request.url ?? "").replace(`/networks/${ref}/`, `/networks/${engineId}/`);
  await exchange.passToEngine(body);
}

function parsedOrNull(raw: Buffer): Fields | null {
  const parsed = jsonOf(raw.toString("utf8"));
  return typeof parsed === "object" ? (parsed as Fields | null) : null;
}

export const CONTAINER_ROUTES = [
  { method: "GET", pattern: "/containers/json", access: "view", handler: list },
  {
    method: "GET",
    pattern: "/containers/{ref}/json",
    access: "admin",
    handler: passWithClusterIds,
  },
  { method: "POST", pattern: "/containers/create", access: "admin", handler: create },
  {
    method: "POST",
    pattern: "/containers/{ref}/start",
    access: "admin",
    handler: startServiceOrContainer,
  },
  { method: "POST", pattern: "/containers/{ref}/restart", access: "admin", handler: restart },
  guardedRoute("stop"),
  guardedRoute("pause"),
  guardedRoute("unpause"),
  { method: "DELETE", pattern: "/containers/{ref}", access: "admin", handler: remove },
  { method: "POST", pattern: "/networks/{ref}/connect", access: "admin", handler: connect },
  { method: "POST", pattern: "/networks/{ref}/disconnect", access: "admin", handler: disconnect },
] as const satisfies readonly ApiRoute[];
