import { createSocket } from "node:dgram";
import { connect, isIP } from "node:net";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { isFailure } from "../core/dns-message.ts";
import type { HostResolver } from "./host-resolver.ts";

/**
 * The time for all servers together. It is below the 4 s for which the Engine's resolver waits for swarmd.
 */
const ASK_TIMEOUT_MS = 3_600;
const MAX_SERVERS = 3;
/** The limit of queries in progress for one list of servers. Further ones fail at once. */
export const MAX_IN_FLIGHT = 1_024;
const DNS_PORT = 53;
const LENGTH_BYTES = 2;
/** At most one warning in this time. */
const WARNING_INTERVAL_MS = 60_000;

type Transport = "udp" | "tcp";

export interface UpstreamDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly host: Pick<HostResolver, "nameservers">;
}

/** Forwards queries to the DNS servers of the host or of a container. */
export class Upstream {
  readonly #port: number;
  readonly #deps: UpstreamDeps;
  /** Queries in progress for each list of servers, so that silent servers cannot block other lists. */
  readonly #inFlight = new Map<string, number>();
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: { readonly port?: number }, deps: UpstreamDeps) {
    this.#port = options.port ?? DNS_PORT;
    this.#deps = deps;
  }

  /**
   * Returns the first useful answer unchanged, else the last failure that a server reported; null if
   * none of `servers` answered. "host" stands for the host's servers.
   */
  async ask(
    message: Uint8Array,
    transport: Transport,
    servers: readonly string[],
  ): Promise<Uint8Array | null> {
    if (servers.length === 0) return null;
    const key = servers.join();
    const inFlight = this.#inFlight.get(key) ?? 0;
    if (inFlight >= MAX_IN_FLIGHT) {
      this.#warn(`${MAX_IN_FLIGHT} queries wait for an answer, so further ones are refused`);
      return null;
    }
    this.#inFlight.set(key, inFlight + 1);
    try {
      const all = await this.#addressesOf(servers);
      const answer = await this.#askInTurn(message, transport, all.slice(0, MAX_SERVERS));
      if (answer === null) this.#warn(`no answer from the DNS servers ${all.join(", ")}`);
      return answer;
    } finally {
      const left = (this.#inFlight.get(key) ?? 1) - 1;
      if (left > 0) this.#inFlight.set(key, left);
      else this.#inFlight.delete(key);
    }
  }

  async #addressesOf(servers: readonly string[]): Promise<readonly string[]> {
    if (!servers.includes(HOST_SERVERS)) return servers;
    return this.#deps.host.nameservers();
  }

  async #askInTurn(
    message: Uint8Array,
    transport: Transport,
    servers: readonly string[],
  ): Promise<Uint8Array | null> {
    const { clock } = this.#deps;
    const untilMs = clock.monoMs() + ASK_TIMEOUT_MS;
    let failure: Uint8Array | null = null;
    for (const [i, server] of servers.entries()) {
      // Each server gets an equal share of the time that is left.
      const timeoutMs = Math.max(0, untilMs - clock.monoMs()) / (servers.length - i);
      const answer =
        transport === "udp"
          ? await this.#byDatagram(message, server, timeoutMs)
          : await this.#byStream(message, server, timeoutMs);
      if (answer === null) continue;
      if (!isFailure(answer)) return answer;
      failure = answer;
    }
    return failure;
  }

  #warn(reason: string): void {
    const nowMs = this.#deps.clock.monoMs();
    if (nowMs - this.#warnedAtMs < WARNING_INTERVAL_MS) return;
    this.#warnedAtMs = nowMs;
    this.#deps.logger.warn("containers cannot resolve names outside the cluster", { reason });
  }

  #byDatagram(message: Uint8Array, server: string, timeoutMs: number): Promise<Uint8Array | null> {
    return new Promise(resolve => {
      const socket = createSocket(isIP(server) === 6 ? "udp6" : "udp4");
      let over = false;
      const done = (answer: Uint8Array | null): void => {
        if (over) return;
        over = true;
        timer.cancel();
        socket.close();
        resolve(answer);
      };
      const timer = this.#deps.clock.setTimer("dns", timeoutMs, () => done(null));
      socket.on("error", () => done(null));
      socket.on("message", answer => {
        // The first two bytes of a DNS message are its id.
        const hasSameId = answer[0] === message[0] && answer[1] === message[1];
        if (hasSameId) done(answer);
      });
      // A connected socket receives only from this server, and reports a closed port at once.
      socket.on("connect", () => socket.send(message));
      socket.connect(this.#port, server);
    });
  }

  #byStream(message: Uint8Array, server: string, timeoutMs: number): Promise<Uint8Array | null> {
    return new Promise(resolve => {
      const socket = connect(this.#port, server);
      let gathered = Buffer.alloc(0);
      const done = (answer: Uint8Array | null): void => {
        timer.cancel();
        socket.destroy();
        resolve(answer);
      };
      const timer = this.#deps.clock.setTimer("dns", timeoutMs, () => done(null));
      socket.on("error", () => done(null));
      socket.on("close", () => done(null));
      socket.on("data", (chunk: Buffer) => {
        gathered = Buffer.concat([gathered, chunk]);
        if (gathered.length < LENGTH_BYTES) return;
        const end = LENGTH_BYTES + gathered.readUInt16BE(0);
        if (gathered.length >= end) done(gathered.subarray(LENGTH_BYTES, end));
      });
      const length = Buffer.alloc(LENGTH_BYTES);
      length.writeUInt16BE(message.length);
      socket.write(Buffer.concat([length, message]));
    });
  }
}

/** In a list of DNS servers: stands for those of the host. */
export const HOST_SERVERS = "host";
