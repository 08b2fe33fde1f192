import { readLines } from "../../src/base/lines.ts";
import { type FeedLine, Picture, type PictureChange } from "../../src/state/feed/core/picture.ts";
import { ApiError } from "../client.ts";
import type { CliContext } from "../context.ts";

const RETRY_MS = 500;

export interface Following {
  readonly picture: Picture;
  /**
   * Ends with Ctrl-C. Null means that only the leader has changed, or that the whole picture was
   * sent again.
   */
  readonly changes: AsyncIterable<PictureChange | null>;
  stop(): void;
}

/**
 * Follows the changes of the cluster. If the connection breaks, it connects again and misses
 * nothing.
 */
export function followCluster(context: CliContext): Following {
  const picture = new Picture();
  const stopped = new AbortController();
  const signal = AbortSignal.any([context.signal, stopped.signal]);
  return { picture, changes: changesOf(context, picture, signal), stop: () => stopped.abort() };
}

async function* changesOf(
  context: CliContext,
  picture: Picture,
  signal: AbortSignal,
): AsyncGenerator<PictureChange | null, void> {
  let isFirst = true;
  while (!signal.aborted) {
    try {
      const options = { query: picture.continuation, signal };
      const response = await context.client().open("GET", "/swarmd/v1/watch", options);
      isFirst = false;
      for await (const text of readLines(response)) {
        yield picture.apply(JSON.parse(text) as FeedLine);
      }
    } catch (error) {
      if (signal.aborted) return;
      // Waits for a daemon that restarts, but not for one that has never answered or that refuses.
      if (isFirst || (error instanceof ApiError && !(await isStarting(context, error))))
        throw error;
    }
    await context.sleep(RETRY_MS);
  }
}

const UNAVAILABLE = 503;

/** A manager that has restarted reads its state before it answers for the cluster. */
async function isStarting(context: CliContext, { status }: ApiError): Promise<boolean> {
  if (status !== UNAVAILABLE) return false;
  const { node } = await context.client().own("GET /swarmd/v1/status");
  return node.localNodeState === "active" && node.isManager;
}
