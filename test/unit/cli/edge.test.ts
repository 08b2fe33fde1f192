import t, { type Test } from "tap";
import { addEdgeCommands } from "../../../cli/commands/edge.ts";
import type { EdgeView, SiteView } from "../../../src/model/answers/edge-view.ts";
import type { SeenRequest } from "../../../src/model/node/edge-requests.ts";
import { NO_FRONT } from "../../../src/model/state/edge.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";

const SITE: SiteView = {
  host: "shop.example.com",
  path: "/a",
  service: "shop",
  serviceId: "id1",
  target: 80,
  running: 1,
  wanted: 1,
  expiresAtMs: 0,
  nextTryMs: 0,
  problem: "the name has no address",
};

const VIEW: EdgeView = {
  isOn: true,
  authority: "https://ca.example/dir",
  email: "",
  constraints: [],
  front: NO_FRONT,
  sites: [SITE, { ...SITE, host: "other.example.com", serviceId: "id2" }],
  traefikNote: "",
  nodes: [{ hostname: "w1", problem: "haproxy is missing" }],
};

t.test("the list of names has the reason, and hosts that cannot serve names", async t => {
  const daemon = await fakeDaemon(t, { "GET /swarmd/v1/edge": VIEW });
  const run = (...words: string[]) => runProgram(daemon.socket, words, addEdgeCommands);
  const listed = await run("edge", "ls");
  t.match(listed.out, /\nhttps:\/\/shop.example.com\/a +shop:80 +1\/1 +the name has no address\n/);
  t.equal(listed.err, "w1: haproxy is missing\n");
  const selected = await run("edge", "ls", "-q", "-f", "host=shop.", "-f", "service=shop");
  t.equal(selected.out, "shop.example.com\n");
});

t.test("requests have one line each", async t => {
  const request: SeenRequest = {
    atMs: 1_000,
    hostname: "w1",
    client: "203.0.113.9",
    method: "GET",
    path: "/cart\u001b",
    status: 503,
    bytes: 12,
    durationMs: 34,
    problem: "no task accepted the connection",
  };
  const path = "GET /swarmd/v1/edge/requests/shop.example.com";
  const daemon = await fakeDaemon(t, { [path]: [request] });
  const words = ["edge", "logs", "-n", "5", "shop.example.com"];
  const { out } = await runProgram(daemon.socket, words, addEdgeCommands);
  const line = "1970-01-01T00:00:01.000Z w1 203.0.113.9 GET /cart\\u001b 503 12B 34ms";
  t.equal(out, `${line} (no task accepted the connection)\n`);
  t.match(daemon.seen.at(-1)?.url, /count=5/);
});

const REQUEST: SeenRequest = {
  atMs: 10_000,
  hostname: "w1",
  client: "203.0.113.9",
  method: "GET",
  path: "/",
  status: 200,
  bytes: 1,
  durationMs: 1,
  problem: "",
};

/** Follows a log whose answers these are, until there are no more. */
async function followed(
  t: Test,
  answers: readonly (readonly SeenRequest[])[],
  tail = "all",
): Promise<{ readonly out: string; readonly asked: readonly string[] }> {
  const controller = new AbortController();
  const left = [...answers];
  const daemon = await fakeDaemon(t, {
    "GET /swarmd/v1/edge/requests/a.example": () => left.shift() ?? [],
  });
  const { error, out } = await runProgram(
    daemon.socket,
    ["edge", "logs", "-f", "-n", tail, "a.example"],
    (program, context) =>
      addEdgeCommands(program, {
        ...context,
        signal: controller.signal,
        sleep: async () => {
          if (left.length === 0) controller.abort();
        },
      }),
  );
  t.equal(error, null, "Ctrl-C ends it");
  return { out, asked: daemon.seen.map(({ url }) => url) };
}

t.test("each request is printed once, also that of a host whose clock is behind", async t => {
  const [late, next] = [
    { ...REQUEST, hostname: "w2", atMs: 9_500 },
    { ...REQUEST, atMs: 11_000 },
  ];
  const { out, asked } = await followed(t, [
    [{ ...REQUEST, atMs: 1_000 }, REQUEST],
    [late, REQUEST, REQUEST],
    [REQUEST, REQUEST, next],
    [late, REQUEST, REQUEST, next],
  ]);
  const times = out.match(/:\d\d\.\d{3}Z w\d/g);
  t.strictSame(times, [":01.000Z w1", ":10.000Z w1", ":09.500Z w2", ":10.000Z w1", ":11.000Z w1"]);
  t.match(asked[1], /after=5000/);
});

t.test("without a tail, only new requests are printed", async t => {
  const { out, asked } = await followed(t, [[REQUEST], [{ ...REQUEST, atMs: 11_000 }]], "0");
  t.equal(out.split("\n").length, 2);
  t.match(asked, exactly([/count=1$/, /after=10000/]));
});

t.test("`on` changes the compression only if a flag names it, and says if it is off", async t => {
  const front = { ...NO_FRONT, noCompression: true };
  const nodes = [{ hostname: "w1", problem: "" }];
  const view = { ...VIEW, front, nodes, warning: "", hostsTakenForProxies: [] };
  const daemon = await fakeDaemon(t, { "POST /swarmd/v1/edge/on": view });
  for (const [flags, body] of [
    [[], {}],
    [["--no-compression"], { NoCompression: true }],
    [["--compression"], { NoCompression: false }],
  ] as const) {
    const { out } = await runProgram(daemon.socket, ["edge", "on", ...flags], addEdgeCommands);
    t.strictSame(daemon.seen.at(-1)?.body, body);
    t.match(out, "No responses are compressed\n");
  }
});
