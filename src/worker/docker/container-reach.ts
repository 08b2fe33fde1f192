import { connect } from "node:net";
import { posix } from "node:path";
import type { Duplex } from "node:stream";
import {
  type ErrorCode,
  errorMessage,
  isSwarmError,
  orNull,
  SwarmError,
} from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { CONTAINER_LIST_PATH, reachableRequest } from "../../model/node/container-requests.ts";
import type { TunnelTarget } from "../../model/node/tunnel.ts";
import { isAtOrBelow } from "../../model/project-files/fill-plan.ts";
import type { TunnelEnd } from "../../rpc/tunnel/dialer.ts";
import { httpRefusal } from "../../rpc/tunnel/http-refusal.ts";
import { joinStreams } from "../../rpc/tunnel/stream.ts";
import { CLUSTER_LABEL } from "../core/container-config.ts";
import type { InspectAnswer } from "./answers.ts";
import { connectToContainer } from "./container-port.ts";
import { formatRequestHead, type RequestHead, readRequestHead } from "./request-head.ts";
import type { TaskFileStore } from "./task-files.ts";

export interface ContainerReachDeps {
  readonly engine: DockerEngine;
  readonly files: Pick<TaskFileStore, "ensurePlaceholder">;
  readonly logger: Logger;
}

/**
 * The node's end of the tunnels through which a manager reaches a container, for `exec`, `cp` or a
 * forwarded port. It gives access to the containers of this cluster's tasks, and to nothing else.
 */
export class ContainerReach {
  readonly #clusterId: string;
  readonly #deps: ContainerReachDeps;

  constructor(options: { readonly clusterId: string }, deps: ContainerReachDeps) {
    this.#clusterId = options.clusterId;
    this.#deps = deps;
  }

  /** Opens the target of a tunnel: the Engine's API for one checked request, or a port in a container. */
  async reach(
    target: Exclude<TunnelTarget, { kind: "volume" | "image" }>,
    signal: AbortSignal,
  ): Promise<TunnelEnd> {
    if (target.kind === "engine") {
      return { join: stream => void this.#serve(stream), abandon: () => undefined };
    }
    const { State } = await this.#taskContainer(target.containerId, signal);
    if (State.Pid === 0)
      throw new SwarmError("failed_precondition", "the container is not running");
    const socket = await connectToContainer(State.Pid, target.port, signal).catch(
      (error: unknown) => {
        const text = `cannot connect to port ${target.port} in the container: ${errorMessage(error)}`;
        throw new SwarmError("failed_precondition", text, {}, error);
      },
    );
    // The program may reset the connection before the tunnel is ready. `joinStreams` notices that.
    socket.on("error", () => socket.destroy());
    return { join: stream => joinStreams(stream, socket), abandon: () => void socket.destroy() };
  }

  /**
   * Prepares a request of `docker cp`, and ignores any other. Even for a stopped container, the Engine sets
   * up all mounts before it copies, and fails if a source is missing. But swarmd removes the secrets and
   * configs of a stopped task, so they get empty placeholder files. Throws if a copy out of the container
   * would contain a placeholder.
   */
  async prepareCopy(
    { method, path, query }: Pick<RequestHead, "method" | "path" | "query">,
    signal: AbortSignal,
  ): Promise<void> {
    const asked = reachableRequest(method, path);
    if (asked?.action !== "archive") return;
    const { engine, files } = this.#deps;
    const container = await orNull(engine.docker(signal).getContainer(asked.ref).inspect());
    if (container === null || container.State.Pid !== 0) return;
    const copied = fromRoot(new URLSearchParams(query).get("path") ?? "");
    for (const { Source = "", Destination = "" } of container.Mounts ?? []) {
      const isPlaceholder = await files.ensurePlaceholder(Source);
      if (isPlaceholder && method === "GET" && isAtOrBelow(copied, fromRoot(Destination))) {
        throw new SwarmError(
          "invalid_argument",
          `${Destination} exists only while the container runs: start it, or copy a path without that file`,
        );
      }
    }
  }

  /** Forwards one request from the stream to the Engine, which closes the connection after its response. */
  async #serve(stream: Duplex): Promise<void> {
    const ended = new AbortController();
    stream.on("error", error => ended.abort(error));
    try {
      const head = await this.#admit(await readRequestHead(stream), ended.signal);
      const engine = connect({ path: this.#deps.engine.socketPath, allowHalfOpen: true });
      engine.write(formatRequestHead(head));
      joinStreams(stream, engine);
    } catch (error) {
      this.#deps.logger.info("refused a manager's request", { error: errorMessage(error) });
      stream.end(refusal(error));
      stream.resume();
    }
  }

  /** The request in the form for this node's Engine. Throws if it is not allowed. */
  async #admit(head: RequestHead, signal: AbortSignal): Promise<RequestHead> {
    const isList = head.method === "GET" && head.path === CONTAINER_LIST_PATH;
    if (!isList) await this.#checkContainer(head, signal);
    await this.prepareCopy(head, signal);
    const query = isList ? this.#ofTasksOnly(head.query) : head.query;
    // Only this first request is checked, so the Engine must close the connection instead of taking
    // another.
    const headers = head.headers.filter(line => !CONNECTION.test(line));
    const upgrade = headers.some(line => UPGRADE.test(line)) ? "Upgrade, " : "";
    const version = await this.#nearestVersion(head.version, signal);
    return { ...head, version, query, headers: [...headers, `Connection: ${upgrade}close`] };
  }

  /** Restricts a container listing to this cluster's tasks by adding a label filter. Labels are ANDed. */
  #ofTasksOnly(query: string): string {
    const params = new URLSearchParams(query);
    const filters = fieldsOf(JSON.parse(params.get("filters") ?? "{}"));
    const asked = Array.isArray(filters["label"]) ? filters["label"] : [];
    const label = [...asked, `${CLUSTER_LABEL}=${this.#clusterId}`];
    params.set("filters", JSON.stringify({ ...filters, label }));
    return `?${params}`;
  }

  /** Throws unless the request is on the allowlist and concerns the container of a task. */
  async #checkContainer(head: RequestHead, signal: AbortSignal): Promise<void> {
    const asked = reachableRequest(head.method, head.path);
    if (asked === null) {
      const text = `${head.method} ${head.path} is only available on the container's own node`;
      throw new SwarmError("permission_denied", text);
    }
    const id = asked.kind === "exec" ? await this.#containerOfExec(asked.ref, signal) : asked.ref;
    await this.#taskContainer(id, signal);
  }

  /** The API version of this Engine that is nearest to the client's. */
  async #nearestVersion(asked: string | null, signal: AbortSignal): Promise<string | null> {
    if (asked === null) return null;
    const { ApiVersion, MinAPIVersion } = await this.#deps.engine.docker(signal).version();
    if (minorOf(asked) > minorOf(ApiVersion)) return ApiVersion;
    return minorOf(asked) < minorOf(MinAPIVersion) ? MinAPIVersion : asked;
  }

  async #containerOfExec(execId: string, signal: AbortSignal): Promise<string> {
    const exec = this.#deps.engine.docker(signal).getExec(encodeURIComponent(execId));
    return (await exec.inspect()).ContainerID;
  }

  async #taskContainer(id: string, signal: AbortSignal): Promise<InspectAnswer> {
    const answer = await this.#deps.engine
      .docker(signal)
      .getContainer(encodeURIComponent(id))
      .inspect();
    if (answer.Config.Labels?.[CLUSTER_LABEL] === this.#clusterId) return answer;
    throw new SwarmError("permission_denied", `container ${id} is not a task of this cluster`);
  }
}

const CONNECTION = /^connection[ \t]*:/i;
const UPGRADE = /^upgrade[ \t]*:/i;

/** Normalizes a path in the container, and drops the leading slash: "/a/../b" becomes "b". */
function fromRoot(path: string): string {
  return posix.resolve("/", path).slice(1);
}

function minorOf(version: string): number {
  return Number(version.split(".")[1] ?? 0);
}

/** HTTP status by error code. Any other error means that this node's Engine is unavailable. */
const STATUS: Readonly<Partial<Record<ErrorCode, number>>> = {
  invalid_argument: 400,
  permission_denied: 403,
  not_found: 404,
};
const UNAVAILABLE = 503;

function refusal(error: unknown): string {
  const status = isSwarmError(error) ? STATUS[error.code] : undefined;
  return httpRefusal(status ?? UNAVAILABLE, errorMessage(error));
}
