import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { CallCredentials, ChannelCredentials, type experimental } from "@grpc/grpc-js";
import { ALPN_H2, ALPN_RELAY } from "./listener.ts";
import { TlsDialer, type TlsDialerDeps, type TlsDialerOptions } from "./tls-dialer.ts";

export interface NodeCredentialsDeps extends TlsDialerDeps {
  readonly onSocket: (socket: TLSSocket) => void;
}

/**
 * TLS credentials for one channel. They replace those of grpc-js in order to limit the time of a
 * connection attempt (for an unreachable host, the kernel tries for two minutes), to keep the original
 * error, and to check the certificate's subject.
 */
export class NodeCredentials extends ChannelCredentials {
  readonly #dialer: TlsDialer;
  readonly #relay: { readonly dialer: TlsDialer; readonly to: string } | undefined;
  readonly #deps: NodeCredentialsDeps;

  /** With `relayTo`, the manager at `addr` relays the connection to that address. */
  constructor(
    {
      relayTo: to,
      ...options
    }: Omit<TlsDialerOptions, "protocol"> & { readonly relayTo?: string | undefined },
    deps: NodeCredentialsDeps,
  ) {
    super();
    this.#dialer = new TlsDialer({ ...options, protocol: ALPN_H2 }, deps);
    this.#relay =
      to === undefined
        ? undefined
        : { dialer: new TlsDialer({ ...options, protocol: ALPN_RELAY }, deps), to };
    this.#deps = deps;
  }

  override _isSecure(): boolean {
    return true;
  }

  override _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  override _createSecureConnector(): experimental.SecureConnector {
    return {
      // grpc-js opens TCP itself, without a time-out. So first check with a time-out that the host
      // accepts connections. grpc-js connects right afterwards.
      waitForReady: async () => void (await this.#dialer.reach()).destroy(),
      connect: socket => this.#secure(socket),
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy: () => {
        this.#dialer.giveUp();
        this.#relay?.dialer.giveUp();
      },
    };
  }

  async #secure(tcp: Socket): Promise<experimental.SecureConnectResult> {
    const socket = await this.#dialer.secure(await this.#relayed(tcp));
    this.#deps.onSocket(socket);
    return { socket, secure: true };
  }

  /**
   * With a relay, opens TLS to it and sends the leader's address. Returns the socket on which to speak
   * TLS with the target.
   */
  async #relayed(tcp: Socket): Promise<Socket> {
    if (this.#relay === undefined) return tcp;
    const outer = await this.#relay.dialer.secure(tcp);
    const addr = Buffer.from(this.#relay.to);
    // A failed write needs no handling, because the handshake that follows fails too.
    await new Promise(written =>
      outer.write(Buffer.concat([Buffer.of(addr.length), addr]), written),
    );
    return outer;
  }
}
