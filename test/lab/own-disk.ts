import { existsSync } from "node:fs";
import { eventually } from "../support/eventually.ts";
import { LabError } from "./errors.ts";
import { hostPaths } from "./plan.ts";
import { must } from "./run.ts";

/**
 * An ext4 in a file, for the folders `data` and `docker` of one host. It can fill up and lose its page
 * cache. Only that host mounts it, so the loop device goes with the host's power.
 */

const TIMEOUT_MS = 60_000;

/** Arguments: the disk's file, the host's folder, the size. */
const MAKE = `set -e
mkfs.ext4 -q -F -T default -m 0 "$1.new" "$3"
mount -o loop "$1.new" /mnt
cp -a "$2/data" "$2/docker" /mnt
umount /mnt
mv "$1.new" "$1"`;

/**
 * The first two arguments, on the host. A commit of the journal could hide a missing flush. A real host
 * that loses its page cache returns with another boot id, by which programs learn of it.
 */
const MOUNT = `set -e
mkdir /run/.disk
mount -o loop,commit=300 "$1" /run/.disk
for d in data docker; do mount --bind "/run/.disk/$d" "$2/$d"; done
cat /proc/sys/kernel/random/uuid >/run/.boot-id
mount --bind /run/.boot-id /proc/sys/kernel/random/boot_id`;

/**
 * EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH. On any other file system it would stop the
 * machine, so the open folder itself must be on the loop device of the disk's file.
 */
export const SHUT_DOWN = `
my ($disk, $folder) = @ARGV;
open(my $dir, "<", $folder) or die "$folder: $!\\n";
my $dev = (stat $dir)[0];
my $numbers = (($dev >> 8) & 0xfff) . ":" . (($dev & 0xff) | (($dev >> 12) & 0xfff00));
open(my $backing, "<", "/sys/dev/block/$numbers/loop/backing_file")
  or die "$folder is not on a loop device\\n";
<$backing> eq "$disk\\n" or die "$folder is not on $disk\\n";
ioctl($dir, 0x8004587D, my $flags = pack("L", 2)) or die "ioctl: $!\\n";`;

/** The host must be off. */
export async function makeOwnDisk(labDir: string, host: string, sizeMb: number): Promise<void> {
  const { disk, dir } = hostPaths(labDir, host);
  if (existsSync(disk)) throw new LabError(`${host} has its own disk already`);
  const command = ["unshare", "--mount", "sh", "-c", MAKE, "sh", disk, dir, `${sizeMb}M`];
  await must(host, command, { timeoutMs: TIMEOUT_MS });
}

/** Does nothing for a host without one. `onHost`: the prefix of its commands. */
export async function mountOwnDisk(
  labDir: string,
  host: string,
  onHost: readonly string[],
): Promise<void> {
  const { disk, dir } = hostPaths(labDir, host);
  if (!existsSync(disk)) return;
  // Otherwise `mount` would find the file system of the last boot again.
  await eventually(async () => (await must(host, ["losetup", "--associated", disk])) === "", {
    what: `the disk of ${host} is released`,
    timeoutMs: TIMEOUT_MS,
  });
  await must(host, [...onHost, "sh", "-c", MOUNT, "sh", disk, dir]);
}

export function requireOwnDisk(labDir: string, host: string): void {
  if (existsSync(hostPaths(labDir, host).disk)) return;
  throw new LabError(`${host} shares this machine's page cache: \`own-disk ${host}\` first`);
}

/** From now on, nothing more reaches the host's disk. */
export async function shutDownOwnDisk(
  labDir: string,
  host: string,
  onHost: readonly string[],
): Promise<void> {
  const { disk, docker } = hostPaths(labDir, host);
  await must(host, [...onHost, "perl", "-e", SHUT_DOWN, disk, docker]);
}

/** Runs a script in which `$device` is the host's own disk. On any other disk it would harm the machine. */
export function onOwnDisk(disk: string, script: string): string[] {
  const guard = `device=$(findmnt -no SOURCE /run/.disk); [ "$(losetup -nO BACK-FILE "$device")" = "$1" ]`;
  return ["sh", "-ec", `${guard}; ${script}`, "sh", disk];
}

export const THAW = "fsfreeze --unfreeze /run/.disk";
