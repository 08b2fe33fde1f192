import { type ApiClient, orNull } from "../client.ts";
import type { StackApi } from "./requests/api.ts";

/** The daemon's API for deployments of stacks. */
export function stackApi(client: Pick<ApiClient, "get" | "call">): StackApi {
  return {
    get: (path, query = {}) => client.get(path, query),
    find: (path, headers = {}) => orNull(client.call("GET", path, { headers })),
    post: (path, body, query = {}, headers = {}) =>
      client.call("POST", path, { body, query, headers }),
    // Another user, or the leader's clean-up of unused secrets, may have been faster.
    remove: path => orNull(client.call("DELETE", path)),
  };
}
