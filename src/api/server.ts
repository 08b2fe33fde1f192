import http from "node:http";
import net from "node:net";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { TaskGroup } from "../base/async.ts";
import type { Clock } from "../base/clock.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import type { IdSource } from "../base/ids.ts";
import type { Logger } from "../base/logger.ts";
import type { LoopHealth } from "../base/loop-health.ts";
import type { Rng } from "../base/rng.ts";
import { EngineClient } from "../engine/engine-client.ts";
import { CLUSTER_VERSION_HEADER, REFUSAL_HEADER } from "../model/api/answer-notes.ts";
import {
  atLeast,
  checkVersion,
  FALLBACK_API_VERSION,
  formatApiVersion,
  splitVersion,
} from "../model/api/version.ts";
import { parseHostPort } from "../rpc/address.ts";
import { callerOf } from "./access/caller.ts";
import { RemoteUserPort } from "./access/port.ts";
import { noteAnswer, type RequestNote, RequestNotes } from "./audit/request-notes.ts";
import { EngineProxy, refuseRaw } from "./engine/proxy.ts";
import { RemoteContainers } from "./engine/remote-containers.ts";
import { SharedNetworks } from "./engine/shared-networks.ts";
import { toHttpError } from "./errors.ts";
import { type ApiDeps, Exchange, type Handler } from "./exchange.ts";
import { Connection } from "./http/connection.ts";
import { FileLimit } from "./http/file-limit.ts";
import { Router } from "./http/router.ts";
import { isSameFile, listenOnPassed, listenOnSocket } from "./http/socket.ts";
import type { AuditStore, LocalNode } from "./ports.ts";
import type { ApiRoute } from "./route.ts";
import { checkRequest } from "./routes/access-rules.ts";
import { ALL_HOSTS_ROUTES } from "./routes/all-hosts.ts";
import { KnownRequests } from "./routes/known-requests.ts";

/** Connections to the Engine that are kept for the next request. */
const MAX_IDLE_ENGINE_SOCKETS = 32;
const MAX_ENGINE_SOCKETS = 10_000;
/** A client that has connected must send a request's head within this time. */
const HEAD_TIMEOUT_MS = 60_000;
/** After a refusal, the rest of the body is read for this long. Then the connection closes. */
const LINGER_MS = 5_000;
/**
 * The status in the audit log for a request that leaves HTTP. Its real status is unknown, because the
 * Engine's answer is piped to the client without being read.
 */
const PASSED_ON = 0;

export interface ApiServerOptions {
  readonly socketPath: string;
  /** Sockets that systemd holds, and their paths. If `socketPath` is not among them, it is opened too. */
  readonly passedSockets?: readonly { readonly fd: number; readonly path: string }[];
  /** The socket on which lists show the tasks of all hosts. Absent: there is none. */
  readonly clusterSocketPath?: string;
  readonly engineSocketPath: string;
  /** HOST:PORT for remote users; absent or empty for none. */
  readonly apiAddr?: string;
  /** The number of files that this process may open; absent: no limit. */
  readonly maxOpenFiles?: number;
  /** swarmd's version, for `Server` headers and `/version`. */
  readonly productVersion: string;
}

export interface ApiServerDeps extends LocalNode {
  readonly routes: readonly ApiRoute[];
  /** How promptly this process' event loop runs; absent: not measured. */
  readonly loopHealth?: () => LoopHealth;
  readonly ids: IdSource;
  readonly requests: AuditStore;
  readonly rng: Rng;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Serves the Docker Engine API. It answers requests about the cluster, and passes all others to the local
 * Engine. Clients reach it in three ways:
 * - the main unix socket;
 * - the cluster socket, whose container lists show the tasks of all hosts (`routes/all-hosts.ts`);
 * - the TLS port for remote users (`access/port.ts`).
 *
 * A request "leaves HTTP" if its connection becomes a raw byte stream, as for `docker attach` and `docker
 * exec`. Such a connection is "joined": piped to an Engine in both directions.
 */
export class ApiServer {
  readonly #options: ApiServerOptions;
  readonly #deps: ApiDeps;
  readonly #remote: RemoteContainers;
  readonly #audit: RequestNotes;
  readonly #router: Router<Handler>;
  readonly #known: KnownRequests;
  readonly #allHostsRouter = new Router<Handler>(ALL_HOSTS_ROUTES);
  /** Connections of the cluster socket. */
  readonly #forAllHosts = new WeakSet<Duplex>();
  readonly #agent: http.Agent;
  /** Parses HTTP. It does not listen: the listeners pass their connections to it. */
  readonly #server: http.Server;
  readonly #listeners: net.Server[] = [];
  readonly #fileLimit: FileLimit;
  readonly #tasks = new TaskGroup();
  #port: RemoteUserPort | null = null;
  /** Connections that left HTTP (attach, exec). */
  readonly #joined = new Set<Duplex>();
  /** Open HTTP connections, by socket. */
  readonly #connections = new Map<Duplex, Connection>();

  constructor(options: ApiServerOptions, deps: ApiServerDeps) {
    this.#options = options;
    this.#fileLimit = new FileLimit(options.maxOpenFiles ?? Number.POSITIVE_INFINITY, deps);
    this.#agent = new http.Agent({
      keepAlive: true,
      maxSockets: MAX_ENGINE_SOCKETS,
      maxFreeSockets: MAX_IDLE_ENGINE_SOCKETS,
    });
    const engine = { socketPath: options.engineSocketPath, agent: this.#agent };
    const client = new EngineClient(engine, deps.clock);
    this.#deps = {
      ...deps,
      productVersion: options.productVersion,
      engine: client,
      networks: new SharedNetworks(client),
      proxy: new EngineProxy(engine, { logger: deps.logger }),
      portProblem: () => this.#port?.problem ?? null,
    };
    this.#remote = new RemoteContainers(this.#deps);
    this.#router = new Router<Handler>(deps.routes);
    this.#known = new KnownRequests(deps.routes);
    this.#audit = new RequestNotes({ ...deps, known: this.#known });
    // Builds and image loads may take any time. JSON bodies have their own limit.
    this.#server = http.createServer({
      requestTimeout: 0,
      // `Connection` waits for the whole head, so Node needs no limit for it.
      headersTimeout: 0,
      keepAliveTimeout: 0,
    });
    this.#server.on("request", (request, response) => {
      this.#connections.get(request.socket)?.serving(request, response);
      void this.#serve(request, response);
    });
    this.#interceptConnections();
    this.#server.on("clientError", (_error, socket) => {
      if (socket.writable) socket.end("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n");
    });
  }

  /**
   * Puts a `Connection` in front of Node's HTTP server. It reads the head of each request, and either passes
   * the request on to Node (`serve`) or pipes the connection to an Engine (`join`).
   */
  #interceptConnections(): void {
    const listeners = this.#server.listeners("connection");
    this.#server.removeAllListeners("connection");
    const deps = {
      clock: this.#deps.clock,
      serve: (socket: net.Socket) => {
        for (const listener of listeners) listener.call(this.#server, socket);
      },
      join: (socket: net.Socket, start: Buffer) => void this.#join(socket, start),
    };
    this.#server.on("connection", (socket: net.Socket) => {
      // Only remote users connect with TLS.
      const isPerson = socket instanceof TLSSocket;
      const options = { headTimeoutMs: HEAD_TIMEOUT_MS, lingerMs: LINGER_MS, isPerson };
      this.#connections.set(socket, new Connection(socket, options, deps));
      socket.on("close", () => this.#connections.delete(socket));
    });
  }

  /** Resolves when the server accepts connections. */
  async start(): Promise<void> {
    const { socketPath, passedSockets = [], apiAddr = "" } = this.#options;
    const matches = await Promise.all(
      passedSockets.map(({ path }) => isSameFile(path, socketPath)),
    );
    if (!matches.includes(true)) {
      await listenOnSocket(this.#newListener(), socketPath);
      this.#deps.logger.info("api listens", { socket: socketPath });
    }
    for (const { fd, path } of passedSockets) {
      await listenOnPassed(this.#newListener(), fd);
      this.#deps.logger.info("api listens", { socket: path, heldBy: "systemd" });
    }
    await this.#openClusterSocket();
    if (apiAddr === "") return;
    const serve = (socket: net.Socket): void => this.#accept(socket);
    const port = new RemoteUserPort(parseHostPort(apiAddr), { ...this.#deps, serve });
    this.#port = port;
    this.#tasks.start("people", signal => port.run(signal));
  }

  /** Opens the cluster socket. A failure is only logged, because the daemon works without this socket. */
  async #openClusterSocket(): Promise<void> {
    const { clusterSocketPath: socket, socketPath } = this.#options;
    if (socket === undefined || socket === socketPath) return;
    const listener = this.#newListener();
    listener.prependListener("connection", client => this.#forAllHosts.add(client));
    await listenOnSocket(listener, socket).catch((error: unknown) => {
      this.#deps.logger.warn("cannot open the cluster socket", {
        socket,
        error: errorMessage(error),
      });
    });
  }

  #newListener(): net.Server {
    const listener = net.createServer({ allowHalfOpen: true }, socket => this.#accept(socket));
    this.#listeners.push(listener);
    return listener;
  }

  #accept(socket: net.Socket): void {
    if (this.#fileLimit.admits(socket)) this.#server.emit("connection", socket);
  }

  /** Stops listening and ends every connection. */
  async close(): Promise<void> {
    const closed = this.#listeners.map(
      listener => new Promise<void>(resolve => listener.close(() => resolve())),
    );
    for (const socket of [...this.#joined, ...this.#connections.keys()]) socket.destroy();
    this.#fileLimit.close();
    this.#agent.destroy();
    await Promise.all([...closed, this.#tasks.close()]);
  }

  async #serve(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const note = this.#audit.begin(request.socket, request.method ?? "", request.url ?? "/");
    if (note !== null) noteAnswer(response, note);
    try {
      await this.#answer(request, response, note);
    } catch (error) {
      this.#fail(request, response, error);
    }
  }

  /** Connects a client that leaves HTTP (attach, exec) with the Engine of the container. */
  async #join(socket: net.Socket, start: Buffer): Promise<void> {
    const disconnected = new AbortController();
    const onClose = (): void =>
      disconnected.abort(new SwarmError("canceled", "the client disconnected"));
    socket.on("close", onClose).on("error", onClose);
    const [method = "", url = ""] = start.toString("latin1", 0, start.indexOf("\r\n")).split(" ");
    const note = this.#audit.begin(socket, method, url);
    try {
      const caller = await callerOf(socket, this.#deps, disconnected.signal);
      checkRequest(this.#known, caller.person, method, url);
      const joined = await this.#remote.join(socket, start, caller, disconnected.signal);
      note?.answered(PASSED_ON);
      socket.off("close", onClose).off("error", onClose);
      this.#joined.add(joined);
      joined.on("close", () => this.#joined.delete(joined));
    } catch (error) {
      note?.answered(toHttpError(error).status);
      if (socket.writable) refuseRaw(socket, error, this.#deps.clock);
    }
  }

  /**
   * Checks the caller's rights, and then tries in this order:
   * - the Engine of another node, if the request is about a task's container there;
   * - a route of the cluster socket, if the request came through that socket;
   * - a route of swarmd;
   * - the local Engine.
   */
  async #answer(
    request: http.IncomingMessage,
    response: http.ServerResponse,
    note: RequestNote | null,
  ): Promise<void> {
    const { engine, proxy } = this.#deps;
    const signal = abortedOnClose(response);
    const caller = await callerOf(request.socket, this.#deps, signal);
    checkRequest(this.#known, caller.person, request.method ?? "", request.url ?? "/");
    const identity = await engine.identity();
    signal.throwIfAborted();
    const { pathname, query } = splitUrl(request.url ?? "/");
    const { version, path } = splitVersion(pathname, identity.apiVersion);
    const { method = "", socket } = request;
    const ofAllHosts = this.#forAllHosts.has(socket)
      ? this.#allHostsRouter.match(method, path)
      : null;
    // The cluster socket refuses changes of containers, so these must not be routed to another node
    // first.
    const isRefused = ofAllHosts !== null && method !== "GET";
    if (!isRefused && (await this.#remote.answer(request, response, caller, signal))) return;
    const match = ofAllHosts ?? this.#router.match(method, path);
    if (match === null) return proxy.forward(request, response);
    response.setHeader("Api-Version", formatApiVersion(identity.apiVersion));
    response.setHeader("Docker-Experimental", identity.experimental);
    response.setHeader("Ostype", identity.osType);
    response.setHeader("Server", `swarmd/${this.#options.productVersion} (linux)`);
    const clusterVersion = this.#deps.manager()?.clusterVersion ?? null;
    if (clusterVersion !== null) response.setHeader(CLUSTER_VERSION_HEADER, clusterVersion);
    checkVersion(version, { min: identity.minApiVersion, max: identity.apiVersion });
    const parts = {
      request,
      response,
      params: match.params,
      query,
      version,
      newestVersion: identity.apiVersion,
      caller,
      note,
      signal,
    };
    await match.handler(new Exchange(parts, this.#deps));
  }

  #fail(request: http.IncomingMessage, response: http.ServerResponse, error: unknown): void {
    const { status, message, refusal } = toHttpError(error);
    const fields = { method: request.method, path: request.url, status, error: message };
    const isUnexpected = status === 500 && !(error instanceof SwarmError);
    if (isUnexpected) {
      this.#deps.logger.error("request failed", { ...fields, stack: stackOf(error) });
    } else this.#deps.logger.debug("request refused", fields);
    if (response.headersSent) {
      response.destroy();
      return;
    }
    // This client was too slow, so the connection closes after the answer.
    if (status === 408) response.shouldKeepAlive = false;
    const isText = predatesJsonErrors(request.url ?? "/");
    const body = Buffer.from(isText ? `${message}\n` : `${JSON.stringify({ message })}\n`);
    response.writeHead(status, {
      "Content-Type": isText ? "text/plain; charset=utf-8" : "application/json",
      "Content-Length": body.length,
      ...(refusal && { [REFUSAL_HEADER]: refusal }),
    });
    response.end(request.method === "HEAD" ? undefined : body);
  }
}

/** Errors became JSON with API 1.24. */
const JSON_ERRORS_SINCE = 24;

function predatesJsonErrors(url: string): boolean {
  const { version } = splitVersion(splitUrl(url).pathname, FALLBACK_API_VERSION);
  return !atLeast(version, JSON_ERRORS_SINCE);
}

function stackOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? "") : "";
}

function splitUrl(url: string): { readonly pathname: string; readonly query: URLSearchParams } {
  const at = url.indexOf("?");
  if (at < 0) return { pathname: url, query: new URLSearchParams() };
  return { pathname: url.slice(0, at), query: new URLSearchParams(url.slice(at + 1)) };
}

/** Aborts when the connection ends before the answer is complete. */
function abortedOnClose(response: http.ServerResponse): AbortSignal {
  const controller = new AbortController();
  response.on("close", () => {
    if (response.writableFinished) return;
    controller.abort(new SwarmError("canceled", "the client disconnected"));
  });
  return controller.signal;
}
