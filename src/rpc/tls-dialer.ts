import { X509Certificate } from "node:crypto";
import { connect as connectTcp, type Socket } from "node:net";
import {
  type ConnectionOptions,
  connect as connectTls,
  type PeerCertificate,
  type SecureContext,
  type TLSSocket,
} from "node:tls";
import type { Clock } from "../base/clock.ts";
import type { OnRead } from "../base/on-read.ts";
import { unitOfRole } from "../pki/core/names.ts";
import type { HostPort } from "./address.ts";
import { type ConnectStage, ConnectTimeout, hasWrongDates } from "./connect-errors.ts";
import { ALPN_H2 } from "./listener.ts";

/** The TLS server name that clients ask for. Every manager's certificate contains it. */
export const SERVER_NAME = unitOfRole("manager");

export interface TlsDialerOptions {
  readonly addr: HostPort;
  readonly secureContext: SecureContext;
  /** Whether the server's certificate must chain to a root of the context. False only before a join. */
  readonly verifyChain: boolean;
  /**
   * Returns an error if the server is not the expected node. With `verifyChain`, the certificate's
   * chain has been verified before this call.
   */
  readonly verifyPeer: (cert: PeerCertificate) => Error | undefined;
  /**
   * Whether this is the latest certificate issued to the server. If so, it is accepted outside its
   * validity period. Default: never.
   */
  readonly isLast?: ((certificate: X509Certificate) => boolean) | undefined;
  /** The protocol inside TLS (ALPN). */
  readonly protocol: string;
  /** Time-out of the TCP connect. */
  readonly connectTimeoutMs: number;
  /** Time-out of the TLS handshake. */
  readonly handshakeTimeoutMs: number;
}

export interface TlsDialerDeps {
  readonly clock: Clock;
  /** Called for each failed attempt, with the original error. */
  readonly onFailure: (stage: ConnectStage, error: unknown) => void;
}

/** Connects to a manager's cluster port. Each step has a time limit. */
export class TlsDialer {
  readonly #options: TlsDialerOptions;
  readonly #deps: TlsDialerDeps;
  /** Connections that are being made. */
  readonly #attempts = new Set<Socket>();
  /**
   * Whether `#check` verifies the certificate, instead of Node.js. That is needed if `verifyChain` is false
   * or `isLast` is set, because Node.js would refuse an unknown root or invalid dates outright.
   */
  readonly #verifiesItself: boolean;

  constructor(options: TlsDialerOptions, deps: TlsDialerDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#verifiesItself = !options.verifyChain || options.isLast !== undefined;
  }

  /** Opens a TLS connection. `onread` is the option of net.Socket; with it, there are no `data` events. */
  async connect(onread?: OnRead): Promise<TLSSocket> {
    const socket = this.#tls({ ...this.#options.addr, ...(onread && { onread }) });
    await this.#untilConnected(socket);
    // The option `noDelay` has no effect on TLS.
    socket.setNoDelay(true);
    return this.#untilSecure(socket);
  }

  /** Opens only the TCP connection, for a caller that runs the handshake later with `secure`. */
  reach(): Promise<Socket> {
    const { addr } = this.#options;
    return this.#untilConnected(connectTcp({ ...addr, noDelay: true }));
  }

  /** Runs the TLS handshake on an open connection. */
  secure(tcp: Socket): Promise<TLSSocket> {
    return this.#untilSecure(this.#tls({ socket: tcp }));
  }

  #tls(target: ConnectionOptions): TLSSocket {
    const { secureContext, verifyPeer, protocol } = this.#options;
    return connectTls({
      ...target,
      secureContext,
      ALPNProtocols: [protocol],
      servername: SERVER_NAME,
      rejectUnauthorized: !this.#verifiesItself,
      checkServerIdentity: (_host, cert) => (this.#verifiesItself ? undefined : verifyPeer(cert)),
    });
  }

  async #untilConnected<T extends Socket>(socket: T): Promise<T> {
    const { connectTimeoutMs } = this.#options;
    try {
      await this.#waitFor(connectTimeoutMs, socket, "connect");
      return socket;
    } catch (error) {
      socket.destroy();
      this.#deps.onFailure("tcp", error);
      throw error;
    }
  }

  async #untilSecure(socket: TLSSocket): Promise<TLSSocket> {
    const { protocol, handshakeTimeoutMs } = this.#options;
    try {
      await this.#waitFor(handshakeTimeoutMs, socket, "secureConnect");
      if (this.#verifiesItself) this.#check(socket);
      if (socket.alpnProtocol !== protocol) {
        throw new Error(`it does not speak ${protocol === ALPN_H2 ? "HTTP/2" : protocol}`);
      }
      return socket;
    } catch (error) {
      socket.destroy();
      this.#deps.onFailure("tls", error);
      throw error;
    }
  }

  /** Throws if the certificate is not the expected one. */
  #check(socket: TLSSocket): void {
    const { verifyChain, verifyPeer, isLast } = this.#options;
    const certificate = socket.getPeerCertificate();
    if (verifyChain && !socket.authorized) {
      const code: unknown = socket.authorizationError;
      const isLatestWithInvalidDates =
        hasWrongDates(code) && isLast?.(new X509Certificate(certificate.raw));
      if (!isLatestWithInvalidDates) throw Object.assign(new Error(String(code)), { code });
    }
    const refusal = verifyPeer(certificate);
    if (refusal !== undefined) throw refusal;
  }

  /** Aborts the attempts in progress when nobody waits for them any more, to spare the server the work. */
  giveUp(): void {
    for (const socket of [...this.#attempts]) socket.destroy();
  }

  /**
   * Waits for an event of the socket. Rejects after an error, the end of the socket, or the time
   * limit.
   */
  #waitFor(timeoutMs: number, socket: Socket, event: "connect" | "secureConnect"): Promise<void> {
    this.#attempts.add(socket);
    return new Promise((resolve, reject) => {
      const timer = this.#deps.clock.setTimer("connect", timeoutMs, () => {
        reject(new ConnectTimeout(timeoutMs));
        socket.destroy();
      });
      const settle = (run: () => void): void => {
        timer.cancel();
        this.#attempts.delete(socket);
        run();
      };
      socket.once(event, () => settle(resolve));
      socket.on("error", error => settle(() => reject(error)));
      socket.once("close", () => settle(() => reject(new Error("it closed the connection"))));
    });
  }
}
