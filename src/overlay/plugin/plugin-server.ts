import { existsSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import http from "node:http";
import { dirname } from "node:path";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { readBytes } from "../../base/read-bytes.ts";
import { listenOnUnixSocket } from "../../rpc/unix-socket.ts";

/** Handles one method of the Engine's plugin protocol. The Engine gets the text of errors. */
export type PluginMethod = (request: Readonly<Record<string, unknown>>) => Promise<object>;

const CONTENT_TYPE = "application/vnd.docker.plugins.v1+json";
/** Only the owner may write to the folder, because whoever can could replace the socket. */
const DIR_MODE = 0o755;
const MAX_REQUEST_BYTES = 1024 * 1024;
/**
 * No time-outs: an idle connection could close just as the Engine uses it. The Engine then repeats its
 * request without the body, and the container does not start.
 */
const NO_TIMEOUTS = { keepAliveTimeout: 0, headersTimeout: 0, requestTimeout: 0 };

/** Serves the Engine's plugin protocol on a Unix socket (docs.docker.com, "Plugin API"). */
export class PluginServer {
  readonly #socketPath: string;
  readonly #methods: ReadonlyMap<string, PluginMethod>;
  readonly #logger: Logger;
  #server: http.Server;
  #isClosed = false;

  constructor(
    options: {
      readonly socketPath: string;
      readonly methods: Readonly<Record<string, PluginMethod>>;
    },
    deps: { readonly logger: Logger },
  ) {
    this.#socketPath = options.socketPath;
    this.#methods = new Map(Object.entries(options.methods));
    this.#logger = deps.logger;
    this.#server = this.#newServer();
  }

  #newServer(): http.Server {
    return http.createServer(
      NO_TIMEOUTS,
      (request, response) => void this.#serve(request, response),
    );
  }

  async listen(): Promise<void> {
    await mkdir(dirname(this.#socketPath), { recursive: true, mode: DIR_MODE });
    // A killed daemon may have left its socket.
    await rm(this.#socketPath, { force: true });
    await listenOnUnixSocket(this.#server, this.#socketPath);
  }

  /** Listens again if somebody has removed the socket. Requests in progress continue. */
  async audit(): Promise<void> {
    if (existsSync(this.#socketPath) || this.#isClosed) return;
    this.#logger.warn("the socket of the network plugin was removed: creating it again");
    this.#server.close();
    this.#server = this.#newServer();
    await this.listen();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#server.closeAllConnections();
    await new Promise<void>(resolve => this.#server.close(() => resolve()));
  }

  async #serve(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const name = (request.url ?? "/").slice(1);
    const reply = (status: number, body: object): void => {
      response.writeHead(status, { "Content-Type": CONTENT_TYPE });
      response.end(JSON.stringify(body));
    };
    const method = this.#methods.get(name);
    if (method === undefined) {
      reply(404, { Err: `no such method: ${name}` });
      return;
    }
    try {
      reply(200, await method(await readRequest(request)));
    } catch (error) {
      this.#logger.warn("the Engine's request failed", {
        method: name,
        error: errorMessage(error),
      });
      // Errors are sent with status 200, because the Engine would otherwise retry for 15 seconds. Its network
      // client reads the field `Err`, and its IPAM client reads `Error`.
      const text = errorMessage(error);
      reply(200, { Err: text, Error: text });
    }
  }
}

async function readRequest(
  request: http.IncomingMessage,
): Promise<Readonly<Record<string, unknown>>> {
  const bytes = await readBytes(request, MAX_REQUEST_BYTES, () => {
    return new SwarmError("invalid_argument", "the request is too large");
  });
  const text = bytes.toString("utf8");
  const parsed: unknown = text === "" ? {} : JSON.parse(text);
  return typeof parsed === "object" && parsed !== null ? { ...parsed } : {};
}
