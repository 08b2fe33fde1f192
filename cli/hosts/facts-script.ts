import { PAUSE_FILE } from "../../packaging/pause-file.ts";

/**
 * Prints what is known about a host, as lines of `name=value`, and changes nothing. It needs no
 * program that a fresh host lacks.
 */
export const FACTS_SCRIPT = `
say() { printf '%s=%s\\n' "$1" "$2"; }
has() { command -v "$1" >/dev/null 2>&1; }
release() { (if [ -r /etc/os-release ]; then . /etc/os-release; fi; eval "echo \\"\\\${$1:-}\\""); }
say seconds "$(date +%s)"
say name "$(uname -n)"
say kernel "$(uname -s)"
say machine "$(uname -m)"
say system "$(release PRETTY_NAME)"
if [ -d /run/systemd/system ]; then say has systemd; fi
if has apt-get; then say has apt; fi
if has docker; then say has docker-cli; fi
if has bash && has timeout && has systemd-socket-activate; then say has probe; fi
say freeKib "$(df -Pk /var | awk 'NR == 2 { print $4 }')"
say memoryKib "$(awk '$1 == "MemTotal:" { print $2 }' /proc/meminfo 2>/dev/null)"
say route "$(ip -4 route show default | sed -n '1s/.* dev \\([^ ]*\\).*/\\1/p')"
ip -o -4 addr show scope global | while read -r _ device _ address _; do
  say address "$device $address"
done
if pidof dockerd >/dev/null 2>&1; then say engine running
elif has dockerd || systemctl cat docker.service >/dev/null 2>&1; then say engine stopped
fi
if has docker; then
  docker='docker -H unix:///var/run/docker.sock'
  say engineInfo "$(timeout 60 $docker info --format '{{json .}}' 2>/dev/null | head -n 1)"
fi
# The unit of an archive comes before that of the package. The command of npm may come first, too.
swarmd=swarmd
if [ -e /lib/systemd/system/swarmd.service ] && [ ! -e /usr/local/lib/systemd/system/swarmd.service ]; then
  say has package
  swarmd=/usr/bin/swarmd
fi
say paused "$(sed -n 's/^# paused //p' ${PAUSE_FILE} 2>/dev/null)"
if has $swarmd; then
  say swarmd "$($swarmd --version)"
  say build "$(dpkg-query -W -f '\${db:Status-Status} \${Build-Id}' swarmd 2>/dev/null |
    sed -n 's/^installed //p')"
  say apiAddr "$(sed -n 's/^api-addr: *//p' /etc/swarmd/swarmd.yaml 2>/dev/null)"
  [ -e ${PAUSE_FILE} ] ||
    say swarmdInfo "$(timeout 60 $swarmd -H unix:///run/swarmd/swarmd.sock info --json 2>/dev/null)"
fi
`;

/** Prints whether commands can run as root: `root`, `sudo`, or the reason why not. */
export const WHO = `
if [ "$(id -u)" = 0 ]; then echo root
elif ! command -v sudo >/dev/null 2>&1; then echo 'no sudo'
elif sudo -n true 2>/dev/null; then echo sudo
else echo password
fi
`;
