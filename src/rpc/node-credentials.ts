import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { CallCredentials, ChannelCredentials, type experimental } from "@grpc/grpc-js";
import { ALPN_H2, ALPN_RELAY } from "./listener.ts";
import { TlsDialer, type TlsDialerDeps, type TlsDialerOptions } from "./tls-dialer.ts";

export interface NodeCredentialsDeps extends TlsDialerDeps {
  readonly onSocket: (socket: TLSSocket) => void;
}

/**
 * TLS for one channel. It replaces that of grpc-js in order to limit the time of a connection
 * attempt (if a host is cut off, the kernel tries for two minutes), to keep the original error, and
 * to check the certificate's subject.
 */
export class NodeCredentials extends ChannelCredentials {
  readonly #dialer: TlsDialer;
  readonly #relay: { readonly dialer: TlsDialer; readonly to: string } | undefined;
  readonly #deps: NodeCredentialsDeps;

  /** With `relayTo`, the manager at `addr` only connects to that address. */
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
        ? to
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
      // grpc-js opens TCP itself and waits without a limit. So a connection with a time limit is
      // tried first, and that of grpc-js follows at once.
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

  async #relayed(tcp: Socket): Promise<Socket> {
    if (this.#relay === undefined) return tcp;
    const outer = await this.#relay.dialer.secure(tcp);
    const addr = Buffer.from(this.#relay.to);
    // If the write fails, so does the next handshake.
    await new Promise(written =>
      outer.write(Buffer.concat([Buffer.of(addr.length), addr]), written),
    );
    return outer;
  }
}
