import type { Test } from "tap";
import { CLIENT_WAIT_MS } from "../../src/model/state/client-wait.ts";
import type { IpFamily } from "../../src/model/text/ip.ts";
import { NO_WAITS, type Waits, waitScript } from "../../src/overlay/core/client-waits.ts";
import { UPLINK } from "../../src/overlay/core/names.ts";
import type { NetworkPlan } from "../../src/overlay/core/plan.ts";
import { diffNetwork, nothingYet } from "../../src/overlay/core/program.ts";
import { inOwnRouter, type RootShell } from "./own-router.ts";

/** Loads the rules of waiting connections into a kernel, between a client and a task. No daemon runs. */

const ADDRESSES = {
  ipv4: { gateway: "10.0.0.1", vip: "10.0.0.2", client: "10.0.1.2", task: "10.0.2.2" },
  ipv6: { gateway: "fd00::1", vip: "fd00::2", client: "fd00:1::2", task: "fd00:2::2" },
} as const;
const TUNNEL = { vni: 1, index: 1, localAddr: "", port: 0, mtu: 0 };

/** Returns as soon as it listens. Every Debian has Perl. */
const SERVER = `$server = IO::Socket::IP->new(LocalHost => "::", LocalPort => 80, Listen => 5) or die;
exit if fork;
while ($client = $server->accept) { <$client>; print $client "HTTP/1.0 204 OK\\r\\n\\r\\n" }`;

/** curl exits with 7 if it is refused, and with 28 after a time-out. */
const SETUP = `plug client ${UPLINK.innerDevice} 1
plug task task0 2
visit() {
  ip netns exec client curl -gso /dev/null --noproxy '*' --connect-timeout $2 "$url:\${3:-80}" && code=0 || code=$?
  case $code in 0) echo "$1: served";; 7) echo "$1: refused";; 28) echo "$1: waits";; *) echo "$1: $code";; esac
}`;

function scriptOf(family: IpFamily, ingress: boolean): string {
  const { gateway, vip, client, task } = ADDRESSES[family];
  const entry = ingress ? UPLINK[family === "ipv4" ? "innerAddr" : "innerAddr6"] : vip;
  let [programmed, before] = [nothingYet(TUNNEL), NO_WAITS];
  const program = (backends: readonly string[], waits: Waits, reload = false): string => {
    const plan: NetworkPlan = {
      networkId: "n",
      tunnel: TUNNEL,
      gateways: [gateway],
      families: [family],
      ingress,
      waits,
      detours: [],
      subnets: [],
      peers: new Map(),
      routes: new Map(),
      locals: new Set(),
      allowed: new Set(),
      vips: new Map([[vip, backends]]),
      ports: new Map(ingress ? [["tcp . 80", { target: 80, backends, at: [] }]] : []),
    };
    const { batch, next } = diffNetwork(programmed, plan, reload);
    const script = batch.nft + waitScript(before, plan, 0);
    [programmed, before] = [next, waits];
    return `nft -f - <<'END'\n${script}END`;
  };
  const at = (addr: string, untilMs = CLIENT_WAIT_MS): Waits => ({
    destinations: [{ addr, port: 80, untilMs }],
    members: [],
  });
  return `${SETUP}
ip addr add ${entry} dev lo
url=http://${family === "ipv4" ? entry : `[${entry}]`}
${program([], at(entry, 1_000), true)}
visit "after the limit" 30
${program([], { ...at(entry), members: [{ addr: client, vip: entry }] })}
visit "own task" 30
${program([], at(entry))}
visit "other port" 30 81
visit "early client" 120 >early & early=$!
visit "no backend" 0.5
${program([task], at(task))}
visit "closed port" 0.5
ip netns exec task perl -MIO::Socket::IP -e '${SERVER}'
${program([task], NO_WAITS)}
wait $early
cat early`;
}

export async function testWaitingRules(t: Test, sh: RootShell): Promise<void> {
  for (const family of ["ipv4", "ipv6"] as const) {
    for (const ingress of [false, true]) {
      const said = await inOwnRouter(sh, scriptOf(family, ingress));
      const expected = [
        "after the limit: refused",
        "own task: refused",
        "other port: refused",
        "no backend: waits",
        "closed port: waits",
        "early client: served",
      ];
      t.strictSame(said, expected, `${ingress ? "published port" : "virtual address"}, ${family}`);
    }
  }
}
