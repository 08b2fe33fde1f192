import type { NamedVerdict } from "../../src/model/answers/verdict.ts";
import { type ApiClient, orNull } from "../client.ts";

/** COMPAT(0.3): how a manager refuses the route to a project's key and to others, and how a leader does. */
const UNKNOWN = [403, 404, 501];

/** Of all services, or of one. Null if the cluster gives no verdicts. */
export function verdictsOf(
  client: ApiClient,
  service = "",
): Promise<readonly NamedVerdict[] | null> {
  return orNull(client.own("GET /swarmd/v1/verdicts", { query: { service } }), UNKNOWN);
}
