import { constants } from "node:crypto";
import { createServer as createTcpServer, type Server, type Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import {
  createServer as createTlsServer,
  type TLSSocket,
  type Server as TlsServer,
} from "node:tls";
import type { Clock, Timer } from "../base/clock.ts";
import { errnoOf, errorMessage, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { trustAnchors } from "../pki/trust.ts";
import { formatHostPort, type HostPort, plainIp } from "./address.ts";
import type { RpcLimits } from "./limits.ts";
import type { Credentials, CredentialsSource } from "./ports.ts";

export interface TlsListenerOptions {
  readonly addr: HostPort;
  readonly limits: RpcLimits;
  /** The protocols that it offers (ALPN). */
  readonly protocols: readonly string[];
}

export interface TlsListenerDeps {
  readonly credentials: CredentialsSource;
  readonly clock: Clock;
  readonly logger: Logger;
  /**
   * Takes over a connection after its handshake. A client certificate may be untrusted, so check
   * `socket.authorized`. Returns true for a known peer. With false, the connection keeps counting towards
   * `maxStrangersPerIp`, the lower limit for "strangers".
   */
  readonly onConnection: (socket: TLSSocket, remoteIp: string) => boolean;
}

/** An accepted TCP connection, before or after its handshake. */
interface Tracked {
  readonly socket: Socket;
  readonly ip: string;
  readonly timer: Timer;
  stranger: boolean;
}

interface IpCount {
  all: number;
  strangers: number;
}

/** TLS options for both sides of the cluster port. */
export const TLS_BASE = {
  minVersion: "TLSv1.2",
  ecdhCurve: "X25519:P-256",
  /**
   * For TLS 1.2, only ciphers with forward secrecy and authenticated encryption. TLS 1.3 has no
   * others.
   */
  ciphers: [
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
    "ECDHE-ECDSA-AES128-GCM-SHA256",
    "ECDHE-ECDSA-AES256-GCM-SHA384",
    "ECDHE-ECDSA-CHACHA20-POLY1305",
  ].join(":"),
} as const;

// The protocols of the cluster port. A client chooses one in the handshake (ALPN). "h2" is for gRPC.
export const ALPN_H2 = "h2";
/** For raw bytes in both directions, such as connections to containers. Cheaper than gRPC messages. */
export const ALPN_TUNNEL = "swarmd-tunnel";
/** For a connection to the leader through another manager (src/rpc/tunnel/relay.ts). */
export const ALPN_RELAY = "swarmd-relay";
/** For transfers of images, which would delay the other messages of a shared connection. */
export const ALPN_HTTP = "http/1.1";
/**
 * Resumed sessions are off, because they would skip the check of the certificate's dates.
 * Renegotiation (TLS 1.2) is off, because it only helps to overload the server.
 */
const SECURE_OPTIONS = constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION;

function serverContext(credentials: Credentials): {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
} & typeof TLS_BASE & { readonly secureOptions: number } {
  return {
    cert: credentials.certPem,
    key: credentials.keyPem,
    ca: trustAnchors(credentials.caPem),
    secureOptions: SECURE_OPTIONS,
    ...TLS_BASE,
  };
}

/**
 * A port that only accepts TLS, and asks for a client certificate. It limits connections and handshakes.
 * A connection counts as a "stranger", with a lower limit per address, until `onConnection` accepts its
 * certificate.
 */
export class TlsListener {
  readonly #addr: HostPort;
  readonly #limits: RpcLimits;
  readonly #deps: TlsListenerDeps;
  readonly #tcp: Server;
  readonly #tls: TlsServer;
  readonly #tracked = new Map<string, Tracked>();
  readonly #perIp = new Map<string, IpCount>();
  /** Connections that wait for their turn to handshake. They count towards the connection limits. */
  readonly #waiting: Socket[] = [];
  #isStartingHandshakes = false;
  readonly #stopWatching: () => void;

  constructor(options: TlsListenerOptions, deps: TlsListenerDeps) {
    this.#addr = options.addr;
    this.#limits = options.limits;
    this.#deps = deps;
    this.#tls = createTlsServer({
      ...serverContext(deps.credentials.current()),
      requestCert: true,
      // Leave the decision to `onConnection`, which treats a missing certificate unlike an invalid one.
      rejectUnauthorized: false,
      ALPNProtocols: [...options.protocols],
    });
    this.#tls.on("secureConnection", socket => this.#onSecure(socket));
    this.#tls.on("tlsClientError", (error, socket) => {
      deps.logger.debug("TLS handshake failed", {
        remote: socket.remoteAddress,
        error: errorMessage(error),
      });
    });
    this.#tcp = createTcpServer({ noDelay: true }, socket => this.#onTcp(socket));
    this.#stopWatching = deps.credentials.onChange(credentials =>
      this.#replaceCertificate(credentials),
    );
  }

  /** Starts listening, and resolves with the port. Rejects with failed_precondition if binding fails. */
  listen(): Promise<number> {
    const { host, port } = this.#addr;
    return new Promise((resolve, reject) => {
      const onError = (error: Error): void => reject(listenError(this.#addr, error));
      this.#tcp.once("error", onError);
      this.#tcp.listen({ host, port }, () => {
        this.#tcp.off("error", onError);
        this.#tcp.on("error", error => {
          this.#deps.logger.error("a port failed", { port, error: error.message });
        });
        const bound = this.#tcp.address();
        resolve(typeof bound === "object" && bound !== null ? bound.port : port);
      });
    });
  }

  /** Stops accepting connections. The caller must close those that have finished their handshake. */
  stop(): void {
    this.#stopWatching();
    this.#tcp.close();
    for (const socket of this.#waiting.splice(0)) socket.destroy();
  }

  /** Closes all connections, also during the handshake. */
  destroyAll(): void {
    for (const tracked of [...this.#tracked.values()]) tracked.socket.destroy();
  }

  #replaceCertificate(credentials: Credentials): void {
    try {
      this.#tls.setSecureContext(serverContext(credentials));
    } catch (error) {
      this.#deps.logger.error("new certificate not loaded", { error: errorMessage(error) });
    }
  }

  #onTcp(socket: Socket): void {
    socket.on("error", error =>
      this.#deps.logger.debug("connection failed", { error: error.message }),
    );
    const ip = plainIp(socket.remoteAddress ?? "");
    if (ip === "" || !this.#hasRoom(ip)) {
      this.#deps.logger.debug("connection refused: too many", { remote: ip });
      socket.destroy();
      return;
    }
    this.#track(socket, ip);
    // Start TLS only when bytes arrive, so that a port scan is cheap. The bytes stay unread in the socket.
    socket.once("readable", () => this.#onFirstBytes(socket));
  }

  #onFirstBytes(socket: Socket): void {
    // `readable` also fires if the client closes the connection without sending anything.
    if (socket.readableLength === 0) {
      socket.destroy();
      return;
    }
    this.#waiting.push(socket);
    if (!this.#isStartingHandshakes) void this.#startHandshakes();
  }

  /**
   * Starts the waiting handshakes, a few per turn of the event loop. Hundreds would block it for a
   * second.
   */
  async #startHandshakes(): Promise<void> {
    this.#isStartingHandshakes = true;
    while (this.#waiting.length > 0) {
      for (const socket of this.#waiting.splice(0, this.#limits.maxHandshakesPerTurn)) {
        // The TLS server has no port of its own. This event hands it a socket and starts the handshake.
        if (!socket.destroyed) this.#tls.emit("connection", socket);
      }
      await nextTurn();
    }
    this.#isStartingHandshakes = false;
  }

  #hasRoom(ip: string): boolean {
    const count = this.#perIp.get(ip);
    if (this.#tracked.size >= this.#limits.maxConnections) return false;
    if (count === undefined) return true;
    return (
      count.all < this.#limits.maxConnectionsPerIp &&
      count.strangers < this.#limits.maxStrangersPerIp
    );
  }

  #track(socket: Socket, ip: string): void {
    const key = keyOf(socket);
    const timer = this.#deps.clock.setTimer("tls-handshake", this.#limits.handshakeMs, () =>
      socket.destroy(),
    );
    const tracked: Tracked = { socket, ip, timer, stranger: true };
    this.#tracked.set(key, tracked);
    const count = this.#perIp.getOrInsert(ip, { all: 0, strangers: 0 });
    count.all += 1;
    count.strangers += 1;
    socket.once("close", () => this.#forget(key, tracked, count));
  }

  #forget(key: string, tracked: Tracked, count: IpCount): void {
    tracked.timer.cancel();
    if (this.#tracked.get(key) === tracked) this.#tracked.delete(key);
    count.all -= 1;
    if (tracked.stranger) count.strangers -= 1;
    if (count.all === 0) this.#perIp.delete(tracked.ip);
  }

  #onSecure(socket: TLSSocket): void {
    socket.on("error", error =>
      this.#deps.logger.debug("connection failed", { error: error.message }),
    );
    const tracked = this.#tracked.get(keyOf(socket));
    if (tracked === undefined) {
      socket.destroy();
      return;
    }
    tracked.timer.cancel();
    if (this.#deps.onConnection(socket, tracked.ip)) this.#admit(tracked);
  }

  /** Stops counting the connection as a stranger. */
  #admit(tracked: Tracked): void {
    tracked.stranger = false;
    const count = this.#perIp.get(tracked.ip);
    if (count !== undefined) count.strangers -= 1;
  }
}

/** Identifies an open TCP connection. The TLS socket has the same key as the socket below it. */
function keyOf(socket: Socket): string {
  return `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`;
}

const LISTEN_REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: "another program listens there, such as another swarmd or Docker itself",
  EADDRNOTAVAIL: "this host has no such address",
};

function listenError(addr: HostPort, error: Error): SwarmError {
  const at = formatHostPort(addr);
  const errno = errnoOf(error);
  const why = LISTEN_REASONS[errno] ?? error.message;
  return new SwarmError("failed_precondition", `cannot listen on ${at}: ${why}`, { errno }, error);
}
