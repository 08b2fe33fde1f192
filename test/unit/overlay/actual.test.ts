import t from "tap";
import {
  parseAddresses,
  parseFdb,
  parseLink,
  parseNeighbours,
  parseRoutes,
  parseVips,
  vxlanWith,
} from "../../../src/overlay/core/actual.ts";
import { hostGateway, hostMac } from "../../../src/overlay/core/names.ts";

t.test("the output of ip and bridge is understood", async t => {
  const link = [
    {
      ifname: "vx0",
      mtu: 1450,
      flags: ["BROADCAST", "UP"],
      address: hostMac(3),
      linkinfo: { info_kind: "vxlan", info_data: { id: 4097, local: "10.77.0.3", port: 4789 } },
    },
  ];
  t.strictSame(parseLink(JSON.stringify(link)), {
    vni: 4097,
    index: 3,
    localAddr: "10.77.0.3",
    port: 4789,
    mtu: 1450,
  });
  t.equal(parseLink(""), null);
  t.equal(
    parseLink(JSON.stringify([{ ...link[0], flags: ["BROADCAST"] }])),
    null,
    "an interface that is down is ignored",
  );
  const uplink = { flags: ["UP"], addr_info: [{ local: "169.254.254.1" }, { local: "fe80::1" }] };
  t.strictSame([...parseAddresses(JSON.stringify([uplink]))], ["169.254.254.1", "fe80::1"]);
  t.strictSame(
    parseAddresses(JSON.stringify([{ ...uplink, flags: [] }])),
    new Set(),
    "addresses of an interface that is down are ignored",
  );
  t.equal(vxlanWith(JSON.stringify(link), "id", 4_097), "vx0");
  t.equal(vxlanWith(JSON.stringify(link), "port", 5_000), null);
  const routes = [
    { dst: "10.0.1.5", gateway: hostGateway(2), dev: "vx0", flags: ["onlink"] },
    { dst: "10.0.1.3", dev: "vabc", scope: "link" },
    { dst: "default", gateway: "169.254.254.1", dev: "up0" },
  ];
  t.strictSame(parseRoutes(JSON.stringify(routes)), new Map([["10.0.1.5", 2]]));
  const neighbours = [
    { dst: hostGateway(2), lladdr: hostMac(2), state: ["PERMANENT"] },
    { dst: hostGateway(4), lladdr: hostMac(5), state: ["PERMANENT"] },
  ];
  const fdb = [2, 4, 5].map(index => ({ mac: hostMac(index), dst: `10.77.0.${index}` }));
  const known = parseNeighbours(JSON.stringify(neighbours), ["ipv4"]);
  t.strictSame(parseFdb(JSON.stringify(fdb), known), new Map([[2, "10.77.0.2"]]));
  t.strictSame(
    parseNeighbours(JSON.stringify(neighbours), ["ipv4", "ipv6"]),
    new Set(),
    "the network's neighbour is missing",
  );
  const both = [...neighbours, { dst: hostGateway(2, "ipv6"), lladdr: hostMac(2) }];
  t.strictSame(parseNeighbours(JSON.stringify(both), ["ipv4", "ipv6"]), new Set([2]));
});

t.test("the output of several ip commands is separated", async t => {
  const tunnel = { id: 4_097, local: "10.77.0.3", port: 4_789 };
  const link = { ifname: "vx0", mtu: 1_450, flags: ["UP"], address: hostMac(3) };
  const listings = [
    [{ ifname: "lo", addr_info: [{ local: "127.0.0.1" }, { local: "10.0.1.1" }] }],
    [{ type: "unicast", dst: "10.0.1.5", gateway: hostGateway(2), dev: "vx0" }],
    [],
    [{ dst: hostGateway(2), lladdr: hostMac(2), state: ["PERMANENT"] }],
    [{ ...link, linkinfo: { info_kind: "vxlan", info_data: tunnel } }],
    [{ ifname: "up0", linkinfo: { info_kind: "veth" } }],
  ];
  const text = listings.map(listing => `${JSON.stringify(listing)}\n`).join("");
  t.equal(parseLink(text)?.vni, 4_097);
  t.strictSame(parseRoutes(text), new Map([["10.0.1.5", 2]]));
  t.strictSame(parseNeighbours(text, ["ipv4"]), new Set([2]));
  t.strictSame(parseVips(text), new Set(["10.0.1.1"]));
});
