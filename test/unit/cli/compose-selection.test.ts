import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t, { type Test } from "tap";
import { ApiError } from "../../../cli/client.ts";
import { addCommands } from "../../../cli/program.ts";
import type { StackRequest } from "../../../src/model/answers/stack-request.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { anonymousVolume } from "../../../src/model/service/anonymous-volumes.ts";
import { databaseDirectories } from "../../../src/model/service/database-servers.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { showsStop, stopped } from "../../../src/model/service/stopped-spec.ts";
import { SPARE_MESSAGE } from "../../../src/model/text/spare-task.ts";
import {
  aReport,
  EMPTY_SHOP,
  NO_CHANGES,
  NO_DOWN,
  NO_STACK,
  reporting,
} from "../../support/cli-answers.ts";
import { operating } from "../../support/cli-operations.ts";
import { fakeDaemon, inTurn, runProgram, type Seen } from "../../support/cli-rig.ts";
import { projectSpec } from "../../support/project-cluster.ts";

/** Which services, containers and volumes the commands of a compose project reach. */

const FILE = `name: shop
services:
  db: { image: app, volumes: ["db:/data"] }
  seed: { image: app, depends_on: [db], deploy: { mode: replicated-job } }
  web: { image: app, depends_on: { db: { condition: service_started, restart: true } } }
  dump: { image: app, profiles: [tools], volumes: ["dump:/data"] }
  later: { image: app, profiles: [later] }
volumes: { db: {}, dump: {} }
`;
const SPECS = [
  projectSpec("db", { volume: "shop_db" }),
  projectSpec("dump", { volume: "shop_dump" }),
  projectSpec("orphan"),
  projectSpec("seed", { isJob: true, after: "db" }),
  projectSpec("web", { after: "db" }),
];
const DEPLOY = "POST /swarmd/v1/stacks/shop/deploy";
const RESOLVE = "POST /swarmd/v1/images/resolve";
const FOUND = { Image: `app@sha256:${"1".repeat(64)}`, Platforms: [], Volumes: [] };

interface Scene {
  readonly specs?: readonly ServiceSpec[];
  readonly files?: Readonly<Record<string, string>>;
  readonly answers?: object;
  readonly outdatedTasks?: readonly string[];
}

async function compose(
  t: Test,
  line: string,
  { specs = SPECS, files, answers, outdatedTasks = [] }: Scene = {},
) {
  const services = specs.map(Spec => ({ ID: Spec.Name, Spec, Version: { Index: 1 } }));
  const ready = SPECS.map(({ Name: name }) => ({ name, state: "ready", text: "" }));
  const volumes = ["shop_db", "shop_dump"].map(name => ({
    name,
    service: name,
    nodeId: "n1",
    hostname: "m1",
  }));
  const operations = operating(specs);
  const { socket, seen } = await fakeDaemon(t, {
    ...EMPTY_SHOP,
    ...operations.answers,
    ...reporting(SPECS.map(({ Name = "" }) => aReport(Name))),
    "GET /swarmd/v1/stacks/shop": { ...NO_STACK, services: ready, specs, outdatedTasks },
    "GET /services": services,
    "GET /swarmd/v1/volumes": volumes,
    [RESOLVE]: { Found: FOUND },
    ...Object.fromEntries([
      ...["tasks", "nodes", "networks", "secrets", "configs"].map(kind => [`GET /${kind}`, []]),
      ...volumes.map(({ name }) => [`DELETE /swarmd/v1/volumes/n1/${name}`, {}]),
      ...services.flatMap(one => [
        [`GET /services/${one.ID}`, one],
        [`POST /services/${one.ID}/update`, {}],
      ]),
    ]),
    ...answers,
  });
  const file = join(t.testdir({ "compose.yaml": FILE, ...files }), "compose.yaml");
  const words = ["compose", ...(line.startsWith("-p") ? [] : ["-f", file]), ...line.split(" ")];
  const ran = await runProgram(socket, words, addCommands);
  const named = (pattern: RegExp): string =>
    seen.flatMap(({ method, url }) => pattern.exec(`${method} ${url}`)?.[1] ?? []).join(" ");
  const operated = operations.changed.map(({ Name }) => Name.slice("shop_".length)).join(" ");
  return {
    ...ran,
    seen,
    specs: operations.changed,
    changed: operated || named(/^POST \/services\/shop_(\w+)/),
    deleted: named(/^DELETE .*\/n1\/shop_(\w+)/),
    sent: seen
      .filter(({ url }) => /deploy(?!.*plan=)/.test(url))
      .map(({ body }) => body as StackRequest),
  };
}

t.test("commands select services and volumes by files and profiles", async t => {
  for (const [line, services, volumes = ""] of [
    ["stop", "web db"],
    ["stop dump later", "dump"],
    ["restart", "db web"],
    ["restart db", "db web"],
    ["restart --no-deps db", "db"],
    ["up -d --force-recreate", "db seed web"],
    ["down", "web seed db"],
    ["down later", ""],
    ["restart later", ""],
    ["down --remove-orphans", "web seed orphan db"],
    ["down -v", "web seed db", "db"],
    ["down -v web", "web"],
    ["down -v dump", "dump", "dump"],
    ["down -v db", "db", "db"],
    ["--profile tools down -v", "web seed dump db", "db dump"],
    ["-p shop down", "web seed orphan dump db"],
  ] as const) {
    const { changed, deleted, error } = await compose(t, line);
    t.strictSame([changed, deleted, error], [services, volumes, null], line);
  }
  t.match((await compose(t, "down")).err, /Left running.*: dump, orphan\n.*-p shop down/);
  t.match((await compose(t, "start later")).error?.message, /later is not deployed/);
});

t.test("-t is part of an operation, and precedes a deployment", async t => {
  const step = { name: "shop_web", before: SPECS[4], after: SPECS[4] };
  const answers = {
    "POST /swarmd/v1/stacks/shop/grace": {},
    [DEPLOY]: { ...NO_CHANGES, steps: [step] },
  };
  const Services = ["shop_web"];
  for (const [line, path, body] of [
    ["-p shop stop -t 60", "stop", { Grace: 60 }],
    ["stop --timeout 7 web", "stop", { Services, Grace: 7 }],
    ["stop --timeout 7s web", "stop", { Services }],
    ["-p shop restart -t 0 web", "restart", { Services, Grace: 0 }],
    ["down -t 1 web", "down", { Services, Grace: 1 }],
    ["up -d --timeout 2", "grace?seconds=2", { Services }],
  ] as const) {
    const { seen, error } = await compose(t, line, { answers });
    const first = seen.find(({ url }) =>
      /shop\/(grace|stop|restart|down|deploy(?!.*plan=))/.test(url),
    );
    t.match(first?.url, `/shop/${path}`, line);
    t.strictSame([first?.body, error], [body, null], line);
  }
});

t.test("the job of a hook is removed with its service, and only then", async t => {
  const job = stopped(projectSpec("web-pre-start", { isJob: true }));
  const removed = async (line: string, web: ServiceSpec): Promise<unknown> => {
    const { seen } = await compose(t, `-p shop ${line}`, { specs: [web, job] });
    return seen.find(({ url }) => url.includes("/down"))?.body;
  };
  const [web, both] = [projectSpec("web"), { Services: ["shop_web", "shop_web-pre-start"] }];
  t.strictSame(await removed("down web", web), both);
  t.strictSame(await removed("rm -f web", stopped(web)), both);
  t.equal(await removed("rm -f", web), undefined);
});

t.test("create stops only the services that get new containers", async t => {
  const [db, , , , web] = SPECS;
  const steps = [
    { name: "shop_db", before: db, after: { ...db, Labels: { ...db?.Labels, note: "new" } } },
    { name: "shop_seed", before: null, after: SPECS[3] },
    { name: "shop_web", before: web, after: projectSpec("web", { image: "app:2" }) },
  ];
  const { sent, error } = await compose(t, "create", {
    answers: { [DEPLOY]: { ...NO_CHANGES, steps } },
  });
  const idle = sent.map(({ Services = [] }) => Services.filter(showsStop).map(({ Name }) => Name));
  t.strictSame([idle, error], [[["shop_seed", "shop_web"]], null]);
});

t.test("--no-recreate deploys only new services, and starts the others", async t => {
  const specs = [stopped(projectSpec("db", { volume: "shop_db", replicas: 1 }))];
  const { sent, changed, error } = await compose(t, "up -d --no-recreate web", { specs });
  const names = sent.map(({ Services = [] }) => Services.map(({ Name }) => Name));
  t.strictSame([names, changed, error], [[["shop_web"]], "db", null]);
  t.match(await compose(t, "up -d --no-recreate"), {
    sent: { length: 0 },
    changed: /^$/,
    error: null,
  });
  const running = { ServiceID: "shop_db", DesiredState: "running", Status: { State: "running" } };
  const exited = { ServiceID: "shop_web", DesiredState: "shutdown", Status: { State: "complete" } };
  const { seen } = await compose(t, "up -d --no-recreate", {
    answers: { "GET /tasks": [running, exited] },
  });
  t.strictSame(seen.find(({ url }) => url.includes("/start"))?.body, { Services: ["shop_web"] });
  t.match((await compose(t, "up --no-recreate --force-recreate")).error?.message, /cannot be used/);
});

t.test("up -d --no-recreate fails for a service whose host is down", async t => {
  const task = { ServiceID: "shop_db", NodeID: "n1", DesiredState: "running" };
  const run = (State: string) => {
    const services = [{ name: "shop_db", state: "failed", text: "waits for node m1" }];
    const answers = {
      "GET /swarmd/v1/stacks/shop": { ...NO_STACK, services, specs: SPECS },
      ...reporting([aReport("shop_db", "host-down", { text: "waits for node m1" })]),
      "GET /tasks": [{ ...task, Status: { State: "running" } }],
      "GET /nodes": [{ ID: "n1", Status: { State } }],
    };
    return compose(t, "up -d --no-recreate db", { answers });
  };
  t.match((await run("down")).error?.message, /waits for node m1/);
  t.error((await run("ready")).error, "-d does not wait for a container that runs");
});

t.test("down -v and the next up say that the data of a path stays", async t => {
  const files = { "compose.yaml": FILE.replace("db:/data", "./data:/data") };
  const name = "shop_data-88200a";
  const remove = `swarmd volume rm m1/${name}`;
  const paths = [{ name, host: "m1", facts: { path: "./data" } }];
  const answers = { "GET /swarmd/v1/stacks/shop/paths": paths };
  const notes = await mkdtemp(join(tmpdir(), "notes-"));
  const usual = tmpdir();
  t.teardown(() => {
    process.env["TMPDIR"] = usual;
    return rm(notes, { recursive: true });
  });
  process.env["TMPDIR"] = notes;
  const down = (line: string) => compose(t, line, { files, answers });
  const plan = async (before: ServiceSpec | null, more = {}): Promise<string> => {
    const steps = [{ name: "shop_db", before, after: SPECS[0] }];
    const outcome = {
      ...NO_CHANGES,
      changes: ["db"],
      volumes: { [name]: "m1" },
      steps,
      advice: [],
    };
    const scene = { files: { ...files, ...more }, answers: { [DEPLOY]: outcome } };
    return (await compose(t, "up -d db", scene)).out;
  };
  t.notMatch(await plan(null), remove, "a first up, after run has created the volume");
  await down("down");
  t.notMatch(await plan(null), remove, "after a plain down");
  t.match((await down("down -v")).out, `./data: ${remove}`);
  t.match(await plan(null), new RegExp(`./data keeps its data on m1.*${remove}`));
  t.notMatch(await plan(null), remove, "only once");
  await down("down -v");
  t.notMatch(await plan(projectSpec("db")), remove, "its service is deployed");
  await down("down -v");
  const here = { "compose.yaml": `${files["compose.yaml"]}x-swarmd: { data: [./data] }` };
  const kept = await plan(null, { ...here, data: { row: "1" } });
  t.match(kept, `./data is volume ${name}`);
  t.notMatch(kept, remove, "the path has content here");
});

t.test("down keeps the releases and secrets, unless the data or the images go", async t => {
  const answers = {
    "DELETE /swarmd/v1/stacks/shop/releases": { releases: 2 },
    "GET /secrets": [{ ID: "key", Spec: { Name: "shop_key" } }],
    "DELETE /secrets/key": {},
  };
  for (const [line, expected] of [
    ["-p shop down", "down {}"],
    ["down web", 'down {"Services":["shop_web"]}'],
    ["-p shop down -v", 'down {"Forget":true,"NoBackup":true}, key, releases'],
    ["-p shop down --rmi all", 'down {"Forget":true}, key, releases'],
  ] as const) {
    const { seen } = await compose(t, line, { answers });
    const asked = seen.flatMap(({ url, body }) => {
      const [, name] = /\/(down|key|releases)\b/.exec(url) ?? [];
      return name ? `${name} ${JSON.stringify(body) ?? ""}`.trim() : [];
    });
    t.equal(asked.join(", "), expected, line);
  }
});

t.test("a rollback waits for an image that is on its way", async t => {
  const outcome = { release: 3, returnsTo: 1, changes: ["web: image"], losses: [], warnings: [] };
  let refusals = 3;
  const rollback = ({ url }: Seen) =>
    url.includes("plan=true") || refusals-- === 0
      ? outcome
      : new ApiError(400, "nothing was changed", "image-coming");
  const answers = { "POST /swarmd/v1/stacks/shop/rollback": rollback };
  t.match(await compose(t, "rollback -d", { answers }), {
    out: /returns to release 1/,
    error: null,
  });
  t.equal(refusals, -1);
});

t.test("down -v keeps the volumes of other files and profiles", async t => {
  t.equal((await compose(t, "down -v", { specs: [] })).deleted, "db");
  const specs = [projectSpec("orphan", { volume: "shop_db" })];
  t.equal((await compose(t, "down -v", { specs })).deleted, "");
});

t.test("down says how to renew an anonymous volume", async t => {
  const name = anonymousVolume("shop", "web", "/data", "1");
  const answers = { "GET /swarmd/v1/volumes": [{ name, hostname: "m1", service: "shop_web" }] };
  const { out } = await compose(t, "down", {
    answers,
    specs: [projectSpec("web", { volume: name })],
  });
  t.match(out, `/data of shop_web: swarmd volume rm m1/${name}`);
});

t.test("COMPOSE_REMOVE_ORPHANS stands for the flag", async t => {
  const files = { ".env": "COMPOSE_REMOVE_ORPHANS=true" };
  t.match((await compose(t, "down", { files })).changed, "orphan");
  t.strictSame((await compose(t, "up -d", { files })).sent[0]?.Remove, ["shop_orphan"]);
});

t.test("a missing env_file blocks only the deployment of its service", async t => {
  const files = { "compose.yaml": FILE.replace("web: {", "web: { env_file: web.env,") };
  for (const line of ["ps", "down -v", "up -d db"])
    t.error((await compose(t, line, { files })).error, line);
  t.match((await compose(t, "up -d", { files })).error?.message, /web\.env/);
});

t.test("exec and cp take the newest version, even before it is ready", async t => {
  const task = (ID: string, Slot: number, State: string, CreatedAt: string) => ({
    ID,
    Slot,
    CreatedAt,
    ServiceID: "shop_web",
    DesiredState: "running",
    Status: { State },
  });
  const old = [task("old1", 1, "running", "2026-01-01"), task("old2", 2, "running", "2026-01-01")];
  const scene = {
    outdatedTasks: ["old1", "old2"],
    answers: { "GET /tasks": [...old, task("new2", 2, "starting", "2026-01-02")] },
  };
  for (const line of ["exec -T web true", "cp web:/a -"]) {
    const { seen } = await compose(t, line, scene);
    t.match(seen.find(({ url }) => url.startsWith("/containers"))?.url, "new2", line);
  }
  t.match((await compose(t, "exec -T --index 1 web true", scene)).err, /earlier version of web/);
});

t.test("while two versions run, ps names the one without traffic, and top the new one", async t => {
  const task = (ID: string, CreatedAt: string, spare: string) => ({
    ID,
    Slot: 1,
    CreatedAt,
    ServiceID: "shop_web",
    DesiredState: "running",
    Spec: {},
    Status: { State: "running", Timestamp: CreatedAt, Message: ID === spare ? SPARE_MESSAGE : "" },
  });
  const scene = (spare: string) => ({
    outdatedTasks: ["old"],
    answers: { "GET /tasks": [task("old", "2026-01-01", spare), task("new", "2026-01-02", spare)] },
  });
  for (const spare of ["old", "new"])
    t.match(
      (await compose(t, "ps web", scene(spare))).out,
      `${spare} version runs without traffic`,
    );
  t.match((await compose(t, "ps -a web", scene("old"))).out, /\nold .*gets no traffic/);
  const { seen } = await compose(t, "top web", scene("new"));
  t.strictSame(
    seen.map(({ url }) => url).filter(url => url.endsWith("/top")),
    ["/containers/new/top"],
  );
});

t.test("cp reads from the last container of a stopped service, and writes to none", async t => {
  const task = (ID: string, CreatedAt: string, ContainerID: string) => ({
    ID,
    Slot: 1,
    CreatedAt,
    ServiceID: "shop_web",
    DesiredState: "shutdown",
    Status: { State: "shutdown", ContainerStatus: { ContainerID } },
  });
  const tasks = [
    task("old", "2026-01-01", "a"),
    task("last", "2026-01-02", "b"),
    task("unstarted", "2026-01-03", ""),
  ];
  const scene = { answers: { "GET /tasks": tasks } };
  const { seen } = await compose(t, "cp web:/a -", scene);
  t.match(seen.find(({ url }) => url.startsWith("/containers"))?.url, "shop_web.1.last/");
  t.match((await compose(t, "cp - web:/a", scene)).error?.message, /web is not running/);
});

t.test("restart fails with the files and secrets that only up sends", async t => {
  const files = {
    "compose.yaml": `name: shop
services: { web: { image: app, volumes: ["./users:/users:ro"], secrets: [key] } }
secrets: { key: { file: key } }`,
    users: "ann",
    key: "1",
  };
  const { sent } = await compose(t, "up -d", { files, specs: [] });
  const specs = sent[0]?.Services ?? [];
  const ID = readService(specs[0]).container.Secrets?.[0]?.SecretID;
  const restart = (edits: object, more: object = {}) => {
    const answers = { "GET /secrets/shop_key": { ID }, ...more };
    return compose(t, "restart", { specs, answers, files: { ...files, ...edits } });
  };
  const failure = (message: RegExp): object => ({ error: { exitCode: 1, message } });
  t.match(await restart({}), { error: null, err: /^$/ });
  t.match(
    await restart({ users: "bob" }),
    failure(/your project in \/users\n.*swarmd compose .*up web/),
  );
  const inSecret = failure(/project in secret shop_key/);
  t.match(await restart({}, { [DEPLOY]: { objects: ["secret shop_key"] } }), inSecret);
  t.match(await restart({}, { "GET /secrets/shop_key": { ID: "newer" } }), inSecret);
  const withoutSecret = files["compose.yaml"].replace(", secrets: [key]", "");
  t.match(
    await restart({ "compose.yaml": withoutSecret }),
    { error: null, err: /warning: web differs .* secret shop_key/ },
    "docker compose needs up for a change of the definition too",
  );
  t.match(await restart({}, { [DEPLOY]: undefined }), { error: null, err: /cannot tell/ });
  const answers = { "GET /secrets/shop_key": { ID }, "GET /tasks": [] };
  const signal = (name: string, users: string) =>
    compose(t, `kill -s ${name} web`, { specs, answers, files: { ...files, users } });
  t.match(await signal("HUP", "bob"), failure(/in \/users\nA signal does not send your edits/));
  t.equal((await signal("HUP", "ann")).error, null);
  t.equal((await signal("USR1", "bob")).error, null);
  for (const line of ["start", "scale web=2", "exec -T web true"]) {
    const answers = {
      "GET /secrets/shop_key": { ID },
      "POST /swarmd/v1/stacks/shop/scale": NO_DOWN,
    };
    t.equal((await compose(t, line, { specs, answers, files })).err, "", line);
    const edited = { specs, answers, files: { ...files, users: "bob" } };
    t.match((await compose(t, line, edited)).err, /your project in \/users\n/, line);
  }
});

t.test("after down, a service keeps an image that only the cluster still has", async t => {
  const image = `pruned:1@sha384:${"1".repeat(96)}`;
  const files = { "compose.yaml": "name: shop\nservices: { db: { image: pruned:1 } }" };
  const removed = projectSpec("db", { image, labels: { "com.docker.stack.image": "pruned:1" } });
  const status = { ...NO_STACK, removedSpecs: [removed] };
  const answers = {
    "GET /swarmd/v1/stacks/shop": status,
    [RESOLVE]: inTurn({ Found: null, Reason: "denied" }, { Found: { ...FOUND, Image: image } }),
  };
  const { sent } = await compose(t, "up -d", { files, specs: [], answers });
  t.equal(readService(sent[0]?.Services?.[0]).image, image);
});

t.test("up does not replace deployed files with a missing directory", async t => {
  const files = {
    "compose.yaml": 'name: shop\nservices: { web: { image: app, volumes: ["./dist:/a:ro"] } }',
  };
  const withoutDist = async (first: object) => {
    const { sent } = await compose(t, "up -d", { files: { ...files, ...first }, specs: [] });
    return compose(t, "up -d", { files, specs: sent[0]?.Services ?? [] });
  };
  const { error, sent } = await withoutDist({ dist: { "index.html": "a" } });
  t.match(error?.message, /dist does not exist here, so web would lose/);
  t.strictSame(sent, []);
  t.equal((await withoutDist({})).error, null);
  t.equal((await withoutDist({ dist: {} })).error, null);
});

t.test("a database starts before a service that depends on it through a job", async t => {
  const specs = [
    stopped(projectSpec("app", { after: "seed:completed" })),
    stopped(projectSpec("db")),
    projectSpec("seed", { isJob: true, after: "db" }),
  ];
  for (const verb of ["start", "restart"])
    t.equal((await compose(t, `-p shop ${verb}`, { specs })).changed, "db app", verb);
});

t.test("up names the jobs that it does not run again", async t => {
  const said = async (line: string, ...names: string[]): Promise<string> => {
    const steps = names.map(name => ({ name }));
    return (await compose(t, line, { answers: { [DEPLOY]: { ...NO_CHANGES, steps } } })).out;
  };
  t.match(await said("up -d", "shop_web"), /not run again.* compose restart seed\n/);
  t.notMatch(await said("up -d", "shop_seed"), /not run again/);
  t.notMatch(await said("up -d --force-recreate"), /not run again/);
});

t.test("scale gives each replica its own anonymous volumes", async t => {
  const inSlot = (slot: string): string => anonymousVolume("shop", "web", "/data", slot);
  const { specs } = await compose(t, "scale web=2", {
    specs: [projectSpec("web", { volume: inSlot("1") })],
  });
  t.equal(readService(specs[0]).mounts[0]?.Source, inSlot("{{.Task.Slot}}"));
});

t.test("run deploys a dependency only if its containers change", async t => {
  const deployed = async (after: ServiceSpec): Promise<string> => {
    const steps = [{ name: "shop_db", before: projectSpec("db"), after }];
    const { sent } = await compose(t, "run -d web", {
      answers: { [DEPLOY]: { ...NO_CHANGES, steps } },
    });
    return sent.flatMap(({ Services = [] }) => Services.map(({ Name }) => Name)).join();
  };
  t.match(await deployed(projectSpec("db", { image: "app:2" })), /^shop_db,shop_web-run-\w+$/);
  t.match(await deployed(projectSpec("db", { labels: { a: "b" } })), /^shop_web-run-\w+$/);
});

const NEVER = {
  "compose.yaml": "name: shop\nservices: { db: { image: app, pull_policy: never } }",
};
const WITH_VOLUME = { [RESOLVE]: { Found: { ...FOUND, Volumes: ["/data"] } } };

t.test("pull_policy: never keeps the volumes of the image", async t => {
  const { seen, sent } = await compose(t, "up -d", {
    files: NEVER,
    specs: [],
    answers: WITH_VOLUME,
  });
  t.match(seen.find(({ url }) => url.endsWith("/resolve"))?.body, { SkipsRegistry: true });
  t.equal(readService(sent[0]?.Services?.[0]).mounts[0]?.Target, "/data");
});

t.test("a container of 0.6 is replaced only after a copy of its anonymous volumes", async t => {
  const specs = [projectSpec("db", { image: "app", labels: { "com.docker.stack.image": "app" } })];
  const task = {
    ID: "t",
    ServiceID: "shop_db",
    DesiredState: "running",
    Status: { State: "running", ContainerStatus: { ContainerID: "c" } },
  };
  const answers = {
    ...WITH_VOLUME,
    "GET /tasks": [task],
    "GET /containers/c/json": {
      Mounts: [{ Name: "a".repeat(64), Source: "/old", Destination: "/data" }],
    },
  };
  const refused = await compose(t, "up -d", { files: NEVER, specs, answers });
  t.match(refused.error?.message, /db has \/data in the anonymous volume/);
  t.strictSame([refused.changed, refused.sent], ["", []]);
  const steps: string[] = [];
  let id = "";
  const directories = [{ volume: "new", host: "m1", path: "/old", service: "shop_db" }];
  const copying = {
    ...answers,
    [DEPLOY]: { ...NO_CHANGES, directories, volumes: { new: "" } },
    "GET /tasks": () => (steps.includes("stop") ? [] : [task]),
    "POST /swarmd/v1/stacks/shop/stop": () => steps.push("stop") && NO_DOWN,
    "GET /swarmd/v1/moves": () => [{ id, phase: "done" }],
    "POST /swarmd/v1/volumes/m1/new/directory": ({
      body,
    }: {
      body: { Id: string; IsLast: boolean };
    }) => {
      id = body.Id;
      steps.push(body.IsLast ? "last copy" : "copy");
      return { state: "done" };
    },
  };
  const { sent } = await compose(t, "up -d", { files: NEVER, specs, answers: copying });
  t.strictSame(steps, ["copy", "stop", "last copy"]);
  t.equal(readService(sent[0]?.Services?.[0]).image, "app", "it keeps the image of its host");
});

t.test("a tool on a database's image is not a server beside that database", async t => {
  const path = "/var/lib/postgresql/data";
  const service = (image: string): object => ({ image, volumes: [`db:${path}`] });
  const answers = {
    [RESOLVE]: ({ body }: { body: { Image: string } }) => ({
      Found: { ...FOUND, Volumes: [path], IsTool: body.Image === "tool" },
    }),
  };
  const servers = async (services: object) => {
    const files = {
      "compose.yaml": JSON.stringify({ name: "shop", services, volumes: { db: {} } }),
    };
    const { sent } = await compose(t, "up -d", { files, answers, specs: [] });
    return sent[0]?.Services?.map(spec => databaseDirectories(spec)[0]?.isCertain);
  };
  t.strictSame(await servers({ a: service("db"), b: service("tool") }), [true, false]);
  t.strictSame(await servers({ a: service("db"), b: service("other") }), [true, true]);
  t.strictSame(await servers({ b: service("tool") }), [true], "its script may start the server");
});

t.test("run takes the pulled image, and the values of .env", async t => {
  const image = `app@sha256:${"0".repeat(64)}`;
  const labels = { "com.docker.stack.image": "app", "swarmd.compose.pulled": FOUND.Image };
  const scene = { specs: [projectSpec("db", { image, labels })], files: { ".env": "WORD=dot" } };
  const job = readService((await compose(t, "run -d -e WORD db", scene)).sent[0]?.Services?.[0]);
  t.strictSame([job.image, job.env], [FOUND.Image, ["WORD=dot"]]);
});

t.test("each up warns of a shared container_name", async t => {
  const text = FILE.replaceAll("image: app", "$&, container_name: one");
  const { err } = await compose(t, "up -d", { files: { "compose.yaml": text } });
  t.match(err, /db and web have the same container_name/s);
});
