import { readLines } from "../../src/base/lines.ts";
import { MS_PER_S } from "../../src/base/units.ts";
import { filtersQuery } from "../client.ts";
import type { CliContext } from "../context.ts";
import type { ClusterEvent } from "./events.ts";
import { clusterEvent, type DockerEvent } from "./past.ts";

const RETRY_MS = 1_000;

/**
 * Tells the events of backups until the returned function is called.
 *
 * They are in Docker's stream of events, because the feed has no type for them.
 */
export function followBackups(
  context: CliContext,
  tell: (event: ClusterEvent) => void,
): () => void {
  const stopped = new AbortController();
  const signal = AbortSignal.any([context.signal, stopped.signal]);
  let since = { since: (context.nowMs() / MS_PER_S).toFixed(3) };
  const follow = async (): Promise<void> => {
    const query = { ...since, filters: filtersQuery(["scope=swarm", "type=backup"]) };
    const response = await context.client().open("GET", "/events", { query, signal });
    for await (const line of readLines(response)) {
      const event = clusterEvent(JSON.parse(line) as DockerEvent);
      if (event.type !== "backup") continue;
      since = { since: ((event.timeMs + 1) / MS_PER_S).toFixed(3) };
      tell(event);
    }
  };
  void (async () => {
    while (!signal.aborted) {
      // The feed, which is followed at the same time, reports a daemon that does not answer.
      await follow().catch(() => undefined);
      if (!signal.aborted) await context.sleep(RETRY_MS);
    }
  })();
  return () => stopped.abort();
}
