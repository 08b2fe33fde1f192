import t from "tap";
import { readRequests, readSample } from "../../../../src/features/edge/core/request-log.ts";
import { readNodeDescription } from "../../../../src/model/node/node-report.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import { aSpec, create, never } from "../../../support/control-calls.ts";
import { controlRig, SELF_ID } from "../../../support/control-rig.ts";
import { exactly } from "../../../support/exactly.ts";

const LOG = `- shop.example.com > 1000 192.0.2.1 200 512 12 -- GET shop.example.com /a
- shop.example.com > 2000 192.0.2.1 200 512 12 -- GET other.example.com /b
503 - > 3000 2001:db8::1 503 217 15003 -- POST shop.example.com /with space "%c3
- shop.example.com > 4000 192.0.2.1 -1 0 +7 CR GET shop.example.com /c
broken line
`;

t.test("the newest requests to one name", async t => {
  const question = { host: "shop.example.com", afterMs: 0, count: 2 };
  t.match(
    readRequests(LOG, question),
    exactly([
      {
        atMs: 3000,
        client: "2001:db8::1",
        method: "POST",
        path: '/with space "%c3',
        status: 503,
        bytes: 217,
        durationMs: 15_003,
        problem: "no task accepted the connection",
      },
      { atMs: 4000, status: 0, durationMs: 7, problem: "the client disconnected" },
    ]),
  );
  t.match(
    readRequests(LOG, { ...question, count: 9 }),
    exactly([{ path: "/a", problem: "" }, {}, {}]),
  );
  t.match(readRequests(LOG, { ...question, afterMs: 3000 }), exactly([{ path: "/c" }]));
});

t.test("a long log is read whole, in pages that fit into an answer", async t => {
  const host = "shop.example.com";
  // Pages end within a millisecond, and some lines are a little out of order.
  const atMs = (i: number) => 1_000 + Math.floor(i / 700) - (i % 50 === 0 ? 1 : 0);
  const paths = Array.from({ length: 5_000 }, (_, i) => `/${i}`);
  const log = paths.map((path, i) => `${atMs(i)} ::1 200 5 1 -- GET ${host} ${path}`).join("\n");
  const ask = async (_: string, question: NodeQuestion) => {
    const requests = question.kind === "edge-requests" ? readRequests(log, question) : [];
    t.ok(JSON.stringify(requests).length < 170_000);
    return { requests };
  };
  const rig = controlRig({ asker: { ask, progress: () => null, expected: () => null } });
  const fields = { description: readNodeDescription({ hostname: "m1", edge: "" }) };
  rig.store.put({ op: "patch", table: "nodes", id: SELF_ID, fields });
  await rig.client.call("edge.on", {}, never);
  await create(rig, aSpec("shop", { Labels: { "swarmd.host": host } }));
  const read = (count: number) =>
    rig.client.call("edge.requests", { name: host, afterMs: 0, count }, never);
  t.strictSame((await read(10_000)).map(({ path }) => path).sort(), paths.toSorted());
  t.equal((await read(3_000)).length, 3_000);
});

t.test(
  "a client with a short timeout counts for the history, but not against a release",
  async t => {
    const log = [200, 4_000, 6_000]
      .map(ms => `- - > ${ms} ::1 -1 0 ${ms} CH GET a.test /`)
      .join("\n");
    t.strictSame(
      readSample(log, 0).map(one => `${one.isUnanswered} ${one.failure}`),
      ["false null", "true null", "true abandoned"],
    );
  },
);
