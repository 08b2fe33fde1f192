import type { Role } from "../access/person.ts";

/**
 * The Engine requests about a task's container that a manager may forward to another node, each with
 * the role that a user needs for the task's service.
 *
 * Requests that update or remove the container are left out, because the cluster decides that. If a signal
 * ends the container, the restart policy applies.
 */
const REQUESTS: Readonly<Record<string, Role>> = {
  "GET containers json": "view",
  "GET containers logs": "view",
  "GET containers stats": "view",
  "POST containers wait": "view",
  // `top` can show the environment variables of each process.
  "GET containers top": "deploy",
  "GET containers changes": "deploy",
  "GET containers export": "deploy",
  "GET containers archive": "deploy",
  "HEAD containers archive": "deploy",
  "PUT containers archive": "deploy",
  "GET containers attach/ws": "deploy",
  "POST containers attach": "deploy",
  "POST containers exec": "deploy",
  "POST containers kill": "deploy",
  "POST containers resize": "deploy",
  "POST containers stop": "admin",
  "POST containers start": "admin",
  "POST containers restart": "admin",
  "GET exec json": "deploy",
  "POST exec start": "deploy",
  "POST exec resize": "deploy",
};
/** A manager may also list containers. The node then returns only the containers of tasks. */
export const CONTAINER_LIST_PATH = "/containers/json";
/** The name of the socket for the tasks of all hosts. It is beside the daemon's first socket. */
export const CLUSTER_SOCKET_NAME = "cluster.sock";
const PATH = /^\/(containers|exec)\/([^/]+)\/(.+)$/;

/** The container or exec instance of a request that may be forwarded to another node. */
export interface ReachableRequest {
  readonly kind: "container" | "exec";
  /** The container's name, its id or the beginning of its id. */
  readonly ref: string;
  readonly action: string;
  readonly role: Role;
  /** It stops or starts the container. Only a replica that keeps its container allows that. */
  readonly isStopOrStart: boolean;
}

/** Parses a request; null if it may not be forwarded. `path` has no version and no query. */
export function reachableRequest(method: string, path: string): ReachableRequest | null {
  const [, place = "", ref = "", action = ""] = PATH.exec(path) ?? [];
  const asked = `${method} ${place} ${action}`;
  const role = Object.hasOwn(REQUESTS, asked) ? REQUESTS[asked] : undefined;
  if (role === undefined) return null;
  const kind = place === "exec" ? "exec" : "container";
  return { kind, ref, action, role, isStopOrStart: role === "admin" };
}
