import { joinPages } from "../../model/access/request-log.ts";
import { askAll } from "../../model/node/ask.ts";
import { askerOf, type OperationContext } from "../context.ts";
import { hostOf } from "../core/lookup.ts";
import type { OperationArgs, OperationResult } from "../operations.ts";

/** Asks all managers for the requests to their APIs. */
export async function listRequests(
  ctx: OperationContext,
  filter: OperationArgs<"access.log">,
): Promise<OperationResult<"access.log">> {
  const { view, signal } = ctx;
  const ids = [...view.table("members").all()].map(({ nodeId }) => nodeId);
  const { answers, silent } = await askAll(
    askerOf(ctx),
    ids,
    { kind: "requests", ...filter },
    signal,
  );
  const pages = [...answers].map(([id, { requests, until }]) => {
    const host = hostOf(view, id);
    return { requests: requests.map(request => ({ host, ...request })), until };
  });
  return {
    ...joinPages(pages),
    silent: [...silent].map(([id, problem]) => ({ host: hostOf(view, id), problem })),
  };
}
