import type { Disk } from "../../model/state/disk.ts";
import { hostnameOf } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { type Family, family } from "./exposition.ts";

const FIGURES: readonly (readonly [name: string, field: keyof Disk, help: string])[] = [
  ["free_bytes", "freeBytes", "Free space on the fullest disk of a node, to one percent."],
  ["size_bytes", "totalBytes", "Size of that disk."],
  ["free_inodes", "freeInodes", "Free inodes of that disk."],
  ["inodes", "totalInodes", "Inodes of that disk; 0 if it has no fixed number."],
];

export function diskFamilies(view: StateView): readonly Family[] {
  const disks = [...view.table("nodes").all()].flatMap(node => {
    const disk = node.description?.disk;
    return disk === undefined ? [] : [{ labels: { node: hostnameOf(node), id: node.id }, disk }];
  });
  return FIGURES.map(([name, field, help]) => {
    const samples = disks.map(({ labels, disk }) => ({ labels, value: disk[field] }));
    return family("gauge", `swarmd_node_disk_${name}`, help, samples);
  });
}
