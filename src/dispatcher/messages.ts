import { SwarmError } from "../base/errors.ts";
import { boundedText, fieldsOf, jsonOf, textMapOf } from "../model/api/untrusted.ts";
import type { TaskStatusUpdate } from "../model/node/assignment.ts";
import type { LogBatch } from "../model/node/logs.ts";
import { readNodeDescription, readTaskStatus } from "../model/node/node-report.ts";
import type { NodeDescription } from "../model/state/rows.ts";
import { TASK_STATES } from "../model/state/task-state.ts";
import type { LogLines } from "../rpc/gen/swarmd/v1/control.ts";
import type { Answer } from "../rpc/gen/swarmd/v1/dispatcher.ts";
import { decodeLines } from "../rpc/log-lines.ts";

/**
 * Decodes messages from nodes. A node may be compromised, so each decoder limits the size of its
 * result. Invalid parts are left out. An invalid message throws invalid_argument, which ends the
 * node's session.
 */

/** Limit of status updates in one message. A node that works correctly never sends more. */
const MAX_UPDATES_PER_MESSAGE = 1_000;
/** The limit of a node's description. Managers keep that of every node in memory. */
const DESCRIPTION_MAX_BYTES = 256 * 1024;
/** The limit of a task's status. It is high, because a task may have thousands of published ports. */
const STATUS_MAX_BYTES = 1024 * 1024;
const ANSWER_MAX_BYTES = 512 * 1024;
const ADDR_MAX_BYTES = 512;
/** The most attributes that a log driver may add to a line. */
const MAX_LOG_ATTRS = 100;

function parseObject(json: string, what: string, maxBytes: number): object {
  const bytes = Buffer.byteLength(json);
  if (bytes > maxBytes) {
    const text = `${what} has ${bytes} bytes, at most ${maxBytes} are allowed`;
    throw new SwarmError("invalid_argument", text);
  }
  const value = jsonOf(json);
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value;
  throw new SwarmError("invalid_argument", `${what} is not a JSON object`);
}

export function decodeDescription(json: string): NodeDescription {
  return readNodeDescription(parseObject(json, "the node's description", DESCRIPTION_MAX_BYTES));
}

/** The address in a node's Hello, for display. */
export function decodeAddr(addr: string): string {
  return boundedText(addr, ADDR_MAX_BYTES);
}

const STATES: ReadonlyMap<unknown, (typeof TASK_STATES)[number]> = new Map(
  TASK_STATES.map(state => [state, state]),
);

export function decodeStatusUpdates(updatesJson: readonly string[]): TaskStatusUpdate[] {
  if (updatesJson.length > MAX_UPDATES_PER_MESSAGE) {
    throw new SwarmError(
      "invalid_argument",
      `a status message holds ${updatesJson.length} updates, at most ${MAX_UPDATES_PER_MESSAGE} are allowed`,
    );
  }
  return updatesJson.map(json => {
    const fields = fieldsOf(parseObject(json, "a task's status", STATUS_MAX_BYTES));
    const reported = fieldsOf(fields["status"])["state"];
    const state = STATES.get(reported);
    if (state === undefined) {
      const text = `a task's status has the unknown state ${JSON.stringify(boundedText(reported))}`;
      throw new SwarmError("invalid_argument", text);
    }
    return {
      taskId: boundedText(fields["taskId"]),
      status: readTaskStatus(state, fields["status"]),
    };
  });
}

/** Decodes lines of a log. `nodeId` comes from the connection. */
export function decodeLogLines(nodeId: string, lines: LogLines): LogBatch {
  return decodeLines(lines, ({ taskId, attrs }) => ({
    taskId,
    nodeId,
    attrs: textMapOf(attrs, MAX_LOG_ATTRS),
  }));
}

/** The JSON answer to a question. Throws the error if the node sent one. */
export function decodeAnswer(answer: Omit<Answer, "id">): unknown {
  const { answerJson, error, errorCode } = answer;
  const isLimit = errorCode === "resource_exhausted";
  const code = isLimit ? "resource_exhausted" : "failed_precondition";
  if (error !== "") throw new SwarmError(code, boundedText(error));
  if (Buffer.byteLength(answerJson) > ANSWER_MAX_BYTES) {
    throw new SwarmError("resource_exhausted", "the node's response is too large");
  }
  const value = jsonOf(answerJson);
  // Decoders read what is missing as "none", and a node that has no volumes loses their records.
  if (value === undefined) throw new SwarmError("failed_precondition", "its answer is invalid");
  return value;
}
