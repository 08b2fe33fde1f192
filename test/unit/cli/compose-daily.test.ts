import { join } from "node:path";
import t, { type Test } from "tap";
import { ApiError } from "../../../cli/client.ts";
import { openProject } from "../../../cli/compose/open.ts";
import { clusterVolumeName } from "../../../cli/compose/volume-names.ts";
import { otherWord } from "../../../cli/help/other-words.ts";
import { addCommands, newContext, newProgram } from "../../../cli/program.ts";
import { NO_RUNS } from "../../../src/features/releases/core/steps.ts";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import { anonymousVolume } from "../../../src/model/service/anonymous-volumes.ts";
import { stopped } from "../../../src/model/service/stopped-spec.ts";
import { aReport, EMPTY_SHOP, NO_DOWN, NO_STACK, reporting } from "../../support/cli-answers.ts";
import { operating } from "../../support/cli-operations.ts";
import { fakeDaemon, inTurn, runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";

const FILE = `name: shop
services:
  db: { image: "db:1", volumes: ["db:/data", "./uploads:/uploads"] }
  web: { image: "web:1", pull_policy: never, depends_on: [db] }
  migrate: { image: "web:1", pull_policy: never }
  later: { image: "web:1", pull_policy: never, profiles: [tools] }
volumes: { db: {}, other: { name: custom } }
`;
const OLD = `sha256:${"0".repeat(64)}`;
const spec = (name: string, more: object = {}, labels: object = {}): NamedSpec => ({
  Name: `shop_${name}`,
  Labels: { "com.docker.stack.namespace": "shop", "swarmd.compose": "true", ...labels },
  Mode: { Replicated: { Replicas: 2 } },
  TaskTemplate: { ContainerSpec: { Image: `${name}:1@${OLD}` } },
  ...more,
});
const DB = spec("db", {}, { "com.docker.stack.image": "db:1" });
const WEB = spec("web", {}, { "swarmd.after": "db" });
const MIGRATE = spec("migrate", { Mode: { ReplicatedJob: {} } });
const NODES = [
  { ID: "n1", Description: { Hostname: "m1" }, Status: { State: "ready" } },
  { ID: "n3", Description: { Hostname: "m3" }, Status: { State: "down" } },
];
const task = (name: string, NodeID: string, more: object = {}) => ({
  ID: `${name}-${NodeID}`,
  ServiceID: `shop_${name}`,
  NodeID,
  Slot: 1,
  DesiredState: "running",
  Status: { State: "running" },
  ...more,
});

async function compose(t: Test, line: string, specs = [DB, MIGRATE, WEB], more: object = {}) {
  const services = specs.map(Spec => ({ ID: Spec.Name, Spec, Version: { Index: 1 } }));
  const ready = specs.map(({ Name: name }) => ({ name, state: "ready", text: "2/2 running" }));
  const operations = operating(specs);
  const { socket, seen } = await fakeDaemon(t, {
    ...EMPTY_SHOP,
    ...operations.answers,
    ...reporting(specs.map(({ Name }) => aReport(Name))),
    "GET /swarmd/v1/stacks/shop": { ...NO_STACK, services: ready, specs },
    "GET /services": services,
    "GET /tasks": [],
    "GET /nodes": NODES,
    ...Object.fromEntries(services.map(one => [`GET /services/${one.ID}`, one])),
    ...Object.fromEntries(services.map(({ ID }) => [`POST /services/${ID}/update`, {}])),
    ...more,
  });
  const file = join(t.testdir({ "compose.yaml": FILE }), "compose.yaml");
  const words = line.replace("compose", "compose -f FILE").split(" ");
  const ran = await runProgram(
    socket,
    words.map(word => (word === "FILE" ? file : word)),
    addCommands,
  );
  const updates = seen
    .filter(({ url }) => url.includes("/update"))
    .map(({ body }) => body as NamedSpec)
    .concat(operations.changed);
  return { ...ran, seen, updates, changed: updates.map(({ Name }) => Name.slice("shop_".length)) };
}

t.test("stop begins with the dependents, and start with the dependencies", async t => {
  const halt = await compose(t, "compose stop");
  t.strictSame([halt.changed, halt.error], [["web", "db"], null]);
  t.strictSame(halt.updates, [stopped(WEB), stopped(DB)]);
  const all = [stopped(WEB), stopped(DB), stopped(spec("worker"))];
  t.strictSame((await compose(t, "compose start web", all)).updates, [DB, WEB]);
  t.strictSame((await compose(t, "compose restart web", all)).updates, [WEB]);
  t.strictSame((await compose(t, "compose stop", all)).updates, []);
});

t.test("a job runs again only if it is named", async t => {
  t.strictSame((await compose(t, "compose restart")).changed, ["db", "web"]);
  const { updates } = await compose(t, "compose restart migrate");
  t.match(updates, exactly([{ Name: "shop_migrate", TaskTemplate: { ForceUpdate: 1 } }]));
});

t.test("a wrong name, number or flag changes nothing", async t => {
  for (const [line, message] of [
    ["stop web wbe", /no such service: wbe. shop has db, migrate, web/],
    ["scale web=3 migrate=2", /migrate is a job or global/],
    ["scale web=many", /invalid scale specifier/],
    ["up --scale wbe=2", /no such service: wbe/],
    ["stop -t 60s", /Use a number of seconds/],
    ["down --rmi some", /all, local/],
    ["cp a b", /must be in a service/],
  ] as const) {
    t.match(
      await compose(t, `compose ${line}`),
      { error: { message }, updates: { length: 0 } },
      line,
    );
  }
  const { updates } = await compose(t, "compose scale web=3", [stopped(WEB)]);
  t.strictSame(updates, [{ ...WEB, Mode: { Replicated: { Replicas: 3 } } }]);
});

const alive = (name: string, NodeID = "n1") =>
  task(name, NodeID, { Status: { State: "running", ContainerStatus: { ContainerID: name } } });
const ended = (name: string, ExitCode = 0, DesiredState = "shutdown") =>
  task(name, "n1", {
    DesiredState,
    Status: {
      State: ExitCode === 0 ? "complete" : "failed",
      ContainerStatus: { ContainerID: name, ExitCode },
    },
  });

t.test("ls names a project that should run and does not", async t => {
  t.match(await compose(t, "compose ls"), { err: /no container of shop runs/, error: null });
  t.equal((await compose(t, "compose ls", [stopped(DB), MIGRATE])).err, "");
});

t.test("kill stops a service only if the signal ends its containers", async t => {
  const kill = (line: string, Running: boolean, more = {}) =>
    compose(t, `compose kill ${line}`, undefined, {
      "GET /tasks": inTurn([alive("web")], []),
      "POST /containers/web/kill": {},
      "GET /containers/web/json": { State: { Running } },
      ...more,
    });
  const hup = await kill("-s HUP web", true);
  t.strictSame([hup.changed, hup.err, hup.error], [[], "", null]);
  t.ok(hup.seen.some(({ url }) => url === "/containers/web/kill?signal=HUP"));
  t.strictSame((await kill("-s HUP web", false)).updates, [stopped(WEB)]);
  t.strictSame((await kill("web", true)).updates, [stopped(WEB)]);
  t.match(await kill("-s 15 web", true), { changed: { length: 0 }, err: /web still runs/ });
  t.equal((await kill("-s QUIT web", true)).err, "", "a thread dump");
  const nginx = { State: { Running: true }, Config: { StopSignal: "SIGQUIT" } };
  const graceful = await kill("-s QUIT web", true, { "GET /containers/web/json": nginx });
  t.match(graceful.err, /web still runs/);
  t.match(await kill("web", true, { "POST /containers/web/kill": new ApiError(403, "no") }), {
    changed: { length: 0 },
    error: { message: /needs the role deploy.*stop web/ },
  });
  const lost = await kill("-s HUP web", true, { "GET /tasks": [alive("web", "n3")] });
  t.match(lost.error?.message, /m3 is down.*\nThese have not got the signal/);
});

t.test("rm removes what does not run, and with -v only its own anonymous volumes", async t => {
  const anonymous = (slot: string) => anonymousVolume("shop", "db", "/cache", slot);
  const Mounts = [anonymous("{{.Task.Slot}}"), "shop_db"].map(Source => ({
    Type: "volume" as const,
    Source,
  }));
  const db = stopped(spec("db", { TaskTemplate: { ContainerSpec: { Mounts } } }));
  const names = [anonymous("1"), anonymous("3"), "shop_db"];
  const rm = async (line: string, web = WEB, tasks: readonly object[] = [alive("web")]) => {
    const { seen, error } = await compose(t, `compose rm ${line}`, [db, MIGRATE, web], {
      "GET /tasks": tasks,
      "GET /swarmd/v1/volumes": names.map((name, i) => {
        return { name, service: "shop_db", slot: i === 1 ? 3 : 1, nodeId: "n1", hostname: "m1" };
      }),
      ...Object.fromEntries(names.map(name => [`DELETE /swarmd/v1/volumes/n1/${name}`, {}])),
    });
    const changes = seen.filter(({ method }) => method !== "GET");
    return error?.message ?? changes.map(({ url, body }) => body ?? url.split("/").at(-1));
  };
  const onlyDb = { Services: ["shop_db"] };
  t.strictSame(await rm("-f"), [onlyDb]);
  t.strictSame(await rm("-fv"), [onlyDb, anonymous("1")]);
  t.strictSame(await rm("-f web"), []);
  t.strictSame(await rm("-fv", { ...WEB, TaskTemplate: { ContainerSpec: { Mounts } } }), [onlyDb]);
  t.strictSame(await rm("-f", WEB, [ended("migrate", 0, "complete"), ended("web", 1, "running")]), [
    { Services: ["shop_db", "shop_migrate"] },
  ]);
  t.strictSame(await rm("-f db", WEB, [alive("db", "n3")]), [], "it may still run");
  t.match(await rm("db"), /add --force/);
});

t.test("wait returns the exit code of the container that was running", async t => {
  const wait = (first: object, later: readonly object[]) =>
    compose(t, "compose wait web", undefined, { "GET /tasks": inTurn([first], later) });
  const successor = { ...alive("web"), ID: "next" };
  t.match(await wait(alive("web"), [ended("web", 7), successor]), { error: { exitCode: 7 } });
  t.match(await wait(alive("web"), [ended("web")]), { error: null, out: /status code 0/ });
  t.match((await wait(alive("web"), [])).error?.message, /exit code is unknown/);
});

t.test("wait returns the exit code of the last attempt of a job that has finished", async t => {
  const attempt = (minute: number, code: number, more: object = {}) => ({
    ...ended("migrate", code),
    ID: `at ${minute}`,
    CreatedAt: `2027-01-01T00:0${minute}:00Z`,
    JobIteration: { Index: 2 },
    ...more,
  });
  const wait = (...tasks: object[]) =>
    compose(t, "compose wait migrate", undefined, { "GET /tasks": tasks });
  const earlierRun = attempt(1, 5, { Slot: 2, JobIteration: { Index: 1 } });
  t.hasStrict(await wait(attempt(3, 0), attempt(2, 7), earlierRun), {
    error: null,
    out: "migrate exited with status code 0\n",
  });
  t.match(await wait(attempt(3, 0), attempt(2, 7, { Slot: 2 })), { error: { exitCode: 7 } });
  t.match((await wait()).error?.message, /no container of migrate/);
});

t.test("port without a port lists those of all protocols", async t => {
  const Ports = [
    { TargetPort: 80, PublishedPort: 8080, Protocol: "tcp" },
    { TargetPort: 53, PublishedPort: 5353, Protocol: "udp" },
  ];
  const answers = {
    "GET /tasks": [alive("web")],
    "GET /services": [{ ID: WEB.Name, Spec: WEB, Endpoint: { Ports } }],
  };
  const port = async (words: string) =>
    (await compose(t, `compose port ${words}`, undefined, answers)).out;
  t.equal(await port("web"), "80/tcp -> 0.0.0.0:8080\n53/udp -> 0.0.0.0:5353\n");
  t.equal(await port("--protocol UDP web"), "53/udp -> 0.0.0.0:5353\n");
  t.equal(await port("web 80"), "0.0.0.0:8080\n");
});

t.test("--index is refused for a global service", async t => {
  const specs = [spec("db", { Mode: { Global: {} } })];
  const { error } = await compose(t, "compose exec --index 1 db true", specs);
  t.match(error?.message, /db is a global service.*leave out --index/);
});

t.test("a host that is down is named, and the rest is done", async t => {
  const tasks = { "GET /tasks": [task("db", "n3"), task("web", "n1")] };
  const down = /host m3 is down. It had tasks of db/;
  const ps = await compose(t, "compose ps --status running --services", undefined, tasks);
  t.match(ps, { out: /^web\n$/, err: down });
  t.match((await compose(t, "compose exec db true", undefined, tasks)).error?.message, down);
  const top = {
    ...tasks,
    "GET /containers/web-n1/top": { Titles: ["CMD"], Processes: [["httpd"]] },
  };
  t.match(await compose(t, "compose top", undefined, top), { out: /web +1 +m1 +httpd/, err: down });
  t.match(await compose(t, "compose stop", undefined, { "GET /tasks": [task("web", "n3")] }), {
    changed: exactly(["web", "db"]),
    error: { message: /host m3 is down.*\nThese may still run/ },
  });
  const { seen, error, err } = await compose(t, "compose logs", undefined, tasks);
  t.equal(seen.filter(({ url }) => url.includes("/logs")).length, 3, "after a failure too");
  t.match(err, /^shop_db: /m);
  t.match(error?.message, /^the logs of shop_db, .* are not complete/);
});

t.test("pull leaves the new image for the next up", async t => {
  const resolve = (Found: object | null) => ({
    "POST /swarmd/v1/images/resolve": { Found, Reason: "rate limit" },
  });
  const { updates } = await compose(
    t,
    "compose pull",
    undefined,
    resolve({ Image: "db:1@sha256:new" }),
  );
  t.strictSame(updates, [
    { ...DB, Labels: { ...DB.Labels, "swarmd.compose.pulled": "db:1@sha256:new" } },
  ]);
  t.match(await compose(t, "compose pull db", undefined, resolve({ Image: `db:1@${OLD}` })), {
    out: "db: db:1 is up to date\n",
    updates: { length: 0 },
  });
  const failure = /db: cannot pull db:1: rate limit/;
  t.match((await compose(t, "compose pull", undefined, resolve(null))).error?.message, failure);
  const ignored = await compose(t, "compose pull --ignore-pull-failures", undefined, resolve(null));
  t.match(ignored, { error: null, err: failure });
});

t.test("completion offers the names that each command accepts", async t => {
  const offered = async (words: string) =>
    (await compose(t, `completion bash -- compose ${words} `)).out;
  t.equal(await offered("logs"), "db\nmigrate\nweb\n");
  t.equal(await offered("up"), "db\nlater\nmigrate\nweb\n");
  t.equal(await offered("scale"), "db=\nmigrate=\nweb=\n");
});

t.test("the file's names stand for the cluster's volumes", async t => {
  const file = [join(t.testdir({ "compose.yaml": FILE }), "compose.yaml")];
  const io = { input: async () => new Uint8Array(), warn: t.fail };
  const project = await openProject(io, { file, envFile: [], profile: [] });
  t.strictSame(
    ["db", "other", "./uploads", "./uploads/", "uploads", "./none"].map(name =>
      clusterVolumeName(project, name),
    ),
    ["shop_db", "custom", "shop_uploads-303874", "shop_uploads-303874", null, null],
  );
});

t.test("advice has the name that the user has typed", async t => {
  const program = newProgram();
  await addCommands(program, newContext(program, new AbortController().signal));
  for (const [line, advice] of [
    ["compose -p shop up -V db", "`swarmd compose rm -fsv db`"],
    ["compose up --exit-code-from tests", "`swarmd compose run tests`"],
    ["restart web", "`swarmd service update --force web`"],
    ["volume restore --list ./uploads", "`swarmd volume backup --list ./uploads`"],
  ] as const) {
    t.match(otherWord(program, line.split(" ")), advice, line);
  }
});

t.test("down --volumes keeps the last writes before a failover", async t => {
  const volume = { name: "shop_db", service: "shop_db", slot: 1, state: "left" };
  const { seen, ...ran } = await compose(t, "compose down --volumes", [], {
    "GET /networks": [],
    "GET /secrets": [],
    "GET /configs": [],
    "GET /swarmd/v1/volumes": [
      { ...volume, nodeId: "n1", hostname: "m1" },
      { ...volume, nodeId: "n3", hostname: "m3", hasLostWrites: true },
    ],
    "DELETE /swarmd/v1/volumes/n1/shop_db": {},
  });
  t.equal(ran.error, null);
  t.strictSame(seen.filter(({ url }) => url.includes("/volumes/n")).length, 1);
  t.match(JSON.stringify(ran), "m3/shop_db stays, because it has the last writes");
});

t.test("down shows what the daemon has backed up, lost and left", async t => {
  const down = (outcome: object) =>
    compose(t, "compose down", [], {
      "POST /swarmd/v1/stacks/shop/down": { ...NO_DOWN, ...outcome },
    });
  t.match(await down({ backedUpAtMs: 1, changes: ["Removing"], losses: ["Lost"] }), {
    out: /^shop is backed up, as it was at .*\nRemoving\nLost\n$/,
    error: null,
  });
  t.match(await down({ warnings: ["no room"] }), { err: /warning: no room/, error: null });
  t.match((await down({ failures: ["in use"] })).error?.message, /^in use$/);
});

t.test("a dry run shows the plan, and changes nothing", async t => {
  const volume = { name: "shop_db", service: "shop_db", nodeId: "n1", hostname: "m1" };
  for (const [line, plan] of [
    ["stop", /Stopping web\nStopping db\n$/],
    ["start worker", /Starting worker\n$/],
    ["restart db", /Restarting db\n$/],
    ["scale web=1", /Scaling web from 2 to 1\n$/],
    ["down -v", /Removing service shop_web\n.*Removing volume m1\/shop_db\n$/s],
  ] as const) {
    const specs = [DB, WEB, stopped(spec("worker"))];
    const words = `compose ${line} --dry-run`;
    const { out, error, seen } = await compose(t, words, specs, {
      "GET /swarmd/v1/volumes": [volume],
    });
    t.match(out, plan, line);
    const writes = seen.filter(({ method, url }) => method !== "GET" && !url.includes("plan=true"));
    t.strictSame([writes, error], [[], null], line);
  }
});

t.test("volume restore --yes makes no choice", async t => {
  const restore = async (view: object) => {
    const volumes = [{ name: "db", bytes: 1, atMs: 9_000 }];
    const { socket, seen } = await fakeDaemon(t, {
      "GET /swarmd/v1/volumes": [],
      "POST /swarmd/v1/bucket/volumes/db/restore": {
        volumes,
        services: [],
        silentHosts: ["m3"],
        ...view,
      },
    });
    const { error } = await runProgram(
      socket,
      ["volume", "restore", "--yes", "--detach", "db"],
      addCommands,
    );
    const starts = seen.map(({ url }) => url).filter(url => /restore(?!.*plan=(1|true))/.test(url));
    return { text: String(error), starts };
  };
  const unclear = await restore({ rivals: [2_500] });
  t.match(unclear.text, /restore db --at \S+:09.000Z\n.*\n.* restore db --at \S+:02.500Z$/);
  t.strictSame(unclear.starts, []);
  t.match((await restore({ rivals: [] })).starts, exactly([/^(?!.*force=(1|true)).*ifOff/]));
});

t.test("a job that a rollback has left without runs is not said to restart", async t => {
  const specs = [spec("migrate", { Mode: NO_RUNS })];
  const { error, updates } = await compose(t, "compose restart migrate", specs);
  t.match(error?.message, /would run nothing.*swarmd compose up migrate/);
  t.strictSame(updates, []);
});
