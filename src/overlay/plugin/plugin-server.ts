import { existsSync } from "node:fs";
import type http from "node:http";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { readBytes } from "../../base/read-bytes.ts";
import type { EarlySocket } from "../early-socket.ts";
import { openPluginSocket, reply } from "./plugin-socket.ts";

/** Handles one method of the Engine's plugin protocol. The Engine gets the text of errors. */
export type PluginMethod = (request: Readonly<Record<string, unknown>>) => Promise<object>;

const MAX_REQUEST_BYTES = 1024 * 1024;

export interface PluginServerDeps {
  readonly earlySocket?: EarlySocket | null;
  readonly logger: Logger;
}

/** Serves the Engine's plugin protocol on a Unix socket (docs.docker.com, "Plugin API"). */
export class PluginServer {
  readonly #socketPath: string;
  readonly #methods: ReadonlyMap<string, PluginMethod>;
  readonly #deps: PluginServerDeps;
  #server: http.Server | null = null;
  #isClosed = false;

  constructor(
    options: {
      readonly socketPath: string;
      readonly methods: Readonly<Record<string, PluginMethod>>;
    },
    deps: PluginServerDeps,
  ) {
    this.#socketPath = options.socketPath;
    this.#methods = new Map(Object.entries(options.methods));
    this.#deps = deps;
  }

  async listen(): Promise<void> {
    const serve: http.RequestListener = (request, response) => void this.#serve(request, response);
    this.#server =
      this.#deps.earlySocket?.take(serve) ?? (await openPluginSocket(this.#socketPath, serve));
  }

  /** Listens again if somebody has removed the socket. Requests in progress continue. */
  async audit(): Promise<void> {
    if (existsSync(this.#socketPath) || this.#isClosed) return;
    this.#deps.logger.warn("the socket of the network plugin was removed: creating it again");
    this.#server?.close();
    await this.listen();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const server = this.#server;
    if (server === null) return;
    server.closeAllConnections();
    await new Promise<void>(resolve => server.close(() => resolve()));
  }

  async #serve(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const name = (request.url ?? "/").slice(1);
    const method = this.#methods.get(name);
    if (method === undefined) {
      reply(response, 404, { Err: `no such method: ${name}` });
      return;
    }
    try {
      reply(response, 200, await method(await readRequest(request)));
    } catch (error) {
      this.#deps.logger.warn("the Engine's request failed", {
        method: name,
        error: errorMessage(error),
      });
      // Errors are sent with status 200, because the Engine would otherwise retry for 15 seconds. Its network
      // client reads the field `Err`, and its IPAM client reads `Error`.
      const text = errorMessage(error);
      reply(response, 200, { Err: text, Error: text });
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
