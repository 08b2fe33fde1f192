import { SwarmError } from "../../base/errors.ts";
import { UserFeedFilter } from "../access/own-feed.ts";
import type { Exchange } from "../exchange.ts";
import { writeChunk } from "../http/stream.ts";
import { managerOf } from "../node-state.ts";
import type { ApiRoute } from "../route.ts";

const INDEX = /^\d{1,15}$/;

/** Sends the state of the cluster and then every change, with one JSON object in each line. */
async function watch(exchange: Exchange): Promise<void> {
  const { deps, query, response, signal } = exchange;
  const { feed } = managerOf(deps);
  const since = query.get("since") ?? "";
  if (since !== "" && !INDEX.test(since)) {
    throw new SwarmError("invalid_argument", `invalid since "${since}": use the index of a line`);
  }
  const cluster = query.get("cluster") ?? "";
  const filter = exchange.limited === null ? null : new UserFeedFilter(exchange.limited);
  // A limited user, who is no admin, always gets the whole state first (`from` is null), because the filter
  // must know whose tasks change.
  const from = since === "" || filter !== null ? null : Number(since);
  const lines = feed.open(from, signal, cluster);
  response.writeHead(200, { "Content-Type": "application/x-ndjson" });
  for await (const text of lines) {
    if (!(await writeChunk(response, filter?.select(text) ?? text))) break;
  }
  response.end();
}

export const WATCH_ROUTES = [
  {
    method: "GET",
    pattern: "/swarmd/v1/watch",
    access: "view",
    page: "read",
    handler: watch,
    help:
      "Sends the whole state and then every change, one JSON object per line. `?since=INDEX` " +
      "continues after that index, unless `cluster=ID` is another cluster.",
  },
] as const satisfies readonly ApiRoute[];
