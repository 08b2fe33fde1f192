import http from "node:http";
import type net from "node:net";
import type { Duplex } from "node:stream";
import { pipeline } from "node:stream";
import type { Clock } from "../../base/clock.ts";
import type { SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { type EngineVia, engineDown } from "../../engine/engine-client.ts";
import { acceptInto, connectInto } from "../../engine/pump.ts";
import { httpRefusal } from "../../rpc/tunnel/http-refusal.ts";
import { toHttpError } from "../errors.ts";

/** These headers describe one connection, and are not passed on (RFC 9110, 7.6.1). */
const HOP_BY_HOP = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "te",
  "transfer-encoding",
  "upgrade",
]);

/** `pipeline` adds seven listeners for the end of an answer. Node.js warns above ten of one kind. */
const MAX_LISTENERS = 20;

/** These requests can be repeated if an idle connection turns out to be dead. */
const REPEATABLE = new Set(["GET", "HEAD"]);

/** An Engine that answers requests, on this or another node. */
export interface Upstream {
  readonly via: EngineVia;
  /** The error for the client if the Engine does not answer. */
  readonly down: (cause: unknown) => SwarmError;
}

interface Forwarded {
  readonly request: http.IncomingMessage;
  readonly response: http.ServerResponse;
  readonly body: Buffer | undefined;
  readonly engine: Upstream;
}

/**
 * Passes requests to the local Engine. Bodies are streamed in both directions, with back-pressure.
 * Connections that leave HTTP (attach, exec, build sessions) are connected directly. If one side
 * closes, the other is closed too.
 */
export class EngineProxy {
  readonly #socketPath: string;
  readonly #local: Upstream;
  readonly #logger: Logger;

  constructor(
    options: { readonly socketPath: string; readonly agent: http.Agent },
    deps: { readonly logger: Logger },
  ) {
    const { socketPath, agent } = options;
    this.#socketPath = socketPath;
    this.#local = { via: { socketPath, agent }, down: error => engineDown(socketPath, error) };
    this.#logger = deps.logger;
  }

  /**
   * Passes the request on and returns the Engine's answer. `body` replaces the request's body if
   * that was read already. Resolves when the answer is complete or one side has closed.
   */
  forward(
    request: http.IncomingMessage,
    response: http.ServerResponse,
    body?: Buffer,
    engine: Upstream = this.#local,
  ): Promise<void> {
    return new Promise(resolve => {
      response.setMaxListeners(MAX_LISTENERS);
      response.on("close", resolve);
      this.#attempt({ request, response, body, engine }, { mayRepeat: true });
    });
  }

  /** Sends the request once. With `mayRepeat`, a read that fails on a reused connection is sent again. */
  #attempt(parts: Forwarded, { mayRepeat }: { readonly mayRepeat: boolean }): void {
    const { request, response, body, engine } = parts;
    const upstream = http.request({
      ...engine.via,
      method: request.method,
      path: request.url,
      headers: forwardedHeaders(request, body),
    });
    const abort = (): void => void upstream.destroy();
    response.on("close", abort);
    upstream.on("response", answer => {
      // From here on, the pipeline closes both sides together.
      response.off("close", abort);
      response.writeHead(answer.statusCode ?? 502, answer.statusMessage, endToEndHeaders(answer));
      // Clients of a stream wait for the headers before its first byte.
      response.flushHeaders();
      pipeline(answer, response, error => {
        if (error) response.destroy();
      });
    });
    upstream.on("error", error => {
      response.off("close", abort);
      if (response.headersSent || response.destroyed) {
        response.destroy();
      } else if (mayRepeat && upstream.reusedSocket && REPEATABLE.has(request.method ?? "")) {
        this.#attempt(parts, { mayRepeat: false });
      } else {
        this.#logger.warn("engine does not answer", { error: error.message });
        replyDown(response, engine.down(error));
      }
    });
    // A body that was read already is sent whole, and GET and HEAD have none. Any other is streamed.
    if (body !== undefined || REPEATABLE.has(request.method ?? "")) upstream.end(body);
    else request.pipe(upstream);
  }

  /**
   * Pipes the client's connection to the Engine and back. Each direction can close on its own. `start`
   * contains the bytes that the client has sent so far. Returns the stream that replaces `accepted`, which
   * the caller must no longer use.
   */
  join(accepted: net.Socket, start: Buffer): Duplex {
    // `connectInto` and `acceptInto` each copy one direction, to the socket that their callback returns.
    const upstream: net.Socket = connectInto(this.#socketPath, () => client);
    // Sent once the connection exists, before anything else from the client.
    upstream.write(start);
    // Pass on what the paused socket has buffered since, for example while the container was looked up.
    while (accepted.readableLength > 0) upstream.write(accepted.read());
    const client = acceptInto(accepted, () => upstream);
    const close = (): void => {
      client.destroy();
      upstream.destroy();
    };
    client.on("error", close);
    client.on("close", () => closeWritten(upstream));
    upstream.on("close", () => closeWritten(client));
    upstream.on("error", error => {
      const canStillRefuse = upstream.bytesRead === 0 && client.writable;
      if (canStillRefuse) {
        this.#logger.warn("engine does not answer", { error: error.message });
        client.end(rawError(engineDown(this.#socketPath, error)));
      } else close();
    });
    upstream.on("connect", () => {
      client.resume();
      upstream.resume();
    });
    return client;
  }
}

/**
 * Destroys a stream whose other side has closed. If the stream has been ended normally, this waits until
 * its last bytes are written.
 */
function closeWritten(stream: Duplex): void {
  const isFlushing = stream.writableEnded && !stream.writableFinished;
  if (isFlushing) stream.once("finish", () => stream.destroy());
  else stream.destroy();
}

type HeaderList = [string, string][];

function headerList(rawHeaders: readonly string[]): HeaderList {
  const list: HeaderList = [];
  for (let i = 0; i + 1 < rawHeaders.length; i += 2) {
    list.push([rawHeaders[i] ?? "", rawHeaders[i + 1] ?? ""]);
  }
  return list;
}

function grouped(list: HeaderList): http.OutgoingHttpHeaders {
  const headers: Record<string, string | string[]> = {};
  for (const [name, value] of list) {
    const known = headers[name];
    headers[name] = known === undefined ? value : [known, value].flat();
  }
  return headers;
}

function endToEndHeaders(message: http.IncomingMessage): http.OutgoingHttpHeaders {
  const list = headerList(message.rawHeaders);
  return grouped(list.filter(([name]) => !HOP_BY_HOP.has(name.toLowerCase())));
}

function forwardedHeaders(
  request: http.IncomingMessage,
  body: Buffer | undefined,
): http.OutgoingHttpHeaders {
  const headers = endToEndHeaders(request);
  if (body === undefined) return headers;
  for (const name of Object.keys(headers)) {
    if (name.toLowerCase() === "content-length") delete headers[name];
  }
  return { ...headers, "Content-Length": String(body.length) };
}

function replyDown(response: http.ServerResponse, error: SwarmError): void {
  const { status, message } = toHttpError(error);
  response.writeHead(status, { "Content-Type": "application/json" });
  response.end(`${JSON.stringify({ message })}\n`);
}

function rawError(error: unknown): string {
  const { status, message } = toHttpError(error);
  return httpRefusal(status, message);
}

/** A refused client may continue to send for this time before its connection is closed. */
const LINGER_MS = 5_000;

/**
 * Sends an error on a connection that has left HTTP. Further data from the client is read and dropped.
 * Otherwise the client might never read the answer, or the connection would never end.
 */
export function refuseRaw(socket: net.Socket, error: unknown, clock: Clock): void {
  socket.end(rawError(error));
  socket.resume();
  const timer = clock.setTimer("api-linger", LINGER_MS, () => void socket.destroy());
  socket.once("close", () => timer.cancel());
}
