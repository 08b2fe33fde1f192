import { setImmediate as nextTurn } from "node:timers/promises";
import { grouped } from "../base/async.ts";
import { SwarmError } from "../base/errors.ts";
import { KIB } from "../base/units.ts";
import { byOrigin, type LogBatch, type LogMessage, type LogOrigin } from "../model/node/logs.ts";
import { takesPackedLines } from "../model/previous-release/requests.ts";
import type { LogLine, LogLines, PackedLines } from "./gen/swarmd/v1/control.ts";

/**
 * Batches and converts the log lines of containers, which travel from nodes to managers for `docker
 * service logs`.
 */

/** A batch waits for more lines until it has this size. */
const FULL_BATCH_BYTES = 128 * KIB;
/** A larger batch is split, so that it fits into a message and holds the event loop only briefly. */
const MAX_BATCH_BYTES = 512 * KIB;
/** The estimated size of a line's fields other than its data and attributes. */
const LINE_OVERHEAD_BYTES = 100;

/** The offsets in the header of a record (`PackedLines` in control.proto). */
const HEADER = { origin: 0, stderr: 4, time: 5, length: 13, end: 17 } as const;
const TIME_LIMIT_NS = 2n ** 64n;
const DECIMAL_TIME = /^\d{1,19}$/;

/**
 * Joins the small batches that arrive together, and splits large ones. No batch is empty.
 *
 * @param turn - resolves in the next turn of the event loop (see `GroupOptions`).
 */
export async function* resized(
  batches: AsyncIterable<LogBatch>,
  turn: () => Promise<unknown> = nextTurn,
): AsyncGenerator<LogBatch, void> {
  const sizeOf = (batch: LogBatch): number => batch.reduce((sum, line) => sum + bytesOf(line), 0);
  for await (const group of grouped(batches, { turn, maxSize: FULL_BATCH_BYTES, sizeOf })) {
    let lines: LogMessage[] = [];
    let bytes = 0;
    for (const batch of group) {
      for (const line of batch) {
        lines.push(line);
        bytes += bytesOf(line);
        if (bytes < MAX_BATCH_BYTES) continue;
        yield lines;
        [lines, bytes] = [[], 0];
      }
    }
    if (lines.length > 0) yield lines;
  }
}

function bytesOf({ data, attrs }: LogMessage): number {
  let bytes = LINE_OVERHEAD_BYTES + data.length;
  for (const key in attrs) bytes += key.length + (attrs[key]?.length ?? 0);
  return bytes;
}

/** The batch in the form that the sender of `request` understands. */
export function encodeLines(batch: LogBatch, request: object): LogLines {
  if (takesPackedLines(request)) return { lines: [], packed: pack(batch) };
  return { lines: batch.map(toLogLine), packed: undefined };
}

/**
 * Throws invalid_argument if the message is damaged.
 *
 * @param check - corrects what the sender says about the origin of lines.
 */
export function decodeLines(
  { lines, packed }: LogLines,
  check = (origin: LogOrigin): LogOrigin => origin,
): LogBatch {
  if (packed !== undefined) return unpack(packed.records, packed.origins.map(check));
  return lines.map(line => {
    const timestampNs = DECIMAL_TIME.test(line.timestampNs) ? BigInt(line.timestampNs) : 0n;
    const { taskId, nodeId, attrs } = check(line);
    const stream = line.stderr ? "stderr" : "stdout";
    return { taskId, nodeId, stream, timestampNs, data: line.data, attrs };
  });
}

function pack(batch: LogBatch): PackedLines {
  const origins: LogOrigin[] = [];
  const indexOf = byOrigin(
    ({ taskId, nodeId, attrs }) => origins.push({ taskId, nodeId, attrs }) - 1,
  );
  const records = Buffer.alloc(batch.reduce((sum, { data }) => sum + HEADER.end + data.length, 0));
  const view = new DataView(records.buffer, records.byteOffset, records.length);
  let at = 0;
  for (const line of batch) {
    const { stream, timestampNs, data } = line;
    const isValidTime = timestampNs >= 0n && timestampNs < TIME_LIMIT_NS;
    view.setUint32(at + HEADER.origin, indexOf(line));
    view.setUint8(at + HEADER.stderr, stream === "stderr" ? 1 : 0);
    view.setBigUint64(at + HEADER.time, isValidTime ? timestampNs : 0n);
    view.setUint32(at + HEADER.length, data.length);
    records.set(data, at + HEADER.end);
    at += HEADER.end + data.length;
  }
  return { origins, records };
}

function unpack({ buffer, byteOffset, length }: Buffer, origins: readonly LogOrigin[]): LogBatch {
  const view = new DataView(buffer, byteOffset, length);
  const lines: LogMessage[] = [];
  for (let at = 0; at < length;) {
    const start = at + HEADER.end;
    if (start > length) throw damaged();
    const size = view.getUint32(at + HEADER.length);
    const origin = origins[view.getUint32(at + HEADER.origin)];
    if (origin === undefined || start + size > length) throw damaged();
    lines.push({
      taskId: origin.taskId,
      nodeId: origin.nodeId,
      stream: view.getUint8(at + HEADER.stderr) === 0 ? "stdout" : "stderr",
      timestampNs: view.getBigUint64(at + HEADER.time),
      data: new Uint8Array(buffer, byteOffset + start, size),
      attrs: origin.attrs,
    });
    at = start + size;
  }
  return lines;
}

function damaged(): SwarmError {
  return new SwarmError("invalid_argument", "a message with log lines is damaged");
}

function toLogLine({ taskId, nodeId, stream, timestampNs, data, attrs }: LogMessage): LogLine {
  return {
    taskId,
    nodeId,
    stderr: stream === "stderr",
    timestampNs: String(timestampNs),
    data: Buffer.from(data.buffer, data.byteOffset, data.length),
    attrs,
  };
}
