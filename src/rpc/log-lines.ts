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

/** Empty values for the top-level fields of a message that carries its lines in `lines`. */
export const NO_LINE: LogLine = {
  taskId: "",
  nodeId: "",
  stderr: false,
  timestampNs: "0",
  data: Buffer.alloc(0),
  attrs: {},
};

/** A line as a node sends it. The connection identifies the node. */
export type NodeLogLine = Omit<LogLine, "nodeId">;

/** The lines of a message. COMPAT(0.1): release 0.1 sends one line per message, in top-level fields. */
export function linesOf<L extends NodeLogLine>(
  message: L & { readonly lines: readonly L[] },
): readonly L[] {
  return message.lines.length > 0 ? message.lines : [message];
}
