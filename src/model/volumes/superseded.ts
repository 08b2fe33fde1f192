import type { Change } from "../state/change.ts";
import type { StateView } from "../state/view.ts";
import type { SlotVolume, VolumeFields } from "../state/volume-rows.ts";
import { hostOfVolume, putVolume } from "./homes.ts";
import { AS_LEFT } from "./read-volume.ts";

/**
 * A *superseded* copy is an outdated volume on the disk of a removed host. Its record is kept, so that the
 * copy is not taken for current data if the host joins again.
 */

/**
 * Marks a record as superseded instead of deleting it. Its kind becomes `plain`, which keeps it out of
 * `keptVolumes`: users' scripts remove the unused volumes in that list.
 */
export function supersede(view: StateView, volume: SlotVolume): Change {
  const { id, name, nodeId, serviceName, slot, mark } = volume;
  const place = { id, name, nodeId, serviceName, slot, hostname: hostOfVolume(view, volume) };
  return putVolume(view, {
    ...place,
    ...(mark && { mark }),
    ...AS_LEFT,
    kind: "plain",
    isSuperseded: true,
  });
}

/**
 * Whether the record is of a superseded copy on a removed node. It only serves to recognize that copy,
 * so users do not see it.
 */
export function isDormant(view: StateView, { isSuperseded, nodeId }: VolumeFields): boolean {
  return isSuperseded === true && view.table("nodes").get(nodeId) === undefined;
}
