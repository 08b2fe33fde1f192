import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

export const REQUEST_KINDS = ["LIST", "HEAD", "GET", "PUT", "DELETE"] as const;
export const FAULTS = ["403", "404", "429", "500", "time-out", "lost reply"] as const;

export interface Trouble {
  readonly kind: (typeof REQUEST_KINDS)[number];
  readonly fault: (typeof FAULTS)[number];
  /** Called for each request that fails, with the number of times that the same one has failed. */
  readonly onHit: (times: number) => void;
}

const CODES = { 403: "AccessDenied", 404: "NoSuchKey", 429: "SlowDown", 500: "InternalError" };

/**
 * Stands in front of a real S3 server, and fails one kind of request below one top directory of the
 * bucket. A refusal and a time-out last. The other faults pass: each request fails once.
 */
export class FaultyS3 {
  readonly #server = createServer((incoming, response) => this.#serve(incoming, response));
  readonly #target: URL;
  readonly #troubles = new Map<string, Trouble & { readonly hits: Map<string, number> }>();

  /** The bytes that the bucket can still take. Larger files are refused. */
  room = (): number => Number.POSITIVE_INFINITY;

  private constructor(address: string) {
    this.#target = new URL(address.slice("s3:".length));
  }

  static async start(address: string, listenAddr = "127.0.0.1"): Promise<FaultyS3> {
    const proxy = new FaultyS3(address);
    await once(proxy.#server.listen(0, listenAddr), "listening");
    return proxy;
  }

  get address(): string {
    const { address, port } = this.#server.address() as AddressInfo;
    return `s3:http://${address}:${port}${this.#target.pathname}`;
  }

  async during<T>(dir: string, trouble: Trouble, work: () => Promise<T>): Promise<T> {
    this.#troubles.set(dir, { ...trouble, hits: new Map() });
    return work().finally(() => this.#troubles.delete(dir));
  }

  /** Ends the requests that a time-out has left open, and all others. */
  hangUp(): void {
    this.#server.closeAllConnections();
  }

  stop(): void {
    this.#server.close().closeAllConnections();
  }

  #faultOf({ url = "", method = "", headers }: IncomingMessage): Trouble["fault"] | null {
    if (method === "PUT" && Number(headers["content-length"]) > this.room()) return "403";
    const { pathname, searchParams } = new URL(url, "http://s3");
    const prefix = searchParams.get("prefix");
    const [dir = ""] = (prefix ?? pathname.slice(this.#target.pathname.length + 1)).split("/");
    const trouble = this.#troubles.get(dir);
    if (trouble?.kind !== (prefix === null ? method : "LIST")) return null;
    const times = (trouble.hits.get(url) ?? 0) + 1;
    if (times > 1 && !["403", "404", "time-out"].includes(trouble.fault)) return null;
    trouble.hits.set(url, times);
    trouble.onHit(times);
    return trouble.fault;
  }

  #serve(incoming: IncomingMessage, response: ServerResponse): void {
    const fault = this.#faultOf(incoming);
    const { url: path = "", method, headers } = incoming;
    if (fault === "time-out") return;
    if (fault !== null && fault !== "lost reply") {
      const code = fault === "404" && path.includes("prefix=") ? "NoSuchBucket" : CODES[fault];
      const body = `<Error><Code>${code}</Code><Message>a fault of the test</Message></Error>`;
      incoming.resume().on("end", () => response.writeHead(Number(fault)).end(body));
      return;
    }
    const { hostname, port } = this.#target;
    const passed = request({ hostname, port, path, method, headers }, answer => {
      if (fault === null) answer.pipe(response.writeHead(answer.statusCode ?? 0, answer.headers));
      else answer.resume().on("end", () => response.destroy());
    });
    incoming.on("error", () => passed.destroy()).pipe(passed);
    passed.on("error", () => response.destroy());
  }
}
