import type { RemoteInfo, Socket as UdpSocket } from "node:dgram";
import type { Socket, Server as TcpServer } from "node:net";
import { type Clock, sleep } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import {
  type Answer,
  encodeAnswer,
  parseQuery,
  type Query,
  RCODE,
  reverseAddress,
  TYPE,
} from "../core/dns-message.ts";
import type { Upstream } from "./dns-upstream.ts";
import type { EngineNames } from "./engine-names.ts";

/** An idle TCP connection is closed after this time. */
const TCP_IDLE_MS = 10_000;
/** `drain` waits for the open queries in these steps, for a second at most. */
const DRAIN = { stepMs: 20, steps: 50 } as const;
const MAX_TCP_CLIENTS = 256;
const LENGTH_BYTES = 2;
/**
 * Addresses of overlay networks themselves, and link-local ones. No other server knows their names.
 */
const LOCAL_PREFIXES = ["169.254.", "fe80:", "fd53:7761:726d:"];

/** Sockets of a network's DNS server, opened in that network's namespace. */
export interface DnsSockets {
  readonly udp: UdpSocket;
  readonly tcp: TcpServer;
}

/** Passes a query on to the DNS servers outside. Null if none answers. */
export type AskOutside = () => Promise<Uint8Array | null>;

/** The container that asks. */
export interface Asker {
  /** The answer from its networks; null if the name does not belong to the cluster. */
  answer(query: Query): Answer | null;
  /**
   * The path of the task's network namespace, in which the Engine's resolver can be asked. A task's programs
   * ask swarmd first. Null for a standalone container, which has asked the Engine before swarmd.
   */
  readonly sandbox: string | null;
  /** DNS servers for other names; empty if the container has internal networks only. */
  readonly nameservers: readonly string[];
  /** Set for a task of a fork. It decides whether those servers are asked, and returns their answer. */
  readonly seal?: (query: Query, ask: AskOutside) => Promise<Uint8Array | null>;
}

export interface DnsServerDeps {
  readonly upstream: Upstream;
  readonly engine: Pick<EngineNames, "ask" | "isReturned">;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly askerOf: (addr: string) => Asker;
}

/**
 * The DNS server of one network. It answers the cluster's names itself, for all networks of the container.
 * For other names it asks the Engine (engine-names.ts), and then the DNS servers outside
 * (dns-upstream.ts).
 */
export class DnsServer {
  readonly #sockets: DnsSockets;
  readonly #deps: DnsServerDeps;
  readonly #clients = new Set<Socket>();
  #openDatagrams = 0;

  constructor(sockets: DnsSockets, deps: DnsServerDeps) {
    this.#sockets = sockets;
    this.#deps = deps;
    sockets.udp.on("message", (message, from) => void this.#onDatagram(message, from));
    sockets.udp.on("error", error => this.#failed(error));
    sockets.tcp.maxConnections = MAX_TCP_CLIENTS;
    sockets.tcp.on("connection", client => this.#onClient(client));
    sockets.tcp.on("error", error => this.#failed(error));
  }

  close(): void {
    this.#sockets.udp.close();
    this.#sockets.tcp.close();
    for (const client of this.#clients) client.destroy();
  }

  /**
   * Closes the server once its open queries are answered. It is used when another process takes over the same
   * address, and that process gets the new queries.
   */
  async drain(): Promise<void> {
    this.#sockets.tcp.close();
    for (let step = 0; step < DRAIN.steps; step += 1) {
      // Sleep first, because the kernel may still have queued queries for this socket.
      await sleep(this.#deps.clock, DRAIN.stepMs);
      if (this.#openDatagrams + this.#clients.size === 0) break;
    }
    this.close();
  }

  #failed(error: unknown): void {
    this.#deps.logger.warn("the name server of a network failed", { error: errorMessage(error) });
  }

  async #onDatagram(message: Uint8Array, from: RemoteInfo): Promise<void> {
    this.#openDatagrams += 1;
    try {
      const query = parseQuery(message);
      if (query === null) return;
      const reply = await this.#reply(query, message, from.address, "udp");
      this.#sockets.udp.send(reply, from.port, from.address);
    } catch (error) {
      this.#failed(error);
    } finally {
      this.#openDatagrams -= 1;
    }
  }

  async #reply(
    query: Query,
    message: Uint8Array,
    from: string,
    transport: "udp" | "tcp",
  ): Promise<Uint8Array> {
    const maxBytes = transport === "udp" ? query.maxUdpBytes : undefined;
    const asker = this.#deps.askerOf(from);
    const own = asker.answer(query);
    if (own !== null) return encodeAnswer(query, own, maxBytes);
    if (isLocalReverse(query)) return encodeFailure(query, RCODE.nxDomain);
    const { engine, upstream, logger } = this.#deps;
    // This query is swarmd's own: it has asked the Engine below, and the Engine, which does not know the
    // name, has forwarded it here. Refusing it ends the loop. The original query then goes upstream.
    if (engine.isReturned(query)) return encodeFailure(query, RCODE.refused);
    if (asker.sandbox !== null) {
      try {
        const known = await engine.ask(query, message, asker.sandbox);
        if (known !== null) return known;
      } catch (error) {
        // REFUSED makes the client try the next server in its resolv.conf, which is the Engine.
        logger.debug("the Engine was not asked for a name", { error: errorMessage(error) });
        return encodeFailure(query, RCODE.refused);
      }
    }
    const ask: AskOutside = () => upstream.ask(message, transport, asker.nameservers);
    const forwarded = await (asker.seal === undefined ? ask() : asker.seal(query, ask));
    return forwarded ?? encodeFailure(query, RCODE.servFail);
  }

  #onClient(client: Socket): void {
    this.#clients.add(client);
    // Over TCP, each DNS message is preceded by its length.
    let gathered = Buffer.alloc(0);
    client.setTimeout(TCP_IDLE_MS, () => client.destroy());
    client.on("close", () => this.#clients.delete(client));
    client.on("error", () => client.destroy());
    client.on("data", (chunk: Buffer) => {
      gathered = Buffer.concat([gathered, chunk]);
      while (gathered.length >= LENGTH_BYTES) {
        const end = LENGTH_BYTES + gathered.readUInt16BE(0);
        if (gathered.length < end) return;
        void this.#answerClient(client, gathered.subarray(LENGTH_BYTES, end));
        gathered = gathered.subarray(end);
      }
    });
  }

  async #answerClient(client: Socket, message: Uint8Array): Promise<void> {
    try {
      const query = parseQuery(message);
      if (query === null) return void client.destroy();
      const reply = await this.#reply(query, message, client.remoteAddress ?? "", "tcp");
      const length = Buffer.alloc(LENGTH_BYTES);
      length.writeUInt16BE(reply.length);
      client.write(Buffer.concat([length, reply]));
    } catch (error) {
      this.#failed(error);
    }
  }
}

function encodeFailure(query: Query, rcode: number): Uint8Array {
  return encodeAnswer(query, { rcode, ttlS: 0, records: [] });
}

/** Whether this is a reverse lookup of a link-local or internal address, which no server can answer. */
function isLocalReverse(query: Query): boolean {
  const addr = query.type === TYPE.ptr ? reverseAddress(query.name) : null;
  return addr !== null && LOCAL_PREFIXES.some(prefix => addr.startsWith(prefix));
}
