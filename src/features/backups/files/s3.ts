import { createHash } from "node:crypto";
import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import type { SecureContext } from "node:tls";
import aws4 from "aws4";
import { type Clock, sleep } from "../../../base/clock.ts";
import { withDeadline } from "../../../base/deadline.ts";
import { errorMessage, SwarmError } from "../../../base/errors.ts";
import { MIB, MS_PER_S } from "../../../base/units.ts";
import { type S3Place, s3PlaceOf, withoutKeys } from "../core/address.ts";
import { DEFAULT_REGION, elementOf, endpointOf, pageOf, regionIn } from "../core/s3.ts";
import { type BucketFiles, CONTENT } from "./files.ts";
import { systemRoots } from "./system-roots.ts";

const REQUEST_LIMIT_MS = 30 * MS_PER_S;
/** The backoffs before retries. Providers fail a few requests in normal operation. */
const RETRIES_MS = [250, 1_000, 3_000];
/** Enough for a page of 1,000 keys. */
const ANSWER_BYTES_MAX = 8 * MIB;
const MESSAGE_CHARS_MAX = 200;
const TOO_MANY_REQUESTS = 429;

interface Request {
  readonly method: "GET" | "PUT" | "DELETE";
  /** Empty: the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
}

interface Answer {
  readonly status: number;
  readonly body: string;
}

/**
 * Lists, writes and removes swarmd's own small files in an S3 bucket, next to restic's. It uses the same
 * endpoint and region as restic, so that both see the same bucket.
 */
export class S3Files implements BucketFiles {
  readonly #place: S3Place;
  readonly #credentials: Readonly<Record<string, string>>;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  #region: string | null;
  #roots: SecureContext | null = null;

  constructor(
    address: string,
    credentials: Readonly<Record<string, string>>,
    clock: Clock,
    signal: AbortSignal,
  ) {
    this.#place = s3PlaceOf(address);
    this.#credentials = credentials;
    this.#clock = clock;
    this.#signal = signal;
    this.#region = credentials["AWS_DEFAULT_REGION"] ?? regionIn(this.#place.host);
  }

  async list(dir: string): Promise<readonly string[]> {
    const prefix = `${this.#place.prefix}${dir}/`;
    const names: string[] = [];
    let token: string | null = null;
    do {
      const more: Request["query"] = token === null ? {} : { "continuation-token": token };
      const query = { "list-type": "2", prefix, delimiter: "/", ...more };
      const answer = await this.#ask({ method: "GET", key: "", query });
      const page = answer.status === 200 ? pageOf(answer.body, prefix) : null;
      // A server that returns the same token again would make this loop forever.
      if (page === null || (token !== null && page.next === token))
        throw this.#failure("list the bucket", answer);
      names.push(...page.names);
      token = page.next;
    } while (token !== null);
    return names;
  }

  async put(paths: readonly string[]): Promise<void> {
    for (const path of paths) await this.#change("PUT", path);
  }

  async remove(paths: readonly string[]): Promise<void> {
    for (const path of paths) await this.#change("DELETE", path);
  }

  async #change(method: "PUT" | "DELETE", path: string): Promise<void> {
    const answer = await this.#ask({ method, key: this.#place.prefix + path });
    // Some providers answer NoSuchKey if an earlier attempt has removed the file.
    const isGone = method === "DELETE" && elementOf(answer.body, "Code") === "NoSuchKey";
    if (answer.status < 300 || isGone) return;
    throw this.#failure(`${method === "PUT" ? "write" : "remove"} ${path}`, answer);
  }

  async #ask(request: Request): Promise<Answer> {
    this.#region ??= await this.#findRegion();
    return this.#sendWithRetries(request, this.#region);
  }

  /** Asks for the bucket's region. If the credentials do not allow that, the default is the best guess. */
  async #findRegion(): Promise<string> {
    const request = { method: "GET", key: "", query: { location: "" } } as const;
    const { body } = await this.#sendWithRetries(request, DEFAULT_REGION);
    const region = elementOf(body, "LocationConstraint") || elementOf(body, "Region");
    if (region === "EU") return "eu-west-1"; // Amazon's old name of that region.
    return /^[\w-]+$/.test(region) ? region : DEFAULT_REGION;
  }

  /** Sends a request, and retries after network errors, 429 and 5xx. All requests are safe to repeat. */
  async #sendWithRetries(request: Request, region: string): Promise<Answer> {
    for (let attempt = 0; ; attempt += 1) {
      // Undefined in the last attempt.
      const waitMs = RETRIES_MS[attempt];
      try {
        const answer = await withDeadline(
          this.#clock,
          "the request",
          REQUEST_LIMIT_MS,
          this.#signal,
          signal => this.#send(request, region, signal),
        );
        const isFinal = answer.status < 500 && answer.status !== TOO_MANY_REQUESTS;
        if (isFinal || waitMs === undefined) return answer;
      } catch (error) {
        this.#signal.throwIfAborted();
        const text = `cannot reach ${this.#place.host}: ${errorMessage(error)}`;
        if (waitMs === undefined) throw new SwarmError("failed_precondition", text);
      }
      await sleep(this.#clock, waitMs, this.#signal);
    }
  }

  async #send(
    { method, key, query = {} }: Request,
    region: string,
    signal: AbortSignal,
  ): Promise<Answer> {
    const { isSecure } = this.#place;
    const { host, root } = endpointOf(this.#place, region);
    const search = Object.entries(query).map(pair => pair.map(encodeURIComponent).join("="));
    const path = root + key.split("/").map(encodeURIComponent).join("/");
    const body = method === "PUT" ? CONTENT : "";
    // Buckets with object lock demand this checksum.
    const md5 = createHash("md5").update(body).digest("base64");
    const content = body !== "" && { "Content-MD5": md5, "Content-Type": "text/plain" };
    const date = new Date(this.#clock.nowMs()).toISOString().replace(/[-:]|\.\d+/g, "");
    const signed = aws4.sign(
      {
        service: "s3",
        region,
        host,
        method,
        path: search.length === 0 ? path : `${path}?${search.join("&")}`,
        body,
        headers: { "X-Amz-Date": date, ...content },
      },
      {
        accessKeyId: this.#credentials["AWS_ACCESS_KEY_ID"] ?? "",
        secretAccessKey: this.#credentials["AWS_SECRET_ACCESS_KEY"] ?? "",
        sessionToken: this.#credentials["AWS_SESSION_TOKEN"] ?? "",
      },
    );
    const url = `${isSecure ? "https" : "http"}://${host}${signed.path}`;
    if (isSecure) this.#roots ??= await systemRoots();
    const trust = this.#roots && { secureContext: this.#roots };
    const options = { method, headers: signed.headers, signal, agent: false, ...trust };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      (isSecure ? httpsRequest : httpRequest)(url, options, resolve).on("error", reject).end(body);
    });
    return answerOf(response);
  }

  #failure(what: string, { status, body }: Answer): SwarmError {
    const code = elementOf(body, "Code");
    // If the host name begins with the bucket's name, the server takes that name in the path for the key of
    // an object, and answers with that object or with NoSuchKey.
    const isMisread = what === "list the bucket" && (status === 200 || code === "NoSuchKey");
    const reason = isMisread
      ? "the answer is not a list. If the host name begins with the bucket's name, remove it there"
      : [status, code, elementOf(body, "Message").slice(0, MESSAGE_CHARS_MAX)].join(" ").trim();
    const text = `cannot ${what}: ${reason}`;
    const kind = code === "NoSuchBucket" ? "not_found" : "failed_precondition";
    return new SwarmError(kind, withoutKeys(text, this.#credentials));
  }
}

async function answerOf(response: IncomingMessage): Promise<Answer> {
  let body = "";
  for await (const chunk of response.setEncoding("utf8")) {
    body += chunk;
    if (body.length > ANSWER_BYTES_MAX) throw new Error("its answer is too long");
  }
  return { status: response.statusCode ?? 0, body };
}
