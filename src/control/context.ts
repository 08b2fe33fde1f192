import { isSwarmError, SwarmError } from "../base/errors.ts";
import type { Person } from "../model/access/person.ts";
import type { ServiceSpec } from "../model/api/service-spec.ts";
import { type AllAnswers, askAll } from "../model/node/ask.ts";
import type { Question, QuestionName } from "../model/node/questions.ts";
import type { Change } from "../model/state/change.ts";
import { inParts } from "../model/state/change.ts";
import type { Node, Service, TableName } from "../model/state/rows.ts";
import type { StateView } from "../model/state/view.ts";
import type { Lock } from "./core/locks.ts";
import { nodeHostname } from "./core/lookup.ts";
import type {
  AccountOpener,
  BucketCatalog,
  MembershipPort,
  NodeAsker,
  TokenSource,
  Warn,
} from "./ports.ts";
import type { RaftView } from "./views.ts";

/** What operations can use. `view` is the live state, read synchronously. */
export interface OperationContext {
  readonly view: StateView;
  readonly nowMs: number;
  /** The caller. Null for a user of the socket, who may do everything. */
  readonly person: Person | null;
  /** The caller's name for display: a user name, or `a user of host-1's socket`. */
  readonly by: string;
  readonly members: MembershipPort;
  readonly tokens: TokenSource;
  readonly openAccount: AccountOpener;
  readonly catalog: BucketCatalog;
  readonly serviceChecks: readonly ServiceCheck[];
  readonly warn: Warn;
  readonly signal: AbortSignal;
  /** Sends requests to nodes. Null while this manager does not lead. */
  readonly asker: NodeAsker | null;
  /** Yields to the event loop if this operation has used its time slice. Rejects after an abort. */
  pause(): Promise<void>;
  /** Waits for a condition on these tables, but no longer than `limitMs`. */
  waitFor(tables: readonly TableName[], isSo: () => boolean, limitMs: number): Promise<void>;
  status(): RaftView;
  /** Commits one transaction. Rejects as StateStore.submit does. */
  submit(changes: readonly Change[]): Promise<void>;
  /** Runs `work` while no other write with one of the locks runs. */
  exclusive<T>(locks: readonly Lock[], work: () => Promise<T>): Promise<T>;
}

/** A feature's warnings about a service that was just written. `before` is `{}` for a new service. */
export type ServiceCheck = (
  ctx: OperationContext,
  service: Service,
  before: ServiceSpec,
) => readonly string[] | Promise<readonly string[]>;

/** Throws `unavailable` if this manager does not lead. */
export function askerOf<Asker>(ctx: { readonly asker: Asker | null }): Asker {
  if (ctx.asker !== null) return ctx.asker;
  throw new SwarmError("unavailable", "the leader has no sessions with nodes yet; try again");
}

/** Warnings name at most this many nodes that do not answer. */
const NAMED_MAX = 10;

/** Asks nodes, and warns of those that do not answer. */
export async function askNodes<K extends QuestionName>(
  ctx: OperationContext,
  nodes: Iterable<Node>,
  question: Question<K>,
): Promise<AllAnswers<K>["answers"]> {
  const ids = [...nodes].map(({ id }) => id);
  const { answers, silent } = await askAll<K>(askerOf(ctx), ids, question, ctx.signal);
  warnOfSilence(ctx, silent);
  return answers;
}

/** Warns of nodes that have not answered. `silent` has the reasons, by node id. */
export function warnOfSilence(ctx: OperationContext, silent: ReadonlyMap<string, string>): void {
  for (const [id, why] of [...silent].slice(0, NAMED_MAX)) {
    ctx.warn(`no answer from node ${nodeHostname(ctx.view, id)}: ${why}`);
  }
  if (silent.size > NAMED_MAX) ctx.warn(`no answer from ${silent.size - NAMED_MAX} more nodes`);
}

/** Commits changes in several transactions. Only for changes that need not be atomic. */
export async function submitInParts(
  ctx: OperationContext,
  changes: readonly Change[],
): Promise<void> {
  for (const part of inParts(changes)) await ctx.submit(part);
}

const ATTEMPTS_MAX = 5;

/** Retries `work` after a version conflict, which is likely because planners also write service rows. */
export async function againIfStale<T>(work: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await work();
    } catch (error) {
      if (!isSwarmError(error, "out_of_sequence") || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}
