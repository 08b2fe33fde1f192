import { type Clock, sleep } from "../base/clock.ts";
import { type Deadline, startDeadline } from "../base/deadline.ts";
import { isDiskFull, isSwarmError, SwarmError } from "../base/errors.ts";
import { firstOf } from "../base/first-of.ts";
import { LinkedController } from "../base/linked-controller.ts";
import type { Logger } from "../base/logger.ts";
import type { LogRequest } from "../model/node/assignment.ts";
import type { LogBatch } from "../model/node/logs.ts";
import type { PeerInfo, RaftNode } from "../raft/ports.ts";
import { NO_LEADER_TEXT, noLeader } from "./core/errors.ts";
import { LogProgress } from "./core/tasks/log-progress.ts";
import type { ArgsOf, NameIn, OperationTable, ResultOf } from "./operation.ts";
import type { ControlClient } from "./operations.ts";
import type { LeaderTransport, RequestOrigin, Warn } from "./ports.ts";
import type { ControlService } from "./service.ts";

/** Requests wait this long for a new leader. Then they fail. */
export const LEADER_WAIT_MS = 5_000;
const LEADER_POLL_MS = 25;
/** Followed logs may stay open for days. */
const LOG_POLL_MS = 500;
/**
 * A request is not retried after this many leaders were lost during it. The request may be the cause, and
 * would stop one manager after another.
 */
const LEADERS_LOST_MAX = 2;
/** A `not_leader` answer that takes this long counts as a leader that was lost during the request. */
const LOST_LEADER_MS = 1_000;
/** Time-out of a read. A read barrier takes one round trip to a quorum. */
export const READ_TIMEOUT_MS = 5_000;
/** Time-out of a write, from the first try to the answer. */
export const WRITE_TIMEOUT_MS = 15_000;

export interface ForwardingClientDeps<Ops extends OperationTable> {
  readonly service: ControlService<Ops>;
  readonly raft: RaftNode;
  /** The managers in the state, to find the leader's address. */
  readonly peers: () => readonly PeerInfo[];
  readonly transport: LeaderTransport;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Access to the cluster from any manager. Reads use this manager's state after a read barrier,
 * everything else goes to the leader. Without a leader, requests wait for the next one for a while.
 * A write is sent again only if the first try certainly had no effect, or if the operation is
 * repeatable.
 */
export class ForwardingClient<Ops extends OperationTable> implements ControlClient<Ops> {
  readonly #nodeId: string;
  readonly #deps: ForwardingClientDeps<Ops>;
  readonly #key: string | null;
  /** Aborts when the manager part of this node has ended. */
  readonly #ended: AbortController;

  constructor(
    options: { readonly nodeId: string },
    deps: ForwardingClientDeps<Ops>,
    key: string | null = null,
    ended = new AbortController(),
  ) {
    this.#nodeId = options.nodeId;
    this.#deps = deps;
    this.#key = key;
    this.#ended = ended;
  }

  /** The client for the requests of the remote user with this key, or of the socket's users if null. */
  as(key: string | null): ControlClient<Ops> {
    if (key === this.#key) return this;
    return new ForwardingClient({ nodeId: this.#nodeId }, this.#deps, key, this.#ended);
  }

  async call<K extends NameIn<Ops>>(
    op: K,
    args: ArgsOf<Ops[K]>,
    signal: AbortSignal,
    warn?: Warn,
  ): Promise<ResultOf<Ops[K]>> {
    const { kind, timeoutMs: declaredTimeoutMs } = this.#deps.service.declared(op);
    const { service, clock } = this.#deps;
    if (kind === "local") return service.run(op, args, this.#origin(signal, warn));
    const timeoutMs = declaredTimeoutMs ?? (kind === "write" ? WRITE_TIMEOUT_MS : READ_TIMEOUT_MS);
    using deadline = startDeadline(clock, `control ${op}`, timeoutMs, signal);
    try {
      const isCurrent = kind === "read" && (await this.#barrier(deadline));
      if (!isCurrent) return await this.#atLeader(op, args, deadline, warn);
      return await service.run(op, args, this.#origin(deadline.signal, warn));
    } catch (error) {
      // A long operation that runs out of time while there is a leader must not report a missing leader.
      const isSlow = deadline.expired && declaredTimeoutMs !== undefined && this.#leader() !== null;
      if (isSlow && isSwarmError(error, "deadline_exceeded")) throw error;
      throw this.#explain(error, deadline, signal);
    }
  }

  /** Like `explain`, but blames the local disk instead of a lost quorum if that disk hangs or is full. */
  #explain(error: unknown, deadline: Deadline, caller: AbortSignal): unknown {
    const explained = explain(error, deadline, caller);
    const { failure, stalledMs } = this.#deps.raft;
    if (!isSwarmError(explained, "unavailable")) return explained;
    if (stalledMs) return stoppedByHungDisk(error);
    return isDiskFull(failure) ? stoppedByFullDisk(error) : explained;
  }

  /** Stops requests from waiting for a leader. Called when this node stops being a manager. */
  close(): void {
    this.#ended.abort();
  }

  get #closed(): boolean {
    return this.#ended.signal.aborted;
  }

  #origin(signal: AbortSignal, warn?: Warn): RequestOrigin {
    return { key: this.#key, nodeId: this.#nodeId, signal, warn };
  }

  /** Streams logs. Followed logs resume with the next leader. Others retry only if nothing was read. */
  async *logs(request: LogRequest, signal: AbortSignal): AsyncIterable<LogBatch> {
    const { clock } = this.#deps;
    const progress = new LogProgress(request.options, clock.nowMs());
    let asked = request;
    let failingSinceMs = clock.monoMs();
    for (;;) {
      const openedAtMs = clock.monoMs();
      try {
        for await (const batch of this.#logsOfLeader(asked, signal)) {
          const nowMs = clock.nowMs();
          yield batch.filter(line => progress.take(line, nowMs));
        }
        return;
      } catch (error) {
        const mayResume = request.options.follow
          ? isLeaderLost(error)
          : progress.isEmpty && isSwarmError(error, "not_leader");
        if (signal.aborted || !mayResume) throw error;
        const nowMs = clock.monoMs();
        // A stream that lasted this long had a leader, so the wait for the next one starts anew.
        if (nowMs - openedAtMs >= LEADER_WAIT_MS) failingSinceMs = nowMs;
        if (this.#closed || nowMs - failingSinceMs >= LEADER_WAIT_MS) throw error;
      }
      asked = { ...request, options: progress.rest(clock.nowMs()) };
      await sleep(clock, LEADER_POLL_MS, signal);
    }
  }

  /**
   * Streams logs from the current leader. Throws not_leader as soon as it is replaced, because the
   * connection to a host without power stays silent.
   */
  async *#logsOfLeader(request: LogRequest, signal: AbortSignal): AsyncIterable<LogBatch> {
    const { service, transport, clock } = this.#deps;
    const deadline = startDeadline(clock, "control logs", LEADER_WAIT_MS, signal);
    let leader: PeerInfo | "self";
    try {
      leader = await this.#waitForLeader(deadline, clock.monoMs() + LEADER_WAIT_MS);
    } catch (error) {
      throw this.#explain(error, deadline, signal);
    } finally {
      deadline.done();
    }
    if (leader === "self") {
      yield* service.logs(request, this.#origin(signal));
      return;
    }
    using ended = new LinkedController(signal);
    const lost = new SwarmError("not_leader", "the leader was lost while logs were being read");
    this.#untilReplaced(leader, LOG_POLL_MS, ended.signal).then(
      () => ended.abort(lost),
      // The logs ended before the leader was replaced.
      () => undefined,
    );
    try {
      yield* transport.logs(leader, request, this.#origin(ended.signal));
      if (ended.signal.reason === lost) throw lost;
    } catch (error) {
      throw ended.signal.reason === lost ? lost : error;
    }
  }

  /**
   * Makes a read of this manager's state linearizable. Retries while the leader changes. Returns false if
   * the leader must answer, because this manager's disk hangs.
   */
  async #barrier(deadline: Deadline): Promise<boolean> {
    const { raft, clock } = this.#deps;
    for (;;) {
      if (raft.stalledMs && this.#leader() !== "self") return false;
      try {
        await raft.readBarrier(deadline.signal);
        return true;
      } catch (error) {
        const isTransient = isSwarmError(error, "unavailable") || isSwarmError(error, "not_leader");
        if (!isTransient || this.#closed || deadline.signal.aborted) throw error;
        await sleep(clock, LEADER_POLL_MS, deadline.signal);
      }
    }
  }

  /**
   * Sends the operation to the leader, and again to the next leader as long as that is safe (`mayRetry`). If
   * an earlier try may have written, a later failure to reach a leader is reported as `unknown_outcome`.
   */
  async #atLeader<K extends NameIn<Ops>>(
    op: K,
    args: ArgsOf<Ops[K]>,
    deadline: Deadline,
    warn: Warn | undefined,
  ): Promise<ResultOf<Ops[K]>> {
    const { clock, logger } = this.#deps;
    const { kind } = this.#deps.service.declared(op);
    const repeatable = this.#isRepeatable(op);
    // This limits only the time without a leader. The deadline limits the wait for a slow leader.
    let giveUpAtMs = clock.monoMs() + LEADER_WAIT_MS;
    let mayHaveWritten = false;
    let leadersLost = 0;
    const errorForCaller = (error: unknown): unknown =>
      mayHaveWritten && !isFinal(error) ? unknownOutcome(error) : error;
    for (;;) {
      let sent = false;
      let askedAtMs = Number.POSITIVE_INFINITY;
      try {
        const leader = await this.#waitForLeader(deadline, giveUpAtMs);
        askedAtMs = clock.monoMs();
        sent = kind === "write";
        return await this.#send(leader, op, args, this.#origin(deadline.signal, warn));
      } catch (error) {
        const mayHaveRun = isSwarmError(error, "unknown_outcome");
        // This manager's own disk is full, so it will not learn of another leader.
        if (mayHaveRun && this.#leader() === "self" && isDiskFull(error)) throw error;
        mayHaveWritten ||= sent && (mayHaveRun || deadline.expired);
        const mustGiveUp = this.#closed || (clock.monoMs() >= giveUpAtMs && !mayHaveRun);
        if (mustGiveUp || deadline.signal.aborted || !mayRetry(error, repeatable))
          throw errorForCaller(error);
        if (mayHaveRun) giveUpAtMs = clock.monoMs() + LEADER_WAIT_MS;
        // A stalled leader answers `not_leader` late, and the request may have caused the stall.
        const wasSlow = clock.monoMs() - askedAtMs >= LOST_LEADER_MS;
        if (mayHaveRun || (wasSlow && isSwarmError(error, "not_leader"))) leadersLost += 1;
        if (leadersLost === LEADERS_LOST_MAX) throw tooManyLeadersLost(mayHaveWritten, error);
      }
      logger.debug("retrying the operation with the next leader", { op });
      // If the deadline passes here, the outcome of an earlier try is still unknown.
      await sleep(clock, LEADER_POLL_MS, deadline.signal).catch((error: unknown) => {
        throw errorForCaller(error);
      });
    }
  }

  #isRepeatable(op: NameIn<Ops>): boolean {
    const declared = this.#deps.service.declared(op);
    return declared.kind !== "write" || declared.repeatable;
  }

  async #send<K extends NameIn<Ops>>(
    leader: PeerInfo | "self",
    op: K,
    args: ArgsOf<Ops[K]>,
    from: RequestOrigin,
  ): Promise<ResultOf<Ops[K]>> {
    if (leader === "self") return this.#deps.service.runAsLeader(op, args, from);
    const { nodeId: caller, key, signal, warn } = from;
    const { timeoutMs } = this.#deps.service.declared(op);
    const request = {
      op,
      argsJson: JSON.stringify(args),
      caller,
      key,
      ...(warn && { warn }),
      ...(timeoutMs !== undefined && { timeoutMs }),
    };
    const ask = (until: AbortSignal): Promise<string> =>
      this.#deps.transport.call(leader, request, until);
    const json = await (this.#isRepeatable(op)
      ? this.#unlessLeaderReplaced(leader, ask, signal)
      : ask(signal));
    return JSON.parse(json) as ResultOf<Ops[K]>;
  }

  /**
   * Runs `ask`, and gives up as soon as the leader is replaced. A host that has lost power never answers,
   * and its connection stays open for a long time.
   */
  async #unlessLeaderReplaced<T>(
    leader: PeerInfo,
    ask: (signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    using ended = new LinkedController(signal);
    const replaced = async (): Promise<never> => {
      await this.#untilReplaced(leader, LEADER_POLL_MS, ended.signal);
      throw new SwarmError("unknown_outcome", "the leader was lost before it answered");
    };
    return await firstOf([ask(ended.signal), replaced()]);
  }

  async #untilReplaced({ raftId }: PeerInfo, everyMs: number, signal: AbortSignal): Promise<void> {
    const { raft, clock } = this.#deps;
    while (raft.status().leaderId === raftId) await sleep(clock, everyMs, signal);
  }

  async #waitForLeader(deadline: Deadline, giveUpAtMs: number): Promise<PeerInfo | "self"> {
    const { clock } = this.#deps;
    for (;;) {
      const leader = this.#leader();
      if (leader !== null) return leader;
      if (this.#closed || clock.monoMs() >= giveUpAtMs) throw noLeader();
      await sleep(clock, LEADER_POLL_MS, deadline.signal);
    }
  }

  #leader(): PeerInfo | "self" | null {
    const { raft, peers } = this.#deps;
    const { leaderId } = raft.status();
    if (leaderId === 0) return null;
    if (leaderId === raft.raftId) return "self";
    return peers().find(peer => peer.raftId === leaderId) ?? null;
  }
}

/** Chooses the error for the caller. An expired deadline is reported as a missing leader. */
function explain(error: unknown, deadline: Deadline, caller: AbortSignal): unknown {
  if (isSwarmError(error, "unknown_outcome")) return error;
  if (caller.aborted) return caller.reason;
  if (isSwarmError(error, "not_leader")) return noLeader(error);
  return deadline.expired && !isSwarmError(error, "unavailable") ? noLeader(error) : error;
}

function stoppedByHungDisk(cause: unknown): SwarmError {
  const text =
    "the disk of this manager has not finished a write, so the manager cannot answer. Run " +
    "`swarmd status`, or use another manager";
  return new SwarmError("unavailable", text, {}, cause);
}

function stoppedByFullDisk(cause: unknown): SwarmError {
  const text =
    "the disk of this manager is full (no space left on device), so it accepts no changes. Free " +
    "space on its host (see `docker system df`): it then continues by itself";
  return new SwarmError("unavailable", text, {}, cause);
}

/** Whether the error means that the leader was lost or cannot be reached. */
function isLeaderLost(error: unknown): boolean {
  const codes = ["not_leader", "unavailable", "unknown_outcome"];
  return isSwarmError(error) && codes.includes(error.code);
}

/** Whether a request that failed with this error may be sent again. */
function mayRetry(error: unknown, repeatable: boolean): boolean {
  if (isSwarmError(error, "not_leader")) return true;
  // The leader's own refusals have `details.rpc`. Without it, the transport failed and nothing was sent.
  if (isSwarmError(error, "unavailable")) return error.details["rpc"] === undefined;
  return repeatable && isSwarmError(error, "unknown_outcome");
}

/** Whether the leader itself refused the request. Then earlier tries do not matter. */
function isFinal(error: unknown): boolean {
  const open = ["not_leader", "unavailable", "unknown_outcome", "deadline_exceeded", "canceled"];
  return isSwarmError(error) && !open.includes(error.code);
}

const UNKNOWN_OUTCOME_TEXT =
  "The leader was lost before it answered, so it is not known whether the change was made. Check " +
  "before you retry.";

function tooManyLeadersLost(mayHaveWritten: boolean, cause: unknown): SwarmError {
  const text =
    "Two leaders in a row were lost during this request, so it is not sent to another one. The " +
    "managers may be overloaded: try again later. If the request is large, make it smaller.";
  if (!mayHaveWritten) return new SwarmError("unavailable", text, {}, cause);
  return new SwarmError("unknown_outcome", `${text} ${UNKNOWN_OUTCOME_TEXT}`, {}, cause);
}

/** The error for a write that may have been made. It also mentions a lost quorum if that is the cause. */
function unknownOutcome(cause: unknown): SwarmError {
  const why = isSwarmError(cause, "unavailable") ? `${NO_LEADER_TEXT} ` : "";
  return new SwarmError("unknown_outcome", why + UNKNOWN_OUTCOME_TEXT, {}, cause);
}
