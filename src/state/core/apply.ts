import { asStored } from "../../model/service/stored-stops.ts";
import type {
  Change,
  Commit,
  RowEvent,
  Transaction,
  TransactionResult,
} from "../../model/state/change.ts";
import type { RowMeta } from "../../model/state/row-meta.ts";
import type { TableName, Task, TaskStatus } from "../../model/state/rows.ts";
import { compareTaskStates, isTerminal } from "../../model/state/task-state.ts";
import { canonicalJson } from "./canonical.ts";
import { deepFreeze } from "./freeze.ts";
import type { StateTables } from "./tables.ts";

/** Applies a committed transaction to the tables. Every manager runs this code, with the same result. */

export interface ApplyOutcome {
  readonly result: TransactionResult;
  /** Null if nothing has changed. */
  readonly commit: Commit | null;
}

type Refusal = Extract<TransactionResult, { ok: false }>;

interface Touched {
  readonly table: TableName;
  readonly id: string;
  readonly before: RowMeta | undefined;
}

function refuse(code: Refusal["code"], message: string): Refusal {
  return { ok: false, code, message };
}

function outOfSequence(): Refusal {
  return refuse("out_of_sequence", "update out of sequence");
}

/** A writable copy of a row, which no reader has seen yet. */
type Writable<Row> = { -readonly [Field in keyof Row]: Row[Field] };

/** A transaction in progress. It writes directly to the tables, and `rollBack` undoes the writes. */
class Draft {
  readonly #state: StateTables;
  readonly #index: number;
  readonly #nowMs: number;
  readonly #touched: Touched[] = [];
  readonly #touchedIds = new Map<TableName, Set<string>>();

  constructor(state: StateTables, index: number, nowMs: number) {
    this.#state = state;
    this.#index = index;
    this.#nowMs = nowMs;
  }

  get(table: TableName, id: string): RowMeta | undefined {
    return this.#state.rows(table).get(id);
  }

  /**
   * Stores `row`, merged with `fields` and given a new version and timestamps. `before` is the stored row,
   * if there is one. Returns a refusal, or null on success. `fields` is a separate parameter so that a
   * patch copies the row only once, because this runs very often.
   */
  write(
    table: TableName,
    row: { readonly id: string },
    before: RowMeta | undefined,
    fields: object = {},
  ): Refusal | null {
    const after: Writable<RowMeta> = {
      ...row,
      ...fields,
      id: row.id,
      version: this.#index,
      createdAtMs: before?.createdAtMs ?? this.#nowMs,
      updatedAtMs: this.#nowMs,
    };
    if (table === "tasks" && !this.#stampTask(after as Task, before as Task | undefined)) {
      return outOfSequence();
    }
    const rows = this.#state.rows(table);
    if (!rows.admits(after)) return refuse("invalid_argument", `malformed row in ${table}`);
    const conflict = this.#state.nameConflict(table, after);
    if (conflict !== null) return refuse("already_exists", conflict);
    if (this.#state.freezesRows) deepFreeze(after);
    this.#touch(table, after.id, before);
    rows.put(after.id, after);
    return null;
  }

  remove(table: TableName, id: string): void {
    this.#touch(table, id, this.get(table, id));
    this.#state.rows(table).put(id, undefined);
  }

  rollBack(): void {
    for (const { table, id, before } of this.#touched) this.#state.rows(table).put(id, before);
  }

  events(): RowEvent[] {
    const events: RowEvent[] = [];
    for (const { table, id, before = null } of this.#touched) {
      const after = this.get(table, id) ?? null;
      if (before !== after) events.push({ table, id, before, after } as RowEvent);
    }
    return events;
  }

  /** Remembers the row as it was before the transaction. */
  #touch(table: TableName, id: string, before: RowMeta | undefined): void {
    const ids = this.#touchedIds.getOrInsertComputed(table, () => new Set());
    if (ids.has(id)) return;
    ids.add(id);
    this.#touched.push({ table, id, before });
  }

  /**
   * Records when a task began to run or ended. Returns false if its observed or desired state would
   * regress.
   */
  #stampTask(after: Writable<Task>, before: Task | undefined): boolean {
    const { desiredState, status } = after;
    if (before !== undefined) {
      if (compareTaskStates(desiredState, before.desiredState) < 0) return false;
      if (compareTaskStates(status.state, before.status.state) < 0) return false;
    }
    if (status.state === "running" && !after.runningSinceMs) after.runningSinceMs = this.#nowMs;
    if (isTerminal(status.state) && !after.endedAtMs) after.endedAtMs = this.#nowMs;
    return true;
  }
}

function checkVersion(row: RowMeta | undefined, what: string, ifVersion: number): Refusal | null {
  if (row === undefined) return refuse("not_found", `${what} not found`);
  return row.version === ifVersion ? null : outOfSequence();
}

/** Stores a node's report of a task. A late or repeated report is skipped, and is no error. */
function applyStatus(draft: Draft, id: string, status: TaskStatus): Refusal | null {
  const task = draft.get("tasks", id) as Task | undefined;
  if (task === undefined) return null;
  const order = compareTaskStates(status.state, task.status.state);
  if (order < 0) return null;
  if (order === 0 && canonicalJson(status) === canonicalJson(task.status)) return null;
  return draft.write("tasks", task, task, { status });
}

function applyChange(draft: Draft, change: Change): Refusal | null {
  if (change.op === "taskStatus") return applyStatus(draft, change.id, change.status);
  const { table } = change;
  const id = "row" in change ? change.row.id : change.id;
  const row = draft.get(table, id);
  if (change.op === "create") {
    if (row === undefined) return draft.write(table, change.row, undefined);
    return refuse("already_exists", `${table} ${id} already exists`);
  }
  if (change.ifVersion !== undefined) {
    const refusal = checkVersion(row, `${table} ${id}`, change.ifVersion);
    if (refusal !== null) return refusal;
  }
  // Without `ifVersion`, a change of a row that is gone is skipped.
  if (row === undefined) return null;
  if (change.op === "update") return draft.write(table, change.row, row);
  if (change.op === "patch") return draft.write(table, asStored(row), row, change.fields);
  draft.remove(table, id);
  return null;
}

/**
 * Adds what a transaction requires of its readers to the cluster's row. STORED(0.8): its logs have entries
 * that expect the row's version after this write, so every manager must repeat it.
 */
function recordFeatures(draft: Draft, state: StateTables, features: readonly string[]): void {
  const [cluster] = state.table("cluster").all();
  const known = cluster?.stateFeatures ?? [];
  const added = features.filter(name => !known.includes(name));
  if (cluster === undefined || added.length === 0) return;
  draft.write("cluster", cluster, cluster, { stateFeatures: [...known, ...added] });
}

/**
 * Applies a committed transaction atomically. The result depends only on the state and the transaction,
 * and every decoded transaction has a result. Changes without effect are skipped: a patch of a deleted
 * row, or a status report of an earlier state. A patch or update that would move a task to an earlier
 * state is refused with out_of_sequence.
 */
export function applyTransaction(state: StateTables, tx: Transaction, index: number): ApplyOutcome {
  state.index = index;
  const draft = new Draft(state, index, tx.nowMs);
  for (const change of tx.changes) {
    const refusal = applyChange(draft, change);
    if (refusal === null) continue;
    draft.rollBack();
    return { result: refusal, commit: null };
  }
  recordFeatures(draft, state, tx.features ?? []);
  state.nowMs = tx.nowMs;
  const events = draft.events();
  const { nowMs, by } = tx;
  const commit = events.length === 0 ? null : { index, nowMs, events, ...(by && { by }) };
  return { result: { ok: true, index }, commit };
}
