import t from "tap";
import { addAccessCommands } from "../../../cli/commands/access.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

const FIRST = "2026-01-02T03:04:05.000Z";
const LATER = "2026-01-02T03:04:06.000Z";
const update = { method: "POST", route: "/services/{ref}/update", object: "shop_web" };

t.test("`access log` reads all pages, and names managers that are silent", async t => {
  const pages = [
    {
      requests: [
        { host: "m1", time: FIRST, person: "ann", address: "10.0.0.9", ...update, status: 200 },
      ],
      until: FIRST,
      silent: [{ host: "m3", problem: "the node has no session" }],
    },
    {
      requests: [
        { host: "m2", time: LATER, ...update, status: 500 },
        { host: "m2", time: LATER, person: "bob", address: "10.0.0.8", ...update, status: 403 },
      ],
      until: null,
      silent: [],
    },
  ];
  let next = 0;
  const answer = (): unknown => pages[next++ % pages.length];
  const { socket, seen } = await fakeDaemon(t, { "GET /swarmd/v1/requests": answer });
  const run = (...args: string[]) =>
    runProgram(socket, ["access", "log", ...args], addAccessCommands);
  const { out, err } = await run("--project", "shop", "--since", "2026-01-01T00:00:00Z");
  t.strictSame(
    out.split("\n").map(line => line.slice(22).trimEnd()),
    [
      "PERSON   FROM          REQUEST                       OBJECT     RESULT",
      "ann      10.0.0.9      POST /services/{ref}/update   shop_web   accepted",
      "         m2's socket   POST /services/{ref}/update   shop_web   failed (500)",
      "bob      10.0.0.8      POST /services/{ref}/update   shop_web   refused",
      "",
    ],
  );
  t.equal(err, "the requests to m3 are missing: the node has no session\n");
  t.strictSame(
    seen.map(({ url }) => url),
    [Date.parse("2026-01-01T00:00:00Z"), Date.parse(FIRST) + 1].map(
      since => `/swarmd/v1/requests?since=${since}&project=shop`,
    ),
  );
  const lines = (await run("--json")).out.trim().split("\n");
  t.strictSame(JSON.parse(lines[0] ?? ""), pages[0]?.requests[0]);
  t.equal(lines.length, 3);
});
