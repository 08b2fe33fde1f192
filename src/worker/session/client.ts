import { withSignal } from "../../base/async.ts";
import { Backoff, type BackoffOptions, backoffMs } from "../../base/backoff.ts";
import { sleep } from "../../base/clock.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import { LinkedController } from "../../base/linked-controller.ts";
import { type Rng, randomInt } from "../../base/rng.ts";
import { isNodeCopied } from "../../model/node/copied-node.ts";
import { isNodeRemoved } from "../../model/node/removed-node.ts";
import type { AskedAddress } from "../../model/state/rows.ts";
import type { DispatcherClient } from "../../rpc/gen/swarmd/v1/dispatcher.ts";
import type { LeasedAddress } from "./lease-calls.ts";
import type { ManagerSessionDeps } from "./manager-session.ts";
import { ManagerSession } from "./manager-session.ts";

/**
 * Time for a manager's first message, its "welcome" or a redirect, including the handshake. It doubles
 * after each time-out.
 */
const WELCOME_TIMEOUT: BackoffOptions = { baseMs: 3_000, maxMs: 12_000 };
/**
 * Limits of the connections that `dial` makes. Keepalive pings are rare, because heartbeats detect a
 * silent manager sooner. The handshake gets the longest welcome time-out, because abandoning it wastes
 * work on both ends.
 */
export const SESSION_LIMITS = {
  keepaliveMs: 10 * 60_000,
  handshakeTimeoutMs: WELCOME_TIMEOUT.maxMs,
} as const;
const RECONNECT = { baseMs: 100, maxMs: 2_000 };
/** How often a node with a relayed session tries a direct connection. */
const DIRECT_EVERY_MS = 5_000;

/** A manager's address, and how to reach it. */
interface Route {
  readonly addr: string;
  /** The manager that relays the connection, if any. */
  readonly via?: string;
}

/** Lets a node that cannot reach the leader have its session relayed by another manager (a *detour*). */
export interface Detours {
  readonly dial: (route: Required<Route>) => DispatcherClient;
  /** Rejects unless the manager answers on a direct connection. */
  readonly greet: (addr: string) => Promise<void>;
}

export interface SessionOptions {
  readonly nodeId: string;
  /** This node's cluster address, for display. */
  readonly addr: string;
  /** A random id of this daemon process. Without it, managers cannot detect a cloned host. */
  readonly process?: string;
}

export interface SessionDeps extends Omit<ManagerSessionDeps, "client" | "onWelcome"> {
  /** Opens a client on its own authenticated connection. The session closes it. */
  readonly dial: (addr: string) => DispatcherClient;
  /** Absent: a node that cannot reach the leader has no session. */
  readonly detours?: Detours;
  /** Known managers, best first; never empty on a node that has joined. */
  readonly managers: () => readonly string[];
  /** The cluster has removed this node. */
  readonly onRemoved: () => void;
  readonly rng: Rng;
}

/** How a session ended: where to connect next, and with how much jitter. */
type SessionEnd = Pick<ManagerSession, "redirectedTo" | "spreadMs" | "wasSilent" | "wasHeard">;

/**
 * Keeps a session with the leader: it follows redirects, sends heartbeats, repeats states until
 * they are acknowledged and passes assignments to the agent. Without a manager it keeps trying, and
 * the tasks continue.
 */
export class SessionClient {
  readonly #options: SessionOptions;
  readonly #deps: SessionDeps;
  /** The route to try next, after a redirect or a failed direct connection. */
  #leaderHint: Route | null = null;
  /** The manager of the previous attempt, which is the first choice as a relay. */
  #previousManager: string | null = null;
  #connectedTo: string | null = null;
  /** The manager of the last session that was open and has ended. */
  #lostManager: string | null = null;
  /** Index of the manager to try first. */
  #first = 0;
  #session: ManagerSession | null = null;
  /** Set while this node is leaving. No session opens until `stay`. */
  #leaving: PromiseWithResolvers<void> | null = null;
  readonly #opened = Promise.withResolvers<void>();
  /** The error message while another host is connected as this node. Otherwise null. */
  problem: string | null = null;

  constructor(options: SessionOptions, deps: SessionDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  /** The manager to which this node is connected; null if there is none. */
  get manager(): string | null {
    return this.#connectedTo;
  }

  /** Whether the present session or the one before it was with the manager at this address. */
  wasServedBy(addr: string): boolean {
    return addr === this.#connectedTo || addr === this.#lostManager;
  }

  /** Resolves when the first session has opened. */
  whenOpen(signal: AbortSignal): Promise<void> {
    return withSignal(this.#opened.promise, signal);
  }

  /**
   * Tells the manager that this node leaves, and waits a moment for its answer. Then it ends the
   * session until `stay`, so that the node gets no new tasks.
   */
  async sayLeaving(): Promise<void> {
    this.#leaving ??= Promise.withResolvers();
    if (this.#connectedTo !== null) await this.#session?.sayLeaving();
    this.#session?.end();
  }

  /**
   * Tells the manager that this daemon ends and starts again soon, so that the tasks stay on this node.
   */
  async sayRestarting(): Promise<void> {
    if (this.#connectedTo !== null) await this.#session?.sayRestarting();
  }

  /** Tells the leader that this node's daemon, a manager, is about to stop. */
  sayStopping(): void {
    if (this.#connectedTo !== null) this.#session?.sayStopping();
  }

  /** Leaving has failed: connect to the leader again. */
  stay(): void {
    this.#leaving?.resolve();
    this.#leaving = null;
  }

  /** Opens one session after another, until the signal aborts or the cluster removes this node. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, rng } = this.#deps;
    const backoff = new Backoff(RECONNECT, rng);
    // Since the last open session: `attempt` counts direct connections, and `timeouts` the managers that
    // did not answer in time.
    let attempt = 0;
    let timeouts = 0;
    while (!signal.aborted) {
      if (this.#leaving !== null) {
        await withSignal(this.#leaving.promise, signal).catch(() => undefined);
        continue;
      }
      const route = this.#leaderHint ?? { addr: this.#nextAddr(attempt) };
      if (route.via === undefined) attempt += 1;
      const outcome = await this.#serve(route, welcomeTimeoutMs(timeouts), signal, () => {
        attempt = 0;
        timeouts = 0;
        backoff.reset();
      });
      if (outcome === "over") break;
      const { spreadMs, wasSilent } = outcome;
      if (this.#connectedTo !== null) this.#lostManager = this.#connectedTo;
      else if (wasSilent) timeouts += 1;
      this.#connectedTo = null;
      this.#deps.outbox.requeue();
      const next = this.#routeAfter(route, outcome);
      this.#leaderHint = next;
      this.#previousManager = route.addr;
      // Add jitter, because all nodes lose a dead leader at the same moment.
      const jitterMs = randomInt(rng, spreadMs + 1);
      // A relay is tried at once, and so is a redirect in the first two attempts. Later redirects wait,
      // because managers may point at each other during an election.
      const isImmediate = next !== null && (attempt <= 2 || next.via);
      const retryMs = isImmediate ? 0 : backoff.nextMs();
      const waitMs = Math.max(jitterMs, retryMs);
      if (waitMs > 0) await sleep(clock, waitMs, signal).catch(() => undefined);
    }
    this.#connectedTo = null;
  }

  /** Sends the description at once, because it has changed. */
  async describeNow(): Promise<void> {
    if (this.#connectedTo !== null) await this.#session?.describeNow();
  }

  /**
   * Gets an address for a standalone container on an attachable network. Throws `unavailable` without a
   * session.
   */
  lease(networkRef: string, asked: AskedAddress): Promise<LeasedAddress> {
    return this.#leader().leases.lease(networkRef, asked);
  }

  /** Releases an address. Throws `unavailable` without a session. */
  release(taskId: string): Promise<void> {
    return this.#leader().leases.release(taskId);
  }

  /**
   * The route to try after a session has ended:
   * - After a redirect: directly to the leader that it names.
   * - If that leader then sends nothing: to it again, relayed by another manager.
   * - Otherwise null, which means the next manager in the list.
   */
  #routeAfter(route: Route, { redirectedTo, wasHeard }: SessionEnd): Route | null {
    const { addr, via } = route;
    // A redirect to the same address counts only if it replaces a relayed session with a direct one.
    const isOtherRoute = redirectedTo !== addr || via !== undefined;
    if (redirectedTo !== null && isOtherRoute) return { addr: redirectedTo };
    const { detours, managers } = this.#deps;
    const isLeaderUnreachable = route === this.#leaderHint && via === undefined && !wasHeard;
    if (!isLeaderUnreachable || !detours) return null;
    const candidates = [this.#previousManager, ...managers()].filter(manager => manager !== null);
    const relay = candidates.find(manager => ![addr, this.#options.addr].includes(manager));
    return relay === undefined ? null : { addr, via: relay };
  }

  /** Ends a relayed session as soon as a direct connection works again. */
  async #endWhenDirectWorks(
    session: ManagerSession,
    addr: string,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, detours, logger } = this.#deps;
    while (!signal.aborted) {
      try {
        await sleep(clock, DIRECT_EVERY_MS, signal);
        await detours?.greet(addr);
        // End the session as if by a redirect, so that the next one goes directly to the same manager.
        session.redirectedTo = addr;
        return session.end();
      } catch (error) {
        logger.debug("the session stays relayed", { manager: addr, error: errorMessage(error) });
      }
    }
  }

  /** Runs one session. Returns "over" if there must be no further one. */
  async #serve(
    route: Route,
    welcomeMs: number,
    signal: AbortSignal,
    onOpen: () => void,
  ): Promise<"over" | SessionEnd> {
    const { toError, logger } = this.#deps;
    const { addr, via } = route;
    using ended = new LinkedController();
    let session: ManagerSession | null = null;
    try {
      session = this.#newSession(route, welcomeMs, onOpen);
      this.#session = session;
      if (via !== undefined) void this.#endWhenDirectWorks(session, addr, ended.signal);
      await session.run(signal);
      return session;
    } catch (error) {
      const failure = toError(error);
      if (signal.aborted) return "over";
      logger.debug("session ended", { manager: addr, error: failure.message });
      if (isNodeCopied(failure)) this.#recordCloneError(failure);
      if (isNodeRemoved(failure)) {
        this.#deps.onRemoved();
        return "over";
      }
      const { spreadMs = 0, wasSilent = false, wasHeard = false } = session ?? {};
      return { redirectedTo: null, spreadMs, wasSilent, wasHeard };
    }
  }

  #recordCloneError({ message }: SwarmError): void {
    if (this.problem !== message) this.#deps.logger.error(message);
    this.problem = message;
  }

  #newSession({ addr, via }: Route, welcomeMs: number, onOpen: () => void): ManagerSession {
    const { dial, detours, logger } = this.#deps;
    const onWelcome = (): void => {
      this.#connectedTo = addr;
      this.problem = null;
      this.#opened.resolve();
      onOpen();
      logger.info("session open", { manager: addr, ...(via && { via }) });
    };
    const { addr: own, process = "" } = this.#options;
    const options = { manager: addr, via, addr: own, process, welcomeMs };
    const client = via && detours ? detours.dial({ addr, via }) : dial(addr);
    return new ManagerSession(options, { ...this.#deps, client, onWelcome });
  }

  #leader(): ManagerSession {
    if (this.#session !== null && this.#connectedTo !== null) return this.#session;
    throw new SwarmError("unavailable", "no manager answers");
  }

  #nextAddr(attempt: number): string {
    const addrs = this.#deps.managers();
    if (addrs.length === 0) throw new SwarmError("failed_precondition", "no manager is known");
    // The list starts with the last known leader. After a lost session, that manager is probably dead, so
    // it is tried last. All nodes lose it at the same moment, so each starts at a random one of the others.
    const others = addrs.filter(addr => addr !== this.#lostManager);
    if (attempt === 0 && this.#lostManager !== null)
      this.#first = randomInt(this.#deps.rng, Math.max(1, others.length));
    const rotated = others.map((_, i) => others[(this.#first + i) % others.length] ?? "");
    const order = [...rotated, ...addrs.filter(addr => addr === this.#lostManager).slice(0, 1)];
    return order[attempt % order.length] ?? "";
  }
}

/** Time-outs grow (3, 6, 12 s) to spare busy managers, whichever manager did not answer. */
function welcomeTimeoutMs(timeouts: number): number {
  return backoffMs(WELCOME_TIMEOUT, timeouts);
}
