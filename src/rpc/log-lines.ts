import { setImmediate as nextTurn } from "node:timers/promises";
import { grouped } from "../base/async.ts";
import type { LogMessage } from "../model/node/assignment.ts";
import type { LogLine } from "./gen/swarmd/v1/control.ts";

/**
 * Batches and converts the log lines of containers, which travel from nodes to managers for `docker
 * service logs`.
 */

/** Log lines are batched up to this size, because a batch costs little more to send than a single line. */
const MAX_BATCH_BYTES = 256 * 1024;
/** The estimated size of a line's fields other than its data. */
const LINE_OVERHEAD_BYTES = 100;

/**
 * Groups the log lines that arrive together.
 *
 * @param turn - resolves in the next turn of the event loop (see `GroupOptions`).
 */
export function batchesOf(
  lines: AsyncIterable<LogMessage>,
  turn: () => Promise<unknown> = nextTurn,
): AsyncGenerator<readonly LogMessage[], void> {
  return grouped(lines, {
    turn,
    maxSize: MAX_BATCH_BYTES,
    sizeOf: ({ data }) => data.length + LINE_OVERHEAD_BYTES,
  });
}

export function toLogLine(message: LogMessage): LogLine {
  const { taskId, nodeId, stream, timestampNs, data, attrs } = message;
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
  return { taskId, nodeId, stderr: stream === "stderr", timestampNs, data: bytes, attrs };
}
