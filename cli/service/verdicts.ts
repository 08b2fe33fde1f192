import type { NamedVerdict } from "../../src/model/answers/verdict.ts";
import { type ApiClient, ApiError } from "../client.ts";

/** COMPAT(0.3): how a manager refuses the route to a project's key and to others, and how a leader does. */
const UNKNOWN = [403, 404, 501];

/** Of all services, or of one. Null if the cluster gives no verdicts. */
export function verdictsOf(
  client: ApiClient,
  service = "",
): Promise<readonly NamedVerdict[] | null> {
  return client.own("GET /swarmd/v1/verdicts", { query: { service } }).catch((error: unknown) => {
    if (error instanceof ApiError && UNKNOWN.includes(error.status)) return null;
    throw error;
  });
}
