import { meshMtu } from "../../../src/overlay/core/mesh.ts";
import { VXLAN_OVERHEAD_V4 } from "../../../src/overlay/core/plan.ts";

/**
 * The tunnels of both systems between the network namespaces `h1` and `h2`, without their daemons. In a
 * script, `$i` is the number of a namespace, and `$o` that of the other.
 */

const UNDERLAY_MTU = 1_500;
const PLAIN_MTU = UNDERLAY_MTU - VXLAN_OVERHEAD_V4;
const MESH_MTU = meshMtu(UNDERLAY_MTU, []);
/** Swarm mode leaves room for ESP's headers and its padding. */
const ESP_MTU = 1_424;

interface Tunnel {
  readonly title: string;
  readonly mtu: number;
  /** Gives the namespace the address `NET.$i`, from which VXLAN is sent. */
  readonly carrier: (net: string) => string;
  /** Prints the number of bytes that h1 has encrypted. */
  readonly encrypted?: string;
}

const onWire = (net: string): string => `ip -n h$i addr add ${net}.$i/24 dev wire`;
const esp = (from: string, to: string): string =>
  `ip -n h$i xfrm state add src ${from} dst ${to} proto esp spi 1000 mode transport ` +
  "aead 'rfc4106(gcm(aes))' 0x$(sha1sum <key1 | cut -c1-40) 64";

export const TUNNELS: readonly Tunnel[] = [
  { title: "VXLAN", mtu: PLAIN_MTU, carrier: onWire },
  {
    title: "VXLAN in WireGuard, as in swarmd",
    mtu: MESH_MTU - VXLAN_OVERHEAD_V4,
    carrier: net => `ip -n h$i link add wg$i mtu ${MESH_MTU} type wireguard
      ip netns exec h$i wg set wg$i private-key key$i listen-port 51820 \\
        peer "$(wg pubkey <key$o)" endpoint 192.0.2.$o:51820 allowed-ips ${net}.$o
      ip -n h$i addr add ${net}.$i/24 dev wg$i; ip -n h$i link set wg$i up`,
    encrypted: "ip netns exec h1 wg show wg1 transfer | cut -f3",
  },
  {
    title: "VXLAN in ESP, as in swarm mode",
    mtu: ESP_MTU,
    carrier: net => `${onWire(net)}; ${esp(`${net}.1`, `${net}.2`)}; ${esp(`${net}.2`, `${net}.1`)}
      ip -n h$i xfrm policy add src ${net}.$i dst ${net}.$o proto udp dport 4789 dir out \\
        tmpl src ${net}.$i dst ${net}.$o proto esp mode transport`,
    encrypted: String.raw`ip -n h1 -s xfrm state | grep -A1 'lifetime current' |
      grep -o '[0-9]*(bytes)' | tr -dc '0-9\n' | sort -n | tail -1`,
  },
];

const inBoth = (script: string): string => `for i in 1 2; do o=$((3 - i)); ${script}; done`;

/** A veth would pass on whole TCP segments of 64 kB, which no wire does. */
export const WIRE = `${inBoth("ip netns add h$i; (umask 077; wg genkey >key$i)")}
  ip -n h1 link add wire gso_max_segs 1 type veth peer name wire gso_max_segs 1 netns h2
  ${inBoth(`${onWire("192.0.2")}; ip -n h$i link set wire up`)}`;

/** Afterwards h1 reaches `10.NUMBER.0.2` through the tunnel. */
export function tunnelScript({ mtu, carrier }: Tunnel, number: number): string {
  const net = `198.18.${number}`;
  return inBoth(`${carrier(net)}
    ip -n h$i link add vx${number} mtu ${mtu} type vxlan id ${number + 1} dstport 4789 local ${net}.$i remote ${net}.$o
    ip -n h$i addr add 10.${number}.0.$i/24 dev vx${number}; ip -n h$i link set vx${number} up`);
}

/** Every Debian has this much of Perl. */
const RECEIVER = `$s = IO::Socket::INET->new(LocalPort => 5201, Listen => 1, ReuseAddr => 1) or die $!;
  exit if fork; alarm 600; $c = $s->accept; $all += $n while $n = sysread $c, $b, 1 << 17; print $c $all`;
const SENDER = `$c = IO::Socket::INET->new("$ARGV[0]:5201") or die $!; $b = "x" x (1 << 17);
  $start = (POSIX::times)[0]; sub seconds { ((POSIX::times)[0] - $start) / 100 }
  syswrite $c, $b or die $! while seconds() < $ARGV[1]; shutdown $c, 1; print <$c> + 0, " ", seconds()`;

/** Sends one TCP stream. Prints the bytes that have arrived, and the seconds. */
export function streamScript(number: number, seconds: number): string {
  const perl = "perl -MIO::Socket::INET -MPOSIX -e";
  return `ip netns exec h2 ${perl} '${RECEIVER}' >/dev/null
    ip netns exec h1 ${perl} '${SENDER}' 10.${number}.0.2 ${seconds}`;
}
