import t from "tap";
import { poolsOf } from "../../../cli/network/ipam.ts";

const NONE = { subnet: [], gateway: [], ipRange: [], auxAddress: {} };

t.test("each address belongs to the subnet that contains it", async t => {
  t.strictSame(poolsOf(NONE), []);
  t.strictSame(
    poolsOf({
      subnet: ["10.1.0.0/16", "fd00::/64"],
      gateway: ["fd00::1"],
      ipRange: ["fd00::/80", "10.1.2.0/24"],
      auxAddress: { a: "fd00::9", b: "10.1.2.9" },
    }),
    [
      { Subnet: "10.1.0.0/16", IPRange: "10.1.2.0/24", AuxiliaryAddresses: { b: "10.1.2.9" } },
      {
        Subnet: "fd00::/64",
        Gateway: "fd00::1",
        IPRange: "fd00::/80",
        AuxiliaryAddresses: { a: "fd00::9" },
      },
    ],
  );
});

t.test("an address without a subnet is refused", async t => {
  const subnet = ["10.1.0.0/16"];
  const cases = [
    [{ gateway: ["10.1.0.1"] }, /must have a corresponding subnet/],
    [{ ipRange: ["10.1.0.0/24"] }, /must have a corresponding subnet/],
    [{ auxAddress: { a: "10.1.0.9" } }, /no matching subnet for aux-address 10.1.0.9/],
    [{ subnet, gateway: ["10.2.0.1"] }, /no matching subnet for gateway 10.2.0.1/],
    [{ subnet: [...subnet, "10.1.2.0/24"] }, /overlapping subnet/],
    [{ subnet: ["10.1.0.0"] }, /invalid CIDR address: 10.1.0.0/],
    [
      { subnet: [...subnet, "10.2.0.0/16"], gateway: ["10.1.0.1", "10.1.0.2"] },
      /cannot configure multiple gateways \(10.1.0.2, 10.1.0.1\) on subnet 10.1.0.0\/16/,
    ],
  ] as const;
  for (const [flags, message] of cases) {
    t.throws(() => poolsOf({ ...NONE, ...flags }), { message });
  }
});
