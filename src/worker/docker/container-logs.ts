import { setImmediate as nextTurn } from "node:timers/promises";
import type { ContainerLogsOptions } from "dockerode";
import { BIG_NS_PER_S, MS_PER_S } from "../../base/units.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import { engineError } from "../../engine/engine-error.ts";
import { LogDecoder, type LogRecords } from "../core/log-frames.ts";
import type { LogReadOptions } from "../executor.ts";

/** While searching for the last lines of one stream, each attempt reads this many times more lines. */
const WINDOW_GROWTH = 8;
/** Beyond this number of lines, the search reads the log from the start. */
const MAX_WINDOW_LINES = 1_000_000;

export interface LogSource {
  readonly containerId: string;
  readonly tty: boolean;
}

/**
 * Reads the log of a container. The Engine's `tail` counts lines of both stdout and stderr, and then drops
 * the unwanted stream. Here `tail` counts only lines of the wanted stream. To get that, a first pass finds
 * the time of the first such line, and the log is then read from that time on.
 */
export async function* readContainerLogs(
  engine: DockerEngine,
  source: LogSource,
  options: LogReadOptions,
  signal: AbortSignal,
): AsyncGenerator<LogRecords, void> {
  const oneStream = !source.tty && options.stdout !== options.stderr;
  if (!oneStream || options.tail <= 0 || options.tail > MAX_WINDOW_LINES) {
    yield* read(engine, source, logQuery(options), signal);
    return;
  }
  const sinceNs = await lastLinesSince(engine, source, options, signal);
  const query = logQuery({ ...options, tail: -1 });
  const since = sinceNs === null ? {} : { since: secondsOf(sinceNs) };
  yield* read(engine, source, { ...query, ...since }, signal);
}

/**
 * The timestamp at which the last `tail` lines of the wanted stream begin; null if there are fewer. It
 * reads a growing window at the end of the log, until that contains enough of them.
 */
async function lastLinesSince(
  engine: DockerEngine,
  source: LogSource,
  options: LogReadOptions,
  signal: AbortSignal,
): Promise<bigint | null> {
  const { tail } = options;
  for (let window = tail; ; window *= WINDOW_GROWTH) {
    // A `tail` of -1 reads the whole log.
    const lines = window > MAX_WINDOW_LINES ? -1 : window;
    const asked = { ...options, stdout: true, stderr: true, follow: false, tail: lines };
    let last: bigint[] = [];
    let seen = 0;
    for await (const records of read(engine, source, logQuery(asked), signal)) {
      seen += records.length;
      for (const { stream, timestampNs } of records) if (options[stream]) last.push(timestampNs);
      // Only the last `tail` times are needed. Trimming in batches saves copies.
      if (last.length >= 2 * tail) last = last.slice(-tail);
    }
    const first = last.at(-tail);
    if (first !== undefined) return first;
    const hasReadAll = lines < 0 || seen < lines;
    if (hasReadAll) return null;
  }
}

async function* read(
  engine: DockerEngine,
  { containerId, tty }: LogSource,
  query: ContainerLogsOptions,
  signal: AbortSignal,
): AsyncGenerator<LogRecords, void> {
  const id = encodeURIComponent(containerId);
  // `stream` returns a stream with or without `follow`. dockerode's types have a method for each.
  const logs = query as ContainerLogsOptions & { readonly follow: true };
  const stream = await engine.stream(docker => docker.getContainer(id).logs(logs), signal);
  const decoder = new LogDecoder({ tty });
  try {
    for await (const first of stream as AsyncIterable<Buffer>) {
      // The Engine sends each line as a chunk. The others that have arrived are taken with the first one,
      // after the daemon's other work has had its turn.
      await nextTurn();
      // A larger read would raise the stream's limit.
      const size = Math.min(stream.readableLength, stream.readableHighWaterMark);
      const rest = stream.read(size) as Buffer | null;
      yield decoder.push(rest === null ? first : Buffer.concat([first, rest]));
    }
    yield decoder.end();
  } catch (error) {
    throw signal.aborted ? signal.reason : engineError(error, engine.socketPath);
  } finally {
    stream.destroy();
  }
}

function logQuery({ stdout, stderr, follow, tail, sinceMs }: LogReadOptions): ContainerLogsOptions {
  return {
    stdout,
    stderr,
    follow,
    ...(tail >= 0 && { tail }),
    ...(sinceMs > 0 && { since: String(sinceMs / MS_PER_S) }),
    timestamps: true,
    details: true,
  };
}

/** The time for the Engine's parameter `since`, in seconds with nine decimals. */
function secondsOf(ns: bigint): string {
  return `${ns / BIG_NS_PER_S}.${String(ns % BIG_NS_PER_S).padStart(9, "0")}`;
}
