/**
 * Boots a host whose pid 1 is systemd, from a disk of its own. Its arguments are the host's name, the
 * name of its cgroups, the folder of its disk and the folder with the disk's first content. Prints the
 * process id of systemd.
 */
export const BOOT = `set -e
for hierarchy in /sys/fs/cgroup /sys/fs/cgroup/*; do
  if [ -e "$hierarchy/cgroup.procs" ] && [ -w "$hierarchy/cgroup.procs" ] && mountpoint -q "$hierarchy"; then
    mkdir -p "$hierarchy/$2"
    for setting in cpuset.cpus cpuset.mems; do
      if [ -e "$hierarchy/$setting" ] && [ ! -e "$hierarchy/cgroup.controllers" ]; then
        cat "$hierarchy/$setting" >"$hierarchy/$2/$setting"
      fi
    done
    echo $$ >"$hierarchy/$2/cgroup.procs"
  fi
done
exec unshare --mount --uts --ipc --cgroup --pid sh -c 'sh -c "$0" "$@" >"$3/boot.log" 2>&1 & echo $!' "$INIT" "$@"
`;

/**
 * Kernel settings outside of the network and devices belong to the whole machine: they are read-only
 * here. Docker's data lies on the machine's own disk, because an overlay cannot lie on another one.
 */
export const INIT = `set -e
mount --make-rprivate /
hostname "$0"
disk=$2
mkdir -p "$disk/changes" "$disk/work" "$disk/root" "$disk/docker" "$disk/containerd"
root=$disk/root
mount -t overlay -o "lowerdir=$3,upperdir=$disk/changes,workdir=$disk/work" swarmd-lab "$root"
mkdir -p "$root/var/lib/docker" "$root/var/lib/containerd" "$root/mnt"
mount --bind "$disk/docker" "$root/var/lib/docker"
mount --bind "$disk/containerd" "$root/var/lib/containerd"
mount -t proc proc "$root/proc"
mount --bind "$root/proc/sys" "$root/proc/sys"
mount --bind "$root/proc/sys/net" "$root/proc/sys/net"
mount -o remount,bind,ro "$root/proc/sys"
mount -t tmpfs -o mode=755 swarmd-lab "$root/dev"
for device in null zero full random urandom tty fuse net/tun; do
  if [ -e "/dev/$device" ]; then
    mkdir -p "$(dirname "$root/dev/$device")"
    touch "$root/dev/$device"
    mount --bind "/dev/$device" "$root/dev/$device"
  fi
done
# A standby's pool needs loop devices, and no udev makes their files here.
mknod -m 600 "$root/dev/loop-control" c 10 237
for number in $(seq 0 63); do mknod -m 600 "$root/dev/loop$number" b 7 "$number"; done
mkdir "$root/dev/shm" "$root/dev/pts"
mount -t devpts -o newinstance,ptmxmode=0666,mode=620,gid=5 devpts "$root/dev/pts"
ln -s pts/ptmx "$root/dev/ptmx"
mount -t sysfs -o ro sysfs "$root/sys"
cgroups=$root/sys/fs/cgroup
# systemd 258 and newer need version 2, even if that has no controllers on this machine.
systemd=$(ls "$root"/usr/lib/*/systemd/libsystemd-core-*.so | sed 's/.*-core-\\([0-9]*\\).*/\\1/')
if [ "$systemd" -lt 258 ] && grep -q : /proc/self/cgroup && [ ! -e /sys/fs/cgroup/cgroup.controllers ]; then
  mount -t tmpfs -o mode=755 swarmd-lab "$cgroups"
  while IFS=: read -r _ controllers _; do
    case $controllers in
      '') kind=cgroup2 options=rw folder=unified ;;
      name=*) kind=cgroup options=none,$controllers folder=\${controllers#name=} ;;
      *) kind=cgroup options=$controllers folder=$controllers ;;
    esac
    mkdir "$cgroups/$folder"
    mount -t "$kind" -o "$options" cgroup "$cgroups/$folder"
  done </proc/self/cgroup
else
  mount -t cgroup2 cgroup2 "$cgroups"
fi
mount -t tmpfs -o mode=755 swarmd-lab "$root/run"
mount -t tmpfs swarmd-lab "$root/tmp"
echo "$0" >"$root/etc/hostname"
printf '127.0.0.1 localhost\\n127.0.1.1 %s\\n' "$0" >"$root/etc/hosts"
: >"$root/etc/fstab"
rm -f "$root/etc/resolv.conf"
echo 'nameserver 127.0.0.1' >"$root/etc/resolv.conf"
if [ ! -s "$root/etc/machine-id" ]; then tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"; fi
cd "$root"
pivot_root . mnt
umount -l /mnt
exec </dev/null >/dev/null 2>&1
container=swarmd-lab exec /lib/systemd/systemd
`;
