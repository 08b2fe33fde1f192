import { isSwarmError } from "../../base/errors.ts";
import type { AuditLogPage, RequestFilter } from "../../model/access/audit-log.ts";
import { isLimited } from "../../model/access/projects.ts";
import type { Exchange } from "../exchange.ts";
import { countParam, textParam } from "../http/query.ts";
import { type ApiRoute, ownRoute } from "../route.ts";

/** The fallback without a leader: only this manager's own audit log. Other errors are thrown again. */
async function ownRequests(
  exchange: Exchange,
  filter: RequestFilter,
  cause: unknown,
): Promise<AuditLogPage> {
  const { deps, person, signal } = exchange;
  // Only admins get the fallback, because it does not apply the access rules of projects.
  if (!isSwarmError(cause, "unavailable") || isLimited(person)) throw cause;
  const hostOf = (ref: string): Promise<string> =>
    exchange.control().call("object.name", { kind: "nodes", ref }, signal);
  const { nodeId, remoteManagers } = deps.lifecycle.state();
  const others = remoteManagers.filter(manager => manager.nodeId !== nodeId);
  const host = await hostOf(nodeId);
  const { requests, until } = await deps.requests.read(filter, signal);
  return {
    requests: requests.map(request => ({ host, ...request })),
    until,
    silent: await Promise.all(
      others.map(async other => ({ host: await hostOf(other.nodeId), problem: cause.message })),
    ),
  };
}

export const REQUEST_ROUTES = [
  ownRoute({
    method: "GET",
    pattern: "/swarmd/v1/requests",
    access: "operations",
    query: { since: countParam(0), person: textParam(), project: textParam() },
    answer: ({ query: { since: sinceMs, ...others } }, exchange) => {
      const filter = { sinceMs, ...others };
      return exchange
        .run("access.log", filter)
        .catch(error => ownRequests(exchange, filter, error));
    },
    help:
      "Returns the audit log, oldest first: changes, shells, reads of logs and secrets, and denied " +
      "requests. `?since=MS&person=NAME&project=NAME` filters it. If `until` is not null, request " +
      "again from the next millisecond. `silent` names managers whose requests are missing.",
  }),
] as const satisfies readonly ApiRoute[];
