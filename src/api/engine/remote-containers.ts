import type http from "node:http";
import type net from "node:net";
import type { Duplex } from "node:stream";
import type { Clock } from "../../base/clock.ts";
import { errorMessage, isSwarmError, SwarmError } from "../../base/errors.ts";
import { isNameOf } from "../../control/core/tasks/task-containers.ts";
import type { TaskContainer } from "../../control/views.ts";
import { askEngine, type EngineClient } from "../../engine/engine-client.ts";
import { isLimited } from "../../model/access/projects.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { FALLBACK_API_VERSION, splitVersion } from "../../model/api/version.ts";
import { type ReachableRequest, reachableRequest } from "../../model/node/container-requests.ts";
import { joinStreams } from "../../rpc/tunnel/stream.ts";
import { CLUSTER_LABEL } from "../../worker/core/container-config.ts";
import type { Caller } from "../access/caller.ts";
import { checkedExecBody, withoutContainerValues } from "../access/containers.ts";
import { onlyAdmins } from "../access/refusals.ts";
import { parseJson, readBody } from "../http/json-body.ts";
import { decodeSegment } from "../http/router.ts";
import { managerOf } from "../node-state.ts";
import type { LocalNode } from "../ports.ts";
import { hideOwnMarks } from "./own-marks.ts";
import { type EngineProxy, refuseRaw, type Upstream } from "./proxy.ts";

/** The Engine's ids of containers have this length. */
const ID_CHARS = 64;

export interface RemoteContainersDeps extends Pick<LocalNode, "lifecycle" | "manager" | "worker"> {
  readonly engine: Pick<EngineClient, "request">;
  readonly proxy: EngineProxy;
  readonly clock: Clock;
}

/** The path of `swarmd forward`, with task and port. */
const PORT_REQUEST = /^\/swarmd\/v1\/tasks\/([^/?]+)\/ports\/(\d{1,5})$/;
const SWITCHING_PROTOCOLS = [
  "HTTP/1.1 101 Switching Protocols",
  "Connection: Upgrade",
  "Upgrade: tcp",
  "\r\n",
].join("\r\n");

/** A request with its answer, and who sent it. */
interface CallerRequest {
  readonly request: http.IncomingMessage;
  readonly response: http.ServerResponse;
  readonly caller: Caller;
}

/** The destination of a request that the local Engine cannot answer. */
interface Destination {
  readonly nodeId: string;
  /** Method, and path with query, for the other Engine. */
  readonly method: string;
  readonly url: string;
  /** The last part of a container's path, such as `json` or `logs`. Null for an exec instance. */
  readonly action: string | null;
  readonly isStopOrStart: boolean;
  readonly containerId: string;
  /** Whether environment variables are shown without their values, as for roles below `deploy`. */
  readonly hidesValues: boolean;
}

/** The container that a request names, directly or through an exec instance. */
type Found = Pick<TaskContainer, "serviceId" | "nodeId" | "containerId" | "hidesValues">;

/**
 * Routes requests about the container of a task to the node that runs it, so that `docker exec`, `logs`
 * or `cp` work on any manager. `ApiServer` offers it each request first. It looks the container up in the
 * cluster's state, and reaches that node's Engine through a tunnel.
 *
 * A caller's `person` is null for a user of the unix socket. A "limited" user is a remote user who is not
 * an admin of the whole cluster.
 */
export class RemoteContainers {
  readonly #deps: RemoteContainersDeps;

  constructor(deps: RemoteContainersDeps) {
    this.#deps = deps;
  }

  /**
   * Answers a request about a container on another node. Returns false if the request is for the
   * local Engine.
   */
  async answer(
    request: http.IncomingMessage,
    response: http.ServerResponse,
    caller: Caller,
    signal: AbortSignal,
  ): Promise<boolean> {
    const asked = { method: request.method ?? "", url: request.url ?? "" };
    const destination = await this.#destinationOf(asked, caller, signal);
    if (destination === null || this.#isHere(destination, caller)) {
      // The container is on this host, or is not a task's. The caller passes the request on.
      await this.#prepareHere(destination ?? asked, signal);
      request.url = (destination ?? asked).url;
      if (!destination?.isStopOrStart) return false;
      // The routes for these requests would look for the name, which the local Engine may not know.
      await this.#deps.proxy.forward(request, response);
      return true;
    }
    // swarmd edits the answers of two requests: the creation of an exec instance, and an inspection.
    const needsEditing =
      destination.action === "exec" ||
      (destination.action === "json" && destination.method === "GET");
    if (needsEditing)
      await this.#forwardAndEdit(destination, { request, response, caller }, signal);
    else {
      const upstream = await this.#upstream(destination, signal);
      request.url = destination.url;
      await this.#deps.proxy.forward(request, response, undefined, upstream);
    }
    return true;
  }

  /**
   * Routes a connection that leaves HTTP to the Engine that has its container. `start` contains the bytes
   * that the client has sent so far.
   */
  async join(
    socket: net.Socket,
    start: Buffer,
    caller: Caller,
    signal: AbortSignal,
  ): Promise<Duplex> {
    const { proxy } = this.#deps;
    const line = start.toString("latin1", 0, start.indexOf("\r\n"));
    const [method = "", url = ""] = line.split(" ");
    const port = PORT_REQUEST.exec(url);
    if (port !== null) {
      const target = { ref: port[1] ?? "", port: Number(port[2]) };
      return this.#joinPort(socket, target, caller, signal);
    }
    const destination = await this.#destinationOf({ method, url }, caller, signal);
    if (destination === null) {
      if (isLimited(caller.person)) throw onlyAdmins(caller.person, `${method} ${url}`);
      await this.#prepareHere({ method, url }, signal);
      return proxy.join(socket, start);
    }
    const requestLine = Buffer.from(`${method} ${destination.url} HTTP/1.1`, "latin1");
    const renamed = Buffer.concat([requestLine, start.subarray(line.length)]);
    if (this.#isHere(destination, caller)) {
      await this.#prepareHere(destination, signal);
      return proxy.join(socket, renamed);
    }
    const stream = await this.#open(destination, signal);
    stream.write(renamed);
    let isAnswered = false;
    stream.once("data", () => {
      isAnswered = true;
    });
    // If the tunnel fails before the answer has begun, the client can still be told why.
    joinStreams(socket, stream, () => {
      if (isAnswered) socket.destroy();
      else if (!socket.writableEnded) {
        const error = connectionLost(
          destination.nodeId,
          stream.errored ?? new Error("it was closed unexpectedly"),
        );
        refuseRaw(socket, error, this.#deps.clock);
      }
    });
    return stream;
  }

  /**
   * Lets the local Engine answer `docker cp` for a stopped task, and does nothing for other requests. If a
   * request goes through a tunnel, the node at its end does this instead.
   */
  async #prepareHere(
    { method, url }: Pick<Destination, "method" | "url">,
    signal: AbortSignal,
  ): Promise<void> {
    const [pathname = "", ...query] = url.split("?");
    const { path } = splitVersion(pathname, FALLBACK_API_VERSION);
    await this.#deps.worker()?.prepareCopy({ method, path, query: query.join("?") }, signal);
  }

  /** Connects the client of `swarmd forward` with a port inside the container. */
  async #joinPort(
    socket: net.Socket,
    { ref, port }: { readonly ref: string; readonly port: number },
    { key }: Caller,
    signal: AbortSignal,
  ): Promise<Duplex> {
    const manager = managerOf(this.#deps);
    const control = manager.control.as(key);
    const name = decodeSegment(ref);
    const found = await control.call("task.container", { ref: name, role: "deploy" }, signal);
    if (found === null) throw new SwarmError("not_found", `no task has a container ${name}`);
    const { nodeId, containerId } = found;
    const stream = await manager.tunnels.open(nodeId, { kind: "port", containerId, port }, signal);
    socket.write(SWITCHING_PROTOCOLS);
    joinStreams(socket, stream);
    return stream;
  }

  /** Passes on a request with a short answer, which is read whole so that it can be edited. */
  async #forwardAndEdit(
    destination: Destination,
    { request, response, caller }: CallerRequest,
    signal: AbortSignal,
  ): Promise<void> {
    const sent =
      destination.method === "POST" ? await readBody(request, this.#deps.clock) : undefined;
    const body = sent && isLimited(caller.person) ? checkedExecBody(caller.person, sent) : sent;
    const upstream = await this.#upstream(destination, signal);
    const headers = {
      "Content-Type": "application/json",
      ...(body !== undefined && { "Content-Length": body.length }),
    };
    const answer = await askEngine(upstream.via, destination.method, destination.url, {
      headers,
      signal,
      ...(body !== undefined && { body }),
    }).catch((error: unknown) => {
      throw upstream.down(error);
    });
    const engineText = hideOwnMarks(answer.body.toString("utf8"));
    const text =
      destination.hidesValues && answer.status === 200
        ? JSON.stringify(withoutContainerValues(JSON.parse(engineText)))
        : engineText;
    const isExecCreated = destination.action === "exec" && answer.status === 201;
    const bytes = Buffer.from(isExecCreated ? withExecId(text, destination) : text);
    const type = answer.headers["content-type"] ?? "application/json";
    response.writeHead(answer.status, { "Content-Type": type, "Content-Length": bytes.length });
    response.end(bytes);
  }

  async #upstream(
    destination: Pick<Destination, "nodeId">,
    signal: AbortSignal,
  ): Promise<Upstream> {
    const stream = await this.#open(destination, signal);
    return {
      via: { createConnection: () => stream },
      down: error => connectionLost(destination.nodeId, error),
    };
  }

  async #open({ nodeId }: Pick<Destination, "nodeId">, signal: AbortSignal): Promise<Duplex> {
    const tunnels = this.#deps.manager()?.tunnels;
    if (tunnels === undefined)
      throw connectionLost(nodeId, new Error("this node is no longer a manager"));
    return tunnels.open(nodeId, { kind: "engine" }, signal);
  }

  /**
   * Whether the request goes directly to the local Engine. Requests of remote users always use a tunnel,
   * which allows only one request, and only about the container of a task.
   */
  #isHere({ nodeId }: Destination, { person }: Caller): boolean {
    return person === null && nodeId === this.#deps.lifecycle.state().nodeId;
  }

  /**
   * Finds the node and the container of a request. Returns null if the local Engine must answer, even if
   * only to report that the container does not exist.
   */
  async #destinationOf(
    { method, url }: Pick<Destination, "method" | "url">,
    caller: Caller,
    signal: AbortSignal,
  ): Promise<Destination | null> {
    const [pathname = "", ...query] = url.split("?");
    const { path } = splitVersion(pathname, FALLBACK_API_VERSION);
    const asked = reachableRequest(method, path);
    if (asked === null) return null;
    const isExec = asked.kind === "exec";
    const found = await this.#find(asked, caller, signal);
    if (found === null) return null;
    if (awaitsRemoval(asked, query.join("?")))
      await this.#checkServiceExists(found, caller, signal);
    const version = pathname.slice(0, pathname.length - path.length);
    // The Engine gets the full id of the container, or the exec id without the prefix from `withExecId`.
    const object = isExec ? `exec/${asked.ref.slice(ID_CHARS)}` : `containers/${found.containerId}`;
    const objectPath = `/${object}/${asked.action}`;
    const search = query.length === 0 ? "" : `?${query.join("?")}`;
    return {
      method,
      nodeId: found.nodeId,
      url: `${version}${objectPath}${search}`,
      action: isExec ? null : asked.action,
      isStopOrStart: asked.isStopOrStart,
      containerId: found.containerId,
      hidesValues: found.hidesValues === true,
    };
  }

  #find(asked: ReachableRequest, caller: Caller, signal: AbortSignal): Promise<Found | null> {
    if (asked.kind === "exec") return this.#findByExec(asked, caller, signal);
    if (isLimited(caller.person)) return this.#findForLimitedUser(asked, caller, signal);
    return this.#findForAdmin(asked, caller, signal);
  }

  /**
   * Throws not_found for a container on another node whose service was removed, as in swarm mode.
   * Terraform relies on this: it removes a service, and then waits for its containers only as long as
   * their grace period, which a container that must be killed outlasts.
   */
  async #checkServiceExists(
    { serviceId, nodeId, containerId }: Found,
    { key }: Caller,
    signal: AbortSignal,
  ): Promise<void> {
    if (serviceId === "" || nodeId === this.#deps.lifecycle.state().nodeId) return;
    try {
      // This manager's own copy of the state may not have the removal yet.
      await managerOf(this.#deps).control.as(key).call("service.get", { ref: serviceId }, signal);
    } catch (error) {
      if (!isSwarmError(error, "not_found")) throw error;
      throw new SwarmError("not_found", `No such container: ${containerId}`);
    }
  }

  /**
   * Finds a container for a user with limited rights. Only the cluster is asked, and never the local
   * Engine, which also has containers of other projects.
   */
  async #findForLimitedUser(
    { ref, action, role }: ReachableRequest,
    { key }: Caller,
    signal: AbortSignal,
  ): Promise<Found> {
    const name = decodeSegment(ref);
    const control = managerOf(this.#deps).control.as(key);
    const isGeneric = isGenericInspect(action, name);
    // `invalid_argument` means that several tasks match, as for the name of a service.
    const found = await control
      .call("task.container", { ref: name, role }, signal)
      .catch((error: unknown) => {
        if (isGeneric && isSwarmError(error, "invalid_argument")) return null;
        throw error;
      });
    if (found !== null && (!isGeneric || namesContainer(found, name))) return found;
    throw new SwarmError("not_found", `No such container: ${name}`);
  }

  /**
   * Returns the container of an exec instance, or null if only the local Engine can know the instance.
   * The ids that swarmd hands out begin with the id of the container (`withExecId`).
   */
  async #findByExec(
    { ref, role }: ReachableRequest,
    { key, person }: Caller,
    signal: AbortSignal,
  ): Promise<Found | null> {
    const hasContainerPrefix = ref.length > ID_CHARS;
    const asked = { ref: ref.slice(0, ID_CHARS), role };
    const control = hasContainerPrefix ? this.#deps.manager()?.control.as(key) : null;
    const found = (await control?.call("task.container", asked, signal)) ?? null;
    if (!isLimited(person)) return found;
    if (found !== null && (await this.#hasExec(found, ref.slice(ID_CHARS), signal))) return found;
    throw new SwarmError("not_found", `No such exec instance: ${ref}`);
  }

  /**
   * Whether the exec instance really belongs to the container. The client supplies both ids, and could
   * pair its own container with another project's exec.
   */
  async #hasExec(
    { nodeId, containerId }: Found,
    execId: string,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { via, down } = await this.#upstream({ nodeId }, signal);
    const { status, body } = await askEngine(via, "GET", `/exec/${execId}/json`, { signal }).catch(
      (error: unknown) => {
        throw down(error);
      },
    );
    return status === 200 && fieldsOf(parseJson(body.toString()))["ContainerID"] === containerId;
  }

  /**
   * Finds a container for an admin or a user of the socket. The name may fit both a task's container and
   * another container of the local Engine. Returns the task's container, or null if the local Engine must
   * answer. A full name or id of a task's container wins. For a shorter name, the local container wins.
   */
  async #findForAdmin(
    { ref, action, isStopOrStart }: ReachableRequest,
    { person }: Caller,
    signal: AbortSignal,
  ): Promise<Found | null> {
    const { lifecycle, manager, engine } = this.#deps;
    const control = manager()?.control.as(null) ?? null;
    const name = decodeSegment(ref);
    const isGeneric = isGenericInspect(action, name);
    // Whether the local Engine has such a container. It also matches prefixes of ids. With `asName` only an
    // exact name counts, so that a service named `db` does not lose to a container whose id begins with `db`.
    const isKnownHere = async (asName: boolean): Promise<boolean> => {
      const { status, body } = await engine.request("GET", `/containers/${ref}/json`, { signal });
      if (!asName) return status !== 404;
      return status === 200 && fieldsOf(parseJson(body.toString()))["Name"] === `/${name}`;
    };
    const findTask = async (): Promise<TaskContainer | null> => {
      try {
        const operation = isStopOrStart ? "task.keptContainer" : "task.container";
        return (await control?.call(operation, { ref: name }, signal)) ?? null;
      } catch (error) {
        // Several tasks match. A container of this host may have the same name as their service.
        if (!isSwarmError(error, "invalid_argument")) throw error;
        if (isGeneric || (await isKnownHere(error.details["by"] === "name"))) return null;
        throw error;
      }
    };
    const found = await findTask();
    // No task matches, or `docker inspect` may be asking for a service or a task of that name.
    if (found === null || (isGeneric && !namesContainer(found, name))) return null;
    // A name from a compose file, such as `shop-db-1`, yields to a standalone container of that name.
    if (found.isComposeName) return (await isUsersContainer(engine, name, signal)) ? null : found;
    // The id of a task's container on this host needs no routing for users of the socket. Remote users are
    // routed all the same, because their exec ids must work on every manager (`withExecId`).
    const isHere = found.nodeId === lifecycle.state().nodeId;
    if (isHere && found.containerId.startsWith(name)) return person === null ? null : found;
    // A full name or id is unique, so the local Engine, which may be down, need not be asked.
    const isExactMatch = found.name === name || found.containerId === name;
    if (!isExactMatch && (await isKnownHere(isNameOf(found.name, name)))) return null;
    return found;
  }
}

/**
 * Whether a local standalone container has this name. Containers of tasks do not count, because a replica
 * may have left an old one behind on this host.
 */
export async function isUsersContainer(
  engine: Pick<EngineClient, "request">,
  name: string,
  signal: AbortSignal,
): Promise<boolean> {
  const path = `/containers/${encodeURIComponent(name)}/json`;
  const { status, body } = await engine.request("GET", path, { signal });
  if (status !== 200) return false;
  const { Name, Config } = fieldsOf(parseJson(body.toString()));
  return Name === `/${name}` && !(CLUSTER_LABEL in fieldsOf(fieldsOf(Config)["Labels"]));
}

/** Whether the name refers to the container itself, and not to its service or its task. */
function namesContainer({ containerId, isComposeName }: TaskContainer, name: string): boolean {
  return isComposeName === true || containerId.startsWith(name);
}

function awaitsRemoval({ action }: ReachableRequest, query: string): boolean {
  return action === "wait" && new URLSearchParams(query).get("condition") === "removed";
}

/**
 * Whether the request may come from `docker inspect` for any kind of object. That command tries containers
 * first, so the name of a service or the id of a task must not match a container. A name with a dot, such as
 * `web.1`, is taken to mean a container.
 */
function isGenericInspect(action: string, name: string): boolean {
  return action === "json" && !name.includes(".");
}

/**
 * Prefixes the id of a new exec instance with the container's id, so that every manager can find it.
 * Clients open a connection for each request, and a host name can lead them to different managers.
 */
function withExecId(created: string, { containerId }: Destination): string {
  const answer = fieldsOf(parseJson(created));
  return JSON.stringify({ ...answer, Id: `${containerId}${answer["Id"]}` });
}

function connectionLost(nodeId: string, cause: unknown): SwarmError {
  const text = `lost the connection to node ${nodeId}: ${errorMessage(cause)}`;
  return new SwarmError("unavailable", text, {}, cause);
}
