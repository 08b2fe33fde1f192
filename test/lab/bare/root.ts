import { existsSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { CACHE } from "../engines.ts";
import { LabError } from "../errors.ts";
import { isInstalled } from "../preflight.ts";
import { must } from "../run.ts";

/**
 * The disk of a rented server on its first day: Debian 12 with systemd and sshd, without Docker.
 * Other packages come from a folder on that disk, because the lab's hosts reach no network but theirs.
 */

/** A Debian system in a folder. */
export interface DebianRoot {
  readonly dir: string;
  readonly release: string;
  /** Runs in it once, while Debian's packages can be fetched. */
  readonly script: string;
}

const INSTALLED = [
  ...["systemd", "systemd-sysv", "dbus", "openssh-server", "sudo", "iproute2", "procps"],
  ...["ca-certificates", "netbase", "apt-utils", "fish", "tcsh"],
];
const INSTALLABLE =
  "docker.io conntrack iptables nftables libatomic1 libstdc++6 wireguard-tools haproxy rsync restic apparmor" +
  " btrfs-progs unattended-upgrades wireguard-go";
const TIMEOUT_MS = 1_800_000;

/** Makes the folder `/srv/packages` the only source of packages. */
export const LOCAL_PACKAGES = `set -e
apt-get update
apt-get install -y --download-only --no-install-recommends ${INSTALLABLE}
mkdir -p /srv/packages
mv /var/cache/apt/archives/*.deb /srv/packages/
cd /srv/packages
apt-ftparchive packages . >Packages
rm -rf /var/lib/apt/lists/* /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/srv/packages ./' >/etc/apt/sources.list
rm -f /etc/machine-id
`;

/** The number changes with the packages above. */
const BARE: DebianRoot = {
  dir: join(CACHE, "bare", "bookworm-8"),
  release: "bookworm",
  script: LOCAL_PACKAGES,
};

/** Prepares the folder `$1`. Hosts that boot together wait for the first one. */
const PREPARE = `set -e
exec 9>"$1.lock"
flock 9
[ -d "$1" ] && exit
rm -rf "$1.new"
debootstrap --variant=minbase --include="$3" "$2" "$1.new"
chroot "$1.new" sh -c "$4"
mv "$1.new" "$1"
`;

export function isBareRootPrepared(): boolean {
  return existsSync(BARE.dir);
}

/** Returns the folder with the disk's content. The first call fetches some 300 MB of packages. */
export async function prepareBareRoot({ dir, release, script } = BARE): Promise<string> {
  if (existsSync(dir)) return dir;
  if (!isInstalled("debootstrap")) {
    throw new LabError("debootstrap is missing (`sudo sh scripts/bootstrap.sh lab` installs it)");
  }
  await mkdir(dirname(dir), { recursive: true });
  const values = [dir, release, INSTALLED.join(","), script];
  await must(release, ["sh", "-c", PREPARE, "sh", ...values], { timeoutMs: TIMEOUT_MS });
  return dir;
}
