import http from "node:http";
import type { Clock } from "../base/clock.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import { readLines } from "../base/lines.ts";
import { readBytes } from "../base/read-bytes.ts";
import {
  type ApiVersion,
  compareApiVersions,
  FALLBACK_API_VERSION,
  formatApiVersion,
  MIN_API_VERSION,
  parseApiVersion,
} from "../model/api/version.ts";
import { MAX_LINE_CHARS } from "./json-lines.ts";

/** The answer to a ping is used for this time. */
const PING_TTL_MS = 5_000;
/** The same for `/version`, because the Engine starts programs to answer it. */
const VERSION_TTL_MS = 60_000;
const PING_TIMEOUT_MS = 2_000;
const REQUEST_TIMEOUT_MS = 60_000;
/** Limit of an answer that is read into memory, such as `/info` or a list of networks. */
const MAX_ANSWER_BYTES = 64 * 1024 * 1024;

/** The versions and the platform of the Engine. */
export interface EngineIdentity {
  readonly apiVersion: ApiVersion;
  /** The oldest version that both the Engine and swarmd support. */
  readonly minApiVersion: ApiVersion;
  readonly builderVersion: string;
  readonly experimental: string;
  readonly osType: string;
}

/** The Engine's oldest API version, cached. It depends on the Engine's release and settings. */
interface Minimum {
  /** The `Server` header of the Engine that was asked. */
  readonly server: string;
  readonly version: ApiVersion;
  readonly untilMs: number;
}

const UNKNOWN_ENGINE: EngineIdentity = {
  apiVersion: FALLBACK_API_VERSION,
  minApiVersion: MIN_API_VERSION,
  builderVersion: "",
  experimental: "false",
  osType: "linux",
};

export interface EngineAnswer {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
}

/**
 * The API proxy's client of the local Engine, for responses that it does not simply forward. It returns
 * them as any client would get them: with status and headers, in any version of the API, and over the
 * proxy's connections.
 *
 * The worker uses `DockerEngine` instead, which speaks only the versions that swarmd knows, opens a
 * connection for each request, and throws an error for each refusal.
 */
export class EngineClient {
  readonly #socketPath: string;
  readonly #clock: Clock;
  readonly #agent: http.Agent;
  #identity = UNKNOWN_ENGINE;
  #identityUntilMs = 0;
  #minimum: Minimum | null = null;
  /** The running request for the identity, which all callers share. */
  #asking: Promise<EngineIdentity> | null = null;

  constructor(options: { readonly socketPath: string; readonly agent: http.Agent }, clock: Clock) {
    this.#socketPath = options.socketPath;
    this.#agent = options.agent;
    this.#clock = clock;
  }

  /** The Engine's identity, cached for a few seconds. While the Engine is down, the last one is returned. */
  async identity(): Promise<EngineIdentity> {
    if (this.#clock.monoMs() < this.#identityUntilMs) return this.#identity;
    this.#asking ??= this.#ask().finally(() => {
      this.#asking = null;
    });
    return this.#asking;
  }

  async #ask(): Promise<EngineIdentity> {
    try {
      const { headers } = await this.request("GET", "/_ping", { timeoutMs: PING_TIMEOUT_MS });
      const header = (name: string): string => String(headers[name] ?? "");
      // The `Server` header names the Engine's release. If it has changed, the Engine was upgraded, and its
      // oldest API version is read again.
      const server = header("server");
      const nowMs = this.#clock.monoMs();
      if (this.#minimum?.server !== server || nowMs >= this.#minimum.untilMs) {
        const version = await this.#askMinimum();
        this.#minimum = { server, version, untilMs: nowMs + VERSION_TTL_MS };
      }
      this.#identity = {
        apiVersion: parseApiVersion(header("api-version")) ?? FALLBACK_API_VERSION,
        minApiVersion: this.#minimum.version,
        builderVersion: header("builder-version"),
        experimental: header("docker-experimental") || "false",
        osType: header("ostype") || "linux",
      };
    } catch {
      // While the Engine is down or starts, its clients get the last known answer.
      this.#minimum = null;
    }
    this.#identityUntilMs = this.#clock.monoMs() + PING_TTL_MS;
    return this.#identity;
  }

  async #askMinimum(): Promise<ApiVersion> {
    const options = { timeoutMs: PING_TIMEOUT_MS };
    const { status, body } = await this.request("GET", "/version", options);
    if (status !== 200) return MIN_API_VERSION;
    const { MinAPIVersion } = JSON.parse(body.toString("utf8")) as { MinAPIVersion?: unknown };
    const min = parseApiVersion(String(MinAPIVersion)) ?? MIN_API_VERSION;
    return compareApiVersions(min, MIN_API_VERSION) > 0 ? min : MIN_API_VERSION;
  }

  /** Whether the Engine answers within two seconds. */
  async answers(): Promise<boolean> {
    try {
      const { status } = await this.request("GET", "/_ping", { timeoutMs: PING_TIMEOUT_MS });
      return status === 200;
    } catch {
      // Any error means that the Engine does not answer.
      return false;
    }
  }

  /** The path with the newest version that the Engine supports. */
  async versioned(path: string): Promise<string> {
    return `/v${formatApiVersion((await this.identity()).apiVersion)}${path}`;
  }

  /**
   * Reads an endless answer of JSON lines, such as `/events`. Resolves when the Engine ends it or
   * the signal aborts.
   */
  async lines(
    path: string,
    signal: AbortSignal,
    onLine: (line: string) => Promise<void>,
  ): Promise<void> {
    const response = await this.#open(path, signal);
    try {
      for await (const line of readLines(response, MAX_LINE_CHARS)) await onLine(line);
    } catch (error) {
      if (!signal.aborted) throw engineDown(this.#socketPath, error);
    }
  }

  #open(path: string, signal: AbortSignal): Promise<http.IncomingMessage> {
    return new Promise((resolve, reject) => {
      const request = http.request({
        socketPath: this.#socketPath,
        agent: this.#agent,
        path,
        headers: { Host: "docker" },
        signal,
      });
      request.on("error", error => reject(engineDown(this.#socketPath, error)));
      request.on("response", response => {
        if (response.statusCode === 200) resolve(response);
        else reject(engineDown(this.#socketPath, new Error(`status ${response.statusCode}`)));
      });
      request.end();
    });
  }

  /** Rejects with `unavailable` when the Engine does not answer. */
  async request(method: string, path: string, options: RequestOptions = {}): Promise<EngineAnswer> {
    const via = { socketPath: this.#socketPath, agent: this.#agent };
    try {
      return await askEngine(via, method, path, options);
    } catch (error) {
      throw engineDown(this.#socketPath, error);
    }
  }
}

export interface RequestOptions {
  readonly headers?: http.OutgoingHttpHeaders;
  readonly body?: Buffer;
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
}

/** How to reach an Engine: a socket on this host, or an existing connection. */
export type EngineVia = Pick<http.RequestOptions, "agent" | "createConnection" | "socketPath">;

export function askEngine(
  via: EngineVia,
  method: string,
  path: string,
  options: RequestOptions,
): Promise<EngineAnswer> {
  return new Promise((resolve, reject) => {
    const request = http.request({
      ...via,
      method,
      path,
      headers: { Host: "docker", ...options.headers },
      timeout: options.timeoutMs ?? REQUEST_TIMEOUT_MS,
      ...(options.signal === undefined ? {} : { signal: options.signal }),
    });
    request.on("error", reject);
    request.on("timeout", () => request.destroy(new Error("no answer in time")));
    request.on("response", response => {
      readBytes(response, MAX_ANSWER_BYTES, () => new Error("the response is too large")).then(
        body => resolve({ status: response.statusCode ?? 0, headers: response.headers, body }),
        reject,
      );
    });
    request.end(options.body);
  });
}

/** The error of a request that needs the Engine while the Engine is down. */
export function engineDown(socketPath: string, cause: unknown): SwarmError {
  const text =
    `Cannot connect to the Docker Engine at unix://${socketPath} (${errorMessage(cause)}). ` +
    "Is the Engine running on this host? Cluster commands work without it.";
  return new SwarmError("unavailable", text, {}, cause);
}
