import t, { type Test } from "tap";
import type { Commands } from "../../../src/base/commands.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { NO_WAITS } from "../../../src/overlay/core/client-waits.ts";
import {
  type FlowGroup,
  type IsStranded,
  strandedBefore,
  strandedIn,
  strandedOnHost,
} from "../../../src/overlay/core/flows.ts";
import type { HostRules } from "../../../src/overlay/core/nft.ts";
import type { NetworkPlan } from "../../../src/overlay/core/plan.ts";
import { Flows } from "../../../src/overlay/kernel/flows.ts";
import { HostCommands } from "../../../src/system/host-commands.ts";
import { realClock } from "../../../src/system/real.ts";
import { exactly } from "../../support/exactly.ts";

/** UDP flows that lead to no task any more are found and deleted; all others stay. */

const PLAN: NetworkPlan = {
  networkId: "net",
  tunnel: { vni: 1, index: 1, localAddr: null, port: 4_789, mtu: 1_450 },
  gateways: ["10.0.1.1", "fd00:1::1"],
  families: ["ipv4", "ipv6"],
  ingress: false,
  subnets: ["10.0.1.0/24", "fd00:1::/64"],
  peers: new Map(),
  routes: new Map(),
  locals: new Set(),
  allowed: new Set(),
  vips: new Map(),
  ports: new Map(),
  waits: NO_WAITS,
  detours: [],
};
const HOST: HostRules = {
  addr: "10.77.0.1",
  subnets: ["10.0.0.0/24"],
  ipv6: true,
  guardedPort: 4_790,
  ports: [
    { key: "udp . 53", at: [] },
    { key: "tcp . 54", at: [] },
    { key: "udp . 55", at: ["127.0.0.1", "10.77.0.0/24", "::1"] },
  ],
};
const LOCAL = new Set(["10.77.0.1", "192.0.2.1", "fd77::1", "127.0.0.1", "::1"]);

/** "ADDRESS PORT SERVER PORT", and whether such flows are stranded. */
type Case = readonly [flows: string, isStranded: boolean, why: string];

function check(t: Test, isStranded: IsStranded, cases: readonly Case[]): void {
  for (const [text, expected, why] of cases) {
    const [address = "", port, server = "", serverPort] = text.split(" ");
    const flows = { address, port: Number(port), server, serverPort: Number(serverPort) };
    t.equal(isStranded(flows), expected, `whether this connection is stranded: ${text} (${why})`);
  }
}

t.test("flows to virtual addresses", async t => {
  const vips = new Map([
    ["10.0.1.2", ["10.0.1.5", "10.0.1.6"]],
    ["10.0.1.3", []],
    ["fd00:1::2", ["fd00:1::5"]],
  ]);
  check(t, strandedIn({ ...PLAN, vips }), [
    ["10.0.1.2 53 10.0.1.5 53", false, "a task that takes connections"],
    ["10.0.1.2 53 10.0.1.7 53", true, "a task that has gone"],
    ["10.0.1.2 53 10.0.1.2 53", true, "none, as there was no task"],
    ["10.0.1.3 53 10.0.1.5 53", true, "the service has no tasks now"],
    ["10.0.1.4 53 10.0.1.5 53", true, "the service has gone"],
    ["10.0.1.5 53 10.0.1.5 53", false, "the task's own address"],
    ["10.0.1.1 53 10.0.1.1 53", false, "the name server"],
    ["fd00:1::2 53 fd00:1::5 53", false, "IPv6"],
    ["fd00:1::2 53 fd00:1::6 53", true, "IPv6, a task that has gone"],
  ]);
});

t.test("flows to published ports, in the ingress network", async t => {
  const backends = ["10.0.0.5", "fd00::5"];
  const ports = new Map([["udp . 53", { target: 5_353, backends, at: [] }]]);
  check(t, strandedIn({ ...PLAN, ingress: true, ports }), [
    ["169.254.254.2 53 10.0.0.5 5353", false, "a task that takes connections"],
    ["169.254.254.2 53 10.0.0.6 5353", true, "a task that has gone"],
    ["169.254.254.2 53 10.0.0.5 53", true, "the service had another port"],
    ["169.254.254.2 53 169.254.254.2 53", true, "none, as there was no task"],
    ["169.254.254.2 54 10.0.0.5 5353", true, "the port is not published any more"],
    ["fd53:7761:726d::2 53 fd00::5 5353", false, "IPv6"],
    ["fd53:7761:726d::2 53 fd00::6 5353", true, "IPv6, a task that has gone"],
    ["10.0.0.6 5353 10.0.0.6 5353", false, "entered through another host, which decides"],
    ["8.8.8.8 53 8.8.8.8 53", false, "a task is the client"],
  ]);
});

t.test("flows to published ports, in the host's namespace", async t => {
  check(t, strandedOnHost(HOST, LOCAL), [
    ["10.77.0.1 53 169.254.254.2 53", false, "published"],
    ["10.77.0.1 53 10.77.0.1 53", true, "began before the port was published"],
    ["fd77::1 53 fd77::1 53", true, "the same for IPv6"],
    ["127.0.0.1 53 127.0.0.1 53", true, "the same for clients on the host"],
    ["8.8.8.8 53 8.8.8.8 53", false, "the host is the client"],
    ["10.77.0.1 53 172.17.0.2 53", false, "a container of the Engine"],
    ["10.77.0.1 54 169.254.254.2 54", true, "the port is not published any more"],
    ["10.77.0.1 54 10.77.0.1 54", false, "a program of the host"],
    ["192.0.2.1 55 169.254.254.2 55", true, "the port is not published at this address any more"],
    ["192.0.2.1 55 192.0.2.1 55", false, "nor was it"],
    ["10.77.0.1 55 169.254.254.2 55", false, "published at this address"],
    ["::1 55 ::1 55", true, "IPv6, began before the port was published here"],
    ["169.254.254.2 53 169.254.254.2 53", false, "straight to the ingress network"],
  ]);
  const noIpv6 = strandedOnHost({ ...HOST, ipv6: false }, LOCAL);
  check(t, noIpv6, [["fd77::1 53 fd77::1 53", false, "published at IPv4 addresses only"]]);
});

t.test("flows to the host ports of a task that has started", async t => {
  check(t, strandedBefore(new Set([53]), LOCAL), [
    ["10.77.0.1 53 10.77.0.1 53", true, "began before the Engine opened the port"],
    ["10.77.0.1 53 172.18.0.3 5353", false, "the task"],
    ["10.77.0.1 54 10.77.0.1 54", false, "another port"],
    ["8.8.8.8 53 8.8.8.8 53", false, "the host is the client"],
  ]);
});

/** A conntrack with these entries. Everything else is done by the programs of this machine. */
class Tracked implements Commands {
  entries = "";
  fault = "";
  readonly deleted: string[] = [];
  readonly #real = new HostCommands({ clock: realClock });

  async run(command: readonly string[], input = ""): Promise<string> {
    const script = command.at(-1) ?? "";
    if (script.includes("conntrack -D")) {
      this.deleted.push(...input.trim().split("\n"));
      return "";
    }
    const [, summary = ""] = script.split(" | awk ");
    const list = this.fault === "" ? this.entries : "failed\n";
    return this.#real.run(["sh", "-c", `awk ${summary}`], list);
  }
}

function entry(sport: number, backend: string, marks = ""): string {
  return (
    `udp      17 29 src=10.0.1.9 dst=10.0.1.2 sport=${sport} dport=53 packets=1 bytes=29 ${marks}` +
    `src=${backend} dst=10.0.1.9 sport=53 dport=${sport} packets=1 bytes=29 mark=0 use=1\n`
  );
}

t.test("clients of one server are one group, which is deleted at once", async t => {
  const commands = new Tracked();
  const flows = new Flows({ commands, logger: silentLogger });
  const seen: FlowGroup[] = [];
  const judge = (): IsStranded => group => {
    seen.push(group);
    return group.server === "10.0.1.7";
  };
  for (let sport = 1; sport <= 500; sport += 1) {
    commands.entries += entry(sport, "10.0.1.7", "[UNREPLIED] ") + entry(sport, "10.0.1.5");
  }
  flows.release({ name: "net", networkId: "net", families: ["ipv4"], judge });
  await flows.settled();
  const group = { address: "10.0.1.2", port: 53, serverPort: 53 };
  t.strictSame(seen, [
    { ...group, server: "10.0.1.7" },
    { ...group, server: "10.0.1.5" },
  ]);
  t.strictSame(commands.deleted, [
    "-f ipv4 -p udp --orig-dst 10.0.1.2 --orig-port-dst 53 --reply-src 10.0.1.7 --reply-port-src 53",
  ]);
});

t.test("a search that fails is reported once, and the next one works", async t => {
  const commands = new Tracked();
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const flows = new Flows({ commands, logger });
  const search = { name: "host", networkId: null, families: ["ipv4"], judge: () => () => true };
  const release = (): Promise<void> => {
    flows.release({ ...search, families: ["ipv4"] });
    return flows.settled();
  };
  commands.fault = "conntrack: Operation not permitted";
  await release();
  await release();
  t.match(warnings, exactly([/UDP clients .* may still send to tasks that have gone/]));
  commands.fault = "";
  commands.entries = entry(1, "10.0.1.7");
  await release();
  t.equal(commands.deleted.length, 1);
});

t.test("a search that failed is repeated without another change", async t => {
  const commands = new Tracked();
  const flows = new Flows({ commands, logger: silentLogger });
  commands.entries = entry(1, "10.0.1.7");
  commands.fault = "it took too long";
  flows.release({ name: "host", networkId: null, families: ["ipv4"], judge: () => () => true });
  await flows.settled();
  flows.retry();
  await flows.settled();
  t.equal(commands.deleted.length, 0);
  commands.fault = "";
  flows.retry();
  await flows.settled();
  t.equal(commands.deleted.length, 1);
  flows.retry();
  await flows.settled();
  t.equal(commands.deleted.length, 1, "a search that succeeded is over");
});

t.test("a search that is requested while the last one ends is not forgotten", async t => {
  for (let steps = 0; steps < 12; steps += 1) {
    const names: string[] = [];
    const commands: Commands = { run: async () => "" };
    const flows = new Flows({ commands, logger: silentLogger });
    const search = (name: string): void => {
      const judge = (): IsStranded => {
        names.push(name);
        return () => false;
      };
      flows.release({ name, networkId: null, families: ["ipv4"], judge });
    };
    search("first");
    for (let step = 0; step < steps; step += 1) await Promise.resolve();
    search("second");
    await flows.settled();
    t.strictSame(names, ["first", "second"], `after ${steps} steps`);
  }
});
