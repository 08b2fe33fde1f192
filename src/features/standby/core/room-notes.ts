import { listed } from "../../../base/text.ts";
import { formatBytes } from "../../../model/service/resources.ts";
import type { Node } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { hostOf, standbysOf } from "../../../model/volumes/standbys.ts";
import { nodeOf } from "../../../orchestrator/core/nodes.ts";
import { Places } from "./places.ts";
import { floorOf, SMALLEST_BYTES, SPARE_BYTES } from "./pool-size.ts";

/** Why the hosts have no room for a new standby of volumes with so many bytes. Null if they have. */
export function standbySpaceShortage(
  view: StateView,
  names: readonly string[],
  bytes: number,
): string | null {
  const [home] = names.flatMap(name => homesOf(view, name));
  const homeNode = nodeOf(view, home?.nodeId ?? "");
  const isPooled = names.every(name => homeNode?.description?.pool?.volumes.includes(name));
  const ofHome = homeNode && !isPooled ? shortageOn(view, homeNode, () => bytes) : null;
  if (ofHome !== null) return `the data cannot be copied into the pool: ${ofHome}`;
  const places = new Places(view, names);
  const [row] = standbysOf(view, names);
  const shortages = places
    .ranked({ homeId: home?.nodeId ?? "", copy: row?.copy ?? null })
    .filter(({ id }) => places.objection(id) === null)
    // A copy grows freely only while it leaves twice the *floor*, the room reserved for live volumes.
    .map(node => shortageOn(view, node, diskTotal => bytes + 2 * floorOf(diskTotal)));
  const short = shortages.filter(text => text !== null);
  // Without a home, two nodes need room, because one will become the home.
  const isEnough = shortages.length - short.length >= (home === undefined ? 2 : 1);
  return isEnough || short.length === 0 ? null : `the copy has no room: ${listed(short)}`;
}

/** Why the home has no room to take so many bytes out of its pool. Null if it has. */
export function exitSpaceShortage(view: StateView, homeId: string, bytes: number): string | null {
  const node = nodeOf(view, homeId);
  const shortage = node && shortageOn(view, node, () => bytes);
  return shortage ? `the data cannot be copied out of the pool: ${shortage}` : null;
}

/** Why the node's pool, or a new one, cannot take `need` bytes. Null if it can, or its disk is unknown. */
function shortageOn(
  view: StateView,
  { id, description }: Node,
  need: (diskTotal: number) => number,
): string | null {
  const { disk, pool } = description ?? {};
  if (disk === undefined) return null;
  const free = pool?.roomBytes ?? Math.max(0, disk.freeBytes - SPARE_BYTES);
  const needed = Math.max(need(disk.totalBytes), pool === undefined ? SMALLEST_BYTES : 0);
  if (free >= needed) return null;
  return `node ${hostOf(view, id)} needs ${formatBytes(needed)}, and has ${formatBytes(free)} free`;
}
