import { execFileSync } from "node:child_process";
import t from "tap";
import { silentLogger } from "../../src/base/logger.ts";
import { ChangeMonitors } from "../../src/overlay/kernel/change-monitors.ts";
import { labUnavailable } from "../support/e2e.ts";

t.test(
  "the kernel reports each change of a namespace",
  { skip: labUnavailable() ?? false },
  async t => {
    const name = `swarmd-monitors-${process.pid}`;
    const inside = (script: string) =>
      execFileSync("ip", ["netns", "exec", name, "sh", "-ec", script]);
    const monitors = new ChangeMonitors({ logger: silentLogger });
    execFileSync("ip", ["netns", "add", name]);
    t.teardown(() => {
      monitors.close();
      execFileSync("ip", ["netns", "del", name]);
    });
    // A link without a carrier causes no late reports.
    inside("ip link add name a type veth peer name b; ip link set dev a up");
    const isSeen = async (script: string) => {
      while (await monitors.mayHaveChanged(name));
      inside(script);
      return monitors.mayHaveChanged(name);
    };
    const neighbour = "192.0.2.9 dev a lladdr 02:53:00:00:00:01";
    for (const change of [
      "ip link set dev a mtu 1300",
      "ip addr add 192.0.2.1/24 dev a",
      "ip route add 198.51.100.0/24 dev a",
      `ip neigh add ${neighbour} nud permanent`,
      `ip neigh del ${neighbour}`,
      "nft add table t",
      "seq -f 'route add 203.0.113.1 dev a metric %g' 3000 | ip -batch -",
    ])
      t.ok(await isSeen(change), change);
    t.notOk(await isSeen("nft list ruleset; ip route"));
    t.notOk(
      await isSeen(`ip neigh replace ${neighbour} nud stale`),
      "the kernel finds such neighbours itself",
    );
  },
);
