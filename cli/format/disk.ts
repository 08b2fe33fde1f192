import { GIB } from "../../src/base/units.ts";
import { type Disk, inodePercent, spacePercent } from "../../src/model/state/disk.ts";

/** `41.2G (64%)`, or `-` if the node has not reported its disk. */
export function freeSpace(disk: Disk | undefined): string {
  if (disk === undefined) return "-";
  return `${(disk.freeBytes / GIB).toFixed(1)}G (${Math.floor(100 - spacePercent(disk))}%)`;
}

export function freeInodes(disk: Disk | undefined): string {
  return disk === undefined ? "-" : `${Math.floor(100 - inodePercent(disk))}%`;
}
