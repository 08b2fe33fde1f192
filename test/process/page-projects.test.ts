import type { WebSocketRoute } from "playwright-core";
import t from "tap";
import { newBackup } from "../../src/features/backups/core/bucket-view.ts";
import { NO_SPEC } from "../../src/model/api/service-spec.ts";
import { BUCKET_ID } from "../../src/model/state/bucket-rows.ts";
import { releasesOf } from "../../src/model/state/releases.ts";
import { SELF_ID } from "../support/control-rig.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { exactly } from "../support/exactly.ts";
import { ask } from "../support/fake-engine.ts";
import { browserBlocker, PageBrowser } from "../support/page-browser.ts";
import { EDGE, MARKUP, type PageCluster } from "../support/page-cluster.ts";
import { projectSpec } from "../support/project-cluster.ts";
import { aStatus, aTask } from "../support/rows.ts";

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
});

const BUCKET = {
  id: BUCKET_ID,
  address: "/mnt/b",
  credentials: {},
  password: "p",
  isPaused: false,
};

/** Deploys the project `shop`, whose `db` runs on the host with its volume. Returns the service's id. */
async function deployShop({ socketPath, rig: { store } }: PageCluster, nodeId: string) {
  store.put({ op: "create", table: "edge", row: EDGE });
  const labels = { "swarmd.host": "shop.test:80" };
  const json = { Services: [projectSpec("db", { volume: "shop_db", labels })] };
  const { status, body } = await ask(socketPath, "POST", "/swarmd/v1/stacks/shop/deploy", { json });
  if (status !== 200) throw new Error(JSON.stringify(body));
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

function backUp({ rig: { store } }: PageCluster): void {
  const atMs = Date.now();
  const last = { atMs, bytes: 1, pauseMs: 0, generation: atMs };
  store.put(
    { op: "create", table: "bucket", row: BUCKET },
    { op: "create", table: "backups", row: { ...newBackup("shop_db", atMs), last } },
  );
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
  const later = (text: string, state: "visible" | "hidden" = "visible") =>
    eventually(
      async () => {
        await page.clock.fastForward(5_000);
        return (await main.getByText(text).count()) > 0 === (state === "visible");
      },
      { what: `${text} is ${state}` },
    );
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
  const drain = (await browser.plan("Drain")).join("\n");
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
  await later("its host is down or gone");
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
  await later("its host is down or gone", "hidden");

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
});
