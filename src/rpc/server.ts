import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import {
  experimental,
  Server,
  ServerCredentials,
  ServerInterceptingCall,
  type ServerInterceptor,
  type ServerOptions,
  type ServiceDefinition,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import type { Clock, Timer } from "../base/clock.ts";
import { assert, errorMessage, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { nodeNameOfCertificate, type Validity, validityOf } from "../pki/certificate.ts";
import { type CallerFacts, isForManagers, refusalOf } from "./access.ts";
import { parseHostPort } from "./address.ts";
import type { CallContext, CallScope, GrpcCall } from "./call.ts";
import { hasWrongDates } from "./connect-errors.ts";
import { type Handlers, isHandler, toGrpcHandler } from "./handlers.ts";
import { RPC_LIMITS, type RpcLimits } from "./limits.ts";
import { ALPN_H2, ALPN_HTTP, ALPN_RELAY, ALPN_TUNNEL, TlsListener } from "./listener.ts";
import type { Access, IdentitySource, PeerIdentity } from "./ports.ts";
import { isBug, toGrpcStatus } from "./status.ts";

const RAW_PROTOCOLS = [ALPN_TUNNEL, ALPN_HTTP, ALPN_RELAY];

export interface RpcServerOptions {
  /** host:port to listen on. Port 0 chooses a free port. */
  readonly listenAddr: string | { readonly host: string; readonly port: number };
  /** Only for tests and unusual networks. */
  readonly limits?: Partial<RpcLimits>;
}

export interface RpcServerDeps {
  readonly identity: IdentitySource;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Whether the node was removed from the cluster. Call `recheck` when this changes. */
  readonly isRemoved: (nodeId: string) => boolean;
  /**
   * Whether the node is no longer a manager, although its certificate says so. `certificate` is the
   * validity period of that certificate. Default: never.
   */
  readonly isDemoted?: (nodeId: string, certificate: Validity) => boolean;
  /**
   * Whether the node has a newer, valid certificate. If so, its open connections survive the expiry of
   * the certificate that they were opened with. Default: never.
   */
  readonly isRenewed?: (nodeId: string) => boolean;
  /**
   * Whether this is the latest certificate issued to the node. If so, even outside its validity period,
   * the node may renew it and a manager may take part in elections. Default: never.
   */
  readonly isLast?: (nodeId: string, certificate: X509Certificate) => boolean;
}

/** Takes over a node's connection that does not use gRPC. */
type RawHandler = (socket: TLSSocket, peer: PeerIdentity) => void;

const UNLIMITED_VALIDITY: Validity = { notBeforeMs: 0, notAfterMs: Number.POSITIVE_INFINITY };

/** An open connection, for handlers and checks. */
interface Connection {
  readonly socket: TLSSocket;
  /** Null without a certificate. */
  readonly peer: PeerIdentity | null;
  readonly certificate: X509Certificate | null;
  /** Whether the certificate had expired, or was not valid yet, at the handshake. */
  readonly hasInvalidDates: boolean;
  /** The certificate's validity period; unlimited if there is no certificate. */
  readonly validity: Validity;
  readonly remoteIp: string;
  /** The running streaming calls, which are aborted when the connection or the server closes. */
  readonly streams: Set<AbortController>;
  /** Number of running calls that only managers may make. While there are any, a demotion closes it. */
  managerCalls: number;
}

/**
 * The connection of each call, keyed by the metadata object that grpc-js passes to the handler. The
 * connection's interceptor stores it, so a caller cannot forge it.
 */
const callers = new WeakMap<object, Connection>();

/** The identity in the caller's certificate; null if there was none. */
export function peerOf(call: Pick<GrpcCall, "metadata">): PeerIdentity | null {
  return callers.get(call.metadata)?.peer ?? null;
}

/**
 * gRPC on the cluster port. `TlsListener` accepts connections, and this class identifies them by their
 * certificate. They go to one of two grpc-js servers: one for the cluster's nodes, and one with small
 * limits for "strangers", which have no certificate, such as hosts that want to join.
 */
export class RpcServer {
  readonly #options: RpcServerOptions;
  readonly #deps: RpcServerDeps;
  readonly #limits: RpcLimits;
  /** The gRPC server for all nodes of the cluster, managers and workers alike. */
  readonly #members: Server;
  readonly #strangers: Server;
  readonly #access = new Map<string, Access>();
  readonly #connections = new Set<Connection>();
  /** The handlers of connections without gRPC, by their protocol (ALPN). */
  readonly #rawHandlers = new Map<string, RawHandler>();
  #listener: TlsListener | null = null;
  /** The timer of the periodic `recheck`, which notices certificates that have expired. */
  #sweep: Timer | null = null;
  #closing = false;
  #onEmpty: () => void = () => undefined;

  constructor(options: RpcServerOptions, deps: RpcServerDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#limits = { ...RPC_LIMITS, ...options.limits };
    this.#members = new Server(memberOptions(this.#limits));
    this.#strangers = new Server(strangerOptions(this.#limits));
  }

  /**
   * Adds a service, before or after `start`. The keys of `access` are the names of methods
   * (`getRootCa`). A method without an entry is refused to everybody.
   */
  addService<S extends ServiceDefinition>(
    definition: S,
    handlers: Handlers<S>,
    access: Readonly<Record<string, Access>>,
  ): void {
    const implementation: UntypedServiceImplementation = {};
    for (const [name, method] of Object.entries(definition)) {
      const handler: unknown = Reflect.get(handlers, name);
      assert(isHandler(handler), `a handler for ${method.path}`);
      implementation[name] = toGrpcHandler(method, handler, this.#scope);
    }
    this.#members.addService(definition, implementation);
    this.#strangers.addService(definition, implementation);
    this.#grant(definition, access);
  }

  #grant(definition: ServiceDefinition, access: Readonly<Record<string, Access>>): void {
    for (const [name, method] of Object.entries(definition)) {
      const entry = access[name];
      if (entry !== undefined) this.#access.set(method.path, entry);
    }
  }

  /**
   * Adds plain grpc-js handlers, which must convert their own errors. Raft uses this, because async
   * iterators would slow down its streams.
   */
  addNativeService(
    definition: ServiceDefinition,
    implementation: UntypedServiceImplementation,
    access: Readonly<Record<string, Access>>,
  ): void {
    this.#members.addService(definition, implementation);
    this.#strangers.addService(definition, implementation);
    this.#grant(definition, access);
  }

  /** Sets the handler of raw connections (`RpcClients.tunnel`). Without a handler they are refused. */
  onTunnel(handler: RawHandler): void {
    this.#rawHandlers.set(ALPN_TUNNEL, handler);
  }

  /** Sets the handler of connections that speak HTTP/1.1 (`RpcClients.http`). */
  onHttp(handler: RawHandler): void {
    this.#rawHandlers.set(ALPN_HTTP, handler);
  }

  /** Sets the handler of connections that are to be relayed to the leader (`RpcClients.relayedClient`). */
  onRelay(handler: RawHandler): void {
    this.#rawHandlers.set(ALPN_RELAY, handler);
  }

  /**
   * Opens the port. Rejects with failed_precondition if it is in use. Then it can be tried again.
   */
  async start(): Promise<{ readonly port: number }> {
    assert(this.#listener === null, "a server starts once");
    const { listenAddr } = this.#options;
    const addr = typeof listenAddr === "string" ? parseHostPort(listenAddr) : listenAddr;
    const listener = new TlsListener(
      { addr, limits: this.#limits, protocols: [ALPN_H2, ...RAW_PROTOCOLS] },
      {
        credentials: this.#deps.identity,
        clock: this.#deps.clock,
        logger: this.#deps.logger,
        onConnection: (socket, remoteIp) => this.#onConnection(socket, remoteIp),
      },
    );
    const port = await listener.listen();
    this.#listener = listener;
    if (this.#closing) {
      listener.stop();
      throw new SwarmError("unavailable", "this manager is shutting down");
    }
    this.#scheduleSweep();
    return { port };
  }

  /** Number of open connections, of one node or all. */
  connectionCount(nodeId?: string): number {
    if (nodeId === undefined) return this.#connections.size;
    return [...this.#connections].filter(({ peer }) => peer?.nodeId === nodeId).length;
  }

  /**
   * Closes the connections of nodes that were removed or have no valid certificate, and those on which
   * a demoted node still runs a call for managers. Running streams end with the reason.
   */
  recheck(): void {
    for (const connection of [...this.#connections]) {
      const refusal = refusalOf(ruleToStayOpen(connection), this.#facts(connection));
      if (refusal === null) continue;
      const { peer, socket, streams } = connection;
      this.#deps.logger.info("closed a connection", { node: peer?.nodeId, why: refusal.message });
      for (const controller of [...streams]) controller.abort(refusal);
      // Close the socket a moment later, so that the reason still reaches the peer.
      this.#deps.clock.setTimer("rpc-farewell", this.#limits.farewellMs, () => socket.destroy());
    }
  }

  /**
   * Accepts no new connections, and asks handlers of streams and peers to end. Waits up to
   * `graceMs` for running calls and then closes all connections.
   */
  async close(graceMs: number): Promise<void> {
    if (this.#closing) return;
    this.#closing = true;
    this.#sweep?.cancel();
    this.#listener?.stop();
    const reason = new SwarmError("unavailable", "this manager is shutting down");
    for (const { streams } of this.#connections) {
      for (const controller of [...streams]) controller.abort(reason);
    }
    this.#members.tryShutdown(() => undefined);
    this.#strangers.tryShutdown(() => undefined);
    await this.#connectionsEnd(graceMs);
    this.#listener?.destroyAll();
    this.#members.forceShutdown();
    this.#strangers.forceShutdown();
  }

  #connectionsEnd(graceMs: number): Promise<void> {
    return new Promise(resolve => {
      if (this.#connections.size === 0 || graceMs <= 0) return resolve();
      const timer = this.#deps.clock.setTimer("rpc-close", graceMs, resolve);
      this.#onEmpty = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  #scheduleSweep(): void {
    this.#sweep = this.#deps.clock.setTimer("rpc-sweep", this.#limits.sweepMs, () => {
      this.recheck();
      this.#scheduleSweep();
    });
  }

  /**
   * Identifies and serves a new connection. It is closed if it has a certificate that this cluster did
   * not issue. Returns true if the peer is a node, and false for a stranger.
   */
  #onConnection(socket: TLSSocket, remoteIp: string): boolean {
    const protocol = socket.alpnProtocol || null;
    const identified = protocol === null ? null : this.#identify(socket, remoteIp);
    if (protocol === null || identified === null || this.#closing) {
      socket.destroy();
      return false;
    }
    const streams = new Set<AbortController>();
    const connection: Connection = {
      socket,
      remoteIp,
      ...identified,
      streams,
      managerCalls: 0,
    };
    this.#serve(connection, protocol);
    return connection.peer !== null;
  }

  /**
   * Identifies the peer by its certificate, if any. Returns null for a certificate of no node of this
   * cluster.
   */
  #identify(
    socket: TLSSocket,
    remote: string,
  ): Pick<Connection, "peer" | "certificate" | "hasInvalidDates" | "validity"> | null {
    const certificate = socket.getPeerX509Certificate() ?? null;
    if (certificate === null) {
      return { peer: null, certificate, hasInvalidDates: false, validity: UNLIMITED_VALIDITY };
    }
    const peer = nodeNameOfCertificate(certificate);
    const hasInvalidDates =
      !socket.authorized && this.#isLatestWithInvalidDates(socket, peer, certificate);
    const isVerified = socket.authorized || hasInvalidDates;
    if (isVerified && peer?.clusterId === this.#deps.identity.current().clusterId) {
      return { peer, certificate, hasInvalidDates, validity: validityOf(certificate) };
    }
    this.#deps.logger.info("refused a certificate that this cluster did not issue", {
      remote,
      reason: String(socket.authorizationError ?? "its subject is not that of a node"),
    });
    return null;
  }

  /**
   * Whether the certificate was rejected for its dates, but is the latest one issued to the node. That
   * is enough, because the handshake has proved that the caller holds the key.
   */
  #isLatestWithInvalidDates(
    socket: TLSSocket,
    peer: PeerIdentity | null,
    certificate: X509Certificate,
  ): boolean {
    if (peer === null || !hasWrongDates(socket.authorizationError)) return false;
    return this.#deps.isLast?.(peer.nodeId, certificate) ?? false;
  }

  #serve(connection: Connection, protocol: string): void {
    const { socket } = connection;
    this.#connections.add(connection);
    if (RAW_PROTOCOLS.includes(protocol)) {
      this.#onRaw(connection, this.#rawHandlers.get(protocol));
      return;
    }
    // A removed node is treated as a stranger, and each of its calls is refused with the reason.
    const stranger = connection.peer === null || this.#facts(connection).removed;
    const server = stranger ? this.#strangers : this.#members;
    // grpc-js does not listen itself, but is handed the decrypted socket. Hence the "insecure" credentials.
    const injector = server.createConnectionInjector(
      experimental.createServerCredentialsWithInterceptors(ServerCredentials.createInsecure(), [
        this.#guard(connection),
      ]),
    );
    socket.once("close", () => {
      injector.destroy();
      this.#forget(connection);
    });
    injector.injectConnection(socket);
  }

  /** Hands a connection without gRPC to its handler. Only nodes with a valid certificate may use these. */
  #onRaw(connection: Connection, handler: RawHandler | undefined): void {
    const { socket, peer } = connection;
    socket.once("close", () => this.#forget(connection));
    if (
      peer === null ||
      handler === undefined ||
      refusalOf("node", this.#facts(connection)) !== null
    ) {
      socket.destroy();
      return;
    }
    socket.allowHalfOpen = true;
    // Unlike gRPC, these protocols have no pings that notice a lost host.
    socket.setKeepAlive(true, this.#limits.serverKeepaliveMs);
    handler(socket, peer);
  }

  #forget(connection: Connection): void {
    this.#connections.delete(connection);
    if (this.#connections.size === 0) this.#onEmpty();
  }

  /** Checks every call of one connection before its first message is read. */
  #guard(connection: Connection): ServerInterceptor {
    return (method, call) => {
      const access = this.#access.get(method.path);
      let isCounted = false;
      const ended = (): void => {
        if (isCounted) connection.managerCalls -= 1;
        isCounted = false;
      };
      return new ServerInterceptingCall(call, {
        start: next =>
          next({
            onReceiveMetadata: (metadata, proceed) => {
              const refusal = refusalOf(access, this.#facts(connection));
              if (refusal !== null) {
                call.sendStatus(toGrpcStatus(refusal));
                return;
              }
              isCounted = isForManagers(access);
              if (isCounted) connection.managerCalls += 1;
              callers.set(metadata, connection);
              proceed(metadata);
            },
            onCancel: ended,
          }),
        sendStatus: (status, next) => {
          ended();
          next(status);
        },
      });
    };
  }

  /** What the access rules need to know about the connection's peer now. */
  #facts(connection: Connection): CallerFacts {
    const { peer, certificate, hasInvalidDates, validity } = connection;
    const { isRemoved, isDemoted, isRenewed, isLast, clock } = this.#deps;
    const isPastExpiry = validity.notAfterMs <= clock.nowMs();
    if (peer === null) {
      return {
        peer,
        removed: false,
        demoted: false,
        expired: hasInvalidDates || isPastExpiry,
        isLast: false,
      };
    }
    const { nodeId, role } = peer;
    // A connection outlives the certificate that it was opened with if the node has a newer one.
    const expired = hasInvalidDates || (isPastExpiry && !isRenewed?.(nodeId));
    return {
      peer,
      removed: isRemoved(nodeId),
      demoted: role === "manager" && (isDemoted?.(nodeId, validity) ?? false),
      expired,
      isLast: expired && certificate !== null && (isLast?.(nodeId, certificate) ?? false),
    };
  }

  readonly #scope: CallScope = {
    open: (call, streaming) => openCall(call, streaming),
    failed: (path, error) => this.#failed(path, error),
  };

  #failed(path: string, error: unknown): void {
    if (isBug(error)) {
      // A broken invariant crashes the process, instead of only failing the call.
      queueMicrotask(() => {
        throw error;
      });
      return;
    }
    if (error instanceof SwarmError && error.code !== "internal") return;
    this.#deps.logger.error("call failed", { path, error: errorMessage(error) });
  }
}

/**
 * The access rule that an open connection must still satisfy: that for managers while it runs a call for
 * managers, and otherwise the weakest one. The "known" rules are for a certificate that was accepted
 * despite its dates, and hold only while it is the node's latest one.
 */
function ruleToStayOpen({ hasInvalidDates, managerCalls }: Connection): Access {
  if (managerCalls > 0) return hasInvalidDates ? "known manager" : "manager";
  return hasInvalidDates ? "known node" : "anyone";
}

function openCall(
  call: GrpcCall,
  streaming: boolean,
): { readonly context: CallContext; done(): void } {
  const connection = callers.get(call.metadata);
  assert(connection !== undefined, "a call reaches its handler through the guard");
  const controller = new AbortController();
  call.once("cancelled", () => {
    controller.abort(new SwarmError("canceled", "the caller ended the call"));
  });
  if (streaming) connection.streams.add(controller);
  return {
    context: {
      peer: connection.peer,
      remoteIp: connection.remoteIp,
      metadata: call.metadata,
      signal: controller.signal,
    },
    done: () => void connection.streams.delete(controller),
  };
}

function memberOptions(limits: RpcLimits): ServerOptions {
  return {
    ...commonOptions(limits),
    "grpc.max_receive_message_length": limits.maxMessageBytes,
    "grpc.max_concurrent_streams": limits.maxStreams,
    "grpc-node.max_session_memory": limits.maxSessionMb,
  };
}

function strangerOptions(limits: RpcLimits): ServerOptions {
  return {
    ...commonOptions(limits),
    "grpc.max_receive_message_length": limits.maxStrangerMessageBytes,
    "grpc.max_concurrent_streams": limits.maxStrangerStreams,
    "grpc-node.max_session_memory": limits.maxStrangerSessionMb,
    "grpc.max_connection_age_ms": limits.maxStrangerAgeMs,
    "grpc.max_connection_age_grace_ms": limits.maxStrangerIdleMs,
    "grpc.max_connection_idle_ms": limits.maxStrangerIdleMs,
  };
}

function commonOptions(limits: RpcLimits): ServerOptions {
  return {
    "grpc.enable_channelz": 0,
    "grpc.max_send_message_length": limits.maxMessageBytes,
    "grpc.keepalive_time_ms": limits.serverKeepaliveMs,
    "grpc.keepalive_timeout_ms": limits.serverKeepaliveTimeoutMs,
  };
}
