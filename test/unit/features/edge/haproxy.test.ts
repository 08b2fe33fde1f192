import t from "tap";
import { configText } from "../../../../src/features/edge/core/haproxy.ts";
import { changeMap } from "../../../../src/features/edge/core/map-commands.ts";
import {
  planSites,
  siteCommands,
  siteFiles,
} from "../../../../src/features/edge/core/site-plan.ts";
import { EDGE_ID, NO_FRONT, type Site } from "../../../../src/model/state/edge.ts";

const DIR = "/run/swarmd/edge";
const HOST = { dir: DIR, hasIpv6: true, maxOpenFiles: 1_048_576 };
const PEM = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
const SETTINGS = { id: EDGE_ID, thumbprint: "thumb" } as const;
const NONE = new Map<string, string>();
const SITES: readonly Site[] = [
  {
    id: "shop.example.com",
    routes: [
      { path: "", address: "127.128.0.1", port: 61_000, protocol: "http" },
      { path: "/api", address: "127.128.0.2", port: 61_001, protocol: "h2c" },
    ],
    pem: PEM,
  },
  { id: "new.example.com", routes: [{ path: "", port: 61_002, protocol: "http" }], pem: "" },
];

t.test("the proxy gets routes and certificates", async t => {
  t.strictSame(Object.fromEntries(siteFiles(DIR, planSites(SETTINGS, SITES, NONE))), {
    "shop.example.com.pem": PEM,
    "certificates.txt": `${DIR}/shop.example.com.pem [alpn h2,http/1.1] shop.example.com\n`,
    "secure.map": "shop.example.com 1\n",
    "health.map": "",
    "routes.map":
      "shop.example.com/ 127.128.0.1/61000/http/-/-/-/shop.example.com\n" +
      "shop.example.com/api/ 127.128.0.2/61001/h2c/-/-/-/shop.example.com/api\n" +
      "new.example.com/ 127.83.87.1/61002/http/-/-/-/new.example.com\n",
    ...Object.fromEntries(
      ["trusted", "flags", "allowed", "logins", "pages"].map(name => [`${name}.map`, ""]),
    ),
  });
  t.match(configText(HOST, SETTINGS), /lf-string "%\[path,field\(4,\/\)\]\.thumb"/);
});

t.test("a certificate that the installed version refuses is left out", async t => {
  const served = (refused: string) =>
    planSites(SETTINGS, SITES, new Map([["shop.example.com", refused]])).certificates.size;
  t.strictSame([served(PEM), served("an earlier one")], [0, 1]);
});

t.test("the configuration fits the host", async t => {
  const text = (host: object) => configText({ ...HOST, ...host }, SETTINGS);
  t.match(text({}), "bind [::]:443");
  t.notMatch(text({ hasIpv6: false }), "[::]");
  const total = (maxOpenFiles: number) => Number(/maxconn (\d+)/.exec(text({ maxOpenFiles }))?.[1]);
  t.equal(total(1_048_576), 125_000);
  t.ok(2 * total(1_024) + 100 < 1_024, "HAProxy wants two files for each connection");
});

t.test("idle connections outlast those of a trusted proxy", async t => {
  const limits = (trusted: readonly string[]) =>
    configText(HOST, { ...SETTINGS, front: { ...NO_FRONT, trusted } }).match(
      /(?<=timeout (client|http-keep-alive) )\d+s/g,
    );
  t.strictSame(limits([]), ["60s", "60s"]);
  t.strictSame(limits(["192.0.2.1/32"]), ["920s", "920s"]);
});

t.test("no command is longer than HAProxy's buffer", async t => {
  const sites = Array.from({ length: 2_000 }, (_, i) => ({ ...SITES[1], id: `${i}.example.com` }));
  const after = planSites(SETTINGS, sites as Site[], NONE);
  const commands = siteCommands(DIR, planSites(SETTINGS, [], NONE), after);
  const texts: string[] = [];
  for (let next = commands.next(); !next.done; next = commands.next("New version created: 7")) {
    texts.push(next.value.text);
  }
  t.ok(texts.every(text => text.length < 15_000));
  t.equal(texts.at(-1), `commit map @7 ${DIR}/routes.map`);
  t.equal(texts.map(text => text.split("<<\n")[1] ?? "").join(""), after.maps.routes.join(""));
  t.ok(siteCommands(DIR, after, after).next().done, "an equal plan needs none");
});

t.test("a small change of a map leaves its other lines alone", async t => {
  const others = Array.from({ length: 2_000 }, (_, i) => `${i}.test/ x\n`);
  const texts = (before: string[], after: string[]) =>
    Array.from(
      changeMap("M", [...before, ...others], [...others, ...after], 64),
      ({ text }) => text,
    );
  t.strictSame(
    texts(
      ["a.test/api/ 1\n", "a.test/ 2\n", "*.test/api/v1/ 3\n", "b.test/ 4\n"],
      ["b.test/ 5\n", "c.test/ 6\n", "c.test/api/ 7\n"],
    ),
    [
      "add map M <<\nc.test/api/ 7\nc.test/ 6\n",
      "set map M b.test/ 5",
      "del map M *.test/api/v1/",
      "del map M a.test/",
      "del map M a.test/api/",
    ],
    "in an order in which no path falls to another service",
  );
  t.equal(texts(["a.test/x;y/ 1\n"], [])[0], "prepare map M", "a semicolon would end the command");
});
