import type { Readable, Writable } from "node:stream";
import { text } from "node:stream/consumers";
import Docker from "dockerode";
import { withSignal } from "../base/async.ts";
import type { Clock } from "../base/clock.ts";
import { startDeadline, withDeadline } from "../base/deadline.ts";
import { SwarmError } from "../base/errors.ts";
import { LinkedController } from "../base/linked-controller.ts";
import {
  type ApiVersion,
  compareApiVersions,
  formatApiVersion,
  parseApiVersion,
} from "../model/api/version.ts";
import { engineError, refusalError } from "./engine-error.ts";
import { readJsonLines } from "./json-lines.ts";
import { type EngineRequest, Modem } from "./modem.ts";

/**
 * The range of API versions that swarmd speaks: from that of Engine 20.10 to the newest one that has added
 * an option which tasks use.
 */
const OLDEST_API: ApiVersion = { major: 1, minor: 41 };
const NEWEST_API: ApiVersion = { major: 1, minor: 52 };
/** Stands for a version that the Engine does not report. It is older than all others. */
const NO_API: ApiVersion = { major: 0, minor: 0 };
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

/** Makes one request with dockerode. */
export type Ask = (docker: Docker) => Promise<unknown>;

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
 * dockerode on the Docker Engine's unix socket, for the worker. Its calls throw SwarmErrors:
 * `unavailable` if the Engine does not answer, else one with the Engine's text. The API's proxy
 * needs status and headers of answers instead, and has `EngineClient`.
 */
export class DockerEngine {
  readonly socketPath: string;
  readonly #clock: Clock;
  readonly #modem: Modem;
  #version: Promise<EngineVersion> | null = null;

  constructor(options: { readonly socketPath: string }, deps: { readonly clock: Clock }) {
    this.socketPath = options.socketPath;
    this.#clock = deps.clock;
    this.#modem = new Modem(options.socketPath);
  }

  /**
   * A client that uses the negotiated API version, and whose calls abort with the signal. They reject
   * with `deadline_exceeded` if the whole response has not arrived within `limitMs`. For streams, see
   * `stream`.
   */
  docker(signal: AbortSignal, limitMs = CALL_TIMEOUT_MS): Docker {
    return clientOf(request =>
      withDeadline(this.#clock, nameOf(request), limitMs, signal, inner =>
        this.#withVersion(inner, ({ prefix }) => this.#read(prefix, request, inner)),
      ),
    );
  }

  /**
   * Makes the request of `ask`, and returns the body of the response as a stream. The caller must read it
   * to its end or destroy it.
   *
   * @param limitMs - time-out for the status and headers. Absent: none, because the Engine may send them
   * only with the first content, such as the first line of a log.
   */
  stream(ask: Ask, signal: AbortSignal, limitMs = Number.POSITIVE_INFINITY): Promise<Readable> {
    return ask(clientOf(request => this.#open(request, signal, limitMs))) as Promise<Readable>;
  }

  async #open(call: EngineRequest, signal: AbortSignal, limitMs: number): Promise<Readable> {
    const never = new AbortController().signal;
    using deadline = startDeadline(this.#clock, nameOf(call), limitMs, never);
    // The deadline applies only until the response begins. The caller's signal must also abort the stream
    // later, so the two stay linked until it closes.
    const either = new LinkedController(signal, deadline.signal);
    try {
      const stream = await this.#withVersion(either.signal, ({ prefix }) =>
        this.#request(prefix, call, either.signal),
      );
      return stream.once("close", () => either.unlink());
    } catch (error) {
      either.unlink();
      throw error;
    }
  }

  /**
   * Returns the JSON messages of a long answer, such as events or the progress of a pull. Resolves
   * when the answer begins.
   */
  async messages(
    ask: Ask,
    signal: AbortSignal,
    limitMs?: number,
  ): Promise<AsyncGenerator<unknown, void>> {
    return this.#messagesOf(await this.stream(ask, signal, limitMs), signal);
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

  /** Makes the next call negotiate the API version again. */
  forgetVersion(): void {
    this.#version = null;
  }

  /** The processor architecture for which the Engine pulls images. */
  async architecture(signal: AbortSignal): Promise<string | undefined> {
    return (await this.#withVersion(signal, async version => version)).architecture;
  }

  /** The Engine's own version. */
  async release(signal: AbortSignal): Promise<string> {
    return (await this.#withVersion(signal, async version => version)).release;
  }

  /**
   * Runs a call with the negotiated version and converts its errors. Rejects as soon as the signal
   * aborts.
   */
  async #withVersion<T>(
    signal: AbortSignal,
    use: (version: EngineVersion) => Promise<T>,
  ): Promise<T> {
    this.#version ??= this.#negotiate();
    try {
      return await withSignal(this.#version.then(use), signal);
    } catch (error) {
      if (signal.aborted) throw signal.reason;
      const known = engineError(error, this.socketPath);
      // Negotiate again, because the Engine may come back with another version.
      if (known.code === "unavailable") this.#version = null;
      throw known;
    }
  }

  /**
   * Chooses the newest API version that both the Engine and swarmd support. If the Engine is too new for
   * all of swarmd's versions, it chooses the Engine's oldest one.
   */
  async #negotiate(): Promise<EngineVersion> {
    // All callers share the request, so no caller may abort it.
    const own = new AbortController().signal;
    const ask = (signal: AbortSignal): Promise<VersionAnswer> =>
      withSignal(clientOf(request => this.#read("", request, signal)).version(), signal);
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
        const speaks = `the Docker Engine supports API ${formatApiVersion(newest)}`;
        const text = `${speaks}, swarmd needs ${formatApiVersion(OLDEST_API)} (Engine 20.10) or newer`;
        throw new SwarmError("failed_precondition", text);
      }
      const oldest = parseApiVersion(answer.MinAPIVersion ?? "") ?? NO_API;
      const common = isOlder(newest, NEWEST_API) ? newest : NEWEST_API;
      const chosen = isOlder(common, oldest) ? oldest : common;
      const { Version: release = "", Arch: architecture } = answer;
      return { prefix: `/v${formatApiVersion(chosen)}`, release, architecture };
    } catch (error) {
      this.#version = null;
      throw error;
    }
  }

  /** The JSON of the answer; undefined if it has none. */
  async #read(prefix: string, request: EngineRequest, signal: AbortSignal): Promise<unknown> {
    const body = await text(await this.#request(prefix, request, signal));
    return body === "" ? undefined : JSON.parse(body);
  }

  /** Resolves when a successful answer begins. */
  async #request(prefix: string, request: EngineRequest, signal: AbortSignal): Promise<Readable> {
    const answer = await this.#modem.send(prefix, request, signal);
    const { statusCode = 0 } = answer;
    if (SUCCESS.has(statusCode)) return answer;
    throw refusalError(statusCode, await text(answer));
  }
}

/** A dockerode client that passes its requests to `answer` instead of a socket. */
function clientOf(answer: (request: EngineRequest) => Promise<unknown>): Docker {
  const dial = (request: EngineRequest, done: (error: unknown, value?: unknown) => void): void => {
    answer(request).then(value => done(null, value), done);
  };
  return new Docker({ modem: { dial } } as Docker.DockerOptions);
}

function nameOf({ method, path }: EngineRequest): string {
  return `${method} ${path.replace(/\?$/, "")} of the Docker Engine`;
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
