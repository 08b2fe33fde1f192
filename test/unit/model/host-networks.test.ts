import t from "tap";
import { choosePools, planNewNetwork } from "../../../src/control/core/networks/network-plan.ts";
import { resolverSettings, withoutNdots } from "../../../src/model/node/name-resolution.ts";
import {
  clashAdvice,
  clashesOf,
  clashText,
  hostNetworks,
  MAX_HOST_NETWORKS,
} from "../../../src/model/state/host-networks.ts";
import { dropsDnsOnInternal, resolverFile } from "../../../src/worker/core/resolver-file.ts";
import { parseRouteTable } from "../../../src/worker/docker/host-networks.ts";
import { controlRig } from "../../support/control-rig.ts";
import { aNode } from "../../support/rows.ts";

/** The content of `/proc/net/route` on a host at 10.0.3.7/24 with the default route of a VPN. */
const ROUTES = `Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT
eth0\t00000000\t0103000A\t0003\t0\t0\t0\t00000000\t0\t0\t0
tun0\t00000080\t0100080A\t0003\t0\t0\t0\t00000080\t0\t0\t0
eth0\t0003000A\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0
swin0\t00FEFEA9\t00000000\t0001\t0\t0\t0\tFCFFFFFF\t0\t0\t0
`;

t.test("a host reports its networks without the default route", async t => {
  const routes = parseRouteTable(ROUTES);
  t.strictSame(routes, ["0.0.0.0/0", "128.0.0.0/1", "10.0.3.0/24", "169.254.254.0/30"]);
  t.strictSame(parseRouteTable(""), []);
  t.strictSame(hostNetworks([...routes, "10.0.3.7/24", "172.17.0.1/16", "junk"]), [
    "10.0.3.0/24",
    "172.17.0.0/16",
  ]);
});

t.test("a router with thousands of routes reports its networks", async t => {
  const routes = Array.from({ length: 30_000 }, (_, i) => `10.${i >> 8}.${i & 255}.0/24`);
  const parts = ["10.0.1.7/32", "10.0.1.0/25", "10.3.0.0/16"];
  const found = hostNetworks([...parts, ...routes]);
  t.equal(found.length, MAX_HOST_NETWORKS);
  t.strictSame(found.slice(0, 2), ["10.0.0.0/24", "10.0.1.0/24"]);
  t.strictSame(hostNetworks([...parts, "10.3.7.0/24"]), ["10.0.1.0/25", "10.3.0.0/16"]);
});

/** Returns the subnet of a new network in a cluster whose nodes use `networks`. */
function subnetBeside(networks: readonly string[], defaultAddrPool = ["10.0.0.0/8"]): string {
  const rig = controlRig();
  const { description } = aNode({ id: "n" });
  if (description === null) throw new Error("the node has no description");
  const row = aNode({ id: "n", description: { ...description, networks } });
  rig.store.put({ op: "create", table: "nodes", row });
  const pools = { id: "c", defaultAddrPool, subnetSize: 24 };
  return planNewNetwork(rig.store.view, pools, { Name: "n" }).subnets[0]?.subnet ?? "";
}

t.test("a network gets a subnet that no host uses", async t => {
  t.equal(
    subnetBeside(["192.168.1.0/24"]),
    "10.0.0.0/24",
    "without a conflict the network gets the first subnet",
  );
  t.equal(
    subnetBeside(["10.0.3.0/24"]),
    "10.1.0.0/24",
    "the subnet is outside the /16 network of the host",
  );
  t.equal(subnetBeside(["10.0.0.0/15", "10.2.0.0/24"]), "10.3.0.0/24");
  t.equal(
    subnetBeside(["10.7.0.0/24"], ["10.7.0.0/16"]),
    "10.7.1.0/24",
    "the subnet is inside the user's pool",
  );
  t.equal(
    subnetBeside(["10.0.0.0/8"]),
    "10.0.0.0/24",
    "if the whole pool is in use by hosts, its first subnet is taken",
  );
});

t.test("a new cluster whose host uses 10.0.0.0/8 has another pool", async t => {
  t.strictSame(choosePools(["10.0.0.0/16"]), ["10.0.0.0/8"]);
  t.strictSame(choosePools(["10.0.0.0/8"]), ["172.16.0.0/16", "100.64.0.0/10"]);
});

t.test("an overlap is reported with a solution", async t => {
  const networks = [
    {
      name: "ingress",
      ingress: true,
      subnets: [{ subnet: "10.0.0.0/24" }, { subnet: "fd00::/64" }],
    },
    { name: "db", ingress: false, subnets: [{ subnet: "10.1.0.0/24" }] },
  ];
  t.strictSame(clashesOf(networks, ["192.168.0.0/16"]), []);
  const [clash, ...others] = clashesOf(networks, ["10.0.0.0/16"]);
  t.strictSame(others, []);
  if (clash === undefined) throw new Error("no clash found");
  t.match(
    clashText(clash),
    /ingress has the subnet 10\.0\.0\.0\/24, which overlaps with 10\.0\.0\.0\/16/,
  );
  t.match(
    clashAdvice(clash),
    /publish ports.*docker network create -d overlay --ingress --ipv6 ingress/,
  );
});

t.test("some Engines do not answer for internal networks", async t => {
  const versions = [
    "20.10.24+dfsg1",
    "23.0.11",
    "24.0.9",
    "25.0.4",
    "25.0.5",
    "26.1.2",
    "26.1.3",
    "x",
  ];
  t.strictSame(versions.filter(dropsDnsOnInternal), ["23.0.11", "25.0.5", "26.1.2"]);
});

t.test("the resolver file of a task", async t => {
  const asked = { nameserver: "10.0.1.1", search: ["lan", "corp.test"], options: ["timeout:2"] };
  const textOf = (engineDropsDns: boolean): string =>
    new TextDecoder().decode(resolverFile(asked, { engineDropsDns, isReadOnly: false }).data);
  const rest = "search lan corp.test\noptions timeout:2 ndots:0\n";
  t.equal(textOf(false), `nameserver 10.0.1.1\nnameserver 127.0.0.11\n${rest}`);
  t.equal(textOf(true), `nameserver 10.0.1.1\n${rest}`);
  const none = resolverFile(
    { ...asked, search: [], options: [] },
    { engineDropsDns: true, isReadOnly: true },
  );
  t.equal(new TextDecoder().decode(none.data), "nameserver 10.0.1.1\noptions ndots:0\n");
  t.equal(none.isWritable, false);
  const host = { search: ["home"], options: ["edns0", "ndots:2"] };
  t.strictSame(resolverSettings({}, host), { search: ["home"], options: ["edns0"] });
  t.strictSame(resolverSettings({ Search: ["."], Options: ["ndots:3"] }, host), {
    search: [],
    options: [],
  });
});

t.test("the Engine does not get the option ndots, which would break service names", async t => {
  t.strictSame(withoutNdots([], []), []);
  t.strictSame(withoutNdots([], ["timeout:1"]), [], "the Engine adds the options of its host");
  t.strictSame(withoutNdots([], ["timeout:1", "ndots:2"]), ["timeout:1"]);
  t.strictSame(withoutNdots(["ndots:1"], ["timeout:1"]), ["attempts:2"]);
  t.strictSame(withoutNdots(["rotate"], ["ndots:2"]), ["rotate"]);
});
