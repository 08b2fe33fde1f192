import {
  Agent,
  type ClientRequest,
  type RequestOptions as HttpOptions,
  type IncomingMessage,
  request,
} from "node:http";
import type { Duplex, Readable } from "node:stream";
import { readBytes } from "../src/base/read-bytes.ts";
import {
  REFUSAL_HEADER,
  type Refusal,
  readRefusal,
  WARNING_HEADER,
} from "../src/model/api/answer-notes.ts";
import { fieldsOf, jsonOf } from "../src/model/api/untrusted.ts";
import { realClock } from "../src/system/real.ts";
import type { ClientTls, TcpAddress } from "./access/tls.ts";
import { CliError, isBrokenOff, NoConnectionError, unanswered } from "./errors.ts";
import {
  type OwnArguments,
  type OwnResult,
  type OwnRouteName,
  ownRequest,
  queryString,
} from "./own-request.ts";
import { ReadAhead } from "./read-ahead.ts";
import { managersHint, ownCommands, socketRemedy, thisMachine } from "./remedies.ts";
import { parseSshHost, type SshHost } from "./ssh/address.ts";
import type { ReachedSocket } from "./ssh/reach.ts";
import type { ApiInfo } from "./types.ts";
import { type Versions, versionFault, versionsIn } from "./version-check.ts";

const MAX_ANSWER_BYTES = 512 * 1024 * 1024;
const MAX_SOCKETS = 8;
/** The requests with the method POST that leave the state of the cluster as it is. */
const CHANGES_NOTHING = /[?&]plan=true|\/images\/resolve$|^\/containers\/\w+\/exec$/;

/** Node.js spends 4 ms on a server name for TLS, even without TLS, unless it is set. */
const WITHOUT_TLS = { keepAlive: true, maxSockets: MAX_SOCKETS, servername: "" };

export type Query = Readonly<Record<string, string | number | boolean | undefined>>;

export interface RequestOptions {
  readonly query?: Query;
  readonly body?: unknown;
  /** Sent unchanged, instead of a JSON body. */
  readonly stream?: Readable;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
  /**
   * For an answer that may never end. It uses a separate connection, so that other requests need
   * not wait.
   */
  readonly ownConnection?: boolean;
  /** Drops the warnings of the answer, such as that a node was silent. */
  readonly isQuiet?: boolean;
}

/** Docker's clients may need these words. They tell people nothing. */
const RPC_PREFIX = /^rpc error: code = \w+ desc = /;

/** Returns the daemon's text without the words of its protocol. */
export function plainWords(message: string): string {
  return message.replace(RPC_PREFIX, "");
}

/** An answer with an error status. `message` is the daemon's text. */
export class ApiError extends CliError {
  readonly status: number;
  readonly refusal: Refusal | null;

  constructor(
    status: number,
    message: string,
    refusal = readRefusal(undefined, message),
    hint = ownCommands(message, refusal),
  ) {
    super(`Error response from daemon: ${plainWords(message)}${hint}`);
    this.name = "ApiError";
    this.status = status;
    this.refusal = refusal;
  }
}

/** Null if the daemon answers with one of these statuses. */
export async function orNull<T>(answer: Promise<T>, statuses = [404]): Promise<T | null> {
  try {
    return await answer;
  } catch (error) {
    if (error instanceof ApiError && statuses.includes(error.status)) return null;
    throw error;
  }
}

/** No daemon answers at the socket. */
export class NoDaemonError extends NoConnectionError {
  constructor(host: string, reason: string, remedy = "") {
    super(`Cannot connect to the swarmd daemon at ${host} (${reason})${remedy && `.\n${remedy}`}`);
    this.name = "NoDaemonError";
  }
}

type Target = { readonly socketPath: string } | TcpAddress;

export interface DaemonOptions {
  /** Other managers of the same cluster, if the first host does not answer. */
  readonly others?: readonly string[];
  /** Absent: without TLS. */
  readonly tls?: ClientTls;
  /** Gets each warning of the daemon once. */
  readonly warn?: (text: string) => void;
  /** Refuses a cluster of another release than this command's, before the first change. */
  readonly checksVersion?: boolean;
}

function parseHost(host: string): Target | SshHost {
  if (host.startsWith("ssh://")) return parseSshHost(host);
  if (host.startsWith("unix://")) return { socketPath: host.slice("unix://".length) };
  const tcp = /^tcp:\/\/([^:/]+|\[[^\]]+\]):(\d+)$/.exec(host);
  if (tcp?.[1] !== undefined && tcp[2] !== undefined) {
    return { host: tcp[1].replace(/^\[|\]$/g, ""), port: Number(tcp[2]) };
  }
  throw new CliError(
    `invalid host '${host}': use unix:///PATH, ssh://USER@HOST or tcp://ADDRESS:PORT`,
    2,
  );
}

interface Agents {
  readonly shared: Agent;
  /** Makes a new connection for each request. */
  readonly single: Agent;
}

/**
 * Calls the Docker-compatible API on the daemon's socket. The paths have no version, so the daemon
 * uses the newest one that it shares with its Engine, and no Engine refuses it.
 */
export class ApiClient {
  readonly host: string;
  readonly #target: Target | SshHost;
  readonly #others: readonly (Target | SshHost)[];
  readonly #tls: ClientTls | null;
  /** With TLS: the agents for the manager that was reachable. */
  #secure: Promise<Agents> | null = null;
  #reached: ReachedSocket | null = null;
  #reaching: Promise<ReachedSocket> | null = null;
  readonly #warn: DaemonOptions["warn"];
  readonly #warned = new Set<string>();
  readonly #agent = new Agent(WITHOUT_TLS);
  readonly #ahead = new ReadAhead(() => realClock.monoMs());
  #versions: Versions | null = null;
  /** False once the check has passed, so that no command is refused half-way. */
  #isUnchecked: boolean;

  constructor(host: string, { others = [], tls, warn, checksVersion = false }: DaemonOptions = {}) {
    this.host = host;
    this.#target = parseHost(host);
    this.#others = others.map(parseHost);
    this.#tls = tls ?? null;
    this.#warn = warn;
    this.#isUnchecked = checksVersion;
  }

  /** What the daemon has said in its last answer. Null before the first one. */
  get versions(): Versions | null {
    return this.#versions;
  }

  /**
   * Sends and returns JSON. Throws ApiError for an error status, and NoDaemonError without an
   * answer.
   */
  async call<T>(method: string, path: string, options: RequestOptions = {}): Promise<T> {
    const send = (): Promise<string> => this.#textOf(method, path, options);
    const url = path + queryString(options.query ?? {});
    const text = await (method === "GET" ? this.#ahead.read(url, send) : send());
    return (text.trim() === "" ? undefined : JSON.parse(text)) as T;
  }

  /** Sends the requests of `send` at once. The same requests get their answers until the next change. */
  readAhead(send: () => readonly Promise<unknown>[]): void {
    this.#ahead.collect(send);
  }

  async #textOf(method: string, path: string, options: RequestOptions): Promise<string> {
    const response = await this.open(method, path, options);
    for (const text of options.isQuiet ? [] : (response.headersDistinct[WARNING_HEADER] ?? [])) {
      if (!this.#warned.has(text)) this.#warn?.(decodeURIComponent(text));
      this.#warned.add(text);
    }
    const bytes = await readBytes(response, MAX_ANSWER_BYTES, () => {
      return new CliError("the daemon's response is too large");
    });
    return bytes.toString("utf8");
  }

  /** Calls one of swarmd's own routes. Throws the same errors as `call`. */
  own<N extends OwnRouteName>(
    name: N,
    ...[input]: OwnArguments<N, Pick<RequestOptions, "signal" | "isQuiet" | "headers">>
  ): Promise<OwnResult<N>> {
    const { method, path, body } = ownRequest(name, input);
    return this.call(method, path, { ...input, query: {}, body });
  }

  get<T>(path: string, query: Query = {}): Promise<T> {
    return this.call<T>("GET", path, { query });
  }

  post<T>(path: string, body?: unknown, query: Query = {}): Promise<T> {
    return this.call<T>("POST", path, body === undefined ? { query } : { query, body });
  }

  /** Resolves when a daemon answers. */
  async ping(): Promise<void> {
    (await this.open("GET", "/_ping")).resume();
  }

  /** Returns the answer as a stream. Throws the same errors as `call`. */
  async open(method: string, path: string, options: RequestOptions = {}): Promise<IncomingMessage> {
    if (method !== "GET" && !CHANGES_NOTHING.test(path)) this.#ahead.forget();
    if (method !== "GET") await this.#checkVersion(options.signal);
    const response = await this.#send(method, path, options);
    const isRefused = (response.statusCode ?? 0) >= 400;
    const refusal = isRefused ? await this.#refusalOf(response) : null;
    // A daemon passes a route that it does not know to its Engine, whose refusal has no versions.
    if (isRefused || this.#versions !== null) await this.#checkVersion(options.signal);
    if (refusal === null) return response;
    throw refusal;
  }

  /** Most commands read before they change something, so their answers have told the versions. */
  async #checkVersion(signal?: AbortSignal): Promise<void> {
    if (!this.#isUnchecked) return;
    if (this.#versions === null) {
      (await this.#send("GET", "/_ping", { ...(signal && { signal }) })).resume();
    }
    const fault = versionFault(this.#versions);
    if (fault !== null) throw fault;
    this.#isUnchecked = false;
  }

  /** Returns a connection that no longer uses HTTP after the daemon's answer. */
  async upgrade(path: string, body?: unknown): Promise<Duplex> {
    await this.#checkVersion();
    const route = await this.#route(true);
    const text = body === undefined ? "" : JSON.stringify(body);
    return new Promise((resolve, reject) => {
      const outgoing = request({
        ...route,
        method: "POST",
        path,
        headers: {
          Host: "swarmd",
          Connection: "Upgrade",
          Upgrade: "tcp",
          "Content-Type": "application/json",
          "Content-Length": Buffer.byteLength(text),
        },
      });
      outgoing.on("error", error => reject(this.#explain(error)));
      outgoing.on("response", response => this.#refusalOf(response).then(reject, reject));
      outgoing.on("upgrade", (_response, socket, head) => {
        if (head.length > 0) socket.unshift(head);
        resolve(socket);
      });
      outgoing.end(text);
    });
  }

  /** The socket on this machine that leads to the daemon until `close`. Null for `tcp://`. */
  async socketPath(): Promise<string | null> {
    const target = await this.#reach();
    return "socketPath" in target ? target.socketPath : null;
  }

  close(): void {
    this.#reached?.close();
    this.#agent.destroy();
    void this.#secure?.then(({ shared }) => shared.destroy());
  }

  /** The part of a request's options that says where it goes. */
  async #route(isSingle: boolean): Promise<HttpOptions> {
    if (this.#tls === null) {
      return { ...(await this.#reach()), agent: isSingle ? false : this.#agent };
    }
    this.#secure ??= this.#secureAgents(this.#tls);
    const { shared, single } = await this.#secure;
    return { agent: isSingle ? single : shared };
  }

  async #secureAgents(tls: ClientTls): Promise<Agents> {
    const { firstReachable, TlsAgent } = await import("./access/tls.ts");
    const [first, ...others] = [this.#target, ...this.#others].filter(target => "port" in target);
    if (first === undefined) throw new CliError(`${this.host} has no TLS port`, 2);
    const address = await firstReachable(first as TcpAddress, others as TcpAddress[]);
    return {
      shared: new TlsAgent(address, tls, MAX_SOCKETS),
      single: new TlsAgent(address, tls),
    };
  }

  async #reach(): Promise<Target> {
    if (!("socket" in this.#target)) return this.#target;
    const { NoAnswerError, reachDaemon } = await import("./ssh/reach.ts");
    // For example, a laptop that slept has lost its connection, while `swarmd ui` still runs.
    if (this.#reached?.hasEnded === true) {
      this.#reached.close();
      this.#reached = null;
      this.#reaching = null;
    }
    const others = this.#others.filter(other => "socket" in other);
    this.#reaching ??= reachDaemon([this.#target, ...others]);
    try {
      this.#reached = await this.#reaching;
    } catch (error) {
      this.#reaching = null;
      if (error instanceof NoAnswerError) throw new NoDaemonError(this.host, error.message);
      throw error;
    }
    return { socketPath: this.#reached.socketPath };
  }

  #explain(error: NodeJS.ErrnoException): Error {
    const code = error.code ?? "";
    // The next request looks for a manager again.
    this.#secure = null;
    if (code === "ECONNRESET" && "socket" in this.#target) {
      return new NoDaemonError(this.host, `nothing answers at ${this.#target.socket} there`);
    }
    if (code === "EPROTO") {
      return new NoDaemonError(this.host, "another program listens there, and it does not use TLS");
    }
    if (code === "ECONNRESET" && "port" in this.#target && this.#tls === null) {
      const remedy =
        "If the port requires a certificate, use --context, or DOCKER_TLS_VERIFY=1 and DOCKER_CERT_PATH";
      return new NoDaemonError(this.host, "it closed the connection", remedy);
    }
    if (!["ENOENT", "ECONNREFUSED", "EACCES"].includes(code)) return error;
    const remedy =
      "socketPath" in this.#target
        ? socketRemedy(code, thisMachine(this.#target.socketPath))
        : "Is the daemon running there, and is this its address?";
    return new NoDaemonError(this.host, reasonOf(code), remedy);
  }

  async #refusalOf(response: IncomingMessage): Promise<ApiError> {
    const status = response.statusCode ?? 0;
    let text = "";
    for await (const chunk of response) text += String(chunk);
    const message = messageOf(text) ?? `status ${status}`;
    const refusal = readRefusal(response.headers[REFUSAL_HEADER], message);
    if (refusal !== "worker") return new ApiError(status, message, refusal);
    // The refusal matters more than a failure to find out who would answer.
    const info = await this.get<ApiInfo>("/info").catch(() => null);
    return new ApiError(status, message, refusal, info === null ? "" : managersHint(info.Swarm));
  }

  async #send(method: string, path: string, options: RequestOptions): Promise<IncomingMessage> {
    const route = await this.#route(options.ownConnection === true);
    const body = options.body === undefined ? undefined : JSON.stringify(options.body);
    return new Promise((resolve, reject) => {
      const outgoing = request(
        {
          ...route,
          method,
          path: `${path}${queryString(options.query ?? {})}`,
          headers: {
            Host: "swarmd",
            ...(body === undefined
              ? {}
              : { "Content-Type": "application/json", "Content-Length": Buffer.byteLength(body) }),
            ...options.headers,
          },
          ...(options.signal === undefined ? {} : { signal: options.signal }),
        },
        response => {
          this.#versions = versionsIn(response.headers) ?? this.#versions;
          resolve(response);
        },
      );
      outgoing.on("error", error => {
        const explained = this.#explain(error);
        reject(isBrokenOff(error) ? unanswered(method, explained) : explained);
      });
      if (options.stream === undefined) outgoing.end(body);
      else sendStream(options.stream, outgoing, reject);
    });
  }
}

/** The daemon may answer with an error before it has read the whole stream. */
function sendStream(from: Readable, to: ClientRequest, fail: (error: Error) => void): void {
  from.on("error", error => {
    to.destroy();
    fail(error);
  });
  to.on("response", () => from.unpipe(to));
  from.pipe(to);
}

function reasonOf(code: string): string {
  if (code === "EACCES") return "permission denied";
  return code === "ENOENT" ? "no such socket" : "nothing listens";
}

function messageOf(text: string): string | null {
  const value = jsonOf(text);
  if (value === undefined) return text.trim() || null;
  const { message } = fieldsOf(value);
  return message === undefined ? null : String(message);
}

/** Makes Docker's `filters` parameter from `--filter key=value` flags. */
export function filtersQuery(filters: readonly string[]): string | undefined {
  if (filters.length === 0) return undefined;
  const byKey = new Map<string, Record<string, boolean>>();
  for (const filter of filters) {
    const at = filter.indexOf("=");
    if (at <= 0) throw new CliError(`invalid argument "${filter}": use --filter key=value`, 2);
    const key = filter.slice(0, at).trim().toLowerCase();
    const values = byKey.getOrInsert(key, {});
    values[filter.slice(at + 1).trim()] = true;
  }
  return JSON.stringify(Object.fromEntries(byKey));
}
