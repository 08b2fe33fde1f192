/** Runs a line of the shell as root. */
export type RootShell = (line: string) => Promise<string>;

/** `plug NAME DEVICE N` makes a namespace with the addresses 10.0.N.2 and fd00:N::2 behind the device. */
const ROUTER = `mount -t tmpfs none /run
cd /run
echo 1 | tee /proc/sys/net/ipv4/ip_forward >/proc/sys/net/ipv6/conf/all/forwarding
echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad
ip link set lo up
plug() {
  ip netns add $1
  ip link add name $2 up type veth peer name eth0 netns $1
  ip addr add 10.0.$3.1/24 dev $2
  ip addr add fd00:$3::1/64 dev $2
  printf '%s\\n' "link set eth0 up" "addr add 10.0.$3.2/24 dev eth0" "addr add fd00:$3::2/64 dev eth0 nodad" \\
    "route add default via 10.0.$3.1" "route add ::/0 via fd00:$3::1" | ip -n $1 -batch -
}`;

/** Runs a script as a router in new namespaces, which end with it. Returns the lines of its output. */
export async function inOwnRouter(sh: RootShell, script: string): Promise<readonly string[]> {
  const whole = btoa(`${ROUTER}\n${script}`);
  const said = await sh(`unshare --net --mount --pid --fork sh -ec "$(echo ${whole} | base64 -d)"`);
  return said.trim().split("\n");
}
