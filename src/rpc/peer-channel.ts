import { createSecureContext, type PeerCertificate, type SecureContext } from "node:tls";
import {
  Channel,
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  type ClientOptions,
  type ClientReadableStream,
  type ClientUnaryCall,
  connectivityState,
  Metadata,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import type { Clock } from "../base/clock.ts";
import { SwarmError } from "../base/errors.ts";
import { trustAnchors } from "../pki/trust.ts";
import { formatHostPort, parseHostPort } from "./address.ts";
import { connectError } from "./connect-errors.ts";
import type { Method } from "./handlers.ts";
import { TLS_BASE } from "./listener.ts";
import { NodeCredentials } from "./node-credentials.ts";
import { fromGrpcError, isFromSwarmd } from "./status.ts";
import { readAll } from "./streams.ts";
import { SERVER_NAME, type TlsDialerOptions } from "./tls-dialer.ts";

/** The client's limits for one channel of the cluster port. */
export const CLIENT_LIMITS = {
  /** Time-out of the TCP connect. It is short, because a kernel answers at once even on a busy host. */
  connectTimeoutMs: 2_000,
  /** Time-out of the TLS handshake. */
  handshakeTimeoutMs: 2_000,
  callTimeoutMs: 10_000,
  /** A silent connection is pinged at this interval, and closed without an answer. */
  keepaliveMs: 5_000,
  keepaliveTimeoutMs: 3_000,
  /** Backoff between connection attempts. grpc-js adds jitter. */
  minReconnectMs: 50,
  maxReconnectMs: 400,
  /** A connection without calls is closed after this time. */
  idleMs: 5 * 60_000,
  maxMessageBytes: 4 * 1024 * 1024,
  maxSessionMb: 256,
  /**
   * How much of a call's data grpc-js keeps in order to send it again. Although retries are off, it applies
   * no backpressure until this buffer is full. So a small buffer keeps a sender from running ahead of the
   * network.
   */
  retryBufferBytes: 64 * 1024,
} as const;

/** The beginning of the error from grpc-js' resolver. */
const NO_SUCH_NAME = "Name resolution failed";
/** The error of grpc-js for a server that uses HTTP/2 without gRPC. */
const NO_GRPC = /ended without gRPC status|Received HTTP status code/;

export type ClientLimits = { readonly [K in keyof typeof CLIENT_LIMITS]: number };

export interface ChannelTls extends TlsMaterial {
  readonly verifyPeer: (cert: PeerCertificate) => Error | undefined;
  /** Whether this is the server's latest certificate, which is accepted even outside its validity period. */
  readonly isLast?: TlsDialerOptions["isLast"];
  /**
   * The TLS context from `secureContextOf` with the same certificates. If absent, a new one is
   * made, which takes milliseconds.
   */
  readonly context?: SecureContext;
}

export interface TlsMaterial {
  /** The accepted roots. Null accepts any certificate, to ask an unknown manager for its root. */
  readonly caPem: string | null;
  /** Null for a connection without certificate. */
  readonly own: { readonly certPem: string; readonly keyPem: string } | null;
}

export interface PeerChannelOptions {
  /** host:port. */
  readonly addr: string;
  /** If set, the manager at `addr` relays the connection to this address. */
  readonly relayTo?: string | undefined;
  readonly tls: ChannelTls;
  readonly limits: ClientLimits;
}

export interface CallOptions {
  readonly signal: AbortSignal;
  /** Default: CLIENT_LIMITS.callTimeoutMs. Streams have no default. */
  readonly timeoutMs?: number;
}

/** The constructor of a generated client. */
export type ClientConstructor<C extends Client> = new (
  address: string,
  credentials: ChannelCredentials,
  options?: Partial<ClientOptions>,
) => C;

/** A grpc-js channel to one manager, which can explain why a connection failed. */
export class PeerChannel {
  readonly addr: string;
  readonly #channel: Channel;
  readonly #client: Client;
  readonly #credentials: NodeCredentials;
  readonly #clock: Clock;
  readonly #limits: ClientLimits;
  /** Why the last connection attempt failed. Null once a connection is ready. */
  #failure: SwarmError | null = null;
  #calls = 0;
  #closing = false;

  constructor(options: PeerChannelOptions, deps: { readonly clock: Clock }) {
    const addr = parseHostPort(options.addr);
    this.addr = formatHostPort(addr);
    this.#clock = deps.clock;
    this.#limits = options.limits;
    this.#credentials = new NodeCredentials(
      {
        addr,
        relayTo: options.relayTo,
        secureContext: options.tls.context ?? secureContextOf(options.tls),
        verifyChain: options.tls.caPem !== null,
        verifyPeer: options.tls.verifyPeer,
        isLast: options.tls.isLast,
        connectTimeoutMs: options.limits.connectTimeoutMs,
        handshakeTimeoutMs: options.limits.handshakeTimeoutMs,
      },
      {
        clock: deps.clock,
        onFailure: (stage, error) => {
          this.#failure = connectError(this.addr, stage, error);
        },
        onSocket: socket => this.#watch(socket),
      },
    );
    this.#channel = new Channel(this.addr, this.#credentials, channelOptions(options.limits));
    this.#client = new Client(this.addr, this.#credentials, { channelOverride: this.#channel });
  }

  /** Creates a generated client on this channel. */
  client<C extends Client>(clientClass: ClientConstructor<C>): C {
    return new clientClass(this.addr, this.#credentials, { channelOverride: this.#channel });
  }

  /**
   * Makes one call. Rejects with the server's SwarmError, or with an error that explains why the
   * server was not reached.
   */
  unary<Req, Res>(method: Method<Req, Res>, request: Req, options: CallOptions): Promise<Res> {
    const { signal, timeoutMs = this.#limits.callTimeoutMs } = options;
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(signal.reason);
      const onAbort = (): void => call.cancel();
      const call = this.#client.makeUnaryRequest(
        method.path,
        method.requestSerialize,
        method.responseDeserialize,
        request,
        new Metadata(),
        { deadline: this.#clock.nowMs() + timeoutMs },
        (error, response) => {
          signal.removeEventListener("abort", onAbort);
          if (error === null && response !== undefined) resolve(response);
          else if (signal.aborted) reject(signal.reason);
          else reject(this.explain(error));
        },
      );
      this.#trackCall(call);
      signal.addEventListener("abort", onAbort, { once: true });
    });
  }

  /** A stream from the server. */
  async *serverStream<Req, Res>(
    method: Method<Req, Res>,
    request: Req,
    options: CallOptions,
  ): AsyncGenerator<Res, void> {
    const call = this.#client.makeServerStreamRequest(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
      request,
      new Metadata(),
      options.timeoutMs === undefined ? {} : { deadline: this.#clock.nowMs() + options.timeoutMs },
    );
    this.#trackCall(call);
    let failure: SwarmError | null = null;
    call.on("error", (error: ServiceError) => {
      failure = this.explain(error);
    });
    try {
      yield* readAll<Res>(call, options.signal, () => failure);
    } finally {
      call.cancel();
    }
  }

  /**
   * Closes the channel once its running calls have ended. Closing it earlier would cut them off,
   * because grpc-js ends a closed channel's connection at the next ping.
   */
  close(): void {
    this.#closing = true;
    if (this.#calls === 0) this.#channel.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #trackCall(call: ClientUnaryCall | ClientReadableStream<unknown>): void {
    this.#calls += 1;
    call.once("status", () => {
      this.#calls -= 1;
      if (this.#closing && this.#calls === 0) this.#channel.close();
    });
  }

  /**
   * Converts an error of grpc-js to a SwarmError: the server's own error if it sent one, `unavailable`
   * if there was no connection and so nothing was done, or unknown_outcome if the connection failed
   * during the call.
   */
  explain(error: ServiceError | null): SwarmError {
    if (error === null) return new SwarmError("internal", `${this.addr} sent an empty response`);
    if (isFromSwarmd(error)) return fromGrpcError(error);
    if (error.code === status.UNAVAILABLE && this.#failure !== null) {
      const { code, message, details } = this.#failure;
      return new SwarmError(code, message, details, error);
    }
    if (NO_GRPC.test(error.details)) {
      const text = `${this.addr} answers, but not as a swarm manager (it does not speak gRPC)`;
      return new SwarmError("unavailable", text, { addr: this.addr }, error);
    }
    if (error.code === status.UNAVAILABLE && error.details.startsWith(NO_SUCH_NAME)) {
      const cause = Object.assign(new Error(error.details), { code: "ENOTFOUND" });
      return connectError(this.addr, "tcp", cause);
    }
    if (error.code === status.UNAVAILABLE || error.code === status.CANCELLED) {
      const message = `the connection to ${this.addr} was lost before the answer`;
      return new SwarmError("unknown_outcome", message, { addr: this.addr }, error);
    }
    if (error.code === status.DEADLINE_EXCEEDED) {
      const message = `${this.addr} did not answer in time`;
      return new SwarmError("deadline_exceeded", message, { addr: this.addr }, error);
    }
    return fromGrpcError(error);
  }

  /**
   * Watches a connection whose TLS handshake is done. If the server closes it before HTTP/2 is ready, as it
   * does for a certificate that it refuses, that is recorded for `explain`. Once the channel is ready, the
   * recorded failure is cleared.
   */
  #watch(socket: { once(event: "close", listener: () => void): unknown }): void {
    let wasReady = false;
    // The argument `false` only reads the state, without starting to connect.
    const state = this.#channel.getConnectivityState(false);
    this.#channel.watchConnectivityState(state, Infinity, error => {
      if (error || this.#channel.getConnectivityState(false) !== connectivityState.READY) return;
      wasReady = true;
      this.#failure = null;
    });
    socket.once("close", () => {
      if (!wasReady) this.#failure = connectError(this.addr, "http2", new Error("closed"));
    });
  }
}

/** Creates a TLS context, which several channels can share. */
export function secureContextOf(tls: TlsMaterial): SecureContext {
  return createSecureContext({
    ...TLS_BASE,
    // An empty list, because without a list the public roots would be accepted.
    ca: tls.caPem === null ? [] : trustAnchors(tls.caPem),
    ...(tls.own === null ? {} : { cert: tls.own.certPem, key: tls.own.keyPem }),
  });
}

function channelOptions(limits: ClientLimits): ChannelOptions {
  return {
    "grpc.ssl_target_name_override": SERVER_NAME,
    "grpc.default_authority": SERVER_NAME,
    "grpc.enable_http_proxy": 0,
    "grpc.enable_retries": 0,
    "grpc.per_rpc_retry_buffer_size": limits.retryBufferBytes,
    "grpc.service_config_disable_resolution": 1,
    "grpc.use_local_subchannel_pool": 1,
    "grpc.enable_channelz": 0,
    "grpc.keepalive_time_ms": limits.keepaliveMs,
    "grpc.keepalive_timeout_ms": limits.keepaliveTimeoutMs,
    "grpc.keepalive_permit_without_calls": 1,
    "grpc.initial_reconnect_backoff_ms": limits.minReconnectMs,
    "grpc.min_reconnect_backoff_ms": limits.minReconnectMs,
    "grpc.max_reconnect_backoff_ms": limits.maxReconnectMs,
    "grpc.client_idle_timeout_ms": limits.idleMs,
    "grpc.max_receive_message_length": limits.maxMessageBytes,
    "grpc.max_send_message_length": limits.maxMessageBytes,
    "grpc-node.max_session_memory": limits.maxSessionMb,
  };
}
