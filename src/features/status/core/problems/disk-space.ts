import { nodeHostname } from "../../../../control/core/lookup.ts";
import type { Problem } from "../../../../model/answers/problem.ts";
import {
  type Disk,
  inodePercent,
  spacePercent,
  usedPercent,
} from "../../../../model/state/disk.ts";
import type { DiskHolder } from "../../../../model/state/disk-holders.ts";
import type { Node, NodeDescription } from "../../../../model/state/rows.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { bytes } from "../../../../model/text/amounts.ts";

/** What `swarmd status` says about a disk under pressure. */

const URGENT_DISK_PERCENT = 95;
/** A *holder* is something that takes disk space, such as a volume. Those below this share are not listed. */
const SHOWN_SHARE = 0.01;

type Advice = Pick<Problem, "detail" | "command">;

function holderText(host: string, { kind, name }: DiskHolder, hasUnsentCopy: boolean): string {
  // An *unsent* copy is a backup that has not been uploaded yet. It may be the only copy of the data from
  // before a release, so no command to remove it is suggested.
  if (kind === "backup-copy" && hasUnsentCopy)
    return "a local copy for backups (keep it, because the bucket may not have it yet)";
  const docker = `swarmd host ssh ${host} docker`;
  const texts: Readonly<Record<DiskHolder["kind"], string>> = {
    images: "images in use",
    "unused-images": `images without a container, including your own (${docker} image prune --all --force)`,
    "build-cache": `the build cache (${docker} builder prune --all --force)`,
    containers: `files in containers (see ${docker} ps --all --size)`,
    volume: `volume ${name}`,
    "replaced-files": `files that deployments have replaced (to discard them: ${docker} volume rm ${name})`,
    "set-aside": `data that was set aside (to discard it: swarmd volume rm ${host}/${name})`,
    "backup-copy": `a local copy for backups (until the next backup: ${docker} volume rm ${name})`,
    "smaller-volumes": "smaller volumes (see swarmd volume ls --all)",
  };
  return texts[kind];
}

function spaceAdvice(
  host: string,
  disk: Disk,
  { pool, diskHolders }: NodeDescription,
  hasUnsentCopy: boolean,
): Advice {
  const ofPool = pool ? `; the pool of standbys has ${bytes(pool.sizeBytes)}` : "";
  const use = `${Math.ceil(spacePercent(disk))}% used, ${bytes(disk.freeBytes)} free${ofPool}`;
  // Suggests only a command that inspects: each remedy deletes something, so the user must choose.
  const command = `swarmd host ssh ${host} docker system df`;
  if (diskHolders === undefined) return { detail: use, command };
  const known = diskHolders.reduce((sum, holder) => sum + holder.bytes, pool?.sizeBytes ?? 0);
  const other = {
    size: disk.totalBytes - disk.freeBytes - known,
    text: `logs and other files (see swarmd host ssh ${host} du -xh --threshold=500M /)`,
  };
  const lines = [
    ...diskHolders.map(holder => ({
      size: holder.bytes,
      text: holderText(host, holder, hasUnsentCopy),
    })),
    other,
  ]
    .filter(({ size }) => size >= disk.totalBytes * SHOWN_SHARE)
    .sort((a, b) => b.size - a.size)
    .map(({ size, text }) => `${bytes(size)} in ${text}`);
  return { detail: [use, ...lines].join("; "), command };
}

function inodeAdvice(host: string, disk: Disk): Advice {
  return {
    detail: `${Math.ceil(inodePercent(disk))}% of its inodes are used`,
    command: `swarmd host ssh ${host} du --inodes --threshold=20000 /var`,
  };
}

export function spaceProblem(view: StateView, { id, description }: Node): readonly Problem[] {
  if (description?.disk === undefined) return [];
  const { disk } = description;
  const host = nodeHostname(view, id);
  const hasUnsentCopy = view
    .table("backups")
    .unordered()
    .some(({ unsent }) => unsent?.nodeId === id);
  const lacksInodes = inodePercent(disk) > spacePercent(disk);
  return [
    {
      key: `disk/${id}`,
      kind: "disk",
      level: usedPercent(disk) < URGENT_DISK_PERCENT ? "warning" : "urgent",
      text: `The disk of ${host} is almost full`,
      ...(lacksInodes
        ? inodeAdvice(host, disk)
        : spaceAdvice(host, disk, description, hasUnsentCopy)),
      link: `#/hosts/${id}`,
      owner: "",
    },
  ];
}
