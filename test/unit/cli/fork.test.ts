import t, { type Test } from "tap";
import { addComposeCommands } from "../../../cli/commands/compose.ts";
import { addStackCommands } from "../../../cli/commands/stack.ts";
import type { ForkPlan, ForkView } from "../../../src/model/answers/fork-views.ts";
import { fakeDaemon, inTurn, runProgram } from "../../support/cli-rig.ts";

const FORK: ForkView = {
  name: "shop-test",
  of: "shop",
  purpose: "staging",
  by: "ann",
  state: "started",
  message: "",
  release: 4,
  dataAtMs: -7_200_000,
  allowed: [],
  host: "",
  node: "m1",
  createdAtMs: 0,
  bytes: 2 ** 30,
};
const PLAN: ForkPlan = {
  fork: FORK,
  isRefresh: false,
  leftOut: [],
  notes: [],
  keepsPassword: false,
};
const [LIST, CREATE] = ["GET /swarmd/v1/forks", "POST /swarmd/v1/forks/shop-test"];

async function run(t: Test, line: string, answers: Readonly<Record<string, unknown>>) {
  const { socket, seen } = await fakeDaemon(t, answers);
  const ran = await runProgram(socket, line.split(" "), (program, context) => {
    addComposeCommands(program, context);
    addStackCommands(program, context);
  });
  const writes = seen.filter(({ method, url }) => method !== "GET" && !url.includes("plan=true"));
  return { ...ran, writes: writes.map(({ method, body }) => ({ method, body })) };
}

t.test("a refresh says what it discards and keeps, and asks", async t => {
  const fork = { ...FORK, host: "test.example.com", allowed: ["mail:25"] };
  const { out, error, writes } = await run(t, "compose -p shop fork shop-test", {
    [LIST]: [fork],
    [CREATE]: { ...PLAN, fork, isRefresh: true, keepsPassword: true },
  });
  t.match(
    out,
    /discards the data.*\nIt keeps the host name test.example.com with its password, and its --allow/,
  );
  t.match(error?.message, "add --yes");
  t.strictSame(writes, []);
});

t.test("--allow asks first", async t => {
  const { out, error, writes } = await run(t, "compose -p shop fork shop-test --allow mail:25", {
    [LIST]: [],
    [CREATE]: { ...PLAN, fork: { ...FORK, allowed: ["mail:25"] } },
  });
  t.match(out, /may reach mail:25.*queues hold real work/);
  t.match(error?.message, "add --yes");
  t.strictSame(writes, []);
});

t.test("a failed fork says why, after the login and what is left out", async t => {
  const leftOut = [{ service: "shop_proxy", why: "uses the host's network" }];
  const { out, error, writes } = await run(
    t,
    "compose -p shop fork shop-test --host a.example.com",
    {
      [LIST]: inTurn([], [{ ...FORK, state: "failed", message: "no space left" }]),
      [CREATE]: { ...PLAN, leftOut, login: "team:word" },
    },
  );
  t.match(out, /proxy is left out, because it uses the host's network\n.*team:word/);
  t.match(error?.message, /has failed: no space left\n.*shop-test down -v/);
  const body = { Of: "shop", Host: "a.example.com", Refreshes: false };
  t.strictSame(writes, [{ method: "POST", body }]);
});

t.test("down -v has the leader remove a fork", async t => {
  const answers = () => ({ [LIST]: inTurn([FORK], []), "DELETE /swarmd/v1/forks/shop-test": {} });
  const { error, writes } = await run(t, "compose -p shop-test down -v", answers());
  t.strictSame([error, writes], [null, [{ method: "DELETE", body: undefined }]]);
  t.strictSame((await run(t, "compose -p shop-test down -v --dry-run", answers())).writes, []);
});

t.test("stack rm frees the name of a removed fork", async t => {
  const lists = ["services", "networks", "secrets", "configs"].map(one => [`GET /${one}`, []]);
  const { out, error } = await run(t, "stack rm shop-test", {
    ...Object.fromEntries(lists),
    "DELETE /swarmd/v1/stacks/shop-test/releases": { releases: 0 },
    "DELETE /swarmd/v1/forks/shop-test/name": { isFreed: true },
  });
  t.strictSame([error, out], [null, "shop-test is no longer the name of a fork\n"]);
});

t.test("the lists show a fork, even without services", async t => {
  for (const command of ["compose ls", "stack ls"]) {
    const { out } = await run(t, command, { [LIST]: [FORK], "GET /services": [] });
    t.match(out, /FORK\nshop-test .*of shop, 2 h old, 1 ?GiB\n/, command);
  }
});
