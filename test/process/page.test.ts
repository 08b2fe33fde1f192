import { spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import type { WebSocketRoute } from "playwright-core";
import t from "tap";
import { MS_PER_DAY } from "../../src/base/units.ts";
import { newBackup } from "../../src/features/backups/core/bucket-view.ts";
import { NO_SPEC } from "../../src/model/api/service-spec.ts";
import { nextScheduleState } from "../../src/model/service/schedule-state.ts";
import { BUCKET_ID, CLUSTER_BACKUP } from "../../src/model/state/bucket-rows.ts";
import { SELF_ID } from "../support/control-rig.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { ask } from "../support/fake-engine.ts";
import { browserBlocker, PageBrowser } from "../support/page-browser.ts";
import { CONTAINER_ID, EDGE, MARKUP, PageCluster } from "../support/page-cluster.ts";
import { PAGE_HOURS_AGO } from "../support/page-history.ts";
import { OLDER_LINES } from "../support/page-nodes.ts";

/** Tests the page of `swarmd ui` in a real browser. */

const PROGRAM = resolve(import.meta.dirname, "../../dist/swarmd.js");
const MAX_CHANGE_BYTES = 2_048;
/** A script that measures how much of the first chart's row of incidents is red. */
const RED_SHARE = `{
  const canvas = document.querySelector(".chart canvas");
  const { data } = canvas.getContext("2d").getImageData(0, 10, canvas.width, 1);
  data.filter((value, i) => i % 4 === 0 && value > 200).length / canvas.width;
}`;
t.setTimeout(NO_TIMEOUT);

t.test("the command serves the page until Ctrl-C", async t => {
  const cluster = await PageCluster.start({ hosts: 3, tasks: 6 });
  t.teardown(() => cluster.close());
  const args = ["-H", `unix://${cluster.socketPath}`, "ui", "--port", "0"];
  const program = spawn(process.execPath, [PROGRAM, ...args], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  const ended = once(program, "exit");
  const [line] = await once(createInterface(program.stdout), "line");
  const [, address = "", token = ""] = /^(http:\/\/127\.0\.0\.1:\d+\/)#(\S{43})$/.exec(line) ?? [];
  t.match(await (await fetch(address)).text(), /<script type="module" src="\/main.js">/);
  const headers = { Authorization: `Bearer ${token}` };
  const service = await fetch(`${address}api/services/web`, { headers });
  t.match(await service.json(), { Spec: { Name: "web" } });
  program.kill("SIGINT");
  t.strictSame(await ended, [0, null]);
});

t.test("the page shows 5,000 tasks on 200 hosts", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({ hosts: 200, tasks: 5_000 });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  t.equal(await page.locator(".host").count(), 200);
  t.equal(await page.locator(".task.running").count(), 5_000);
  t.match(await page.locator("header").textContent(), /Tasks running5,000 of 5,000/);

  const received: number[] = [];
  page.on("websocket", socket =>
    socket.on("framereceived", ({ payload }) => received.push(payload.length)),
  );
  // The page is opened again, so that its connection can be observed.
  await page.reload();
  await page.waitForSelector(".map");
  t.match(page.url(), /#\/$/, "the page removes the token from its address and works without it");
  received.length = 0;
  const [task] = cluster.rig.store.view.table("tasks").all();
  cluster.setTask(task?.id ?? "", "failed");
  await page.waitForSelector(".task.failed");
  const bytes = received.reduce((sum, size) => sum + size, 0);
  t.ok(bytes > 0 && bytes < MAX_CHANGE_BYTES, `a change is sent to the page in ${bytes} bytes`);

  await page.fill("header input", "w19");
  t.equal(await page.locator(".host").count(), 9, "the search for w19 shows w19 and w190 to w197");
  t.strictSame(browser.complaints, []);
  const away = browser.urls.filter(url => !/^(http|ws):\/\/127\.0\.0\.1:/.test(url));
  t.strictSame(away, [], "the page asks no other machine");
});

t.test("texts of users stay text, and a task has a shell", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({
    hosts: 5,
    tasks: 30,
    hasTrouble: true,
    mayWrite: true,
  });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  const node = [...cluster.rig.store.view.table("nodes").all()].find(({ id }) => id.endsWith("2"));
  const spec = { Role: "manager", Availability: "active", Name: MARKUP } as const;
  cluster.rig.store.put({ op: "patch", table: "nodes", id: node?.id ?? "", fields: { spec } });
  await page.getByText(MARKUP).first().waitFor();
  await page.getByText(/^auth has \d+ of \d+ tasks$/).click();
  await page.getByRole("heading", { name: "auth" }).waitFor();
  await page.getByText("<b>slow</b>: 1204 ms").first().waitFor();
  const search = async (words: string, result: string): Promise<void> => {
    await page.getByLabel("Search the log").fill(words);
    const lines = (OLDER_LINES + 61).toLocaleString("en");
    await page
      .locator(".logs [role=status]")
      .getByText(`${result} in ${lines} lines.`, { exact: true })
      .waitFor();
  };
  await search("first error", "2 results");
  t.match(
    await page.locator(".lines").innerText(),
    /an error before the first one\n.*the <i>first<\/i> error$/,
  );
  t.equal(await page.locator("img, main .lines i").count(), 0);
  await search("cart", "The last 5,000 results");
  await page.locator(".logs summary").click();

  await page.locator("tr", { hasText: "m1" }).locator("td a.task.running").first().click();
  await page.getByRole("button", { name: "Open a shell in the container" }).click();
  await page.locator(".terminal textarea").pressSequentially("hello");
  await page.getByText(/hello/).first().waitFor();
  t.ok(cluster.engine.requests.includes(`POST /containers/${CONTAINER_ID}/exec`));
  t.strictSame(browser.complaints, []);
});

t.test("a change needs a confirmation of its plan", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({ hosts: 3, tasks: 6, mayWrite: true });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  const replicas = (): number | undefined => {
    const [service] = cluster.rig.store.view.table("services").all();
    return service?.spec.Mode?.Replicated?.Replicas;
  };
  await page.getByRole("link", { name: /^web/ }).first().click();
  const field = page.getByLabel("Replicas");
  const openForm = async (): Promise<void> => {
    await page.getByRole("button", { name: "Scale…" }).click();
    await field.and(page.locator(":focus")).waitFor();
  };
  await openForm();
  await page.keyboard.press("Escape");
  await field.waitFor({ state: "detached" });
  await openForm();
  // What is typed replaces the present number.
  await page.keyboard.press("9");
  await page.keyboard.press("Enter");
  await page.getByText("3 tasks would start, 0 would stop, 6 would stay as they are.").waitFor();
  t.equal(replicas(), 6, "nothing changes before the user confirms");
  const [web] = cluster.rig.store.view.table("services").all();
  const spec = { ...NO_SPEC, ...web?.spec, Mode: { Replicated: { Replicas: 7 } } };
  cluster.rig.store.put({ op: "patch", table: "services", id: web?.id ?? "", fields: { spec } });
  await t.rejects(browser.confirm(), /The cluster has changed meanwhile/);
  t.equal(replicas(), 7, "nor if another change has come in between");
  await browser.confirm();
  await page.getByRole("main").getByText("6 of 9").waitFor();
  t.equal(replicas(), 9);

  cluster.rig.raft.leaderId = 0;
  await browser.go("#/managers");
  // The answer takes longer than the pause between two requests.
  await page.getByRole("main").getByText("does not have a leader").waitFor();
});

t.test("a schedule runs and pauses on request", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({ hosts: 3, tasks: 6, mayWrite: true });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  const { store } = cluster.rig;
  const [web] = store.view.table("services").all();
  const id = web?.id ?? "";
  const spec = { ...NO_SPEC, ...web?.spec, Labels: { "swarmd.cron": "0 3 * * *" } };
  const schedule = nextScheduleState(store.view, null, { spec }, Date.now());
  store.put({ op: "patch", table: "services", id, fields: { spec, schedule } });
  await browser.go(`#/services/${id}`);
  const press = async (title: string): Promise<void> => {
    await page.getByRole("button", { name: `${title}…` }).click();
    await page.getByRole("button", { name: title, exact: true }).click();
  };
  await press("Suspend the schedule");
  await page.getByRole("button", { name: "Resume the schedule…" }).waitFor();
  t.equal(store.view.table("services").get(id)?.schedule?.suspended, true);
  await press("Resume the schedule");
  await page.getByRole("button", { name: "Suspend the schedule…" }).waitFor();
  await press("Run now");
  await page.getByText(/^running, /).waitFor();
  t.strictSame(browser.complaints, []);
});

t.test("backups and replicas by load are shown", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({ hosts: 3, tasks: 6 });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  const { store } = cluster.rig;
  const [web] = store.view.table("services").all();
  const id = web?.id ?? "";
  const access = { address: "/mnt/backups", credentials: {}, password: "p".repeat(32) };
  const failure = { atMs: Date.now(), message: MARKUP, count: 1 };
  store.put(
    { op: "create", table: "bucket", row: { id: BUCKET_ID, ...access, isPaused: false } },
    { op: "create", table: "backups", row: { ...newBackup(CLUSTER_BACKUP, Date.now()), failure } },
  );
  await browser.go("#/storage");
  await page.getByRole("heading", { name: "Backups /mnt/backups" }).waitFor();
  t.match(await page.getByRole("row", { name: CLUSTER_BACKUP }).textContent(), MARKUP);
  t.notMatch(await page.content(), access.password);

  const TaskTemplate = { ...web?.spec.TaskTemplate, Resources: { Limits: { NanoCPUs: 1e9 } } };
  const spec = { ...NO_SPEC, ...web?.spec, TaskTemplate, Labels: { "swarmd.scale": "2..10" } };
  store.put({ op: "patch", table: "services", id, fields: { spec } });
  await browser.go(`#/services/${id}`);
  await page.getByText(/^\d+ of 2\.\.10/).waitFor();
  t.strictSame(browser.complaints, []);
});

t.test("a stack is deployed, changed and removed", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({ hosts: 1, tasks: 0, mayWrite: true });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  cluster.engine.json("GET /networks", []);
  const file = (image: string): string => `services:\n  web:\n    image: ${image}\n`;
  await browser.go("#/services");
  await page.getByRole("button", { name: "Deploy a stack…" }).click();
  await page.getByLabel("Name").fill("shop");
  await page.getByLabel("Content of the compose file").fill("services: {web: {}}");
  await page.getByRole("button", { name: "Show the plan" }).click();
  await page.getByText(/invalid image reference for service web/).waitFor();
  await page.getByRole("button", { name: "Cancel" }).click();
  await page.getByLabel("Content of the compose file").fill(file("web:1"));
  await page.getByRole("button", { name: "Show the plan" }).click();
  await page.getByText("New: service shop_web").waitFor();
  t.equal(
    cluster.rig.store.view.table("services").size,
    0,
    "nothing is deployed before the user confirms",
  );
  await page.getByRole("button", { name: "Deploy shop" }).click();

  await page.getByRole("main").getByRole("link", { name: "shop", exact: true }).click();
  await page.getByRole("button", { name: "Change the stack…" }).click();
  const text = page.getByLabel("Content of the compose file");
  t.equal(await text.inputValue(), file("web:1"), "the page remembers the file");
  await text.fill(file("web:2"));
  await page.getByRole("button", { name: "Show the plan" }).click();
  const image = page.locator("ins", { hasText: "web:2" }).first();
  await image.waitFor();
  await page.setViewportSize({ width: 390, height: 800 });
  const { height = 0 } = (await image.boundingBox()) ?? {};
  t.ok(height > 0 && height < 40, `the new image fits into one line on a phone: ${height} pixels`);
  await page.getByRole("button", { name: "Deploy shop" }).click();
  await page.getByRole("cell", { name: "web:2", exact: true }).waitFor();
  await page.getByText("The change is made.").waitFor();
  t.match(await page.locator(".change .bad").first().innerText(), /web:2/, "its warning is shown");
  await page.getByRole("button", { name: "Close" }).click();

  // No task runs here, so the first release has not worked by itself.
  const [{ id = "" } = {}] = cluster.rig.store.view.table("releases").all();
  cluster.rig.store.put({ op: "patch", table: "releases", id, fields: { state: "deployed" } });
  await page.getByRole("button", { name: "Roll back…" }).click();
  await page.getByRole("listitem").getByText("web: image web:1").waitFor();
  await page.getByRole("button", { name: "Return to release 1" }).click();
  await page.getByRole("cell", { name: "web:1", exact: true }).waitFor();
  t.strictSame(
    [...cluster.rig.store.view.table("releases").all()].map(({ by }) => by.split(" ")[0]),
    ["ann", "ann", "ann"],
    "the history names the user",
  );

  t.match((await browser.plan("Remove")).join(), /Its releases would be deleted/);
  await page.getByRole("button", { name: "Remove the stack shop" }).click();
  await page.getByText("This stack is no longer in the cluster.").waitFor();
});

t.test("sites are listed with their certificates", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({ hosts: 3, tasks: 6 });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  const { store } = cluster.rig;
  await page.getByRole("link", { name: "Sites" }).click();
  await page.getByText("The reverse proxy is off.").waitFor();

  const [web] = store.view.table("services").all();
  const host = "www.my-shop.example.com";
  const spec = { ...NO_SPEC, ...web?.spec, Labels: { "swarmd.host": `${host},new.example.com` } };
  const expiresAtMs = Date.now() + 60.5 * MS_PER_DAY;
  const issued = { id: host, certificatePem: "PEM", keyPem: "KEY", expiresAtMs };
  const renewal = { orderAtMs: expiresAtMs, order: null, failures: 0, problem: "" };
  store.put(
    { op: "patch", table: "services", id: web?.id ?? "", fields: { spec } },
    { op: "create", table: "edge", row: EDGE },
    { op: "create", table: "certificates", row: { ...issued, ...renewal } },
  );
  await page.reload();
  const row = (name: string) => page.getByRole("row", { name });
  t.match(await row(host).textContent(), /web:80.*6\/6.*expires in 60 d/);
  t.match(await row("new.example.com").textContent(), /6\/6.*none/);
  await page.getByText("m2: its swarmd is too old", { exact: true }).waitFor();
  await page.fill("header input", "my-shop");
  await row("new.example.com").waitFor({ state: "detached" });

  await browser.go("#/services");
  await page.getByText("Sites and ports").waitFor();
  const { height = 0 } = (await page.getByRole("link", { name: host }).boundingBox()) ?? {};
  t.ok(height > 0 && height < 30, `a host name stays on one line: ${height} pixels`);
  t.strictSame(browser.complaints, []);
});

t.test("settings, secrets and events are shown", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({ hosts: 3, tasks: 6 });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  const { store } = cluster.rig;
  const [web] = store.view.table("services").all();
  await browser.go(`#/services/${web?.id}`);
  await page.getByText("Settings", { exact: true }).click();
  await page.getByText("REGION=north").waitFor();
  const spec = { Name: "db-password", Data: Buffer.from("hunter2").toString("base64") };
  t.match(await ask(cluster.socketPath, "POST", "/secrets/create", { json: spec }), {
    status: 201,
  });
  const config = { Name: "site.conf", Data: spec.Data };
  t.match(await ask(cluster.socketPath, "POST", "/configs/create", { json: config }), {
    status: 201,
  });
  const volume = { name: "web-data", nodeId: SELF_ID, serviceName: "web", slot: 1 };
  const row = { id: "volume", ...volume, releasedTask: null };
  store.put({ op: "create", table: "volumes", row });
  await browser.go("#/storage");
  for (const name of ["db-password", "site.conf", "web-data"]) await page.getByText(name).waitFor();
  await browser.go("#/events");
  await page.getByRole("cell", { name: "secret db-password" }).waitFor();
  t.strictSame(browser.complaints, []);

  const json = { message: "there is no leader" };
  await page.route("**/volumes?*quick*", route => route.fulfill({ status: 503, json }), {
    times: 1,
  });
  await browser.go("#/storage");
  await page.getByText(json.message).waitFor();
  // The page asks again without the user.
  await page.getByText("web-data").waitFor();
});

t.test("events and logs go on after a break", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({ hosts: 3, tasks: 6 });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  const { store } = cluster.rig;
  const [web] = store.view.table("services").all();
  const opened: WebSocketRoute[] = [];
  await page.routeWebSocket(/\/(events|logs)\?/, socket => {
    opened.push(socket);
    socket.connectToServer();
  });
  /** Ends the connection of the open page as the server of the page does when the daemon is away. */
  const breakOff = async (): Promise<void> => {
    await opened.at(-1)?.close({ code: 4_502, reason: "the daemon is away" });
    await page.getByText("the daemon is away").waitFor();
  };
  const create = (Name: string) =>
    ask(cluster.socketPath, "POST", "/secrets/create", { json: { Name, Data: "eA==" } });
  await create("before");
  await browser.go("#/events");
  await page.getByRole("cell", { name: "secret before" }).waitFor();
  await breakOff();
  await create("later");
  await page.getByRole("cell", { name: "secret later" }).waitFor();
  t.equal(await page.getByRole("cell", { name: "secret before" }).count(), 1);
  t.equal(await page.getByText("the daemon is away").count(), 0);

  await browser.go(`#/services/${web?.id}`);
  await page.locator(".lines > div").first().waitFor();
  const connections = opened.length;
  await breakOff();
  await eventually(() => opened.length > connections, { what: "another connection" });
});

t.test("every page fits a phone", { skip: browserBlocker() }, async t => {
  const viewport = { width: 390, height: 800 };
  const browser = await PageBrowser.open({ hosts: 5, tasks: 36, hasTrouble: true }, { viewport });
  t.teardown(() => browser.close());
  const { page, cluster } = browser;
  const [service] = cluster.rig.store.view.table("services").all();
  const [task] = cluster.rig.store.view.table("tasks").all();
  const name = `shop-production_${"long-name-".repeat(6)}`;
  const Image = `registry.example:5000/${"long-folder/".repeat(6)}web:1`;
  const TaskTemplate = { ...service?.spec.TaskTemplate, ContainerSpec: { Image } };
  const spec = { ...service?.spec, Name: name, TaskTemplate };
  cluster.rig.store.put({
    op: "patch",
    table: "services",
    id: service?.id ?? "",
    fields: { spec },
  });
  for (const route of [
    ...["#/", "#/services", "#/sites", "#/networks", "#/storage", "#/events", "#/managers"],
    ...[`#/services/${service?.id}`, `#/tasks/${task?.id}`, `#/hosts/${task?.nodeId}`],
  ]) {
    await browser.go(route);
    await page.locator("main > *").first().waitFor();
    t.equal(await page.evaluate("document.documentElement.scrollWidth"), viewport.width, route);
  }
});

t.test("the header fits one row of a laptop", { skip: browserBlocker() }, async t => {
  const viewport = { width: 1280, height: 800 };
  const browser = await PageBrowser.open({ hosts: 200, tasks: 200 }, { viewport });
  t.teardown(() => browser.close());
  const { store } = browser.cluster.rig;
  const spec = {
    Role: "manager",
    Availability: "active",
    Name: "debian-4gb-fsn1-production-1",
  } as const;
  store.put({ op: "patch", table: "nodes", id: SELF_ID, fields: { spec } });
  await browser.page.locator("header").getByText(spec.Name).waitFor();
  const filter = await browser.page.locator("header input").boundingBox();
  const brand = await browser.page.locator(".brand").boundingBox();
  t.ok(filter !== null && brand !== null && filter.y < brand.y + brand.height);
  t.ok(filter !== null && filter.width > 100, "the search field is wide enough");
  await browser.page.evaluate(
    `for (const part of document.querySelectorAll("header, header *")) part.style.fontSize = "20px"`,
  );
  const [row, figure] = await Promise.all(
    [".summary", ".summary dd"].map(part =>
      browser.page.locator(`header ${part}`).first().boundingBox(),
    ),
  );
  t.ok(
    row && figure && figure.y + figure.height <= row.y + row.height + 1,
    "large text is not cut",
  );
});

t.test("an empty cluster offers a first command", { skip: browserBlocker() }, async t => {
  const browser = await PageBrowser.open({ hosts: 1, tasks: 0 });
  t.teardown(() => browser.close());
  const { page } = browser;
  await page.getByText(/^swarmd service create --name web/).waitFor();
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await page.getByRole("button", { name: "Copy" }).click();
  await page.getByRole("button", { name: "Copied" }).waitFor();
  t.match(await page.evaluate("navigator.clipboard.readText()"), /^swarmd service create/);
});

t.test(
  "charts show the recorded values, and lead to the logs",
  { skip: browserBlocker() },
  async t => {
    const browser = await PageBrowser.open({ hosts: 3, tasks: 6 });
    t.teardown(() => browser.close());
    const { page, cluster } = browser;
    const [untilMs, text] = [Date.now(), "The cluster cannot lose a manager"];
    const warning = {
      topic: "4",
      kind: "problem",
      text,
      detail: "",
      owner: "",
      amount: 0,
    } as const;
    cluster.nodes.incidents.push({
      ...warning,
      by: "m1",
      atMs: untilMs - MS_PER_DAY,
      untilMs,
      isOpen: true,
    });
    await page.reload();
    await page.getByRole("region", { name: "Incidents" }).getByText(text).first().waitFor();
    const red = await eventually(() => page.evaluate<number>(RED_SHARE), { what: "a red mark" });
    t.ok(red < 0.1, `a lasting warning does not cover the slow hour: ${red} of the row is red`);

    const chart = page.locator(".u-over").first();
    const pointAt = async (hoursAgo: number, expected: RegExp) => {
      await eventually(
        async () => {
          const { width = 0 } = (await chart.boundingBox()) ?? {};
          await chart.hover({ position: { x: width * (1 - hoursAgo / 24), y: 20 } });
          const shown = (await page.locator(".u-value").allTextContents()).join("|");
          if (!expected.test(shown)) throw new Error(shown);
          return true;
        },
        { what: `the values ${expected} in both charts` },
      );
    };
    await pointAt(PAGE_HOURS_AGO.gap, /\d\|–\|–\|.*\d\|–\|–$/);
    await page.mouse.down();
    await pointAt(PAGE_HOURS_AGO.slow, /\|500\|150\|10 %\|.*\|400 ms\|2.5 s$/);
    await page.mouse.up();
    await page.waitForSelector(".selection .lines");
    t.match(await page.textContent(".selection"), /was slow.*Meanwhile: .*m1 waited for its disk/);
    const url = await eventually(() => browser.urls.find(one => one.includes("swarmd-until")), {
      what: "the logs",
    });
    const hoursAgo = (name: string) =>
      Math.round((Date.now() / 1_000 - Number(new URL(url).searchParams.get(name))) / 3_600);
    t.strictSame(
      [hoursAgo("since"), hoursAgo("swarmd-until")],
      [PAGE_HOURS_AGO.gap, PAGE_HOURS_AGO.slow],
    );
    t.strictSame(browser.complaints, []);

    const json = { message: "there is no leader" };
    await page.route("**/history/figures?*", route => route.fulfill({ status: 503, json }));
    await page.getByRole("button", { name: "Week" }).click();
    await page.getByText(`The history cannot be read: ${json.message}`).waitFor();
    t.equal(
      await page.locator(".selection .lines").count(),
      1,
      "a failed request leaves the log open",
    );
  },
);
