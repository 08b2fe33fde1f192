import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { LabError } from "./errors.ts";
import { isInstalled } from "./preflight.ts";

/**
 * Other Docker Engines than this machine's: those of other Debian releases, with all programs that an
 * Engine and swarmd start. A host has the release's `/usr` in place of the machine's.
 */

/** The release with the newest Engine. */
export const NEWEST_RELEASE = "sid";
/** That Engine, started like Engine 29. */
export const NEWEST_ENGINE = `${NEWEST_RELEASE}:29`;
export const CACHE = "/var/cache/swarmd-lab";
const PACKAGES = [
  ...["docker.io", "docker-cli", "docker-buildx", "nftables", "iptables", "iproute2", "conntrack"],
  ...["wireguard-tools", "wireguard-go", "procps", "kmod", "busybox-static"],
  ...["haproxy", "rsync", "restic", "btrfs-progs"],
  // For tests and benchmarks that run on a host, and for Node.js.
  ...["curl", "openssl", "libatomic1", "libstdc++6", "e2fsprogs", "iperf3"],
];
/** The newest release is also the disk of a server, with the Rust programs of Ubuntu 26.04. */
const NEWEST_PACKAGES = [
  ...["rust-coreutils", "sudo-rs", "sudo"],
  ...["systemd", "systemd-sysv", "dbus", "openssh-server", "ca-certificates", "netbase"],
];
/** It changes with the packages, so that an earlier preparation is not used. */
const EDITION = 3;

/**
 * How Engine 29.0 starts, which Debian does not have yet: images are in containerd's store, and
 * requests of API versions before 1.44 are refused.
 */
const LIKE_29 = {
  args: ["--feature", "containerd-snapshotter=true"],
  env: { DOCKER_MIN_API_VERSION: "1.44" },
};

/**
 * Puts the Rust programs in place of GNU's coreutils and of sudo. Under systemd, the Engine starts
 * like 29. A server has no source of packages, so `swarmd up` finds all that it needs installed.
 */
const NEWEST_SETUP = `
folder=$(dirname "$(dpkg -L rust-coreutils | grep '/coreutils/date$')")
for path in $(dpkg -L coreutils | grep -E '/s?bin/.'); do
  program=$folder/\${path##*/}
  [ ! -e "$program" ] || ln -sf "$program" "$path"
done
ln -sf "$(dpkg -L sudo-rs | grep -E '/bin/sudo(-rs)?$' | head -n 1)" /usr/bin/sudo
date --version | grep uutils
sudo --version | grep sudo-rs
mkdir -p /etc/docker /etc/systemd/system/docker.service.d
echo '{ "features": { "containerd-snapshotter": true } }' >/etc/docker/daemon.json
printf '[Service]\\nEnvironment=DOCKER_MIN_API_VERSION=${LIKE_29.env.DOCKER_MIN_API_VERSION}\\n' \\
  >/etc/systemd/system/docker.service.d/29.conf
systemctl disable haproxy
: >/etc/apt/sources.list
rm -rf /etc/machine-id /var/lib/apt/lists/* /var/cache/apt/archives/*.deb
`;

interface EngineStart {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

/** `engine` is a release, or `RELEASE:29`: its Engine started like Engine 29.0. */
export function engineStart(engine: string | undefined): EngineStart {
  return engine?.endsWith(":29") ? LIKE_29 : { args: [], env: {} };
}

function usrOf(engine: string): string {
  const [, release] = /^([a-z]+)(?::29)?$/.exec(engine) ?? [];
  if (release !== undefined) return join(CACHE, `${release}-${EDITION}`, "usr");
  throw new LabError(`"${engine}" is not a Debian release`);
}

export function isPrepared(release: string): boolean {
  return existsSync(usrOf(release));
}

/** The folder that hosts with this Engine have as `/usr`. */
export function preparedUsr(engine: string): string {
  if (isPrepared(engine)) return usrOf(engine);
  const [release] = engine.split(":");
  throw new LabError(`no Engine of ${release} here: \`npm run lab -- prepare ${release}\` first`);
}

/** The whole system of the newest release, for a server of `BareHosts`. */
export function newestRoot(): string {
  return dirname(preparedUsr(NEWEST_RELEASE));
}

/** Why no test with the newest release can run here; null if they can. */
export function newestUnavailable(): string | null {
  return isPrepared(NEWEST_RELEASE) ? null : `needs \`npm run lab -- prepare ${NEWEST_RELEASE}\``;
}

/** The folder of the release's programs, if it is prepared. */
export function preparedPrograms(release: string): string {
  return join(usrOf(release), "bin");
}

/** Fetches a release's packages, some 500 MB, unless they are here. */
export function prepareEngine(release: string): void {
  if (isPrepared(release)) return;
  if (!isInstalled("debootstrap")) {
    throw new LabError("debootstrap is missing (`sudo sh scripts/bootstrap.sh lab` installs it)");
  }
  const fresh = join(CACHE, `${release}.new`);
  rmSync(fresh, { recursive: true, force: true });
  mkdirSync(fresh, { recursive: true });
  const isNewest = release === NEWEST_RELEASE;
  const packages = isNewest ? [...PACKAGES, ...NEWEST_PACKAGES] : PACKAGES;
  const args = ["--variant=minbase", `--include=${packages.join(",")}`, release, fresh];
  const { status } = spawnSync("debootstrap", args, { stdio: "inherit" });
  if (status !== 0) throw new LabError(`debootstrap could not make ${release}`);
  if (isNewest) setUpNewest(fresh);
  // Tests and swarmd run with this process's Node.js.
  cpSync(process.execPath, join(fresh, process.execPath));
  renameSync(fresh, dirname(usrOf(release)));
}

function setUpNewest(root: string): void {
  const { status } = spawnSync("chroot", [root, "sh", "-ec", NEWEST_SETUP], { stdio: "inherit" });
  if (status !== 0) throw new LabError(`cannot put the Rust programs in place in ${root}`);
}
