import { MS_PER_S } from "../../base/units.ts";
import type { StateView } from "../../model/state/view.ts";
import { storedName } from "../../model/volumes/directories.ts";
import { recordOn } from "../../model/volumes/homes.ts";

/** Docker's limit for names, less the suffix. */
const NAME_CHARS = 230;

/** The volume in which replaced data is set aside, such as `shop_db.before-20260102-150405`, in UTC. */
export function replacedName(name: string, atMs: number): string {
  const stamp = new Date(atMs).toISOString().slice(0, 19).replace(/[-:]/g, "").replace("T", "-");
  return `${storedName(name).slice(0, NAME_CHARS)}.before-${stamp}`;
}

/** A `replacedName` that the node does not have yet: data may be replaced twice within a second. */
export function freeReplacedName(
  view: StateView,
  nodeId: string,
  name: string,
  atMs: number,
): string {
  const candidate = replacedName(name, atMs);
  const isTaken = recordOn(view, nodeId, candidate) !== undefined;
  return isTaken ? freeReplacedName(view, nodeId, name, atMs + MS_PER_S) : candidate;
}
