import * as fc from "fast-check";
import t from "tap";
import type { Labels } from "../../../src/model/api/service-spec.ts";
import { validateOptions } from "../../../src/model/service/labels.ts";
import {
  addressesAt,
  addressesByPort,
  hostIpOf,
  parsePublishAddresses,
  withPublishAddresses,
} from "../../../src/model/service/options/publish-address.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { networkContains, parseCidr, parseIp } from "../../../src/model/text/ip.ts";
import {
  normalizeServiceSpec,
  validateServiceSpec,
} from "../../../src/model/validation/service.ts";
import { assertProperty } from "../../support/properties.ts";

/** Tests published ports that answer only at some addresses (label swarmd.publish.address). */

function at(Labels: Labels, port: number): readonly string[] {
  return addressesAt(readService({ Labels }).publishAddresses, {
    PublishedPort: port,
    TargetPort: 7,
  });
}

t.test("addresses for published ports", async t => {
  const parsed = parsePublishAddresses("127.0.0.1, 8443=10.77.0.9/24,8443=fd00::0:1,::1");
  t.strictSame(parsed?.general, ["127.0.0.1", "::1"]);
  t.strictSame(parsed?.byPort, new Map([[8_443, ["10.77.0.0/24", "fd00::1"]]]));
  t.strictSame(parsePublishAddresses("10.0.0.0/8,10.1.0.0/16,10.1.1.1")?.general, ["10.0.0.0/8"]);
  t.strictSame(parsePublishAddresses("10.1.1.1/32")?.general, ["10.1.1.1"]);
  for (const bad of [
    "",
    "host",
    "1.2.3",
    "1.2.3.4/33",
    "0=1.2.3.4",
    "70000=::1",
    "1.2.3.4,",
    "80=",
    ":=::1",
    ":70000=::1",
  ]) {
    t.equal(parsePublishAddresses(bad), null, `'${bad}' is refused`);
  }
  t.equal(
    parsePublishAddresses(Array(33).fill("::1").join()),
    null,
    "more than 32 addresses are refused",
  );
  const labels = { "swarmd.publish.address": "127.0.0.1,8443=10.77.0.0/24" };
  t.strictSame(at(labels, 8_443), ["10.77.0.0/24"]);
  t.strictSame(at(labels, 80), ["127.0.0.1"]);
  const byTarget = { "swarmd.publish.address": "::1,:7=127.0.0.1,81=10.0.0.1,82=0.0.0.0,82=::" };
  t.strictSame(
    [0, 30_000, 81, 82].map(port => at(byTarget, port)),
    [["127.0.0.1"], ["127.0.0.1"], ["10.0.0.1"], []],
  );
  t.strictSame(at({}, 80), [], "without a label the port answers everywhere");
});

t.test("0.0.0.0 and :: are all addresses of their family, as for any server", async t => {
  const general = parsePublishAddresses("0.0.0.0,127.0.0.1,80=::")?.general;
  t.strictSame(general, ["0.0.0.0/0"]);
  const labels = { "swarmd.publish.address": "0.0.0.0,80=::" };
  t.strictSame(at(labels, 80), ["::/0"]);
  t.strictSame([...at(labels, 80), "10.0.0.1"].map(hostIpOf), ["::", "10.0.0.1"]);
  const Ports = [{ TargetPort: 80, PublishedPort: 80, PublishMode: "host" as const }];
  const spec = { Name: "web", Labels: labels, EndpointSpec: { Ports } };
  t.doesNotThrow(() => validateOptions(spec), "ports with mode=host can have an address");
});

t.test("no address range contains another one, which the kernel would refuse", async t => {
  const place = fc
    .tuple(fc.integer({ min: 8, max: 32 }), fc.integer({ min: 0, max: 7 }))
    .map(([bits, low]) => `10.0.${low}.${low}/${bits}`);
  await assertProperty(
    fc.property(fc.array(place, { minLength: 1, maxLength: 8 }), places => {
      const kept = parsePublishAddresses(places.join())?.general ?? [];
      const nets = kept.map(text => parseCidr(text.includes("/") ? text : `${text}/32`));
      for (const [i, a] of nets.entries()) {
        for (const [j, b] of nets.entries()) {
          if (i !== j && a && b) t.notOk(networkContains(a, b.base));
        }
      }
      for (const asked of places) {
        const address = parseIp(asked.split("/")[0] ?? "") ?? 0n;
        t.ok(
          nets.some(net => net !== null && networkContains(net, address)),
          "the merged networks contain each requested address",
        );
      }
    }),
    { numRuns: 50 },
  );
});

t.test("a service can name addresses only for its own ports", async t => {
  const check = (value: string, ports: readonly object[]): (() => void) => {
    const spec = {
      Name: "web",
      Labels: { "swarmd.publish.address": value },
      TaskTemplate: { ContainerSpec: { Image: "a" } },
      EndpointSpec: { Ports: ports },
    };
    return () => validateServiceSpec(normalizeServiceSpec(spec));
  };
  const port = { PublishedPort: 8_080, TargetPort: 80 };
  t.doesNotThrow(check("127.0.0.1,8080=10.0.0.0/8", [port]));
  t.throws(check("nowhere", [port]), /invalid value 'nowhere' of label swarmd\.publish\.address/);
  t.throws(check("8443=::1", [port]), /publishes no port 8443/);
  t.throws(check(":81=::1", [port]), /publishes no port :81/);
  const own = { ...port, PublishMode: "host" };
  t.throws(check("10.0.0.0/8", [own]), /mode=host\), which needs addresses, not the network/);
  t.doesNotThrow(check("10.0.0.1", [own]));
});

t.test("what the label cannot say about ports is refused", async t => {
  const at = (address: string, PublishedPort: number, Protocol: "tcp" | "udp" = "tcp") => ({
    address,
    port: { TargetPort: 53, PublishedPort, Protocol },
  });
  const byPort = (...ports: ReturnType<typeof at>[]): unknown => [...addressesByPort(ports)];
  t.strictSame(byPort(at("", 80), at("127.0.0.1", 53), at("127.0.0.1", 53, "udp")), [
    [53, ["127.0.0.1"]],
  ]);
  t.strictSame(byPort(at("::1", 53), at("127.0.0.1", 53)), [[53, ["127.0.0.1", "::1"]]]);
  t.strictSame(
    byPort(at("0.0.0.0", 53), at("::", 53)),
    [[53, ["0.0.0.0", "::"]]],
    "the addresses 0.0.0.0 and :: mean everywhere",
  );
  const different = /published port 53 is given with different addresses/;
  t.throws(() => byPort(at("127.0.0.1", 53), at("", 53, "udp")), different);
  t.throws(() => byPort(at("127.0.0.1", 53), at("10.0.0.1", 53, "udp")), different);
  t.throws(() => byPort(at("127.0.0.1", 53), at("", 53)), different);
  t.strictSame(byPort(at("127.0.0.1", 0)), [[":53", ["127.0.0.1"]]]);
  const many = addressesByPort(Array.from({ length: 33 }, (_one, i) => at("::1", i + 1)));
  t.throws(() => withPublishAddresses({}, many), /at most 32 published ports/);
});
