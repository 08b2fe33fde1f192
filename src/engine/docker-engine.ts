import http from "node:http";
import type { Readable, Writable } from "node:stream";
import { text } from "node:stream/consumers";
import { withSignal } from "../base/async.ts";
import type { Clock } from "../base/clock.ts";
import { startDeadline, withDeadline } from "../base/deadline.ts";
import { SwarmError } from "../base/errors.ts";
import {
  type ApiVersion,
  compareApiVersions,
  formatApiVersion,
  parseApiVersion,
} from "../model/api/version.ts";
import { engineError, refusalError } from "./engine-error.ts";
import { readJsonLines } from "./json-lines.ts";

/**
 * The API versions that swarmd uses: from that of Engine 20.10 to the newest one with options for
 * tasks.
 */
const OLDEST_API: ApiVersion = { major: 1, minor: 41 };
const NEWEST_API: ApiVersion = { major: 1, minor: 52 };
const NO_API: ApiVersion = { major: 0, minor: 0 };
/** Each followed log uses one socket. Further calls wait for a free one. */
const MAX_SOCKETS = 4096;
const NEGOTIATE_TIMEOUT_MS = 10_000;
/** For most calls. The Engine may call a plugin before it answers. */
const CALL_TIMEOUT_MS = 30_000;
/** With 304, the container already runs or has already stopped. */
const SUCCESS: ReadonlySet<number> = new Set([200, 201, 204, 304]);

/** The body of a request, such as a stream. */
export interface EngineBody {
  on(event: "error", listener: (error: Error) => void): unknown;
  /** Writes the body into a request, and ends it. */
  pipe(request: Writable): unknown;
}

export interface EngineCall {
  readonly method: "GET" | "POST" | "DELETE" | "PUT" | "HEAD";
  /** Without the version prefix. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: object;
  /** A tar archive as the body. */
  readonly archive?: EngineBody;
  /** For `X-Registry-Auth`, base64url; empty = none. */
  readonly registryAuth?: string;
}

/** The version of the Engine, from its answer to `GET /version`. */
interface EngineVersion {
  /** The API version that begins each path, such as `/v1.41`. */
  readonly prefix: string;
  /** The Engine's release, such as "20.10.24+dfsg1". */
  readonly release: string;
  /** The host's processor, such as "amd64". */
  readonly architecture: string | undefined;
}

/**
 * The Docker Engine's HTTP API on its unix socket, for the worker. It throws the errors that Executor
 * documents: `unavailable` if the Engine does not answer, else the Engine's text. The API's proxy
 * needs status and headers of answers instead, and has `EngineClient`.
 */
export class DockerEngine {
  readonly socketPath: string;
  readonly #clock: Clock;
  /**
   * Opens a new connection for each request. An Engine that shuts down still answers on old
   * connections, and reports containers that it stops as if they had ended by themselves. It refuses
   * new connections.
   */
  readonly #agent = new http.Agent({ keepAlive: false, maxSockets: MAX_SOCKETS });
  #version: Promise<EngineVersion> | null = null;

  constructor(options: { readonly socketPath: string }, deps: { readonly clock: Clock }) {
    this.socketPath = options.socketPath;
    this.#clock = deps.clock;
  }

  /**
   * Returns the JSON of the answer; undefined if it has none. Rejects with `deadline_exceeded` if
   * the whole answer is not here within `limitMs`.
   */
  call<T>(call: EngineCall, signal: AbortSignal, limitMs = CALL_TIMEOUT_MS): Promise<T> {
    return withDeadline(this.#clock, nameOf(call), limitMs, signal, inner =>
      this.#attempt(inner, ({ prefix }) => this.#read<T>(prefix, call, inner)),
    );
  }

  /**
   * Returns the body as a stream. The caller must read it to its end or destroy it.
   *
   * @param limitMs - until the answer begins. Absent: an answer may begin with its first content,
   *   such as the first line of a log.
   */
  async stream(
    call: EngineCall,
    signal: AbortSignal,
    limitMs = Number.POSITIVE_INFINITY,
  ): Promise<Readable> {
    const never = new AbortController().signal;
    const deadline = startDeadline(this.#clock, nameOf(call), limitMs, never);
    // The stream listens to this signal for as long as it is open.
    const either = AbortSignal.any([signal, deadline.signal]);
    try {
      return await this.#attempt(either, ({ prefix }) => this.#request(prefix, call, either));
    } finally {
      deadline.done();
    }
  }

  /**
   * Returns the JSON messages of a long answer, such as events or the progress of a pull. Resolves
   * when the answer begins.
   */
  async messages(
    call: EngineCall,
    signal: AbortSignal,
    limitMs?: number,
  ): Promise<AsyncGenerator<unknown, void>> {
    return this.#messagesOf(await this.stream(call, signal, limitMs), signal);
  }

  async *#messagesOf(stream: Readable, signal: AbortSignal): AsyncGenerator<unknown, void> {
    try {
      yield* readJsonLines(stream);
    } catch (error) {
      throw signal.aborted ? signal.reason : engineError(error, this.socketPath);
    } finally {
      stream.destroy();
    }
  }

  /** Asks the Engine for its version before the next call. */
  forgetVersion(): void {
    this.#version = null;
  }

  /** The processor architecture for which the Engine pulls images. */
  async architecture(signal: AbortSignal): Promise<string | undefined> {
    return (await this.#attempt(signal, async version => version)).architecture;
  }

  /** The Engine's own version. */
  async release(signal: AbortSignal): Promise<string> {
    return (await this.#attempt(signal, async version => version)).release;
  }

  /** Rejects with the signal's reason as soon as it aborts. */
  async #attempt<T>(signal: AbortSignal, use: (version: EngineVersion) => Promise<T>): Promise<T> {
    this.#version ??= this.#negotiate();
    try {
      return await withSignal(this.#version.then(use), signal);
    } catch (error) {
      if (signal.aborted) throw signal.reason;
      const known = engineError(error, this.socketPath);
      // The Engine may return in another version.
      if (known.code === "unavailable") this.#version = null;
      throw known;
    }
  }

  /**
   * The newest version that both support. For an Engine that supports none of swarmd's versions,
   * its oldest one.
   */
  async #negotiate(): Promise<EngineVersion> {
    // All callers share the request, so no caller may abort it.
    const own = new AbortController().signal;
    const ask = (signal: AbortSignal): Promise<VersionAnswer> =>
      withSignal(this.#read("", { method: "GET", path: "/version" }, signal), signal);
    try {
      const answer = await withDeadline(
        this.#clock,
        "asking the Docker Engine for its version",
        NEGOTIATE_TIMEOUT_MS,
        own,
        ask,
      );
      const newest = parseApiVersion(answer.ApiVersion ?? "") ?? NO_API;
      if (isOlder(newest, OLDEST_API)) {
        const speaks = `the Docker Engine speaks API ${formatApiVersion(newest)}`;
        const text = `${speaks}, swarmd needs ${formatApiVersion(OLDEST_API)} (Engine 20.10) or newer`;
        throw new SwarmError("failed_precondition", text);
      }
      const oldest = parseApiVersion(answer.MinAPIVersion ?? "") ?? NO_API;
      const both = isOlder(newest, NEWEST_API) ? newest : NEWEST_API;
      const spoken = isOlder(both, oldest) ? oldest : both;
      const { Version: release = "", Arch: architecture } = answer;
      return { prefix: `/v${formatApiVersion(spoken)}`, release, architecture };
    } catch (error) {
      this.#version = null;
      throw error;
    }
  }

  async #read<T>(prefix: string, call: EngineCall, signal: AbortSignal): Promise<T> {
    const body = await text(await this.#request(prefix, call, signal));
    return (body === "" ? undefined : JSON.parse(body)) as T;
  }

  /** Resolves when a successful answer begins. */
  async #request(prefix: string, call: EngineCall, signal: AbortSignal): Promise<Readable> {
    const { method, path, query, body, archive } = call;
    const request = http.request({
      ...{ socketPath: this.socketPath, agent: this.#agent, method, signal },
      path: `${prefix}${path}${query === undefined ? "" : `?${new URLSearchParams(query)}`}`,
      headers: headersOf(call),
    });
    const answer = await new Promise<http.IncomingMessage>((resolve, reject) => {
      request.on("response", resolve).on("error", reject);
      archive?.on("error", error => request.destroy(error));
      if (archive === undefined) request.end(body && JSON.stringify(body));
      else archive.pipe(request);
    });
    const { statusCode = 0 } = answer;
    if (SUCCESS.has(statusCode)) return answer;
    throw refusalError(statusCode, await text(answer));
  }
}

function headersOf({ body, archive, registryAuth }: EngineCall): http.OutgoingHttpHeaders {
  return {
    ...(body && { "Content-Type": "application/json" }),
    ...(archive && { "Content-Type": "application/tar" }),
    ...(registryAuth && { "X-Registry-Auth": registryAuth }),
  };
}

function nameOf({ method, path }: EngineCall): string {
  return `${method} ${path} of the Docker Engine`;
}

/** The part of `GET /version` that is read. */
interface VersionAnswer {
  readonly ApiVersion?: string;
  readonly MinAPIVersion?: string;
  readonly Version?: string;
  readonly Arch?: string;
}

function isOlder(a: ApiVersion, b: ApiVersion): boolean {
  return compareApiVersions(a, b) < 0;
}
