import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { type Clock, sleep } from "../../base/clock.ts";
import { deepEqual } from "../../base/deep-equal.ts";
import { errorMessage } from "../../base/errors.ts";
import { firstOf } from "../../base/first-of.ts";
import { LinkedController } from "../../base/linked-controller.ts";
import type { Logger } from "../../base/logger.ts";
import type { Right } from "../../model/access/person.ts";
import { renewalCommand, USE_STEP_MS } from "../../model/state/access-entries.ts";
import { formatHostPort, type HostPort } from "../../rpc/address.ts";
import { RPC_LIMITS } from "../../rpc/limits.ts";
import { ALPN_HTTP, TlsListener } from "../../rpc/listener.ts";
import type { Credentials } from "../../rpc/ports.ts";
import { httpRefusal } from "../../rpc/tunnel/http-refusal.ts";
import type { ApiCredentials, LocalNode } from "../ports.ts";
import { peerKey } from "./caller.ts";

/** How often open connections are checked for users who have lost their access. */
const SWEEP_MS = 30_000;
/** The delay before the next try to open the port. */
const RETRY_MS = 2_000;
/**
 * TCP keepalive starts after this idle time. Without it, a shell session from a closed laptop would stay
 * open forever.
 */
const PROBE_AFTER_MS = 60_000;
/** A refused client has this time to read the reason. */
const READ_REFUSAL_MS = 5_000;
/** Connections close this long after a revocation, so that users who revoke their own key get the answer. */
const CLOSE_DELAY_MS = 500;
const UNAUTHENTICATED = 401;

const NO_CERTIFICATE =
  "this port requires a client certificate: an admin can create one with `swarmd access add`";

const FOREIGN_CERTIFICATE =
  "this certificate was not issued by this cluster: an admin can create one with `swarmd access add`";

interface OpenConnection {
  readonly socket: Socket;
  /** Identifies the public key of the user's certificate. */
  readonly key: string;
  /** The person's rights at the last check, or when the connection was opened. */
  rights: readonly Right[];
}

export interface RemoteUserPortDeps extends Pick<LocalNode, "manager" | "credentials"> {
  /** Serves the API to a person, whose certificate is valid. */
  readonly serve: (socket: TLSSocket) => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The TLS port of the API for remote users. It is open while this node is a manager and some user has
 * access. Each request is authenticated separately (`callerOf`). This class also closes connections that
 * are still open after their user has lost access.
 */
export class RemoteUserPort {
  readonly #addr: HostPort;
  readonly #deps: RemoteUserPortDeps;
  #listener: TlsListener | null = null;
  /** The credentials that the listener uses now. */
  #served: ApiCredentials | null = null;
  #replaceCertificate: (credentials: Credentials) => void = () => undefined;
  readonly #open = new Set<OpenConnection>();
  readonly #useRecordedAtMs = new Map<string, number>();
  #problem: string | null = null;

  constructor(addr: HostPort, deps: RemoteUserPortDeps) {
    this.#addr = addr;
    this.#deps = deps;
  }

  /** Why the port cannot be opened. Null if it is open or not needed. */
  get problem(): string | null {
    return this.#problem;
  }

  /** Runs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { credentials, clock } = this.#deps;
    let changed = Promise.withResolvers<void>();
    const stop = credentials.onChange(() => changed.resolve());
    try {
      while (!signal.aborted) {
        changed = Promise.withResolvers();
        await this.#matchCredentials(signal).catch((error: unknown) =>
          this.#fail(errorMessage(error)),
        );
        this.#recheck(signal);
        const waiting = new LinkedController(signal);
        const delayMs = this.#problem === null ? SWEEP_MS : RETRY_MS;
        const slept = sleep(clock, delayMs, waiting.signal).catch(() => undefined);
        await firstOf([changed.promise, slept]);
        waiting.abort();
      }
    } finally {
      stop();
      await this.#close(signal);
    }
  }

  /** Opens or closes the port, or replaces its certificate, to match the current credentials. */
  async #matchCredentials(signal: AbortSignal): Promise<void> {
    const before = this.#served;
    const credentials = this.#deps.credentials.current();
    if (credentials === null) void this.#close(signal);
    else {
      this.#served = credentials;
      if (this.#listener === null) await this.#listen(credentials);
      else if (credentials !== before) this.#replaceCertificate(credentials);
    }
    this.#problem = null;
  }

  async #listen(credentials: ApiCredentials): Promise<void> {
    const { clock, logger } = this.#deps;
    const addr = formatHostPort(this.#addr);
    const listener = new TlsListener(
      { addr: this.#addr, limits: RPC_LIMITS, protocols: [ALPN_HTTP] },
      {
        // The listener subscribes to new credentials. Its callback is kept for `#matchCredentials`.
        credentials: {
          current: () => credentials,
          onChange: swap => {
            this.#replaceCertificate = swap;
            return () => undefined;
          },
        },
        clock,
        logger,
        onConnection: socket => this.#onConnection(socket),
      },
    );
    await listener.listen();
    this.#listener = listener;
    logger.info("api listens for remote users", { addr });
  }

  /** Records why the port cannot be opened. The same reason is logged only once. */
  #fail(problem: string): void {
    if (problem !== this.#problem) {
      this.#deps.logger.error("--api-addr cannot be used", { error: problem });
    }
    this.#problem = problem;
  }

  /** Stops listening, and closes the connections after a short delay. No delay if the signal has aborted. */
  async #close(signal: AbortSignal): Promise<void> {
    const listener = this.#listener;
    this.#served = null;
    this.#listener = null;
    if (listener === null) return;
    listener.stop();
    await this.#waitForLastAnswers(signal);
    listener.destroyAll();
  }

  async #waitForLastAnswers(signal: AbortSignal): Promise<void> {
    await sleep(this.#deps.clock, CLOSE_DELAY_MS, signal).catch(() => undefined);
  }

  /** Serves a connection with a valid certificate. Returns false if it refuses the connection. */
  #onConnection(socket: TLSSocket): boolean {
    if (socket.getPeerX509Certificate() === undefined) {
      // Anybody can connect without a certificate, so this is not logged.
      this.#refuse(socket, NO_CERTIFICATE);
      return false;
    }
    const key = peerKey(socket);
    if (!socket.authorized) {
      const reason = this.#reasonFor(key, String(socket.authorizationError));
      this.#deps.logger.info("refused a certificate", { remote: socket.remoteAddress, reason });
      this.#refuse(socket, reason);
      return false;
    }
    const open = { socket, key, rights: this.#deps.credentials.rightsOf(key) };
    this.#open.add(open);
    socket.once("close", () => this.#open.delete(open));
    // Some clients close their sending side and keep reading (`docker exec -i`).
    socket.allowHalfOpen = true;
    socket.setKeepAlive(true, PROBE_AFTER_MS);
    this.#deps.serve(socket);
    this.#recordUse(key);
    return true;
  }

  /** Why the certificate of this key is not accepted. `code` is OpenSSL's. */
  #reasonFor(key: string, code: string): string {
    const entry = this.#deps.credentials.entryOf(key);
    if (entry === null) return FOREIGN_CERTIFICATE;
    const { name, expiresAtMs } = entry;
    if (code !== "CERT_HAS_EXPIRED") {
      return `the certificate of ${name} cannot be used (${code}): is this manager's clock correct?`;
    }
    return (
      `the certificate of ${name} expired on ${new Date(expiresAtMs).toISOString().slice(0, 10)}: ` +
      `an admin can create a new one with \`${renewalCommand(entry)}\``
    );
  }

  /** Answers the first request with the reason, whatever it asks. */
  #refuse(socket: TLSSocket, reason: string): void {
    const timer = this.#deps.clock.setTimer(
      "api-farewell",
      READ_REFUSAL_MS,
      () => void socket.destroy(),
    );
    socket.once("close", () => timer.cancel());
    socket.once("data", () => socket.end(httpRefusal(UNAUTHENTICATED, reason)));
  }

  /**
   * Closes the connections of users who have lost their access or a right, or whose rights cannot be checked.
   * A running stream, such as a shell, sends no new request that could be refused.
   */
  #recheck(signal: AbortSignal): void {
    for (const [key, connections] of Map.groupBy(this.#open, open => open.key)) {
      this.#recordUse(key);
      this.#recheckKey(key, connections, signal).catch(async (error: unknown) => {
        await this.#waitForLastAnswers(signal);
        const reason = errorMessage(error);
        this.#deps.logger.info("closed connections of a user", { reason });
        for (const { socket } of connections) socket.destroy();
      });
    }
  }

  /** Closes the connections of this key that have lost a right. Rejects if the key cannot be checked. */
  async #recheckKey(
    key: string,
    connections: readonly OpenConnection[],
    signal: AbortSignal,
  ): Promise<void> {
    // On a node that is no longer a manager, nobody has rights.
    const control = this.#deps.manager()?.control.as(key);
    const { rights } = (await control?.call("access.self", {}, signal)) ?? { rights: [] };
    const isStillGranted = (right: Right): boolean => rights.some(other => deepEqual(other, right));
    for (const open of connections) {
      if (!open.rights.every(isStillGranted)) open.socket.destroy();
      open.rights = rights;
    }
  }

  /** Stores when a key was last used, at most once per `USE_STEP_MS`. */
  #recordUse(key: string): void {
    const { manager, clock, logger } = this.#deps;
    const nowMs = clock.monoMs();
    const recordedAtMs = this.#useRecordedAtMs.get(key) ?? Number.NEGATIVE_INFINITY;
    if (nowMs - recordedAtMs < USE_STEP_MS) return;
    this.#useRecordedAtMs.set(key, nowMs);
    const { signal } = new AbortController();
    // `as(null)` calls with the rights of the daemon itself.
    manager()
      ?.control.as(null)
      .call("access.used", { key }, signal)
      .catch((error: unknown) => {
        this.#useRecordedAtMs.delete(key);
        logger.debug("cannot record the last use of a key", { error: errorMessage(error) });
      });
  }
}
