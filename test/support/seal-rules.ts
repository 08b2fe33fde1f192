import type { Test } from "tap";
import type { IpFamily } from "../../src/model/text/ip.ts";
import { INTERNAL_GROUP, UPLINK } from "../../src/overlay/core/names.ts";
import { INGRESS_TABLE, ingressTable, NftChanges } from "../../src/overlay/core/nft.ts";
import { inOwnRouter, type RootShell } from "./own-router.ts";

/** Loads the rules of the ingress network into a kernel, between a fork's task and a mock. No daemon runs. */

const ADDRESSES = {
  ipv4: { gateway: "10.0.1.1", task: "10.0.1.2", mock: "10.0.2.2", forged: "10.0.2.3" },
  ipv6: { gateway: "fd00:1::1", task: "fd00:1::2", mock: "fd00:2::2", forged: "fd00:2::3" },
} as const;

/** Perl programs that send one packet. Their arguments are the source, the destination and the port. */
const OPEN = "IO::Socket::IP->new(LocalHost => shift, PeerHost => shift, PeerPort => shift";
const TCP = `${OPEN}, Timeout => 0.5)`;
const UDP = `${OPEN}, Proto => "udp")->send("x")`;
/** A neighbour solicitation, which connection tracking ignores. */
const SOLICIT = `use Socket ":all"; socket(S, AF_INET6, SOCK_RAW, 58) or die;
send(S, pack("C x23", 135), 0, pack_sockaddr_in6(0, inet_pton(AF_INET6, $ARGV[1]))) or die`;

/** The mock does not count what neighbours say to each other, which has one of these hop limits. */
const SETUP = `for k in all default; do echo 0 >/proc/sys/net/ipv4/conf/$k/rp_filter; done
plug task task0 1
plug mock ${UPLINK.innerDevice} 2
for owner in task mock; do
  ip -n $owner addr add 10.0.2.3/32 dev eth0
  ip -n $owner addr add fd00:2::3/128 dev eth0 nodad
done
ip netns exec mock nft 'table inet mock { counter seen { }; chain pre {
  type filter hook prerouting priority raw; ip6 hoplimit { 1, 255 } accept; counter name seen; }; }'
try() {
  what=$1 program=$2; shift 2
  ip netns exec task perl -MIO::Socket::IP -e "$program" "$@"
  ip netns exec mock nft reset counter inet mock seen | grep -q 'packets 0 ' || echo "$what"
}`;

/** Prints the ways by which a packet has reached the mock. */
function scriptOf(family: IpFamily, group: number): string {
  const { gateway, task, mock, forged } = ADDRESSES[family];
  const changes = new NftChanges(INGRESS_TABLE, family);
  changes.add("allowed", `${task} . ${mock} . 443`);
  return `${SETUP}
ip link set task0 group ${group}
nft -f - <<'END'\n${ingressTable(family)}${changes.script()}END
try "allowed" '${TCP}' ${task} ${mock} 443
try "other port" '${TCP}' ${task} ${mock} 80
try "UDP" '${UDP}' ${task} ${mock} 443
try "forged source" '${UDP}' ${forged} ${mock} 443
try "error for a forged source" '${UDP}' ${forged} ${gateway} 9
${family === "ipv6" ? `try "untracked" '${SOLICIT}' ${task} ${mock}` : ""}`;
}

export async function testSealRules(t: Test, sh: RootShell): Promise<void> {
  for (const family of ["ipv4", "ipv6"] as const) {
    const openWays = (group: number) => inOwnRouter(sh, scriptOf(family, group));
    const all = ["allowed", "other port", "UDP", "forged source", "error for a forged source"];
    if (family === "ipv6") all.push("untracked");
    t.strictSame(await openWays(0), all, `a usual task, ${family}`);
    t.strictSame(await openWays(INTERNAL_GROUP), ["allowed"], `a fork's task, ${family}`);
  }
}
