import type { VolumeView } from "../src/model/answers/slot-views.ts";
import { type ApiClient, orNull } from "./client.ts";

/**
 * Returns the volumes of stateful services on a node. `node` is its name, its id or the beginning
 * of its id.
 */
export async function volumesOn(client: ApiClient, node: string): Promise<readonly VolumeView[]> {
  // COMPAT(0.1): a daemon of release 0.1 knows no stateful services.
  const volumes = (await orNull(client.own("GET /swarmd/v1/volumes"))) ?? [];
  return volumes.filter(({ nodeId, hostname }) => hostname === node || nodeId.startsWith(node));
}

/** Returns the replica that the volume belongs to, for example `db.1`. */
export function replicaOf({ service, slot }: VolumeView): string {
  return `${service}.${slot}`;
}
