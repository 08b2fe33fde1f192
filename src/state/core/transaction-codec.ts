import { SwarmError } from "../../base/errors.ts";
import type { Change, Transaction } from "../../model/state/change.ts";
import { MAX_CHANGES_PER_TRANSACTION } from "../../model/state/change.ts";
import { TABLE_NAMES } from "../../model/state/rows.ts";
import { TASK_STATES } from "../../model/state/task-state.ts";
import { checkRequirements } from "./requirements.ts";

/** Encodes transactions as entries of the Raft log, and decodes and validates them. */

/** The format of an entry that requires nothing of its reader. */
const PLAIN_FORMAT = 1;
/** The format of an entry that lists its requirements (requirements.ts). */
const FEATURES_FORMAT = 2;
/**
 * Maximum size of an encoded transaction. It is twice swarm mode's limit of 1.5 MB (SwarmKit
 * memory.go), because swarmd stores a service's spec twice: in the service and in its history of
 * versions.
 */
export const MAX_TRANSACTION_BYTES = 3 * 1024 * 1024;

const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();
const TABLES: ReadonlySet<string> = new Set(TABLE_NAMES);
const STATES: ReadonlySet<string> = new Set(TASK_STATES);

/** Encodes a transaction as a log entry. Throws invalid_argument if it is too large for one entry. */
export function encodeTransaction(tx: Transaction): Uint8Array {
  if (tx.changes.length > MAX_CHANGES_PER_TRANSACTION) {
    throw new SwarmError(
      "invalid_argument",
      `a transaction of ${tx.changes.length} changes is above ${MAX_CHANGES_PER_TRANSACTION}: split it`,
    );
  }
  const { nowMs, changes, by, features = [] } = tx;
  const head = features.length === 0 ? { v: PLAIN_FORMAT } : { v: FEATURES_FORMAT, features };
  const text = JSON.stringify({ ...head, nowMs, by, changes });
  const bytes = ENCODER.encode(text);
  if (bytes.length > MAX_TRANSACTION_BYTES) {
    throw new SwarmError(
      "invalid_argument",
      `the change takes ${bytes.length} bytes in the log, more than the ${MAX_TRANSACTION_BYTES} of ` +
        "one entry: make its spec smaller (each version of a service's spec is kept)",
    );
  }
  return bytes;
}

export type DecodedTransaction =
  | { readonly ok: true; readonly tx: Transaction }
  | { readonly ok: false; readonly message: string };

/**
 * Decodes a transaction. Managers of all releases must get the same result, or their states would differ.
 * - A malformed entry gives `ok: false`, and every manager skips it.
 * - A newer format or version throws failed_precondition. Newer managers apply such an entry, so this one
 *   must not skip it.
 */
export function decodeTransaction(bytes: Uint8Array): DecodedTransaction {
  let value: unknown;
  try {
    value = JSON.parse(DECODER.decode(bytes));
  } catch {
    return { ok: false, message: "the entry is not a transaction" };
  }
  if (!isRecord(value)) return { ok: false, message: "the entry is not a transaction" };
  const { v, features = [] } = value;
  if (typeof v === "number" && v > FEATURES_FORMAT) {
    throw new SwarmError(
      "failed_precondition",
      `the log holds transactions of format ${v}, this swarmd knows ${FEATURES_FORMAT}: upgrade it`,
    );
  }
  checkRequirements(features, "the log");
  return isTransaction(value)
    ? { ok: true, tx: value }
    : { ok: false, message: "malformed change" };
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function isTransaction(
  value: Record<string, unknown>,
): value is Record<string, unknown> & Transaction {
  const { nowMs, changes } = value;
  return Number.isFinite(nowMs) && Array.isArray(changes) && changes.every(isChange);
}

function isName(value: unknown): boolean {
  return typeof value === "string" && value !== "" && value !== "__proto__";
}

function isVersion(value: unknown): boolean {
  return Number.isSafeInteger(value);
}

function isStatus(value: unknown): boolean {
  return isRecord(value) && typeof value["state"] === "string" && STATES.has(value["state"]);
}

/** Checks the fields of a task that `apply` reads. */
function isTaskPart(fields: Record<string, unknown>): boolean {
  const { status, desiredState } = fields;
  if (status !== undefined && !isStatus(status)) return false;
  return desiredState === undefined || STATES.has(String(desiredState));
}

/** Checks a whole row, as `create` and `update` have it. */
function isRow(table: unknown, row: unknown): boolean {
  if (!isRecord(row) || !isName(row["id"])) return false;
  if (table !== "tasks") return true;
  return isTaskPart(row) && row["status"] !== undefined && row["desiredState"] !== undefined;
}

/** Checks the fields of a `patch`, all of which are optional. */
function isPatch(table: unknown, fields: unknown): boolean {
  return isRecord(fields) && (table !== "tasks" || isTaskPart(fields));
}

type ChangeCheck = (change: Record<string, unknown>) => boolean;

function hasTable(change: Record<string, unknown>): boolean {
  return typeof change["table"] === "string" && TABLES.has(change["table"]);
}

function hasOptionalVersion(change: Record<string, unknown>): boolean {
  return change["ifVersion"] === undefined || isVersion(change["ifVersion"]);
}

const CHANGE_CHECKS: { readonly [Op in Change["op"]]: ChangeCheck } = {
  create: change => hasTable(change) && isRow(change["table"], change["row"]),
  update: change =>
    hasTable(change) && isRow(change["table"], change["row"]) && isVersion(change["ifVersion"]),
  patch: change =>
    hasTable(change) &&
    isName(change["id"]) &&
    isPatch(change["table"], change["fields"]) &&
    hasOptionalVersion(change),
  delete: change => hasTable(change) && isName(change["id"]) && hasOptionalVersion(change),
  taskStatus: change => isName(change["id"]) && isStatus(change["status"]),
};

const CHECKS: ReadonlyMap<unknown, ChangeCheck> = new Map(Object.entries(CHANGE_CHECKS));

function isChange(value: unknown): boolean {
  return isRecord(value) && (CHECKS.get(value["op"])?.(value) ?? false);
}
