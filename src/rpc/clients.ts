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

/** Maximum number of open channels. Beyond it, the least recently used channel is closed. */
const MAX_CHANNELS = 256;

/** Which node must answer at the address. */
export interface Expected {
  /** Default: any node of that role. */
  readonly nodeId?: string;
  /** Default "manager". */
  readonly role?: NodeRole;
}

/**
 * This node's own cluster port. Calls to it use `listenAddr`, because a host behind NAT may not reach
 * its advertised address.
 */
export interface OwnPort {
  readonly advertiseAddr: string;
  readonly listenAddr: string;
}

export interface RpcClientsDeps {
  readonly identity: IdentitySource;
  readonly clock: Clock;
  readonly logger: Logger;
  /**
   * Whether this is the latest certificate issued to the node. If so, it is accepted outside its validity
   * period, so that managers whose certificates have all expired can elect a leader to renew them. It is
   * asked only if a channel expects a certain node. Default: never.
   */
  readonly isLast?: (nodeId: string, certificate: X509Certificate) => boolean;
}

/**
 * Channels to other nodes by address, with mutual TLS. The server's certificate must chain to the
 * cluster's root, and name the cluster, the expected role and, if given, the expected node. When this
 * node's certificate is renewed, new calls use new channels, and running streams keep the old channels.
 */
export class RpcClients {
  readonly #deps: RpcClientsDeps;
  readonly #limits: ClientLimits;
  readonly #own: OwnPort | null;
  readonly #channels = new Map<string, PeerChannel>();
  readonly #stopWatching: () => void;
  /** The cached TLS context, and the identity (certificate and key) from which it was made. */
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
   * Returns a generated client with its own connection, for a long-lived stream. The connection
   * survives a renewal of the certificate, and the caller must close it. `limits` override the default
   * limits.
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

  /** Like `ownClient`, but connects to the leader at `addr` through the manager at `via`. */
  relayedClient<C extends Client>(
    clientClass: ClientConstructor<C>,
    { addr, via }: { readonly addr: string; readonly via: string },
    limits: Partial<ClientLimits>,
  ): C {
    if (this.#closed) throw new SwarmError("unavailable", "this node is shutting down");
    return this.#open(formatHostPort(parseHostPort(via)), {}, limits, addr).client(clientClass);
  }

  /** Checks that a manager answers at this address, by completing a TLS handshake. */
  async greet(addr: string): Promise<void> {
    (await this.#connect(addr, {}, ALPN_HTTP)).destroy();
  }

  /**
   * Opens a separate connection for raw bytes to a manager (see `RpcServer.onTunnel`). Each side can
   * close its direction independently.
   */
  async tunnel(addr: string, expected: Expected): Promise<TLSSocket> {
    const socket = await this.#connect(addr, expected, ALPN_TUNNEL);
    socket.allowHalfOpen = true;
    return socket;
  }

  /**
   * Opens a connection for HTTP/1.1 (see `RpcServer.onHttp`). With `onread`, the option of net.Socket,
   * incoming bytes go into the caller's buffer instead of `data` events.
   */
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
      // Without keepalive, a reader would wait forever for a host that has lost power.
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
    // Move the channel to the end of the map, so that the first entry is the least recently used.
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

  [Symbol.dispose](): void {
    this.close();
  }

  /** Creates a channel to `addr`. With `relayTo`, the manager at `addr` passes the connection on to there. */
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

  /** The TLS context of an identity. It is cached, because parsing the keys takes as long as a handshake. */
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

/** The address at which this host can reach its own listener: loopback replaces a wildcard address. */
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
  const role = expected.role ?? "manager";
  const finding = mismatchOf(cert, own.clusterId, role, expected.nodeId);
  if (finding === null) return undefined;
  const message = `${addr} answers, but not as the expected ${role}: ${finding}`;
  return new SwarmError("unavailable", message, { addr });
}

/** Says how the certificate differs from the expected one; null if it matches. */
function mismatchOf(
  cert: PeerCertificate,
  clusterId: string,
  role: NodeRole,
  nodeId: string | undefined,
): string | null {
  const name = nodeNameOf(cert.subject);
  if (name === null) return "its certificate is not a node certificate";
  if (name.clusterId !== clusterId) return "it belongs to another cluster";
  if (name.role !== role) return `it is node ${name.nodeId}, a ${name.role}`;
  if (nodeId !== undefined && nodeId !== name.nodeId)
    return `it is node ${name.nodeId}, not ${nodeId}`;
  return null;
}
