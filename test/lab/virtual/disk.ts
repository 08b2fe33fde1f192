import { existsSync } from "node:fs";
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { LOCAL_PACKAGES, prepareBareRoot } from "../bare/root.ts";
import { CACHE } from "../engines.ts";
import { must } from "../run.ts";

/** The disk of a virtual machine: Debian 13 with its own kernel, AppArmor, and firewalls that are off. */

/** The number changes with the script below. */
const DIR = join(CACHE, "virtual", "trixie-2");
const TIMEOUT_MS = 600_000;

/** Under emulation, the Engine's installation would take minutes. `swarmd up` installs the rest. */
const INSTALLED = [
  ...["linux-image-cloud-amd64", "initramfs-tools", "zstd", "udev", "kmod", "e2fsprogs"],
  ...["apparmor", "ufw", "firewalld", "docker.io", "docker-cli", "curl"],
];

const SCRIPT = `set -e
export DEBIAN_FRONTEND=noninteractive
printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d
chmod +x /usr/sbin/policy-rc.d
apt-get purge -y man-db
apt-get update
apt-get -o Dpkg::Options::=--force-unsafe-io install -y --no-install-recommends ${INSTALLED.join(" ")}
apt-get clean
rm /usr/sbin/policy-rc.d /etc/hostname
systemctl enable systemd-networkd systemd-network-generator
systemctl disable firewalld apt-daily.timer apt-daily-upgrade.timer
${LOCAL_PACKAGES}
# Each takes an emulated processor long: a new initrd for btrfs-progs, and a user manager at each login.
echo update_initramfs=no >/etc/initramfs-tools/update-initramfs.conf
install -D /dev/null /var/lib/systemd/linger/root
touch /etc/machine-id
echo '/dev/vda / ext4 defaults 0 1' >/etc/fstab
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
echo '127.0.0.1 localhost' >/etc/hosts
`;

export interface Disk {
  readonly image: string;
  readonly kernel: string;
  readonly initrd: string;
}

/** The first call fetches some 400 MB of packages. */
export async function prepareDisk(): Promise<Disk> {
  const root = await prepareBareRoot({ dir: DIR, release: "trixie", script: SCRIPT });
  const image = `${DIR}.ext4`;
  if (!existsSync(image)) {
    const format = ["mkfs.ext4", "-qF", "-d", root, `${image}.new`, "10G"];
    await must("disk", format, { timeoutMs: TIMEOUT_MS });
    await rename(`${image}.new`, image);
  }
  return { image, kernel: join(root, "vmlinuz"), initrd: join(root, "initrd.img") };
}
