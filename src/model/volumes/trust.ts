import type { StateView } from "../state/view.ts";
import type { SlotVolume, VolumeFields } from "../state/volume-rows.ts";
import { hostOfVolume } from "./homes.ts";
import { readVolume } from "./read-volume.ts";

/**
 * After the cluster's state is restored from a backup, it may name a home that a volume has since left.
 * These functions tell whether a home may be outdated, and what a user can do (docs/design/volumes.md).
 */

/** Whether this is a home that may not have the newest data. */
export function mayBeOutdatedHome(volume: VolumeFields): boolean {
  const { trust } = readVolume(volume);
  return trust === "unverified" || trust === "outdated";
}

/** The host with a newer copy than this home. Null if none is known. */
export function hostOfNewer(view: StateView, home: SlotVolume): string | null {
  const { newerOn: nodeId } = readVolume(home);
  if (nodeId === null || !view.table("nodes").get(nodeId)) return null;
  return hostOfVolume(view, { ...home, nodeId });
}

/** Whether the newer copy is probably this same volume, because its host has joined again. */
export function isOldEntry(view: StateView, home: SlotVolume): boolean {
  const isDown = view.table("nodes").get(home.nodeId)?.status.state === "down";
  return isDown && hostOfNewer(view, home) === hostOfVolume(view, home);
}

/** Why a home may be outdated, and what a user can do about it. `remedy` is null if waiting is enough. */
export function restoredHomeAdvice(
  view: StateView,
  home: SlotVolume,
): { readonly reason: string; readonly remedy: string | null } {
  const { name } = home;
  const [host, newer] = [hostOfVolume(view, home), hostOfNewer(view, home)];
  const use = (on: string): string => `swarmd volume use ${on}/${name}`;
  if (isOldEntry(view, home)) {
    return {
      reason: `another node named ${host} has a copy of volume ${name}`,
      remedy: `if the host has joined again, remove its old entry with swarmd node rm ${home.nodeId}`,
    };
  }
  if (newer !== null) {
    return {
      reason: `node ${newer} has a copy of volume ${name} that may be newer than that of node ${host}`,
      remedy: `choose with ${use(newer)}, or ${use(host)}`,
    };
  }
  if (readVolume(home).trust === "unverified") {
    return {
      reason: `not all nodes have said whether they have a newer copy of volume ${name} than node ${host}`,
      remedy: null,
    };
  }
  return {
    reason: `node ${host} has an old copy of volume ${name}`,
    remedy: `connect the host with the newer one, or go back to the old one with ${use(host)}`,
  };
}
