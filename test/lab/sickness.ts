import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { LabError } from "./errors.ts";
import type { LabHost } from "./host.ts";
import { onOwnDisk, THAW } from "./own-disk.ts";

/** Ways in which a host fails half-way. */

type Act = (host: LabHost) => Promise<unknown>;

const shell =
  (script: string): Act =>
  host =>
    host.exec(["sh", "-ec", script]);

const onDisk =
  (script: string): Act =>
  host => {
    if (existsSync(host.paths.disk)) return host.exec(onOwnDisk(host.paths.disk, script));
    throw new LabError(`${host.name} shares this machine's disk: \`own-disk ${host.name}\` first`);
  };

/** A host sees only its own processes. */
const signal = (name: string, program: string): string => `kill -${name} $(pidof ${program})`;

const dropping = (packets: string) => ({
  cause:
    shell(`nft 'add table ip sick; add chain ip sick in { type filter hook prerouting priority -450; }
    add rule ip sick in iifname eth0 meta l4proto udp ${packets} drop'`),
  cure: shell("nft delete table ip sick"),
});

export const SICKNESSES = {
  "hung-disk": { cause: onDisk("fsfreeze --freeze /run/.disk"), cure: onDisk(THAW) },
  "read-only-disk": {
    cause: onDisk(`mount -o remount,errors=remount-ro /run/.disk
      echo lab >"/sys/fs/ext4/$(basename "$device")/trigger_fs_error"`),
    cure: host => host.poweroff().then(() => host.poweron()),
  },
  "hung-engine": {
    cause: shell(signal("STOP", "dockerd")),
    cure: shell(signal("CONT", "dockerd")),
  },
  // The lab's dockerd is the parent of containerd and would replace it, which systemd does not.
  "hung-containerd": {
    cause:
      shell(`setsid sh -c 'while :; do ${signal("STOP", "containerd")}; sleep 0.2; done' </dev/null >/dev/null 2>&1 &
      echo $! >/run/.stopper`),
    cure: shell(`kill $(cat /run/.stopper); ${signal("CONT", "containerd")} || :`),
  },
  "hung-proxy": { cause: shell(signal("STOP", "haproxy")), cure: shell(signal("CONT", "haproxy")) },
  "no-daemon": { cause: host => host.kill(), cure: host => host.start() },
  "small-mtu": dropping("ip length > 1400"),
  "no-udp": dropping(""),
  // The hosts share the machine's memory, so this only shows one of them the figures of a full one.
  "no-memory": {
    cause: shell(`sed 's/^MemAvailable:.*/MemAvailable: 9000 kB/' /proc/meminfo >/run/.meminfo
      mount --bind /run/.meminfo /proc/meminfo`),
    cure: shell("umount --lazy /proc/meminfo"),
  },
} as const satisfies Record<string, { cause: Act; cure: Act }>;

export type Sickness = keyof typeof SICKNESSES;
export const SICKNESS_NAMES = Object.keys(SICKNESSES) as readonly Sickness[];

/** Boots `spare`, which must be off, with a copy of the data directory of `original`. */
export async function bootClone(original: LabHost, spare: LabHost): Promise<void> {
  if (spare.isPoweredOn()) throw new LabError(`${spare.name} is powered on`);
  await rm(spare.paths.data, { recursive: true, force: true });
  await original.pause();
  await original
    .exec(["cp", "-a", original.paths.data, spare.paths.data])
    .finally(() => original.resume());
  await spare.poweron();
}
