import { PAUSE_FILE } from "../../packaging/pause-file.ts";
import type { SwarmdFacts } from "./core/facts.ts";

/** Scripts that root runs on a host. Each can be repeated, also after it was interrupted. */

const LOCK = "/run/lock/swarmd-up";

/**
 * Allows one `swarmd up` at a time. The lock ends with the connection, or after an hour if this
 * machine vanishes. Prints `locked`, or who has the lock.
 */
export function lockFor(owner: string): string {
  return `exec 9>>${LOCK}
if flock -n 9; then echo '${owner.replace(/[^\w@.: -]/g, "")}' >${LOCK}; echo locked; exec timeout 3600 cat
else head -n 1 ${LOCK}; fi`;
}

/**
 * Fresh hosts run apt by themselves in their first minutes, so it waits for its locks. apt's own option
 * for that leaves out those of lists and downloads. An interrupted installation is completed first.
 * needrestart would restart the Engine and other services.
 *
 * `available` needs a version to install: apt also knows names that other packages only mention.
 */
const APT_WITHOUT_UPDATE = `
export LANGUAGE= DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
if command -v cloud-init >/dev/null; then timeout 600 cloud-init status --wait >/dev/null 2>&1 || :; fi
unlocked() {
  tries=0
  until said=$("$@" 2>&1); do
    tries=$((tries + 1))
    if [ "$tries" -gt 900 ] || ! echo "$said" | grep -qE 'Could not get lock|locked by another'; then
      echo "$said" >&2; return 1
    fi
    sleep 2
  done
  echo "$said" >&2
}
install() {
  unlocked apt-get -o Dpkg::Options::=--force-confold -y -q install --no-install-recommends "$@"
}
available() { apt-cache show --no-all-versions "$1" 2>/dev/null | grep -q '^Version:'; }
unlocked dpkg --configure -a --force-confold
`;

/**
 * Old lists name files that mirrors have deleted, so they are updated. That fails if any one source is
 * broken, and the installation may still work.
 */
const APT = `${APT_WITHOUT_UPDATE}unlocked apt-get -q update || :
`;

/**
 * The distribution's own packages. In newer releases, Docker's command line is a separate one. If the
 * kernel has AppArmor, Debian 12's Engine starts no container without its parser.
 */
export const INSTALL_ENGINE = `set -e
${APT}
packages=docker.io
if available docker-cli; then packages="$packages docker-cli"; fi
if grep -qs Y /sys/module/apparmor/parameters/enabled; then packages="$packages apparmor"; fi
install ca-certificates $packages
systemctl enable --now docker 1>&2
`;

export const START_ENGINE = "systemctl enable --now docker 1>&2\n";

export const START_SWARMD = "systemctl enable --now swarmd 1>&2\n";

/**
 * Ubuntu 22.04 has restic 0.12, which cannot read compressed repositories. The package of 24.04 replaces
 * it, from the host's own mirror and with apt's check of signatures. Its lists are temporary, so that no
 * other package of that release can follow.
 */
const NEWER_RESTIC = `
newer_restic() (
  mirror=$(apt-cache madison restic | awk '$6 == "jammy/universe" { print $5; exit }')
  [ -n "$mirror" ] && dir=$(mktemp -d) && cd "$dir" || exit
  trap 'rm -rf "$dir"' EXIT
  chmod 755 . && mkdir -p lists/partial none
  printf 'deb %s %s universe\\n' "$mirror" noble "$mirror" noble-updates >sources.list
  set -- -q -o "Dir::Etc::SourceList=$dir/sources.list" -o "Dir::Etc::SourceParts=$dir/none" \\
    -o "Dir::State::Lists=$dir/lists" -o "Dir::Cache=$dir" -o Acquire::Languages=none
  apt-get "$@" update && apt-get "$@" download restic && install ./restic_*.deb
)
is_restic_old() { restic version 2>/dev/null | grep -qE '^restic 0\\.([0-9]|1[0-3])\\.'; }
if is_restic_old && { ! newer_restic 1>&2 || is_restic_old; }; then
  echo 'Warning: its restic is too old for backups. Put 0.14 or newer into /usr/local/bin'
fi
`;

/** Installs the programs that swarmd uses. Prints only warnings. */
const INSTALL_PROGRAMS = `set -e
${APT}
if available wireguard-tools; then install wireguard-tools; fi
has_wireguard() { modprobe -q wireguard || [ -d /sys/module/wireguard ] || command -v wireguard-go; }
if ! has_wireguard >/dev/null 2>&1 && available wireguard-go; then install wireguard-go; fi
if available rsync; then install rsync; fi
if available btrfs-progs; then install btrfs-progs; fi
if available restic && ! command -v restic >/dev/null; then install restic; fi
${NEWER_RESTIC}
# swarmd starts the proxy itself when host names are served.
if available haproxy && ! command -v haproxy >/dev/null; then
  install haproxy
  systemctl disable --now haproxy 1>&2 || :
fi
`;

/**
 * Installs the package at this path with the programs that swarmd uses, and deletes it. The caller must know
 * that the cluster can take this release, because the package then does not check that.
 */
export function installPackage(path: string, allowsDowngrade = false): string {
  return `${INSTALL_PROGRAMS}export SWARMD_HAS_CHECKED=1
install --reinstall ${allowsDowngrade ? "--allow-downgrades " : ""}${path}
rm -f ${path}
`;
}

/** The part of `installPackage` that needs a mirror. It leaves the daemon running. */
export function preparePackage(path: string): string {
  return `${INSTALL_PROGRAMS}install --reinstall --download-only ${path}\n`;
}

/** The rest of `installPackage`. */
export function installPrepared(path: string): string {
  return `set -e
${APT_WITHOUT_UPDATE}install --reinstall ${path}
rm -f ${path}
`;
}

/**
 * Stops the daemon by giving its unit another program, which ends when the file is removed. So a package
 * that restarts the unit starts no daemon, and neither does a client of the socket. `systemctl stop` would
 * also close that socket, and containers that mount its file would lose it. The file keeps what only the
 * daemon could tell.
 */
export function pauseDaemon({ nodeId, isManager }: SwarmdFacts): string {
  return `set -e
mkdir -p "$(dirname ${PAUSE_FILE})"
cat >${PAUSE_FILE}~ <<'END'
# paused ${isManager ? "manager" : "worker"} ${nodeId.replace(/\W/g, "")}
[Unit]
Description=swarmd, stopped by an unfinished swarmd upgrade
[Service]
ExecStart=
ExecStart=/bin/sh -c 'while [ -e ${PAUSE_FILE} ]; do sleep 0.2; done; systemctl daemon-reload'
Restart=always
END
mv ${PAUSE_FILE}~ ${PAUSE_FILE}
systemctl daemon-reload
systemctl restart swarmd
`;
}

/** systemd then starts the daemon, also if the connection is lost. */
export const RESUME_DAEMON = `rm -f ${PAUSE_FILE}\n`;

/**
 * An update of the Engine restarts all containers of a host, and the timers of all hosts fire in the same
 * hour. So the exceptions are written before the program is installed. Each matches the start of a name.
 */
export const ENABLE_SECURITY_UPDATES = `set -e
command -v apt-get >/dev/null || { echo 'it has no apt: use the tools of its distribution' >&2; exit 1; }
${APT}
file=/etc/apt/apt.conf.d/52swarmd-security-updates
cat >$file~ <<'END'
// Written by swarmd up. Update Docker Engine yourself, on one drained host at a time.
APT::Periodic::Update-Package-Lists "1";
APT::Periodic::Unattended-Upgrade "1";
Unattended-Upgrade::Package-Blacklist { "docker"; "moby-"; "containerd"; "runc$"; };
END
sync $file~
mv $file~ $file
install unattended-upgrades
for name in Enable Update-Package-Lists Unattended-Upgrade; do
  if [ "$(apt-config shell value APT::Periodic::$name)" = "value='0'" ]; then
    echo "another file in /etc/apt sets APT::Periodic::$name to 0" >&2; exit 1
  fi
done
systemctl enable --now apt-daily.timer apt-daily-upgrade.timer 1>&2
`;

const SETTINGS = "/etc/swarmd/swarmd.yaml";

export const READ_SETTINGS = `if [ -e ${SETTINGS} ]; then cat ${SETTINGS}; fi`;

/** Replaces the daemon's settings and restarts it. No container stops. */
export function writeSettings(text: string): string {
  return `set -e
systemctl cat swarmd.service >/dev/null
mkdir -p "$(dirname ${SETTINGS})"
if [ -e ${SETTINGS} ]; then cp -p ${SETTINGS} ${SETTINGS}.new; fi
echo ${Buffer.from(text).toString("base64")} | base64 -d >${SETTINGS}.new
sync ${SETTINGS}.new
mv ${SETTINGS}.new ${SETTINGS}
systemctl restart swarmd
`;
}
