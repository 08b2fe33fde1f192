import t from "tap";
import { parseDestination } from "../../../src/model/forks/allowed.ts";
import { REFUSED_NAMES_MAX } from "../../../src/model/node/data-path.ts";
import { addressesIn, encodeName } from "../../../src/overlay/core/dns-message.ts";
import { RefusedNames } from "../../../src/overlay/core/refused-names.ts";
import { whyBreaksSeal } from "../../../src/overlay/core/seal.ts";

/** Tests the pure rules of the seal of forks. Its packets are tested in test/e2e/fork-seal.test.ts. */

t.test("destinations", async t => {
  t.strictSame(
    ["API.example.com.:443", "192.0.2.7:25", "[2001:DB8:0::7]:1"].map(parseDestination),
    [
      { host: "api.example.com", port: 443 },
      { host: "192.0.2.7", port: 25 },
      { host: "2001:db8::7", port: 1 },
    ],
  );
  const refusals = [
    [/expected HOST:PORT/, "example.com", ":443", "https://example.com:443", "2001:db8::7:443"],
    [/neither a host name nor an address/, "*.example.com:443", "10.0.0.0/8:25", "1.2.3:25"],
    [/from 1 to 65535/, "example.com:0", "example.com:65536"],
    [/does not lead out/, "localhost:25", "127.0.0.1:25", "0.0.0.0:25", "[::1]:25", "[fe80::1]:25"],
  ] as const;
  for (const [message, ...texts] of refusals) {
    for (const text of texts) t.throws(() => parseDestination(text), message, text);
  }
});

t.test("the addresses in an answer", async t => {
  const record = (name: Iterable<number>, type: number, data: readonly number[]): number[] => [
    ...name,
    ...[0, type, 0, 1, 0, 0, 0, 60, 0, data.length],
    ...data,
  ];
  const alias = encodeName("cdn.test");
  const message = Uint8Array.from([
    ...[0, 7, 0x81, 0x80, 0, 1, 0, 3, 0, 0, 0, 1],
    ...[...encodeName("api.test"), 0, 1, 0, 1],
    ...record([0xc0, 12], 5, [...alias]),
    ...record(alias, 1, [192, 0, 2, 8]),
    ...record([1, 97, 0xc0, 12], 28, [0x20, 1, 0x0d, 0xb8, ...Array<number>(11).fill(0), 8]),
    ...record(encodeName("ns.test"), 1, [192, 0, 2, 53]),
  ]);
  const all = ["192.0.2.8", "2001:db8::8"];
  t.strictSame(addressesIn(message), all, "without those of additional records");
  const ofParts = [...message.keys()].flatMap(end => addressesIn(message.slice(0, end)));
  t.strictSame([...new Set(ofParts)], all, "a cut message yields no other address");
});

t.test("refused names", async t => {
  const refused = new RefusedNames();
  const asked = [
    "api.test",
    "api.test",
    "api.test.lan",
    "7.2.0.192.in-addr.arpa",
    "\x1b[2J",
    "mail",
  ];
  for (const name of asked) refused.add("front", name);
  refused.add("back", "mail");
  refused.add("other", "other.test");
  t.strictSame(refused.of(["front", "back"]), ["api.test", "mail"]);
  for (let i = 0; i < 100; i += 1) refused.add("front", `host${i}`);
  t.equal(refused.of(["front", "other"]).length, REFUSED_NAMES_MAX);
  for (let i = 0; i < 100; i += 1) refused.add(`net${i}`, "api.test");
  t.strictSame([refused.of(["front"]), refused.of(["net99"])], [[], ["api.test"]]);
});

t.test("a node starts no task that connects a fork with something else", async t => {
  const own = { name: "copy_default", ingress: false, fork: "copy" };
  const ingress = { name: "ingress", ingress: true };
  const production = { name: "shop_default", ingress: false };
  const task = { isOfFork: true, hasHostPorts: false };
  const usual = { isOfFork: false, hasHostPorts: true };
  t.equal(whyBreaksSeal(task, [own, ingress]), null);
  t.equal(whyBreaksSeal(usual, [production, ingress]), null);
  t.equal(whyBreaksSeal(task, [production]), "it has no network of a fork");
  t.equal(whyBreaksSeal(usual, [own]), "it publishes a port of its host");
  for (const other of [production, { ...production, fork: "second" }]) {
    const why = "network shop_default does not belong to the fork copy";
    t.equal(whyBreaksSeal(task, [own, other]), why);
  }
});
