import type { Role } from "../../model/access/person.ts";
import type { RouteName } from "../routes/table.ts";

/**
 * Who may send a request. Admins of the cluster and users of the socket may send all.
 *
 * - `operations`: the operations that the route runs decide (control/access/table.ts).
 * - a role: people who have it in some project, and for `admin` nobody else. The route shows only what
 *   belongs to them.
 * - `unknown`: the object does not exist for people. `docker inspect` asks for every kind of object.
 */
export type RequestRule = Role | "operations" | "unknown";

/** A route without a rule does not compile. */
export const ROUTE_RULES: { readonly [K in RouteName]: RequestRule } = {
  "GET /_ping": "view",
  "HEAD /_ping": "view",
  "GET /info": "view",
  "GET /version": "view",
  "GET /swarmd/v1/status": "view",

  "GET /swarm": "operations",
  "POST /swarm/init": "admin",
  "POST /swarm/join": "admin",
  "POST /swarm/leave": "admin",
  "POST /swarm/update": "operations",
  "GET /swarm/unlockkey": "admin",
  "POST /swarm/unlock": "admin",
  "GET /swarmd/v1/access": "operations",
  "POST /swarmd/v1/access": "operations",
  "DELETE /swarmd/v1/access/{name}": "operations",
  "GET /swarmd/v1/backup": "admin",
  "POST /swarmd/v1/restore": "admin",

  "GET /nodes": "operations",
  "GET /nodes/{ref}": "operations",
  "POST /nodes/{ref}/update": "operations",
  "DELETE /nodes/{ref}": "operations",
  "GET /swarmd/v1/managers": "operations",
  "POST /swarmd/v1/nodes/{ref}/plan": "operations",

  "GET /services": "operations",
  "POST /services/create": "operations",
  "GET /services/{ref}": "operations",
  "POST /services/{ref}/update": "operations",
  "DELETE /services/{ref}": "operations",
  "POST /swarmd/v1/services/ports": "operations",
  "POST /swarmd/v1/plan": "operations",
  "GET /swarmd/v1/services/{ref}/author": "operations",
  "GET /services/{ref}/logs": "operations",
  "GET /tasks": "operations",
  "GET /tasks/{ref}": "operations",
  "GET /tasks/{ref}/logs": "operations",
  "GET /swarmd/v1/cron": "operations",
  "POST /swarmd/v1/cron/{ref}/run": "operations",
  "POST /swarmd/v1/cron/{ref}/suspend": "operations",
  "POST /swarmd/v1/cron/{ref}/resume": "operations",
  "POST /swarmd/v1/labels": "operations",
  "GET /swarmd/v1/usage": "operations",
  "GET /swarmd/v1/requests": "operations",

  "GET /secrets": "operations",
  "POST /secrets/create": "operations",
  "GET /secrets/{ref}": "operations",
  "POST /secrets/{ref}/update": "operations",
  "DELETE /secrets/{ref}": "operations",
  "GET /configs": "operations",
  "POST /configs/create": "operations",
  "GET /configs/{ref}": "operations",
  "POST /configs/{ref}/update": "operations",
  "DELETE /configs/{ref}": "operations",

  "GET /swarmd/v1/volumes": "operations",
  "DELETE /swarmd/v1/volumes/{node}/{name}": "operations",
  "GET /swarmd/v1/replicas/{ref}/tie": "operations",
  "POST /swarmd/v1/replicas/{ref}/release": "operations",

  "GET /networks": "operations",
  "POST /networks/create": "operations",
  "POST /networks/prune": "admin",
  "GET /networks/{ref}": "operations",
  "DELETE /networks/{ref}": "operations",
  "POST /networks/{ref}/connect": "admin",
  "POST /networks/{ref}/disconnect": "admin",
  "GET /swarmd/v1/networks/{ref}": "operations",
  "POST /swarmd/v1/network-doctor": "operations",
  "GET /swarmd/v1/mesh": "operations",
  "POST /swarmd/v1/mesh/rotate": "operations",
  "GET /swarmd/v1/leases": "operations",
  "DELETE /swarmd/v1/leases/{ref}": "operations",

  "GET /swarmd/v1/edge": "operations",
  "GET /swarmd/v1/edge/requests/{name}": "operations",
  "POST /swarmd/v1/edge/on": "operations",
  "POST /swarmd/v1/edge/off": "operations",
  "POST /swarmd/v1/edge/certificates/{name}/retry": "operations",
  "POST /swarmd/v1/edge/certificates/{name}": "operations",
  "GET /swarmd/v1/privileged": "operations",
  "POST /swarmd/v1/privileged": "operations",

  "GET /events": "view",
  "GET /swarmd/v1/watch": "view",

  "GET /distribution/{name...}/json": "operate",
  "POST /images/load": "deploy",
  "GET /swarmd/v1/images": "operations",
  "POST /swarmd/v1/images/prune": "operations",

  "GET /containers/json": "view",
  // Requests about a container of a task have their roles in model/node/container-requests.ts.
  "GET /containers/{ref}/json": "admin",
  "POST /containers/create": "admin",
  "POST /containers/{ref}/start": "admin",
  "POST /containers/{ref}/restart": "admin",
};

/** Requests that the Engine of this host answers. All others are for admins. */
export const ENGINE_RULES: Readonly<Record<string, RequestRule>> = {
  // `docker login`, before `--with-registry-auth`.
  "POST /auth": "operate",
  "GET /images/{name...}/json": "unknown",
  "GET /volumes/{name}": "unknown",
  "GET /plugins/{name...}/json": "unknown",
};
