import type { X509Certificate } from "node:crypto";
import type { PeerCertificate, SecureContext, TLSSocket } from "node:tls";
import type { Client } from "@grpc/grpc-js";
import type { Clock } from "../base/clock.ts";
import { SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { OnRead } from "../base/on-read.ts";
import type { NodeRole } from "../model/state/rows.ts";
import { nodeNameOf } from "../pki/core/names.ts";
import { formatHostPort, parseHostPort } from "./address.ts";
import { connectError } from "./connect-errors.ts";
import type { Method } from "./handlers.ts";
import { ALPN_HTTP, ALPN_TUNNEL } from "./listener.ts";
import {
  type CallOptions,
  CLIENT_LIMITS,
  type ClientConstructor,
  type ClientLimits,
  PeerChannel,
  secureContextOf,
} from "./peer-channel.ts";
import type { Identity, IdentitySource } from "./ports.ts";
import { TlsDialer } from "./tls-dialer.ts";

/** Limit of open channels. Above it, the one that was unused for longest is closed. */
const MAX_CHANNELS = 256;

/** The node that must be at the address. */
export interface Expected {
  /** Default: any node of that role. */
  readonly nodeId?: string;
  /** Default "manager". */
  readonly role?: NodeRole;
}

/** This node's own cluster port. A host need not reach the address that others know it by. */
export interface OwnPort {
  readonly advertiseAddr: string;
  readonly listenAddr: string;
}

export interface RpcClientsDeps {
  readonly identity: IdentitySource;
  readonly clock: Clock;
  readonly logger: Logger;
  /**
   * Whether this is the last certificate that the node got. Then it may be out of date. Default: never.
   */
  readonly isLast?: (nodeId: string, certificate: X509Certificate) => boolean;
}

/**
 * Channels to other nodes by address, with mutual TLS. The server's certificate must lead to the
 * cluster's root, and name the cluster, the expected role and, if given, the expected node. When
 * this node's certificate is renewed, new calls use new channels. Running streams continue on the
 * old ones.
 */
export class RpcClients {
  readonly #deps: RpcClientsDeps;
  readonly #limits: ClientLimits;
  readonly #own: OwnPort | null;
  readonly #channels = new Map<string, PeerChannel>();
  readonly #stopWatching: () => void;
  /** The TLS context of the last identity. */
  #context: { readonly of: Identity; readonly secure: SecureContext } | null = null;
  #closed = false;

  constructor(
    options: { readonly limits?: Partial<ClientLimits>; readonly own?: OwnPort },
    deps: RpcClientsDeps,
  ) {
    this.#deps = deps;
    this.#own = options.own ?? null;
    this.#limits = { ...CLIENT_LIMITS, ...options.limits };
    this.#stopWatching = deps.identity.onChange(() => this.#closeChannels());
  }

  /**
   * Returns a generated client with its own connection, for a stream that lives as long as both
   * nodes. The caller closes it. A renewal of the certificate does not. `limits` replace those of
   * the other channels.
   */
  ownClient<C extends Client>(
    clientClass: ClientConstructor<C>,
    addr: string,
    expected: Expected = {},
    limits: Partial<ClientLimits> = {},
  ): C {
    if (this.#closed) throw new SwarmError("unavailable", "this node is shutting down");
    return this.#open(formatHostPort(parseHostPort(addr)), expected, limits).client(clientClass);
  }

  /** As `ownClient`, to the leader at `addr` through the manager at `via`. */
  relayedClient<C extends Client>(
    clientClass: ClientConstructor<C>,
    { addr, via }: { readonly addr: string; readonly via: string },
    limits: Partial<ClientLimits>,
  ): C {
    if (this.#closed) throw new SwarmError("unavailable", "this node is shutting down");
    return this.#open(formatHostPort(parseHostPort(via)), {}, limits, addr).client(clientClass);
  }

  /** Resolves after a handshake with the manager at this address. */
  async greet(addr: string): Promise<void> {
    (await this.#connect(addr, {}, ALPN_HTTP)).destroy();
  }

  /**
   * Opens a separate connection for plain bytes in both directions, which the other manager expects
   * (`RpcServer.onTunnel`). Each side can end its direction separately.
   */
  async tunnel(addr: string, expected: Expected): Promise<TLSSocket> {
    const socket = await this.#connect(addr, expected, ALPN_TUNNEL);
    socket.allowHalfOpen = true;
    return socket;
  }

  /** Opens a connection for HTTP/1.1 (`RpcServer.onHttp`). `onread`: as for net.Socket. */
  http(addr: string, onread?: OnRead): Promise<TLSSocket> {
    return this.#connect(addr, {}, ALPN_HTTP, onread);
  }

  async #connect(
    addr: string,
    expected: Expected,
    protocol: string,
    onread?: OnRead,
  ): Promise<TLSSocket> {
    if (this.#closed) throw new SwarmError("unavailable", "this node is shutting down");
    const identity = this.#deps.identity.current();
    const host = parseHostPort(addr);
    let failure: SwarmError | null = null;
    const dialer = new TlsDialer(
      {
        addr: host,
        secureContext: this.#contextOf(identity),
        verifyChain: true,
        verifyPeer: cert => wrongPeer(addr, cert, identity, expected),
        protocol,
        connectTimeoutMs: this.#limits.connectTimeoutMs,
        handshakeTimeoutMs: this.#limits.handshakeTimeoutMs,
      },
      {
        clock: this.#deps.clock,
        onFailure: (stage, error) => {
          failure = connectError(addr, stage, error);
        },
      },
    );
    try {
      const socket = await dialer.connect(onread);
      // A host that loses power closes nothing, and a reader would wait for ever.
      return socket.setKeepAlive(true, this.#limits.keepaliveMs);
    } catch (error) {
      throw failure ?? error;
    }
  }

  /** Makes one call by method definition (`CAService.getRootCa`). Errors are SwarmErrors. */
  async unary<Req, Res>(
    method: Method<Req, Res>,
    addr: string,
    request: Req,
    options: CallOptions & Expected,
  ): Promise<Res> {
    return this.channel(addr, options).unary(method, request, options);
  }

  serverStream<Req, Res>(
    method: Method<Req, Res>,
    addr: string,
    request: Req,
    options: CallOptions & Expected,
  ): AsyncGenerator<Res, void> {
    return this.channel(addr, options).serverStream(method, request, options);
  }

  /** The channel to an address. Throws unavailable after `close`, invalid_argument if malformed. */
  channel(addr: string, expected: Expected = {}): PeerChannel {
    if (this.#closed) throw new SwarmError("unavailable", "this node is shutting down");
    const target = formatHostPort(parseHostPort(addr));
    const key = `${target} ${expected.role ?? "manager"} ${expected.nodeId ?? ""}`;
    const channel = this.#channels.get(key) ?? this.#open(target, expected);
    // Moves the channel to the end of the map. So the first one was unused for longest.
    this.#channels.delete(key);
    this.#channels.set(key, channel);
    this.#closeOverflow();
    return channel;
  }

  /** Refuses new calls. Running ones continue until they end or their signal aborts. */
  close(): void {
    this.#closed = true;
    this.#stopWatching();
    this.#closeChannels();
  }

  #open(
    addr: string,
    expected: Expected,
    limits: Partial<ClientLimits> = {},
    relayTo?: string,
  ): PeerChannel {
    const { isLast } = this.#deps;
    const { nodeId } = expected;
    const identity = this.#deps.identity.current();
    const isOwn = addr === this.#own?.advertiseAddr;
    return new PeerChannel(
      {
        addr: isOwn ? reachableHere(this.#own.listenAddr) : addr,
        relayTo,
        tls: {
          caPem: identity.caPem,
          own: identity,
          context: this.#contextOf(identity),
          verifyPeer: cert => wrongPeer(addr, cert, identity, expected),
          ...(isLast && nodeId && { isLast: (cert: X509Certificate) => isLast(nodeId, cert) }),
        },
        limits: { ...this.#limits, ...limits },
      },
      { clock: this.#deps.clock },
    );
  }

  /**
   * Reading keys and certificates takes as long as a handshake, so it is done once for each
   * identity.
   */
  #contextOf(identity: Identity): SecureContext {
    if (this.#context?.of !== identity) {
      const secure = secureContextOf({ caPem: identity.caPem, own: identity });
      this.#context = { of: identity, secure };
    }
    return this.#context.secure;
  }

  #closeOverflow(): void {
    for (const [key, channel] of this.#channels) {
      if (this.#channels.size <= MAX_CHANNELS) return;
      this.#channels.delete(key);
      channel.close();
    }
  }

  #closeChannels(): void {
    for (const channel of this.#channels.values()) channel.close();
    this.#channels.clear();
  }
}

/** The address at which a host connects to a port that it listens on itself. */
function reachableHere(listenAddr: string): string {
  const { host, port } = parseHostPort(listenAddr);
  const loopback = new Map([
    ["0.0.0.0", "127.0.0.1"],
    ["::", "::1"],
  ]);
  return formatHostPort({ host: loopback.get(host) ?? host, port });
}

/** Returns an error if the node with this verified certificate is not the expected one. */
function wrongPeer(
  addr: string,
  cert: PeerCertificate,
  own: Identity,
  expected: Expected,
): SwarmError | undefined {
  const name = nodeNameOf(cert.subject);
  const role = expected.role ?? "manager";
  const finding =
    name === null
      ? "its certificate is not a node certificate"
      : name.clusterId !== own.clusterId
        ? "it belongs to another cluster"
        : name.role !== role
          ? `it is node ${name.nodeId}, a ${name.role}`
          : expected.nodeId !== undefined && expected.nodeId !== name.nodeId
            ? `it is node ${name.nodeId}, not ${expected.nodeId}`
            : null;
  if (finding === null) return undefined;
  const message = `${addr} answers, but not as the expected ${role}: ${finding}`;
  return new SwarmError("unavailable", message, { addr });
}
