import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createTlsServer, type Server as TlsServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { TaskGroup } from "../base/async.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { HttpAddress } from "./core/address.ts";
import { EXPOSITION_TYPE, exposition, type Family } from "./core/exposition.ts";
import { type Health, readinessOf } from "./core/health.ts";
import { NewestConnections } from "./newest-connections.ts";
import { type MetricsTls, TlsFiles } from "./tls-files.ts";

/** Maximum number of connections that have sent a request. Few clients read metrics. */
const MAX_CLIENTS = 32;
/**
 * Maximum number of connections that have not sent a request yet. Anybody can open those, even without a
 * client certificate. At a limit the oldest connection is closed, so they are counted separately and can
 * never displace a real client.
 */
const MAX_PENDING = 128;
const TIMEOUTS = {
  /** For the TLS handshake. */
  handshakeTimeout: 5_000,
  headersTimeout: 5_000,
  requestTimeout: 10_000,
  /** Node.js looks for expired time-outs at this interval. */
  connectionsCheckingInterval: 1_000,
};
const UNAVAILABLE = 503;
/** Interval at which the files of the certificate are checked for changes. */
const TLS_POLL_MS = 10_000;

export interface MetricsServerOptions {
  readonly address: HttpAddress;
  /** Null for plain HTTP, which is only allowed on the loopback interface. */
  readonly tls: MetricsTls | null;
}

export interface MetricsServerDeps {
  /** Returns all metrics with their present values. */
  families(): Promise<readonly Family[]>;
  health(): Promise<Health>;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Answer {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

/**
 * Serves metrics, which are computed for each request, and three health checks:
 * - `/livez`: the process answers.
 * - `/healthz`: the node is a member of a cluster, and is connected to a manager.
 * - `/readyz`: it is healthy, its Engine answers, and its host has no fault such as a read-only disk.
 */
export class MetricsServer {
  readonly #options: MetricsServerOptions;
  readonly #deps: MetricsServerDeps;
  readonly #server: Server;
  readonly #tasks = new TaskGroup();
  readonly #pending = new NewestConnections(MAX_PENDING);
  readonly #clients = new NewestConnections(MAX_CLIENTS);
  readonly #tls: { readonly files: TlsFiles; readonly server: TlsServer } | null;

  /** Throws invalid_argument if a certificate cannot be read. */
  constructor(options: MetricsServerOptions, deps: MetricsServerDeps) {
    this.#options = options;
    this.#deps = deps;
    const serve = (request: IncomingMessage, response: ServerResponse): void =>
      void this.#serve(request, response);
    if (options.tls === null) {
      this.#tls = null;
      this.#server = createServer(TIMEOUTS, serve);
    } else {
      const files = new TlsFiles(options.tls, deps);
      const server = createTlsServer({ ...files.inUse, ...MUTUAL_TLS, ...TIMEOUTS }, serve);
      this.#tls = { files, server };
      this.#server = server;
    }
    this.#server.on("connection", (socket: Socket) => this.#pending.add(socket));
  }

  /** Starts listening, and resolves with the port. Rejects with `unavailable` if binding fails. */
  start(): Promise<number> {
    const { host, port } = this.#options.address;
    return new Promise((resolve, reject) => {
      this.#server.once("error", error => {
        const why = `cannot serve metrics on ${host}:${port}: ${errorMessage(error)}`;
        reject(new SwarmError("unavailable", `${why}. Choose another --http-addr`));
      });
      this.#server.listen({ host, port }, () => {
        this.#tasks.start("certificate", signal => this.#followFiles(signal));
        resolve((this.#server.address() as AddressInfo).port);
      });
    });
  }

  async close(): Promise<void> {
    const closed = new Promise<void>(resolve => {
      this.#server.close(() => resolve());
      this.#server.closeAllConnections();
      this.#pending.close();
    });
    await Promise.all([closed, this.#tasks.close()]);
  }

  /** Polls the certificate's files, and uses changed ones for new connections. */
  async #followFiles(signal: AbortSignal): Promise<void> {
    if (this.#tls === null) return;
    const { files, server } = this.#tls;
    while (!signal.aborted) {
      await sleep(this.#deps.clock, TLS_POLL_MS, signal);
      const contents = await files.changed();
      if (contents !== null) server.setSecureContext({ ...contents, ...MUTUAL_TLS });
    }
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    // With its first request, a connection moves from the pending ones to the clients.
    const client = this.#pending.take(request.socket);
    if (client !== null) this.#clients.add(client);
    try {
      if (request.method !== "GET" && request.method !== "HEAD") {
        response.setHeader("Allow", "GET, HEAD");
        send(response, { status: 405, type: TEXT, body: "use GET\n" });
        return;
      }
      const path = (request.url ?? "").replace(/\?.*$/, "");
      send(response, await this.#answer(path));
    } catch (error) {
      this.#deps.logger.error("could not serve a metrics request", { error: errorMessage(error) });
      send(response, { status: 500, type: TEXT, body: "internal error\n" });
    }
  }

  async #answer(path: string): Promise<Answer> {
    switch (path) {
      case "/metrics":
        return { status: 200, type: METRICS, body: exposition(await this.#deps.families()) };
      case "/livez":
        return { status: 200, type: TEXT, body: "ok\n" };
      case "/healthz":
        return healthAnswer(await this.#deps.health());
      case "/readyz":
        return healthAnswer(readinessOf(await this.#deps.health()));
      default:
        return { status: 404, type: TEXT, body: `the paths are ${PATHS.join(", ")}\n` };
    }
  }
}

const TEXT = "text/plain";
const METRICS = EXPOSITION_TYPE;
const PATHS = ["/metrics", "/livez", "/healthz", "/readyz"];
const MUTUAL_TLS = { requestCert: true, rejectUnauthorized: true, minVersion: "TLSv1.2" } as const;

function healthAnswer(health: Health): Answer {
  const body = `${JSON.stringify(health)}\n`;
  return { status: health.healthy ? 200 : UNAVAILABLE, type: "application/json", body };
}

function send(response: ServerResponse, { status, type, body }: Answer): void {
  response.writeHead(status, { "Content-Type": type, "Content-Length": Buffer.byteLength(body) });
  response.end(body);
}
