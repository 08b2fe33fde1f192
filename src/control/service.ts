import { type Clock, sleep } from "../base/clock.ts";
import { startDeadline } from "../base/deadline.ts";
import { isSwarmError, SwarmError } from "../base/errors.ts";
import type { Person } from "../model/access/person.ts";
import type { LogRequest } from "../model/node/assignment.ts";
import type { LogBatch } from "../model/node/logs.ts";
import { personOf } from "../model/state/access-entries.ts";
import type { Change } from "../model/state/change.ts";
import type { StateView } from "../model/state/view.ts";
import type { RaftNode } from "../raft/ports.ts";
import { untilState } from "../state/on-changes.ts";
import type { StateStore } from "../state/ports.ts";
import { checkLogs, checkOperation, showError, showResult } from "./access/rules.ts";
import type { OperationContext, ServiceCheck } from "./context.ts";
import { outOfSequence, rpcError } from "./core/errors.ts";
import { nodeHostname } from "./core/lookup.ts";
import { KeyedLocks } from "./locks.ts";
import { MembershipView } from "./membership.ts";
import type { ArgsOf, NameIn, Operation, OperationTable, ResultOf } from "./operation.ts";
import type {
  AccountOpener,
  BucketCatalog,
  LogSource,
  NodeAsker,
  RequestOrigin,
  TokenSource,
} from "./ports.ts";
import type { RaftView } from "./views.ts";

/** Other work gets a turn on the event loop after this long. */
const MAX_SLICE_MS = 20;

export interface ControlServiceDeps<Ops extends OperationTable> {
  readonly operations: Ops;
  readonly serviceChecks: readonly ServiceCheck[];
  readonly store: StateStore;
  readonly raft: RaftNode;
  readonly tokens: TokenSource;
  readonly openAccount: AccountOpener;
  readonly catalog: BucketCatalog;
  /** The log broker of the present term; null while this manager does not lead. */
  readonly logs: () => LogSource | null;
  /** Asks nodes for the leader; null while this manager does not lead. */
  readonly asker: () => NodeAsker | null;
  readonly clock: Clock;
}

/**
 * Runs operations on the state of this manager. For reads, the caller has passed a read barrier.
 * Writes work on the leader only.
 */
export class ControlService<Ops extends OperationTable> {
  readonly #nodeId: string;
  readonly #deps: ControlServiceDeps<Ops>;
  readonly #members: MembershipView;
  readonly #locks = new KeyedLocks();
  /** The term whose first entry this leader has applied. Its checks then see all earlier writes. */
  #caughtUpTerm = 0;

  constructor(options: { readonly nodeId: string }, deps: ControlServiceDeps<Ops>) {
    this.#nodeId = options.nodeId;
    this.#deps = deps;
    this.#members = new MembershipView(deps.raft, deps.store);
  }

  /** Checks a name that came from another node. */
  knows(name: string): name is NameIn<Ops> {
    return Object.hasOwn(this.#deps.operations, name);
  }

  declared<K extends NameIn<Ops>>(op: K): Operation<ArgsOf<Ops[K]>, ResultOf<Ops[K]>> {
    const found: unknown = this.#deps.operations[op];
    return found as Operation<ArgsOf<Ops[K]>, ResultOf<Ops[K]>>;
  }

  /** Runs an operation. Writes and leader reads reject with not_leader on other managers. */
  async run<K extends NameIn<Ops>>(
    op: K,
    args: ArgsOf<Ops[K]>,
    from: RequestOrigin,
  ): Promise<ResultOf<Ops[K]>> {
    const { kind, access, run } = this.declared(op);
    // A read-only manager refuses at once, because a write may act on nodes before it changes the state.
    if (kind === "write" && this.#deps.raft.readOnly) throw this.#deps.raft.readOnly;
    if (kind === "leader" || kind === "write") await this.#catchUp(from.signal);
    const ctx = this.#context(from);
    // Access rules: they may refuse the call, and hide parts of its result or error from this person.
    const allowed = checkOperation(ctx, access, args);
    try {
      return showResult(ctx, access, await run(ctx, allowed));
    } catch (error) {
      throw showError(ctx, error, args);
    }
  }

  /** Runs an operation that was sent to the leader. The sender has not passed a read barrier for a read. */
  async runAsLeader<K extends NameIn<Ops>>(
    op: K,
    args: ArgsOf<Ops[K]>,
    from: RequestOrigin,
  ): Promise<ResultOf<Ops[K]>> {
    if (this.declared(op).kind === "read") await this.#deps.raft.readBarrier(from.signal);
    return this.run(op, args, from);
  }

  logs(request: LogRequest, from: RequestOrigin): AsyncIterable<LogBatch> {
    const source = this.#deps.logs();
    if (source === null) throw notLeader();
    checkLogs(this.#context(from), request);
    return source.subscribe(request, from.signal);
  }

  /** The context in which a duty of the leader runs operations, in the name of `by`. */
  ownContext(by: string, signal: AbortSignal): OperationContext {
    const ctx = this.#context({ key: null, nodeId: this.#nodeId, signal });
    return { ...ctx, by, submit: changes => this.#submit(changes, by, signal) };
  }

  status(): RaftView {
    const status = this.#deps.raft.status();
    const managers = this.#members.managers();
    return {
      nodeId: this.#nodeId,
      role: status.role,
      term: status.term,
      commit: status.commit,
      applied: status.applied,
      leaderNodeId: managers.find(manager => manager.leader)?.nodeId ?? "",
      managers,
    };
  }

  /** Throws unless this manager leads. Once per term, waits until all earlier writes are applied. */
  async #catchUp(signal: AbortSignal): Promise<void> {
    const { role, term } = this.#deps.raft.status();
    if (role !== "leader") throw notLeader();
    if (term === this.#caughtUpTerm) return;
    await this.#deps.raft.readBarrier(signal);
    this.#caughtUpTerm = term;
  }

  /**
   * Looks up the person for each operation, because a key can be revoked at any time. A request from the
   * local socket has no key, and so no person.
   */
  #person(key: string | null, nowMs: number): Person | null {
    if (key === null) return null;
    const person = personOf(this.#deps.store.view.table("access"), key, nowMs);
    if (person !== null) return person;
    throw new SwarmError(
      "unauthenticated",
      "this certificate is unknown or was revoked: ask an admin for a new one",
    );
  }

  #context({ key, nodeId, signal, warn }: RequestOrigin): OperationContext {
    const { store, tokens, openAccount, catalog, serviceChecks, clock } = this.#deps;
    const nowMs = clock.nowMs();
    const person = this.#person(key, nowMs);
    const by = person?.name ?? socketUser(store.view, nodeId);
    return {
      view: store.view,
      nowMs,
      person,
      by,
      members: this.#members,
      tokens,
      openAccount,
      catalog,
      serviceChecks,
      signal,
      warn: text => warn?.(text),
      asker: this.#deps.asker(),
      pause: pauseOf(clock, signal),
      waitFor: async (tables, isSo, limitMs) => {
        using deadline = startDeadline(clock, "a change", limitMs, signal);
        try {
          await untilState(store, tables, isSo, deadline.signal);
        } catch (error) {
          if (!deadline.expired) throw error;
        }
      },
      status: () => this.status(),
      submit: changes => this.#submit(changes, by, signal),
      exclusive: (keys, work) => this.#locks.run(keys, work),
    };
  }

  async #submit(changes: readonly Change[], by: string, signal: AbortSignal): Promise<void> {
    try {
      await this.#deps.store.submit(changes, signal, by);
    } catch (error) {
      // Somebody else changed the row or took the name between the check and the commit.
      if (isSwarmError(error, "out_of_sequence")) throw outOfSequence();
      if (isSwarmError(error, "already_exists")) throw rpcError(error.code, error.message);
      throw error;
    }
  }
}

/** Returns a function for long loops to await. It yields to other work every `MAX_SLICE_MS`. */
function pauseOf(clock: Clock, signal: AbortSignal): () => Promise<void> {
  let sinceMs = clock.monoMs();
  return async () => {
    signal.throwIfAborted();
    if (clock.monoMs() - sinceMs < MAX_SLICE_MS) return;
    await sleep(clock, 0, signal);
    sinceMs = clock.monoMs();
  };
}

/** Names an anonymous user of the socket by the host, which is all that is known. */
function socketUser(view: StateView, nodeId: string): string {
  return `a user of ${nodeHostname(view, nodeId)}'s socket`;
}

function notLeader(): SwarmError {
  return new SwarmError("not_leader", "this manager is not the leader");
}
