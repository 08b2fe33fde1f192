import { execFileSync } from "node:child_process";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import { watchHooks } from "../../../cli/compose/failed-hooks.ts";
import { addCommands } from "../../../cli/program.ts";
import { errorMessage } from "../../../src/base/errors.ts";
import { fieldsOf } from "../../../src/model/api/untrusted.ts";
import { HOOKS_LABEL } from "../../../src/model/service/options/hooks.ts";
import { aReport, EMPTY_SHOP, NO_CHANGES, NO_STACK, reporting } from "../../support/cli-answers.ts";
import { ALL_IMAGES, fakeDaemon, runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";

const FILE = `name: shop
services:
  db: { image: "db:1", pull_policy: never, ports: ["15432:5432"], volumes: ["data:/data"] }
  web: { image: "web:1", pull_policy: never, depends_on: [db] }
  proxy: { image: "proxy:1", pull_policy: never, volumes: ["/var/run/docker.sock:/var/run/docker.sock"] }
volumes: { data: {} }
`;
const STACK = "GET /swarmd/v1/stacks/shop";
const DEPLOY = "POST /swarmd/v1/stacks/shop/deploy";
const STATUS = { ...NO_STACK, services: [{ name: "shop_db", state: "ready", text: "" }] };
const PLAN = { ...NO_CHANGES, release: 1, changes: ["db: new"], host: "m1" };
const DB = {
  Name: "shop_db",
  EndpointSpec: { Ports: [{ PublishedPort: 15432, TargetPort: 5432 }] },
};

async function compose(t: Test, line: string, answers: Record<string, unknown> = {}, files = {}) {
  const all = {
    ...EMPTY_SHOP,
    ...reporting([aReport("shop_db")]),
    [STACK]: STATUS,
    [DEPLOY]: PLAN,
    ...ALL_IMAGES,
    "GET /nodes": [],
    "GET /services": [],
    "GET /tasks": [],
    ...answers,
  };
  const { socket, seen } = await fakeDaemon(t, all);
  const file = join(t.testdir({ "compose.yaml": FILE, ...files }), "compose.yaml");
  const ran = await runProgram(socket, ["compose", "-f", file, ...line.split(" ")], addCommands);
  const sent = seen.filter(({ url }) => url.includes("/deploy") && !url.includes("plan="));
  return { ...ran, seen, sent };
}

t.test("while docker compose runs, there is a plan, and images can be sent", async t => {
  const answers = {
    [DEPLOY]: {
      ...PLAN,
      obstacles: ["container old on m1 uses volume shop_data"],
      harms: [{ kind: "volume-in-use", message: "Stop it first", consent: "" }],
    },
  };
  const plan = /Must stop first.*\n {2}container old on m1.*\nChanges:\n {2}db: new/;
  const nothing = { length: 0 };
  t.match(await compose(t, "up --dry-run", answers), { out: plan, error: null, sent: nothing });
  t.match(await compose(t, "up --no-start", answers), { error: null, sent: nothing });
  t.match(await compose(t, "up", answers), { error: { message: /Stop it first/ }, sent: nothing });
});

t.test("run does not start with an empty volume in place of a local database", async t => {
  const files = {
    "compose.yaml": FILE.replace("data:/data", "./data:/data"),
    data: { PG_VERSION: "17" },
  };
  const answers = { [DEPLOY]: { ...PLAN, volumes: { "shop_data-88200a": "" } } };
  t.match(await compose(t, "run -d db true", answers, files), {
    error: { message: /volume import m1\/shop_data-88200a / },
    sent: { length: 0 },
  });
});

t.test("a service that is seen to listen gets its new order only with new tasks", async t => {
  const files = {
    "compose.yaml": FILE.replace(
      'never, volumes: ["/var',
      'never, depends_on: [web], volumes: ["/var',
    ),
  };
  const before = { Name: "shop_web", Labels: { "swarmd.compose": "true" } };
  const services = [{ name: "shop_web", state: "ready", text: "", listening: [9000] }];
  const orderAfter = async (steps: readonly object[]): Promise<string | undefined> => {
    const answers = {
      [STACK]: { ...STATUS, specs: [before], services },
      [DEPLOY]: { ...PLAN, steps },
    };
    const { sent } = await compose(t, "up -d", answers, files);
    return /"Name":"shop_web".*?"Order":"([\w-]+)"/.exec(JSON.stringify(sent))?.[1];
  };
  t.equal(await orderAfter([]), "stop-first");
  const after = { ...before, TaskTemplate: { ContainerSpec: { Image: "web:2" } } };
  t.equal(await orderAfter([{ name: "shop_web", before, after }]), "start-first");
});

t.test("a worker that was deployed with a health check and without restarts gets none", async t => {
  const files = {
    "compose.yaml": "name: shop\nservices: {web: {image: web, healthcheck: {test: pgrep php}}}",
  };
  const conditionAfter = async (ContainerSpec: object): Promise<string | undefined> => {
    const TaskTemplate = { ContainerSpec, RestartPolicy: { Condition: "none" } };
    const specs = [{ Name: "shop_web", Labels: { "swarmd.compose": "true" }, TaskTemplate }];
    const { sent } = await compose(t, "up -d", { [STACK]: { ...STATUS, specs } }, files);
    return /"Condition":"([\w-]+)"/.exec(JSON.stringify(sent))?.[1];
  };
  t.equal(await conditionAfter({ Healthcheck: { Test: ["CMD-SHELL", "pgrep php"] } }), "none");
  t.equal(await conditionAfter({}), "on-failure", "the check is new");
});

t.test("the plan says what Docker's socket does not show", async t => {
  t.match((await compose(t, "up --dry-run")).out, /service proxy: Docker's socket shows only/);
});

t.test("the leader learns which services the file lacks", async t => {
  const ContainerSpec = { Mounts: [{ Type: "volume", Source: "shop_data", Target: "/data" }] };
  const old = {
    Name: "shop_pg",
    Labels: { "swarmd.data": "keep" },
    TaskTemplate: { ContainerSpec },
  };
  const answers = { [STACK]: { ...STATUS, specs: [old] } };
  const plain = await compose(t, "up -d", answers);
  t.notMatch(JSON.stringify(plain.sent), /shop_pg/, "the leader checks those that are not known");
  const { sent } = await compose(t, "up -d --remove-orphans", answers);
  t.match(sent, exactly([{ body: { Remove: exactly(["shop_pg"]) } }]));
  t.match(JSON.stringify(sent), /"Known":\[[^\]]*"shop_pg"/);
});

t.test("a script consents to a harm only by its own flag", async t => {
  const harm = { message: "harm", consent: "advice", question: "Really?" };
  const sites = { [DEPLOY]: { ...PLAN, harms: [{ ...harm, kind: "lost-sites", flag: "yes" }] } };
  const data = { [DEPLOY]: { ...PLAN, harms: [{ ...harm, kind: "left-data" }] } };
  const refused = { error: { message: "harm\nadvice" }, sent: { length: 0 } };
  for (const line of ["up -d", "up --dry-run", "up -d --take-over", "create"])
    t.match(await compose(t, line, sites), refused, line);
  t.match(await compose(t, "up -d --yes --take-over", data), refused);
  const { sent } = await compose(t, "up -d --yes", sites);
  t.match(sent, exactly([{ body: { Consents: exactly(["lost-sites"]) } }]));
});

t.test("a forgotten env file is refused with both commands, before the plan", async t => {
  const files = { compose: ["compose.yaml"], env: ["/etc/shop.env"], directory: "" };
  for (const [line, rest] of [
    ["up -d web", "up -d web"],
    ["up --no-recreate", "up --no-recreate"],
    ["run -e KEY=secret web true", "run \\.{3}"],
  ] as const) {
    const { error, seen } = await compose(t, line, { [STACK]: { ...STATUS, files } });
    const command = (file: string): string => `swarmd .*compose -f \\S+ --env-file ${file} ${rest}`;
    t.match(error?.message, new RegExp(`${command("/etc/shop.env")}\n.*${command("/dev/null")}$`));
    t.equal(seen.filter(({ url }) => url.includes("/deploy")).length, 0);
  }
});

t.test("up takes numbers of replicas, and is brief without changes", async t => {
  const { sent } = await compose(t, "up -d --scale web=3 web");
  t.match(
    sent,
    exactly([{ body: { Services: exactly([{}, { Mode: { Replicated: { Replicas: 3 } } }]) } }]),
  );
  const same = { [DEPLOY]: { ...PLAN, release: 0, changes: [], warnings: ["no backup"] } };
  t.match((await compose(t, "up -d", same)).out, /^Project shop.*\n {2}no backup\nNo changes\n$/);
  t.match((await compose(t, "up --dry-run", same)).out, /Cannot fail over/);
});

t.test("a release prints advice only while it is new", async t => {
  const plan = {
    ...PLAN,
    warnings: ["no bucket"],
    standingWarnings: ["no bucket"],
    openPorts: ["db: 15432"],
  };
  const first = await compose(t, "up -d", { [DEPLOY]: { ...plan, volumes: { shop_data: "" } } });
  t.match(first.out, /cannot lose.*Stops for each update.*db: 15432.*no bucket/s);
  const { Advice: advice } = fieldsOf(first.sent[0]?.body);
  const next = async (more = {}, line = "up -d"): Promise<string> => {
    const answer = { ...plan, advice, volumes: { shop_data: "m1" }, ...more };
    const { out } = await compose(t, line, { [DEPLOY]: answer });
    return out.slice(out.indexOf("\n") + 1, out.indexOf("Changes:"));
  };
  t.equal(await next(), "");
  t.match(await next({}, "up --dry-run"), /Stops for each update.*no bucket/s);
  t.match(await next({ openPorts: ["db: 25432"] }), /^Open on every.*\n {2}db: 25432\n$/);
  t.equal(await next({ volumes: { shop_data: "" } }), "Data:\n  shop_data: new\n");
  t.equal(await next({ standingWarnings: [] }), "Note:\n  no bucket\n", "a warning is repeated");
});

t.test("one server gets no advice about a standby", async t => {
  const files = { "compose.yaml": FILE.replace(/ {2}proxy.*\n/, "") };
  const planFor = async (...nodes: object[]): Promise<string> =>
    (await compose(t, "up --dry-run", { "GET /nodes": nodes }, files)).out;
  t.notMatch(await planFor({ ID: "m1" }), /=standby/);
  t.match(await planFor({ ID: "m1" }, { ID: "m2" }), /=standby/);
});

t.test("--no-deps deploys only the named services", async t => {
  t.match(await compose(t, "up -d --no-deps web"), { error: null, sent: { length: 1 } });
  const files = { "compose.yaml": FILE.replace("depends_on: [db]", 'network_mode: "service:db"') };
  const alone = await compose(t, "up -d --no-deps web", {}, files);
  t.match(alone.error?.message, /shop_web needs the network of shop_db/);
  const line = "--progress plain up -d --no-deps --quiet-pull --wait-timeout 60 web";
  const { sent, error } = await compose(t, line, { [STACK]: { ...STATUS, specs: [DB] } });
  t.error(error);
  t.match(sent, exactly([{ body: { Services: { length: 1, 0: { Name: "shop_web" } } } }]));
});

t.test("config lists images and volumes, and writes JSON", async t => {
  t.equal((await compose(t, "config --images")).out, "db:1\nproxy:1\nweb:1\n");
  t.equal((await compose(t, "config --volumes")).out, "data\n");
  const { out } = await compose(t, "config --format json");
  t.match(JSON.parse(out), { name: "shop", services: { web: { image: "web:1" } } });
});

t.test("ps filters by status, and down removes single services", async t => {
  const specs = [DB, { Name: "shop_web" }];
  const services = specs.map(Spec => ({ ID: Spec.Name, Spec }));
  const answers = {
    [STACK]: { ...STATUS, specs },
    "GET /services": services,
    "GET /swarmd/v1/volumes": [],
    "GET /tasks": [{ ServiceID: "shop_db", Status: { State: "running" } }],
  };
  t.equal((await compose(t, "ps --services --status running", answers)).out, "db\n");
  t.equal((await compose(t, "ps --services --status exited", answers)).out, "web\n");
  const { seen, error } = await compose(t, "down web", answers);
  const removed = seen.filter(({ method }) => method !== "GET").map(({ body }) => body);
  t.strictSame([removed, error], [[{ Services: ["shop_web"] }], null]);
});

t.test("ps --status judges each replica", async t => {
  const task = (Slot: number, State: string) => ({
    ServiceID: "shop_db",
    Slot,
    Status: { State, ContainerStatus: { ContainerID: `container-${Slot}` } },
  });
  const answers = {
    [STACK]: { ...STATUS, specs: [DB] },
    "GET /services": [{ ID: "shop_db", Spec: DB }],
    "GET /tasks": [task(1, "failed"), task(1, "running"), task(2, "shutdown")],
  };
  t.equal((await compose(t, "ps --services --status exited", answers)).out, "db\n");
  t.equal((await compose(t, "ps -q --status exited", answers)).out, "container-2\n");
  t.equal((await compose(t, "ps -q --all --status running", answers)).out, "container-1\n");
});

t.test("history and rollback find the stack of the project", async t => {
  const old = {
    number: 1,
    origin: "compose up",
    by: "ci",
    changes: [],
    state: "deployed",
    atMs: 0,
  };
  const releases = [old, { ...old, number: 2, commit: "3f2a9c1" }];
  const answers = {
    [`${STACK}/releases`]: { releases, current: 2, outside: null },
    "POST /swarmd/v1/stacks/shop/rollback": {
      release: 3,
      returnsTo: 1,
      changes: ["web: image"],
      warnings: [],
    },
  };
  t.match((await compose(t, "history", answers)).out, /ci +compose up.*\n.*ci +3f2a9c1 /);
  const { out, seen } = await compose(t, "rollback -d 1", answers);
  t.match(out, "shop returns to release 1");
  t.match(seen.at(-1)?.url, "/rollback?to=1");
});

t.test("up names the commit of the project's directory", async t => {
  const cwd = t.testdir({
    tracked: { "compose.yaml": FILE },
    untracked: { "compose.yaml": FILE },
    other: "",
  });
  const git = (line: string) => execFileSync("git", line.split(" "), { cwd, encoding: "utf8" });
  for (const line of ["init -q", "config user.name Ann", "add tracked other"]) git(line);
  git("-c user.email=ann@example.com -c commit.gpgsign=false commit -qm first");
  const commit = git("rev-parse --short HEAD").trim();
  const { socket, seen } = await fakeDaemon(t, {
    ...EMPTY_SHOP,
    [STACK]: STATUS,
    ...ALL_IMAGES,
    [DEPLOY]: PLAN,
    "GET /nodes": [],
  });
  const sentFrom = async (dir: string) => {
    const file = join(cwd, dir, "compose.yaml");
    await runProgram(socket, ["compose", "-f", file, "up", "-d"], addCommands);
    const query = new URLSearchParams(
      seen.findLast(({ url }) => url.includes("/deploy"))?.url.split("?")[1],
    );
    return [query.get("user"), query.get("commit") ?? ""];
  };
  appendFileSync(join(cwd, "other"), "changed");
  t.strictSame(await sentFrom("tracked"), ["Ann", commit]);
  t.strictSame(await sentFrom("untracked"), ["Ann", ""]);
  appendFileSync(join(cwd, "tracked/compose.yaml"), "# changed");
  t.strictSame(await sentFrom("tracked"), ["Ann", `${commit}-dirty`]);
});

t.test("an invalid hook is refused with its line", async t => {
  for (const [hooks, error] of [
    ["post_start: true", /line 3: services.a.post_start: it must be a list/],
    ["pre_stop: [{ user: root }]", /each hook needs a command/],
    ["pre_stop: [{ command: a, image: b }]", /a hook has no key image/],
    ["pre_start: [{ command: a, per_replica: true }]", /per_replica is not supported/],
  ] as const) {
    const files = { "compose.yaml": `name: shop\nservices:\n  a: { image: a, ${hooks} }` };
    t.match((await compose(t, "config", {}, files)).error?.message, error);
  }
});

t.test("stop fails if a pre_stop hook fails meanwhile", async t => {
  const hook = { Cmd: ["a"], Env: [], User: "", WorkingDir: "", Privileged: false };
  const Labels = { [HOOKS_LABEL]: JSON.stringify({ pre_stop: [hook] }) };
  const old = { id: "1", name: "shop_db", failedHook: { taskId: "old", text: "it failed before" } };
  const messageAfter = async (report: object) => {
    const reports = [[old], [report]];
    const client = () => ({ own: async () => reports.shift() });
    const check = await watchHooks({ client } as never, "shop", [{ ...DB, Labels }]);
    return check().catch(errorMessage);
  };
  t.equal(await messageAfter(old), undefined);
  const failedHook = { taskId: "new", text: "its hook failed" };
  t.equal(await messageAfter({ ...old, failedHook }), "db has stopped, but its hook failed");
});
