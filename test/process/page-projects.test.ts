import type { Route, WebSocketRoute } from "playwright-core";
import t, { type Test } from "tap";
import type { ApiService } from "../../cli/types.ts";
import { SwarmError } from "../../src/base/errors.ts";
import { MS_PER_HOUR } from "../../src/base/units.ts";
import { servicesOfStack } from "../../src/control/core/lookup.ts";
import { newBackup } from "../../src/features/backups/core/bucket-view.ts";
import { NO_SPEC, type ServiceSpec } from "../../src/model/api/service-spec.ts";
import { anonymousVolume } from "../../src/model/service/anonymous-volumes.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { nextScheduleState } from "../../src/model/service/schedule-state.ts";
import { BUCKET_ID } from "../../src/model/state/bucket-rows.ts";
import { type Change, patchOf } from "../../src/model/state/change.ts";
import { releasesOf } from "../../src/model/state/releases.ts";
import { SELF_ID } from "../support/control-rig.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { exactly } from "../support/exactly.ts";
import { ask } from "../support/fake-engine.ts";
import { browserBlocker, PageBrowser } from "../support/page-browser.ts";
import { EDGE, MARKUP, type PageCluster } from "../support/page-cluster.ts";
import { OLDER_LINES } from "../support/page-nodes.ts";
import { projectSpec } from "../support/project-cluster.ts";
import { aFork, aStatus, aTask } from "../support/rows.ts";

/** Tests in a real browser what `swarmd ui` does with a compose project, also during outages. */

t.setTimeout(NO_TIMEOUT);

t.test("a compose project has only actions that work", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({ hosts: 3, tasks: 12, mayWrite: true });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  const { store } = cluster.rig;
  const ofProject = { "com.docker.stack.namespace": "shop", "swarmd.compose": "true" };
  const open = async (name: string, Image: string, labels = {}): Promise<void> => {
    const { id = "", spec: before } = store.view.serviceByName(name) ?? {};
    const Labels = { ...ofProject, ...labels };
    const spec = {
      ...before,
      Name: `shop_${name}`,
      Labels,
      TaskTemplate: { ContainerSpec: { Image } },
    };
    const previousSpec = { ...spec, TaskTemplate: { ContainerSpec: { Image: "crashes:1" } } };
    store.put({ op: "patch", table: "services", id, fields: { spec, previousSpec } });
    await browser.go(`#/services/${id}`);
    await page.getByRole("heading", { name: spec.Name }).waitFor();
    await page.getByRole("button", { name: "Restart…" }).waitFor();
  };
  const actions = (): Promise<string[]> => page.locator("main > .tools button").allTextContents();
  await open("web", "shop_web:swarmd-build");
  t.strictSame(
    await actions(),
    ["Scale…", "Stop…", "Restart…"],
    "a build has no other version to choose",
  );
  await open("api", "exporter:1", { "swarmd.with": "web" });
  t.strictSame(
    await actions(),
    ["New image…", "Stop…", "Restart…"],
    "a companion has no replicas of its own",
  );

  await browser.go("#/stacks/shop");
  await page.getByText("swarmd compose up").waitFor();
  t.strictSame(await actions(), ["Stop…", "Start…", "Restart…", "Down…"]);

  const row = aFork({ id: "shop", of: "live", dataAtMs: Date.now() - 2.1 * MS_PER_HOUR });
  store.put({ op: "create", table: "forks", row });
  await page.reload();
  await page.getByRole("heading", { name: /shop sealed fork of live, 2 h.* old/ }).waitFor();
  await browser.go("#/");
  await page.getByRole("cell", { name: /shop fork of live, 2 h.* old/ }).waitFor();
});

const BUCKET = {
  id: BUCKET_ID,
  address: "/mnt/b",
  credentials: {},
  password: "p",
  isPaused: false,
};

/** Makes a release of the project `shop`, with `db` and these services. */
async function deploy({ socketPath }: PageCluster, others: readonly ServiceSpec[]): Promise<void> {
  const labels = { "swarmd.host": "shop.test:80" };
  const json = { Services: [projectSpec("db", { volume: "shop_db", labels }), ...others] };
  const { status, body } = await ask(socketPath, "POST", "/swarmd/v1/stacks/shop/deploy", { json });
  if (status !== 200) throw new Error(JSON.stringify(body));
}

/** The number that Docker's clients see. */
async function replicasOf({ socketPath }: PageCluster, id: string): Promise<number | undefined> {
  const { body } = await ask(socketPath, "GET", `/services/${id}`);
  return (body as ApiService).Spec.Mode?.Replicated?.Replicas;
}

/** Deploys the project `shop`, whose `db` runs on the host with its volume. Returns the service's id. */
async function deployShop(
  cluster: PageCluster,
  nodeId: string,
  others: readonly ServiceSpec[] = [],
): Promise<string> {
  const { store } = cluster.rig;
  store.put({ op: "create", table: "edge", row: EDGE });
  await deploy(cluster, others);
  const serviceId = store.view.serviceByName("shop_db")?.id ?? "";
  const owner = { nodeId, serviceName: "shop_db", slot: 1 };
  const task = aTask({
    id: "db1",
    serviceId,
    ...owner,
    status: aStatus("running", { containerId: "c1" }),
  });
  const volume = { id: `${nodeId}/shop_db`, name: "shop_db", ...owner, releasedTask: null };
  const [{ id = "" } = {}] = releasesOf(store.view, "shop");
  store.put(
    { op: "patch", table: "services", id: serviceId, fields: { allocated: true } },
    { op: "create", table: "tasks", row: { ...task, runningSinceMs: 1 } },
    { op: "create", table: "volumes", row: { ...volume, kind: "kept" } },
    { op: "patch", table: "releases", id, fields: { state: "deployed" } },
  );
  return serviceId;
}

/** Removes the project's tasks and services, as the planners would after a `down`. */
function finishDown({ rig: { store } }: PageCluster): void {
  for (const { id } of servicesOfStack(store.view, "shop")) {
    const tasks = store.view
      .tasksOfService(id)
      .map((task): Change => ({ op: "delete", table: "tasks", id: task.id }));
    store.put(...tasks, { op: "delete", table: "services", id });
  }
}

function backUp({ rig: { store } }: PageCluster): void {
  const atMs = Date.now();
  const last = { atMs, bytes: 1, pauseMs: 0, generation: atMs };
  store.put(
    { op: "create", table: "bucket", row: BUCKET },
    { op: "create", table: "backups", row: { ...newBackup("shop_db", atMs), last } },
  );
}

/** Checks the banner about a silent manager, and its end. The test must have taken the page's clock. */
async function checkSilence(t: Test, { page }: PageBrowser): Promise<void> {
  // The manager takes new requests, and answers none.
  let isSilent = false;
  await page.route("**/api/**", route => (isSilent ? undefined : route.continue()));
  const waiting: WebSocketRoute[] = [];
  await page.routeWebSocket(/\/watch\?/, socket => {
    if (isSilent) waiting.push(socket);
    else socket.connectToServer();
  });
  await page.reload();
  await page.getByText("Hosts ready").waitFor();
  isSilent = true;
  await page.clock.fastForward(29_000);
  await page.getByRole("alert").getByText("The manager does not answer.").waitFor();
  t.equal(await page.getByText("Hosts ready").count(), 0, "the header has no old figures");
  await eventually(() => waiting.length > 0, { what: "another connection" });
  isSilent = false;
  waiting[0]?.connectToServer();
  await page.getByText("Hosts ready").waitFor();
  t.equal(await page.getByRole("alert").count(), 0);
}

t.test("a limited key stops a project, and takes it down", { skip: browserBlocker() }, async t => {
  const right = { role: "deploy", project: "shop" } as const;
  const browser = await PageBrowser.open({ hosts: 3, tasks: 6, mayWrite: true, right });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  const { store } = cluster.rig;
  const main = page.getByRole("main");
  const other = { ...projectSpec("db"), Name: "blog_db" };
  const Labels = { ...other.Labels, "com.docker.stack.namespace": "blog" };
  const json = { Services: [{ ...other, Labels }] };
  await ask(cluster.socketPath, "POST", "/swarmd/v1/stacks/blog/deploy", { json });
  t.ok(store.view.serviceByName("blog_db"));
  const id = await deployShop(cluster, SELF_ID);
  await main.getByRole("row", { name: /^shop 1, deployed.*there is no copy of shop_db/ }).waitFor();
  t.notMatch(await page.locator("body").innerText(), /blog|\bweb\b|free/i, "others are hidden");

  await browser.go(`#/services/${id}`);
  await page.getByLabel("Search the log").fill("first error");
  const lines = (OLDER_LINES + 61).toLocaleString("en");
  await main.getByText(`2 results in ${lines} lines.`, { exact: true }).waitFor();
  t.match(
    await page.locator(".lines").innerText(),
    /an error before the first one\n.*the <i>first<\/i> error$/,
    "the search reaches a removed task, and the start of the log",
  );
  await page.getByRole("button", { name: "Scale…" }).click();
  await page.getByLabel("Replicas").fill("0");
  await page.keyboard.press("Enter");
  t.match((await browser.planned()).join("\n"), /files outside volumes/);
  await page.getByRole("button", { name: "Cancel" }).click();
  t.strictSame(await browser.plan("Stop"), ["Stopping db"]);
  await browser.confirm();
  store.put({ op: "patch", table: "tasks", id: "db1", fields: { desiredState: "shutdown" } });
  cluster.setTask("db1", "shutdown");
  await main.getByText("stopped", { exact: true }).waitFor();
  t.strictSame(await browser.plan("Start"), ["Starting db"]);
  await browser.confirm();
  await main.getByText("0 of 1").waitFor();

  await page.getByRole("link", { name: "Roll back to a release of shop" }).click();
  t.match((await browser.plan("Down")).join("\n"), /Removing service/);
  await browser.confirm();
  // No planner runs here, and no node makes backups.
  store.put({ op: "delete", table: "tasks", id: "db1" }, { op: "delete", table: "services", id });
  backUp(cluster);
  await main.getByText("The project is down.").waitFor();
  await browser.go("#/");
  await main.getByRole("link", { name: "shop", exact: true }).click();
  for (const name of [
    /^2 compose down .* bob /,
    /left \(latest data\)/,
    /^shop_db not in use .* ago/,
  ])
    await main.getByRole("row", { name }).waitFor();
  t.match(await browser.plan("Bring it back"), exactly([/^Returning to release 1/, /^db/]));
  await browser.confirm();
  await main.getByRole("link", { name: "db", exact: true }).waitFor();

  for (const name of ["Services", "Sites", "Networks", "Storage", "Events", "Managers"]) {
    await page.getByRole("navigation", { name: "Pages" }).getByRole("link", { name }).click();
    await main.getByRole("heading", { name, level: 1 }).waitFor();
  }
  t.strictSame(browser.complaints, []);
  await browser.go(`#/hosts/${SELF_ID}`);
  t.match(await browser.plan("Drain"), exactly([/admin/]));

  await page.clock.install();
  await checkSilence(t, browser);
});

t.test("the pages follow an outage, and notice silence", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({ hosts: 4, tasks: 6, mayWrite: true });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  const { store } = cluster.rig;
  const main = page.getByRole("main");
  const nodeId = store.view.nodesByHostname("w1")[0]?.id ?? "";
  const id = await deployShop(cluster, nodeId);
  const setHost = (state: "ready" | "down"): void => {
    const status = { state, message: state === "down" ? MARKUP : "", addr: "" };
    store.put({ op: "patch", table: "nodes", id: nodeId, fields: { status } });
  };
  await browser.takeClock();

  const web = store.view.serviceByName("web");
  const Mounts = [{ Type: "volume", Source: "pages", Target: "/pages" }] as const;
  const spec = {
    ...NO_SPEC,
    ...web?.spec,
    TaskTemplate: { ContainerSpec: { Image: "a", Mounts } },
  };
  const pages = { name: "pages", nodeId, serviceName: "web", slot: 4, releasedTask: null };
  store.put(
    { op: "patch", table: "services", id: web?.id ?? "", fields: { spec, allocated: true } },
    { op: "create", table: "volumes", row: { id: `${nodeId}/pages`, ...pages, kind: "plain" } },
  );
  await browser.go(`#/hosts/${nodeId}`);
  await page.route("**/prepare-drain", route => route.fulfill({ json: { lack: "w2 lacks a" } }));
  const drain = (await browser.plan("Drain")).join("\n");
  t.match(drain, /^Tasks would wait for an image: w2 lacks a$/m);
  t.match(drain, /^Stopping: shop_db; web$/m);
  t.match(
    drain,
    /^volume pages stays behind on w1, and web will start elsewhere without its data/m,
  );
  await page.getByRole("button", { name: "Cancel" }).click();
  await page.getByRole("button", { name: "Move the data and drain…" }).waitFor();

  await browser.go("#/storage");
  await main.getByText("No bucket is set").waitFor();
  backUp(cluster);
  setHost("down");
  await browser.until(main.getByText("its host is down or gone"));
  await main.getByRole("row", { name: /^pages none never/ }).waitFor();

  await browser.go("#/");
  const problems = page.locator(".problems li");
  await problems.first().waitFor();
  t.match(await problems.nth(0).innerText(), /^shop\.test is down .*Next: swarmd ps shop_db$/);
  t.match(await problems.nth(1).innerText(), `Host w1 is down ${MARKUP}`);
  t.equal(await page.locator("img").count(), 0);
  await browser.go(`#/hosts/${nodeId}`);
  await main.getByRole("row", { name: /^db\.1 unknown/ }).waitFor();
  await main.getByRole("row", { name: /^shop_db w1/ }).waitFor();
  await browser.go(`#/services/${id}`);
  await main.getByText("The lines of these hosts are missing until they answer: w1").waitFor();

  await browser.go("#/storage");
  await main.getByText("its host is down or gone").waitFor();
  setHost("ready");
  await browser.until(main.getByText("its host is down or gone"), "hidden");

  await checkSilence(t, browser);
});

t.test("the buttons change a project and its host", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({ hosts: 4, tasks: 0, mayWrite: true });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  const { store } = cluster.rig;
  const main = page.getByRole("main");
  const nodeId = store.view.nodesByHostname("w1")[0]?.id ?? "";
  const spool = (slot: string): string => anonymousVolume("shop", "queue", "/data", slot);
  const queue = (image: string): ServiceSpec => projectSpec("queue", { image, volume: spool("1") });
  const dbId = await deployShop(cluster, nodeId, [queue("queue:1")]);
  const queueId = store.view.serviceByName("shop_queue")?.id ?? "";
  const both = () => [dbId, queueId].flatMap(id => store.view.table("services").get(id) ?? []);
  const replicas = () => Promise.all([dbId, queueId].map(id => replicasOf(cluster, id)));
  await browser.takeClock();

  await t.test("a failed release leads to its task, and names the one that runs", async t => {
    const spec = store.view.serviceByName("shop_queue")?.spec ?? NO_SPEC;
    await deploy(cluster, [queue("queue:bad")]);
    const status = aStatus("failed", { err: "task: non-zero exit (3)" });
    const owner = { serviceId: queueId, serviceName: "shop_queue", nodeId, slot: 1 };
    const row = aTask({ id: "crashed", ...owner, status, desiredState: "shutdown" });
    const failure = { service: "shop_queue", reason: "it exits", jobs: [] };
    const fields = { state: "rolled back", returnsTo: 1, failure } as const;
    // No planner runs here.
    store.put(
      { op: "create", table: "tasks", row },
      { op: "patch", table: "services", id: queueId, fields: { spec, updateStatus: null } },
      { op: "patch", table: "releases", id: releasesOf(store.view, "shop")[1]?.id ?? "", fields },
    );
    await browser.until(main.getByRole("row", { name: /^shop 2, rolled back: release 1 runs/ }));
    await main.getByRole("link", { name: "shop", exact: true }).click();
    await main.getByRole("row", { name: /^1 .* current$/ }).waitFor();
    const failed = main.getByRole("row", { name: /^2 .* rolled back: it exits/ });
    await failed.getByRole("link", { name: "The task and its log" }).click();
    await main.getByText(status.err).first().waitFor();
    await main.locator(".lines > div").first().waitFor();
    t.match(page.url(), /#\/tasks\/crashed$/);
  });

  await t.test("Scale gives each replica its own anonymous volume", async t => {
    await browser.go(`#/services/${queueId}`);
    await page.getByRole("button", { name: "Scale…" }).click();
    await page.getByLabel("Replicas").fill("2");
    await page.keyboard.press("Enter");
    await browser.planned();
    t.strictSame(await replicas(), [1, 1], "the plan changes nothing");
    await browser.confirm();
    t.strictSame(await replicas(), [1, 2]);
    const { mounts } = readService(store.view.serviceByName("shop_queue")?.spec);
    t.strictSame(
      mounts.map(({ Source }) => Source),
      [spool("{{.Task.Slot}}")],
    );
    await browser.go("#/stacks/shop");
    await main.getByRole("row", { name: /^1 .* current, with changes/ }).waitFor();
    t.match(await main.getByText("Changed outside since").innerText(), /queue/);
  });

  await t.test("Stop, Start and Restart keep the containers", async t => {
    const templates = () => both().map(({ spec }) => spec.TaskTemplate);
    const before = templates();
    const press = async (label: string, verb: string): Promise<void> => {
      t.strictSame((await browser.plan(label)).toSorted(), [`${verb} db`, `${verb} queue`]);
      await browser.confirm();
      t.strictSame(templates(), before, "another template would replace the containers");
    };
    await press("Stop", "Stopping");
    t.strictSame(await replicas(), [0, 0]);
    await main.getByRole("row", { name: /^queue stopped/ }).waitFor();
    await press("Start", "Starting");
    t.strictSame(await replicas(), [1, 2], "the numbers from before the stop");
    const restarts = () => both().map(one => one.restartedInVersion === one.specVersion);
    t.strictSame(restarts(), [false, false]);
    await press("Restart", "Restarting");
    t.strictSame(restarts(), [true, true]);
  });

  await t.test("a drain moves the data first, and Activate names what starts", async t => {
    const availability = () => store.view.table("nodes").get(nodeId)?.spec.Availability;
    const moves = () => [...store.view.table("moves").all()];
    cluster.nodes.volumes.set(nodeId, ["shop_db"]);
    await browser.go(`#/hosts/${nodeId}`);
    const plan = (await browser.plan("Move the data and drain")).join("\n");
    const [, to = ""] = /^Moving shop_db to (m\d), with a restart of shop_db$/m.exec(plan) ?? [];
    t.notMatch(plan, /stays behind|no other host/);
    t.strictSame(moves(), [], "the plan changes nothing");
    await browser.confirm();
    const toId = store.view.nodesByHostname(to)[0]?.id;
    t.strictSame(
      moves().map(move => [move.names, move.fromId, move.toId, move.drains]),
      [[["shop_db"], nodeId, toId, true]],
      plan,
    );
    t.equal(availability(), "active", "the drain waits for the data");
    await browser.until(main.getByText(`shop_db from w1 to ${to}: copying`));

    // Without the move, the database waits for its host.
    store.put({ op: "delete", table: "moves", id: moves()[0]?.id ?? "" });
    await browser.plan("Drain");
    await browser.confirm();
    t.equal(availability(), "drain");
    const owner = { serviceId: dbId, serviceName: "shop_db", slot: 1 };
    const specVersion = store.view.serviceByName("shop_db")?.specVersion ?? 0;
    const row = aTask({ id: "db2", ...owner, specVersion, status: aStatus("pending") });
    store.put({ op: "delete", table: "tasks", id: "db1" }, { op: "create", table: "tasks", row });
    t.match(await browser.plan("Activate"), exactly([/^1 task would start/, "Starting: shop_db"]));
    t.equal(availability(), "drain", "the plan changes nothing");
    await browser.confirm();
    t.equal(availability(), "active");
  });

  await t.test("Down says that its backup has failed", async t => {
    backUp(cluster);
    await browser.go("#/stacks/shop");
    t.equal((await browser.plan("Down"))[0], "Backing up shop");
    await page.getByRole("button", { name: "Take shop down" }).click();
    const backups = () =>
      [...store.view.table("backups").all()].filter(row => row.isProjectRequested);
    await eventually(() => backups().length > 0, { what: "the request for a backup" });
    t.strictSame(await replicas(), [1, 2], "the services wait for it");
    const failure = { atMs: Date.now(), message: "no space left", count: 1 };
    const fields = { isProjectRequested: false, failure };
    store.put(...backups().map(row => patchOf("backups", row, fields)));
    await main.getByText("The change is made.").waitFor();
    t.equal(releasesOf(store.view, "shop").at(-1)?.origin, "compose down");
    finishDown(cluster);
    await browser.until(main.getByText("The project is down."));
    t.match(
      await page.locator(".change .bad").allInnerTexts(),
      exactly([/^shop goes down without a backup of this moment: shop_db: no space left/]),
      "the warning outlasts the services",
    );
  });
  t.strictSame(browser.complaints, []);
});

t.test("failed requests close no plan and no form", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({ hosts: 3, tasks: 6, mayWrite: true });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  const { store } = cluster.rig;
  const main = page.getByRole("main");
  const pane = page.locator(".change");
  const id = await deployShop(cluster, SELF_ID);
  await browser.takeClock();

  /** Refuses all reads until the page has noticed it for `path`, and then lets it recover. */
  const interruptReads = async (t: Test, path: string): Promise<void> => {
    const refusalOf = (pathname: string): string => `no leader for ${pathname}.`;
    const refuse = (route: Route): Promise<void> => {
      if (route.request().method() !== "GET") return route.fallback();
      const message = refusalOf(new URL(route.request().url()).pathname);
      return route.fulfill({ status: 503, json: { message } });
    };
    await page.route("**/api/**", refuse);
    const notice = main.getByText(refusalOf(`/api${path}`));
    try {
      await browser.until(notice);
      t.match(await notice.innerText(), "What you see may be out of date.");
    } finally {
      await page.unroute("**/api/**", refuse);
    }
    await browser.until(notice, "hidden");
  };
  /** Confirms the open plan. Its write waits through a failed read of `path`, and then fails too. */
  const failChange = async (t: Test, path: string): Promise<void> => {
    const before = store.digest();
    const loss = Promise.withResolvers<void>();
    let isWriting = false;
    store.submit = async () => {
      isWriting = true;
      await loss.promise;
      throw new SwarmError("internal", "the write is lost");
    };
    try {
      await pane.locator("button.main").click();
      await eventually(() => isWriting, { what: "the write" });
      await interruptReads(t, path);
    } finally {
      // A write that waits for ever would block the following tests, and the teardown.
      loss.resolve();
      Reflect.deleteProperty(store, "submit");
    }
    t.equal(store.digest(), before, "nothing has changed");
    if (!t.equal(await pane.count(), 1, "a closed pane would mean success")) return;
    t.match(await pane.locator("p.bad").innerText(), "the write is lost");
    await pane.getByRole("button", { name: "Cancel" }).click();
  };

  await t.test("of a service", async t => {
    await browser.go(`#/services/${id}`);
    await browser.plan("Stop");
    await failChange(t, `/services/${id}`);
    await page.getByLabel("Search the log").fill("slow");
    await page.getByRole("button", { name: "Scale…" }).click();
    await page.getByLabel("Replicas").fill("7");
    await interruptReads(t, `/services/${id}`);
    const inputs = await main.locator("input").all();
    t.strictSame(await Promise.all(inputs.map(input => input.inputValue())), ["7", "slow"]);
  });

  await t.test("of a task", async t => {
    await main.locator('a[href="#/tasks/db1"]').first().click();
    await main.getByRole("heading", { name: "Life" }).waitFor();
    await page.getByLabel("Search the log").fill("slow");
    await interruptReads(t, "/tasks/db1");
    t.equal(await page.getByLabel("Search the log").inputValue(), "slow");
  });

  await t.test("of a schedule", async t => {
    const web = store.view.serviceByName("web");
    const spec = { ...NO_SPEC, ...web?.spec, Labels: { "swarmd.cron": "0 3 * * *" } };
    const schedule = nextScheduleState(store.view, null, { spec }, Date.now());
    store.put({ op: "patch", table: "services", id: web?.id ?? "", fields: { spec, schedule } });
    await browser.go(`#/services/${web?.id}`);
    await browser.plan("Suspend the schedule");
    await failChange(t, "/swarmd/v1/cron");
  });

  await t.test("of a release", async t => {
    await deploy(cluster, [projectSpec("queue")]);
    await browser.go("#/stacks/shop");
    await main.getByRole("region", { name: "Releases" }).waitFor();
    await browser.plan("Roll back");
    await failChange(t, "/swarmd/v1/stacks/shop/releases");
  });

  await t.test("of a project that is down", async t => {
    await browser.plan("Down");
    await browser.confirm();
    finishDown(cluster);
    await browser.plan("Bring it back");
    await failChange(t, "/swarmd/v1/stacks");
  });
});
