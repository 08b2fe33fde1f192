import type { RequestOptions } from "node:https";
import { rootCertificates } from "node:tls";
import type { Clock } from "../../../base/clock.ts";
import { errnoOf, isSwarmError, SwarmError } from "../../../base/errors.ts";
import { MS_PER_S } from "../../../base/units.ts";
import { PRODUCT_VERSION } from "../../../base/version.ts";
import { type Directory, problemText, problemType, readDirectory } from "../core/acme-messages.ts";
import { AccountKey } from "./account.ts";
import { type Answer, exchange } from "./exchange.ts";

/**
 * How often a request is tried. Each needs a *nonce*, a value from the authority that is valid once, and
 * authorities refuse one now and then.
 */
const NONCE_TRIES = 6;
const TOO_MANY_REQUESTS = 429;

export interface AcmeOptions {
  /** URL of the directory. */
  readonly authority: string;
  /** Root certificates for the connection. Empty: the host's, and the public ones. */
  readonly rootPem: string;
  readonly keyPem: string;
  /** URL of the account; empty before it exists. */
  readonly account: string;
}

export interface AcmeDeps {
  readonly clock: Clock;
  /** Default: the root certificates that come with Node.js. */
  readonly publicRoots?: readonly string[];
}

export interface AcmeAnswer {
  readonly text: string;
  /** Null if the text is not JSON. */
  readonly json: unknown;
  /** The URL of what the request has created; null if there is none. */
  readonly location: string | null;
  /** The authority wants no further request within this time; 0 if it names none. */
  readonly retryAfterMs: number;
}

/**
 * Signed requests to an authority (RFC 8555 section 6). A refusal has the code `failed_precondition`,
 * or `unavailable` if the same request may succeed later. Its details are `type` and `retryAfterMs`.
 */
export class AcmeSession {
  readonly key: AccountKey;
  /** URL of the account; null before it exists. */
  account: string | null;
  readonly #authority: string;
  readonly #deps: AcmeDeps;
  /** The trusted root certificates. Null: the host's default roots. */
  #roots: readonly string[] | null;
  #directory: Directory | null = null;
  /** The nonce that came with the last response, for the next request. */
  #nonce: string | null = null;

  constructor({ authority, rootPem, keyPem, account }: AcmeOptions, deps: AcmeDeps) {
    this.key = new AccountKey(keyPem);
    this.account = account || null;
    this.#authority = authority;
    this.#roots = rootPem === "" ? null : [rootPem];
    this.#deps = deps;
  }

  /** The authority's *directory*, which lists the URLs of its operations. It is fetched once. */
  async directory(signal: AbortSignal): Promise<Directory> {
    this.#directory ??= readDirectory((await this.get(this.#authority, signal)).json);
    if (this.#directory !== null) return this.#directory;
    throw new SwarmError("unavailable", `${this.#authority} is not an ACME directory`);
  }

  async get(url: string, signal: AbortSignal): Promise<AcmeAnswer> {
    return this.#read(url, await this.#send(url, { method: "GET", signal }));
  }

  /** Sends a signed request. With a null payload it only reads (POST-as-GET, RFC 8555 section 6.3). */
  async post(url: string, payload: object | null, signal: AbortSignal): Promise<AcmeAnswer> {
    const headers = { "Content-Type": "application/jose+json" };
    for (let left = NONCE_TRIES; ; left -= 1) {
      const body = this.key.signRequest(url, await this.#takeNonce(signal), this.account, payload);
      const answer = await this.#send(url, { method: "POST", headers, signal }, body);
      this.#nonce = nonceOf(answer);
      try {
        return this.#read(url, answer);
      } catch (error) {
        if (left === 1 || !isProblem(error, "badNonce")) throw error;
      }
    }
  }

  async #takeNonce(signal: AbortSignal): Promise<string> {
    const kept = this.#nonce;
    this.#nonce = null;
    if (kept !== null) return kept;
    const { newNonce } = await this.directory(signal);
    const answer = await this.#send(newNonce, { method: "HEAD", signal });
    const nonce = nonceOf(answer);
    if (nonce === null) throw refusalIn(answer, this.#retryAfterMs(answer));
    return nonce;
  }

  async #send(url: string, options: RequestOptions, body = ""): Promise<Answer> {
    const headers = { ...options.headers, "User-Agent": `swarmd/${PRODUCT_VERSION}` };
    const roots = this.#roots;
    try {
      return await exchange(url, { ...options, headers, ...(roots && { ca: [...roots] }) }, body);
    } catch (error) {
      if (!lacksRoot(error)) throw error;
      if (roots !== null) throw unknownRoot(url);
      // Retries with the bundled roots: the host may have none, or keep them where OpenSSL does not look.
      this.#roots = this.#deps.publicRoots ?? rootCertificates;
      return this.#send(url, options, body);
    }
  }

  #read(url: string, answer: Answer): AcmeAnswer {
    const { status, text, headers } = answer;
    const retryAfterMs = this.#retryAfterMs(answer);
    if (status >= 300) throw refusalIn(answer, retryAfterMs);
    const location = headers.location === undefined ? null : new URL(headers.location, url).href;
    return { text, json: parse(text), location, retryAfterMs };
  }

  /** Parses Retry-After, which is a number of seconds or a date. */
  #retryAfterMs({ headers }: Answer): number {
    const value = headers["retry-after"] ?? "0";
    if (/^\d+$/.test(value)) return Number(value) * MS_PER_S;
    return Math.max(0, Date.parse(value) - this.#deps.clock.nowMs()) || 0;
  }
}

/** Whether the authority has answered with this kind of problem (RFC 8555 section 6.7). */
export function isProblem(error: unknown, kind: string): boolean {
  return isSwarmError(error) && error.details["type"] === `urn:ietf:params:acme:error:${kind}`;
}

/** Whether a connection has failed because the server's certificate leads to no known root. */
function lacksRoot(error: unknown): boolean {
  return /SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/.test(errnoOf(error));
}

/** Replaces the TLS error of Node.js, whose advice names flags that swarmd does not have. */
function unknownRoot(url: string): SwarmError {
  return new SwarmError(
    "unavailable",
    `the certificate of ${new URL(url).host} is signed by an unknown root: ` +
      "name the root with `swarmd edge on --ca-root FILE`",
  );
}

export function refusalText(reason: string): string {
  return `the certificate authority refuses: ${reason}`;
}

/**
 * The error for a failed response. One without a problem document is temporary, because it comes from
 * something other than the authority, such as a proxy.
 */
function refusalIn({ status, text }: Answer, retryAfterMs: number): SwarmError {
  const problem = parse(text);
  const type = problemType(problem);
  const isFinal = type !== "" && status !== TOO_MANY_REQUESTS && status < 500;
  const message = refusalText(problemText(problem) || `status ${status}`);
  const code = isFinal ? "failed_precondition" : "unavailable";
  return new SwarmError(code, message, { retryAfterMs, type, status });
}

function nonceOf({ headers }: Answer): string | null {
  return String(headers["replay-nonce"] ?? "") || null;
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    // Callers treat null like an object without fields.
    return null;
  }
}
