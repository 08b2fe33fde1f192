import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Clock, Timer } from "../../base/clock.ts";
import { ENDLESS, RequestFrame } from "./request-frame.ts";

/**
 * The requests that are "joined": the client's connection is piped to the Engine, bypassing Node's HTTP
 * server. There are two kinds:
 * - Requests whose connection becomes a raw stream after the head of the answer, such as attach and exec.
 *   Since API 1.24, clients announce this with `Connection: Upgrade`. Older ones do not.
 * - Transfers of images and archives, which are large and need no parsing.
 *
 * Node's HTTP server cannot release a connection without an upgrade, and its versions treat the body of
 * an upgrade differently. So the head of every request is read here first.
 */
const JOINED = [
  /^POST containers\/[^/]+\/attach$/,
  /^GET containers\/[^/]+\/attach\/ws$/,
  /^POST exec\/[^/]+\/start$/,
  /^POST (?:session|grpc)$/,
  /^POST build$/,
  /^PUT containers\/[^/]+\/archive$/,
  /^GET images\/(?:.+\/)?get$/,
  /^GET containers\/[^/]+\/(?:export|archive)$/,
  /^POST swarmd\/v1\/tasks\/[^/]+\/ports\/\d+$/,
];
/**
 * The joined requests of the unix socket, which also include `docker load`. For remote users that request is
 * not joined, because a route must check the image names in the archive.
 */
const JOINED_UNCHECKED = [...JOINED, /^POST images\/load$/];
/**
 * Matches `swarmd image push`. It is not joined, because its route answers only once the image is on disk.
 */
const PUSH = /\/images\/load\?(?:[^ ]*&)?image=/;
/** Method and path without version and query. */
const REQUEST_LINE = /^([A-Z]+) \/(?:v\d+\.\d+\/)?([^ ?]*)[^ ]* HTTP\/1\.[01]$/;
/** The beginning of HTTP/2 without an upgrade (RFC 9113, 3.4). Only BuildKit's clients send it. */
const HTTP2_PREFACE = "PRI * HTTP/2.0\r\n";
const UPGRADES = /^upgrade[ \t]*:/i;
const HOP_HEADERS = /^(?:connection|keep-alive|proxy-connection)[ \t]*:/i;
const LINE_END = "\r\n";
const HEAD_END = "\r\n\r\n";
const MAX_METHOD_CHARS = 16;
const MAX_HEAD_BYTES = 64 * 1024;
/**
 * A client may send its next requests before the current one is answered. Beyond this many such bytes, the
 * connection is paused until the answer is complete.
 */
const MAX_AHEAD_BYTES = 256 * 1024;

export interface ConnectionOptions {
  /** Time for a complete head, counted from the connection or the head's first byte. */
  readonly headTimeoutMs: number;
  /**
   * How long to wait in two cases: for the rest of an unread body after the answer was sent, and for the
   * answer after the client has closed its sending side.
   */
  readonly lingerMs: number;
  /** Whether the client is a remote user, whose rights may be limited. */
  readonly isPerson?: boolean;
}

export interface ConnectionDeps {
  readonly clock: Clock;
  /** Gives the connection to the HTTP server. */
  readonly serve: (socket: Socket) => void;
  /**
   * Connects the socket with the Engine. `start` contains the bytes that the client has sent so
   * far. In a request, the Engine is asked to close the connection at the end.
   */
  readonly join: (socket: Socket, start: Buffer) => void;
}

type DataListener = (chunk: Buffer) => void;

/**
 * A client's connection. It gives one request after another to "the server", Node's HTTP server, until a
 * request must be joined. A "head" is the request line and the headers.
 */
export class Connection {
  readonly #socket: Socket;
  readonly #options: ConnectionOptions;
  readonly #deps: ConnectionDeps;
  /** The server's own listeners for data. Empty before its first request. */
  #serverDataListeners: readonly DataListener[] = [];
  /** The server's own listeners for the end of the client's data. */
  #serverEndListeners: readonly (() => void)[] = [];
  /** The beginning of an incomplete head. */
  #partialHead: Buffer = Buffer.alloc(0);
  #timer: Timer | null;
  /** The request that the server is answering. */
  #current: Pick<RequestFrame, "ended" | "take"> | null = null;
  #response: ServerResponse | null = null;
  /** Data that arrived after the end of the current request. It is examined once that request is answered. */
  #ahead: Buffer[] = [];
  #aheadBytes = 0;

  constructor(socket: Socket, options: ConnectionOptions, deps: ConnectionDeps) {
    this.#socket = socket;
    this.#options = options;
    this.#deps = deps;
    this.#timer = this.#startTimer();
    socket.on("data", this.#onData);
    socket.on("end", this.#onLost).on("error", this.#onLost).on("close", this.#stopTimer);
  }

  /**
   * Called when the server has read the head of a request. After its answer, the next request can
   * be of any kind.
   */
  serving(request: IncomingMessage, response: ServerResponse): void {
    this.#response = response;
    response.on("close", () => {
      this.#response = null;
      if (request.complete) this.#answered();
      else this.#linger(request);
    });
  }

  /** Passes on the data of the current request. Between requests, collects a head and routes its request. */
  readonly #onData = (chunk: Buffer): void => {
    if (this.#current !== null) {
      this.#pass(this.#current, chunk);
      return;
    }
    this.#partialHead =
      this.#partialHead.length === 0 ? chunk : Buffer.concat([this.#partialHead, chunk]);
    const verdict = classify(this.#partialHead, this.#options.isPerson ? JOINED : JOINED_UNCHECKED);
    if (verdict === "wait") {
      this.#timer ??= this.#startTimer();
      return;
    }
    this.#stopTimer();
    const bytes = this.#partialHead;
    this.#partialHead = Buffer.alloc(0);
    if (verdict === "http") this.#serve(bytes);
    else this.#join(verdict === "http2" ? bytes : withConnectionClose(bytes));
  };

  readonly #onLost = (): void => void this.#socket.destroy();

  /**
   * Handles the end of the client's data. Programs such as socat close their sending side right after
   * their last request, and still read the answer. Any other client has disconnected.
   */
  readonly #onHalfClose = (): void => {
    const response = this.#response;
    const hasSentLastRequest = response?.shouldKeepAlive === false && this.#current?.ended === true;
    const awaitsAnswer = hasSentLastRequest && !response.headersSent;
    if (!awaitsAnswer) {
      this.#signalEnd();
      return;
    }
    const { clock } = this.#deps;
    const timer = clock.setTimer("api-linger", this.#options.lingerMs, () => this.#signalEnd());
    response.once("close", () => timer.cancel());
  };

  /** Tells the server, once, that the client's data has ended. */
  #signalEnd(): void {
    const listeners = this.#serverEndListeners;
    this.#serverEndListeners = [];
    for (const listener of listeners) listener.call(this.#socket);
  }

  readonly #stopTimer = (): void => {
    this.#timer?.cancel();
    this.#timer = null;
  };

  #startTimer(): Timer {
    const { headTimeoutMs } = this.#options;
    return this.#deps.clock.setTimer("api-head", headTimeoutMs, () => {
      if (this.#partialHead.length > 0) this.#socket.write(TOO_SLOW);
      this.#socket.destroySoon();
    });
  }

  #join(start: Buffer): void {
    this.#stopTimer();
    this.#socket.off("data", this.#onData);
    this.#socket.pause();
    this.#socket.off("end", this.#onLost).off("error", this.#onLost);
    this.#deps.join(this.#socket, start);
  }

  #serve(bytes: Buffer): void {
    const request = withoutUpgrade(bytes);
    const current = frameOf(request);
    this.#current = current;
    if (this.#serverDataListeners.length === 0) this.#handToServer();
    this.#pass(current, request);
  }

  /** Examines the next request, if the client has sent it already. */
  #answered(): void {
    if (this.#current?.ended !== true || this.#socket.destroyed) return;
    this.#current = null;
    const ahead = Buffer.concat(this.#ahead);
    this.#ahead = [];
    this.#aheadBytes = 0;
    this.#socket.resume();
    if (ahead.length > 0) this.#onData(ahead);
  }

  /**
   * Gives the socket to the server, and takes away its listeners for data and its end. This class
   * then calls them with the data of each request.
   */
  #handToServer(): void {
    const socket = this.#socket;
    socket.off("data", this.#onData).off("end", this.#onLost).off("error", this.#onLost);
    const before = new Set(socket.listeners("end"));
    this.#deps.serve(socket);
    this.#serverDataListeners = socket.listeners("data") as DataListener[];
    socket.removeAllListeners("data");
    this.#serverEndListeners = socket
      .listeners("end")
      .filter(listener => !before.has(listener)) as (() => void)[];
    for (const listener of this.#serverEndListeners) socket.off("end", listener);
    socket.on("data", this.#onData).on("end", this.#onHalfClose);
  }

  /** Gives the server the bytes of the current request, and keeps the rest for the next one. */
  #pass(current: Pick<RequestFrame, "take">, chunk: Buffer): void {
    const taken = current.take(chunk);
    if (taken < chunk.length) this.#bufferAhead(chunk.subarray(taken));
    if (taken === 0) return;
    const own = chunk.subarray(0, taken);
    for (const reader of this.#serverDataListeners) reader.call(this.#socket, own);
  }

  #bufferAhead(chunk: Buffer): void {
    this.#ahead.push(chunk);
    this.#aheadBytes += chunk.length;
    if (this.#aheadBytes > MAX_AHEAD_BYTES) this.#socket.pause();
  }

  /**
   * Waits for the rest of a body that the handler has not read. Closes the connection if that takes too
   * long.
   */
  #linger(request: IncomingMessage): void {
    const { clock } = this.#deps;
    const end = (): void => void this.#socket.destroy();
    const timer = clock.setTimer("api-linger", this.#options.lingerMs, end);
    request.once("close", () => {
      timer.cancel();
      this.#answered();
    });
  }
}

const TOO_SLOW = [
  "HTTP/1.1 408 Request Timeout",
  "Connection: close",
  "Content-Length: 0",
  HEAD_END,
].join(LINE_END);

/**
 * Decides from the bytes so far who gets the request: the server (`http`), the Engine (`join`, `http2`), or
 * nobody until the head is complete (`wait`). Data that is not HTTP goes to the server to be refused.
 */
function classify(bytes: Buffer, joined: readonly RegExp[]): "http" | "http2" | "join" | "wait" {
  const text = bytes.toString("latin1");
  const method = text.slice(0, MAX_METHOD_CHARS);
  const mayBeMethod = /^[A-Z]*(?: |$)/.test(method);
  if (!mayBeMethod || bytes.length > MAX_HEAD_BYTES) return "http";
  if (text.startsWith(HTTP2_PREFACE)) return "http2";
  const lineEnd = text.indexOf(LINE_END);
  // A line that ends without a carriage return is invalid, so waiting for more would not help.
  if (lineEnd < 0) return text.includes("\n") ? "http" : "wait";
  const line = REQUEST_LINE.exec(text.slice(0, lineEnd));
  if (line === null) return "http";
  if (!text.includes(HEAD_END)) return "wait";
  if (PUSH.test(line[0])) return "http";
  return joined.some(pattern => pattern.test(`${line[1]} ${line[2]}`)) ? "join" : "http";
}

/** Tracks where the request ends. Data that is not HTTP lasts until the connection closes. */
function frameOf(bytes: Buffer): Pick<RequestFrame, "ended" | "take"> {
  const end = bytes.indexOf(HEAD_END);
  if (end < 0) return ENDLESS;
  return new RequestFrame(bytes.toString("latin1", 0, end), end + HEAD_END.length);
}

/**
 * Some clients offer HTTP/2 with their first request. A server declines by ignoring the offer (RFC
 * 9110, 7.8), so it is removed.
 */
function withoutUpgrade(bytes: Buffer): Buffer {
  return withHead(bytes, lines => lines.filter(line => !UPGRADES.test(line)));
}

/** Adds `Connection: close`. Otherwise the client would send its next request directly to the Engine. */
function withConnectionClose(bytes: Buffer): Buffer {
  return withHead(bytes, lines => {
    const kept = lines.filter(line => !HOP_HEADERS.test(line));
    const upgrade = lines.some(line => UPGRADES.test(line)) ? "Upgrade, " : "";
    return [...kept, `Connection: ${upgrade}close`];
  });
}

function withHead(bytes: Buffer, change: (lines: string[]) => string[]): Buffer {
  const end = bytes.indexOf(HEAD_END);
  if (end < 0) return bytes;
  const head = change(bytes.toString("latin1", 0, end).split(LINE_END)).join(LINE_END);
  return Buffer.concat([Buffer.from(head, "latin1"), bytes.subarray(end)]);
}
