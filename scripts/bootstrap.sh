#!/bin/sh
# Makes a machine ready to build, test and demonstrate swarmd. Says what it does; does nothing when
# nothing is missing. It may run before node_modules exists, so it is plain sh.
#
#   sh scripts/bootstrap.sh PART…            only these parts, and each must succeed
#   sh scripts/bootstrap.sh                  lab and node; goes on without the lab where it cannot be had,
#                                            unless CI=true
#
#   lab      Debian packages for hosts with Engines of their own; only root can install them
#   kernel   the same, and what the tests with virtual machines need
#   visitor  the same as lab, and resolvers and Firefox
#   node     Node.js, and node_modules as package-lock.json says
set -eu

NODE_MIN=26.14
# Programs live in sbin as well, which a user's PATH may leave out.
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin
POLICY=/usr/sbin/policy-rc.d
LISTS=/var/lib/apt/lists
CACHE=/var/cache/swarmd-lab

cd "$(dirname "$0")/.."

say() { printf 'bootstrap: %s\n' "$*" >&2; }
die() { say "$@"; exit 1; }
has() { command -v "$1" >/dev/null 2>&1; }

# One "program package" a line. Debian 13 has Docker's command line in a package of its own.
programs() {
  cat <<LIST
dockerd docker.io
docker $(docker_cli_package)
docker-registry docker-registry
iptables iptables
nft nftables
ip iproute2
nsenter util-linux
unshare util-linux
mountpoint util-linux
ps procps
sysctl procps
conntrack conntrack
wg wireguard-tools
wireguard-go wireguard-go
curl curl
openssl openssl
cfssl golang-cfssl
haproxy haproxy
rsync rsync
mkfs.ext4 e2fsprogs
mkfs.btrfs btrfs-progs
restic restic
sqlite3 sqlite3
mkfs.xfs xfsprogs
getfattr attr
getfacl acl
pebble pebble
pebble-challtestsrv pebble
caddy caddy
lego lego
tcpdump tcpdump
faketime faketime
wirefilter vde-wirefilter
vde_plug vdeplug
git git
debootstrap debootstrap
ssh openssh-client
LIST
  # For the test of the page of `swarmd ui`. Not every distribution has it.
  if has chromium-headless-shell || has_package chromium-headless-shell; then
    echo chromium-headless-shell chromium-headless-shell
  fi
  if [ "$part" = kernel ]; then printf '%s\n' "qemu-system-x86_64 qemu-system-x86" "qemu-img qemu-utils"; fi
  if [ "$part" = visitor ]; then
    printf '%s\n' "unbound unbound" "named bind9" "dig bind9-dnsutils" "firefox-esr firefox-esr"
  fi
  # For the test of the alert rules, which others leave out: the package has 100 MB.
  if [ "${CI:-}" = true ]; then echo promtool prometheus; fi
}

has_package() { has apt-cache && apt-cache show "$1" >/dev/null 2>&1; }

docker_cli_package() {
  if ! has docker && has_package docker-cli; then echo docker-cli; else echo docker.io; fi
}

# Images are made of busybox alone, so it must not need libraries.
has_static_busybox() {
  for path in /bin/busybox /usr/bin/busybox; do
    if [ -x "$path" ] && ! ldd "$path" >/dev/null 2>&1; then return 0; fi
  done
  return 1
}

# One of the clients that the tests drive a swarm with; Debian's packages are for its own Python.
has_docker_py() {
  for python in /usr/bin/python3 python3; do
    if "$python" -c 'import docker' >/dev/null 2>&1; then return 0; fi
  done
  return 1
}

missing_packages() {
  {
    programs | while read -r program package; do
      has "$program" || echo "$package"
    done
    has_static_busybox || echo busybox-static
    has_docker_py || echo python3-docker
  } | sort -u | tr '\n' ' ' | sed 's/ $//'
}

# Packages of daemons start them when installed; policy-rc.d (invoke-rc.d(8)) says no.
forbid_starts() {
  if [ -x "$POLICY" ] && ! "$POLICY" docker start >/dev/null 2>&1; then return; fi
  if [ -e "$POLICY" ]; then mv "$POLICY" "$POLICY.swarmd-saved"; fi
  trap allow_starts EXIT
  trap 'exit 130' INT TERM
  printf '#!/bin/sh\nexit 101\n' >"$POLICY"
  chmod 755 "$POLICY"
}

allow_starts() {
  rm -f "$POLICY"
  if [ -e "$POLICY.swarmd-saved" ]; then mv "$POLICY.swarmd-saved" "$POLICY"; fi
}

apt() { DEBIAN_FRONTEND=noninteractive apt-get -qq -y "$@" >"$apt_log" 2>&1; }

update_lists() {
  say "updating the package lists"
  apt update || { tail -n 20 "$apt_log" >&2; die "apt-get update failed"; }
}

install_packages() {
  apt_log=$(mktemp)
  forbid_starts
  if ! ls "$LISTS"/*_Packages* >/dev/null 2>&1; then
    update_lists
    # What a package is called may only be known now.
    set -- $(missing_packages)
  fi
  say "installing Debian packages with apt-get, for hosts with Docker Engines: $* (nothing is started)"
  if ! apt install --no-install-recommends "$@"; then
    update_lists
    if ! apt install --no-install-recommends "$@"; then
      tail -n 20 "$apt_log" >&2
      die "apt-get could not install: $*"
    fi
  fi
  rm -f "$apt_log"
}

# Why the packages cannot be installed, or would be of no use; empty when neither is so.
install_blocker() {
  if [ "$(id -u)" != 0 ]; then
    echo "only root can install them (sudo sh scripts/bootstrap.sh lab)"
  elif has unshare && ! unshare --mount --net sh -c : 2>/dev/null; then
    echo "they are of no use here, because root may not create namespaces (a container without rights?)"
  elif ! has apt-get; then
    echo "there is no apt-get here, so install by hand what they hold"
  fi
}

# For the tests of backups: Debian 12's rclone is too old to be an S3 server, and its restic is the oldest.
# For the tests of clients: Debian has neither docker 29 nor docker compose 2.
prepare_conda_programs() {
  if [ "${CI:-}" != true ] && [ "$part" != kernel ] || ! has micromamba; then return; fi
  for package in rclone restic docker-cli docker-compose=5.5.1; do
    name=${package%=*}
    [ ! -x "$CACHE/$name/bin/${name%-cli}" ] || continue
    say "installing $name from conda-forge into $CACHE/$name"
    micromamba create --yes --quiet --prefix "$CACHE/$name" --channel conda-forge "$package" >&2 ||
      die "micromamba could not install $name"
  done
}

prepare_lab() {
  prepare_conda_programs
  missing=$(missing_packages)
  [ -n "$missing" ] || return 0
  blocker=$(install_blocker)
  if [ -n "$blocker" ]; then
    # What runs next says what it does without the lab, and why.
    [ "$lab_is_optional" = no ] || return 0
    die "no hosts with Docker Engines: Debian packages are missing ($missing), and $blocker"
  fi
  # Words of a list made above.
  # shellcheck disable=SC2086
  install_packages $missing
  missing=$(missing_packages)
  [ -z "$missing" ] || die "installed, but still missing: $missing"
}

prepare_kernel() { prepare_lab; }
prepare_visitor() { prepare_lab; }

check_node() {
  wanted="Node.js $NODE_MIN or newer with npm"
  has node || die "$wanted is needed, none is installed: see https://nodejs.org/en/download"
  has npm || die "$wanted is needed, npm is missing: see https://nodejs.org/en/download"
  version=$(node -p process.versions.node)
  printf '%s\n' "$NODE_MIN" "$version" | sort -c -t . -k 1,1n -k 2,2n 2>/dev/null ||
    die "$wanted is needed, $version is installed: see https://nodejs.org/en/download"
}

# Compares what npm wrote down of its last installation with the lock file. Optional packages are
# those of other platforms.
modules_are_right() {
  [ -f node_modules/.package-lock.json ] || return 1
  node -e '
    const read = path => JSON.parse(require("fs").readFileSync(path, "utf8")).packages;
    const [locked, present] = [read("package-lock.json"), read("node_modules/.package-lock.json")];
    const right = ([path, { version, optional, devOptional }]) =>
      path === "" || (path in present ? present[path].version === version : optional || devOptional);
    process.exit(Object.entries(locked).every(right) ? 0 : 1);
  '
}

prepare_node() {
  check_node
  if modules_are_right; then return; fi
  say "installing node_modules (npm ci)"
  npm ci --no-audit --no-fund --loglevel=error || die "npm ci failed"
}

lab_is_optional=no
if [ $# -eq 0 ]; then
  set -- lab node
  [ "${CI:-}" = true ] || lab_is_optional=yes
fi
for part in "$@"; do
  case $part in
    lab | kernel | visitor | node) ;;
    *) say "unknown part '$part': lab, kernel, visitor or node"; exit 2 ;;
  esac
done
for part in "$@"; do "prepare_$part"; done
