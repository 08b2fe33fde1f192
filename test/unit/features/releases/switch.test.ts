import t from "tap";
import type { StackRequest } from "../../../../src/model/answers/stack-request.ts";
import { withImage } from "../../../../src/model/service/edit-spec.ts";
import { releasesOf } from "../../../../src/model/state/releases.ts";
import { HOSTS, SITE, SiteWorld } from "../../../sim/sites/world.ts";
import { NO_TIMEOUT } from "../../../support/eventually.ts";
import { projectSpec, type ServiceForm } from "../../../support/project-cluster.ts";
import { aStatus } from "../../../support/rows.ts";

/** A site in front of a backend, of which a release starts all new tasks beside the old ones. */

const THREE = (image: string): string[] => [image, image, image];
const only = (image: string) => ({ running: THREE(image), serving: THREE(image) });

class Shop {
  readonly world: SiteWorld;
  /** For how long visitors have got something else than 200. */
  errorMs = 0;
  /** Each set of versions that has had the traffic, such as `app:1 api:2`. */
  readonly served: string[] = [];
  mostTasks = 0;
  #form: ServiceForm = {};

  constructor(world: SiteWorld) {
    this.world = world;
  }

  static async open(protocol: SiteWorld["protocol"], form: ServiceForm = {}): Promise<Shop> {
    const world = await SiteWorld.start();
    const shop = new Shop(world);
    shop.#form = form;
    world.protocol = protocol;
    for (const status of [401, 403, 404, 500]) world.programs.set(`api:${status}`, () => status);
    world.crashing.add("api:crash");
    await shop.deploy("api:1");
    await world.run(30);
    world.eachStep = stepMs => shop.#watch(stepMs);
    return shop;
  }

  deploy(image: string, web: ServiceForm = {}, more: StackRequest = {}): Promise<void> {
    const backend = { image, replicas: 3, ...this.#form };
    return this.world.deploy({ startsFirst: true, ...web }, "db:1", backend, more);
  }

  async release(...args: Parameters<Shop["deploy"]>): Promise<string | undefined> {
    await this.deploy(...args);
    return this.end();
  }

  async end(): Promise<string | undefined> {
    await this.world.finish();
    await this.world.run(20);
    return this.world.release?.state;
  }

  #watch(stepMs: number): void {
    const { world } = this;
    // One visitor only, whose errors blame no release.
    world.visit("visitor", "/");
    if (world.statuses.at(-1) !== 200) this.errorMs += stepMs;
    const versions = [...new Set(["web", "api"].flatMap(name => world.imagesOf(name).serving))];
    if (this.served.at(-1) !== versions.join(" ")) this.served.push(versions.join(" "));
    this.mostTasks = Math.max(this.mostTasks, world.imagesOf("api").running.length);
  }
}

t.setTimeout(NO_TIMEOUT);

t.test("all replicas of all services change their version together", async t => {
  const shop = await Shop.open("fastcgi");
  shop.world.healthChecks.set("api:2", ageMs => ageMs > 12_000);
  t.equal(await shop.release("api:2", { image: "app:2" }), "deployed");
  t.strictSame(shop.served, ["app:1 api:1", "app:2 api:2"]);
  t.strictSame([shop.errorMs, shop.mostTasks, shop.world.imagesOf("api")], [0, 6, only("api:2")]);
});

t.test(
  "a release that awaits a worker's restart is a way back only if it has switched",
  async t => {
    for (const [more, state] of [
      [{}, "deployed"],
      [{ MaySwitch: [] }, "replaced"],
    ] as const) {
      const world = await SiteWorld.start();
      const deploy = (tag: number) => {
        const site: ServiceForm = {
          image: `app:${tag}`,
          startsFirst: true,
          labels: { "swarmd.host": `${SITE}:80` },
        };
        const worker = projectSpec("worker", { image: `worker:${tag}` });
        const Services = [projectSpec("web", site), projectSpec("db", { image: "db:1" }), worker];
        return world.up({}, { Services, MaySwitch: ["shop_web"], ...more });
      };
      await deploy(1);
      await world.run(30);
      await deploy(2);
      for (let exits = 0; exits < 2; exits += 1) {
        while (!world.imagesOf("worker").running.includes("worker:2")) await world.run(1);
        await world.run(2);
        const { view } = world.store;
        const tasks = view.tasksOfService(view.serviceByName("shop_worker")?.id ?? "");
        const { id = "" } = tasks.find(({ status }) => status.state === "running") ?? {};
        world.store.put({ op: "taskStatus", id, status: aStatus("complete", { containerId: id }) });
      }
      await world.run(1);
      t.equal(world.release?.state, "deploying");
      await deploy(3);
      t.equal(releasesOf(world.store.view, "shop")[1]?.state, state);
    }
  },
);

t.test("a broken backend that speaks HTTP gets no visitor", async t => {
  for (const [image, reason] of [
    ["api:500", /api:9000 answers with 500, unlike the previous version$/],
    ["api:403", /api:9000 answers with 403.*swarmd\.host\.check/],
    ["api:404", /api:9000 answers with 404.*swarmd\.host\.check/],
  ] as const) {
    for (const more of [{}, { MaySwitch: [] }]) {
      const shop = await Shop.open("http");
      const before = shop.world.store.view.tasksOfService(idOf(shop)).map(({ id }) => id);
      t.equal(await shop.release(image, {}, more), "rolled back");
      t.match(shop.world.release?.failure?.reason, reason);
      t.strictSame([shop.errorMs, shop.served], [0, ["app:1 api:1"]]);
      t.strictSame(runningIds(shop), before.sort(), "the old tasks were never replaced");
    }
  }
});

function idOf({ world }: Shop): string {
  return world.store.view.serviceByName("shop_api")?.id ?? "";
}

function runningIds(shop: Shop): readonly string[] {
  const tasks = shop.world.store.view.tasksOfService(idOf(shop));
  return tasks.flatMap(({ id, status }) => (status.state === "running" ? id : [])).sort();
}

t.test("a backend need not answer better than its old version", async t => {
  const shop = await Shop.open("http");
  t.equal(await shop.release("api:401"), "deployed");
  t.equal(await shop.release("api:404"), "deployed");
  t.strictSame(shop.world.imagesOf("api"), only("api:404"));
});

t.test("the label accepts a closed page", async t => {
  const shop = await Shop.open("http");
  t.equal(await shop.release("api:403", { labels: { "swarmd.host.check": "off" } }), "deployed");
});

t.test("the traffic returns from a broken backend of another protocol", async t => {
  for (const [image, reason] of [
    ["api:500", /shop\.example\.com answers with 500, unlike before the release$/],
    ["api:403", /answers with 403.*swarmd\.host\.check/],
    ["api:crash", /non-zero exit/],
  ] as const) {
    const shop = await Shop.open("fastcgi");
    const before = runningIds(shop);
    t.equal(await shop.release(image), "rolled back");
    t.match(shop.world.release?.failure?.reason, reason);
    t.ok(shop.errorMs <= 2_000, `errors for ${shop.errorMs} ms`);
    t.strictSame([runningIds(shop), shop.world.imagesOf("api")], [before, only("api:1")]);
  }
});

t.test("new code may fail until its migration, and old code after it", async t => {
  for (const protocol of ["http", "fastcgi"] as const) {
    for (const breaksOld of [true, false]) {
      for (const migratesAtS of [1, 4, 20, 50]) {
        const shop = await Shop.open(protocol);
        const { world } = shop;
        let isMigrated = false;
        world.programs
          .set("api:1", () => (isMigrated && breaksOld ? 500 : 200))
          .set("api:2", () => (isMigrated ? 200 : 500));
        await shop.deploy("api:2");
        await world.run(migratesAtS);
        isMigrated = true;
        const what = `${protocol}, at ${migratesAtS} s: errors for`;
        t.strictSame([await shop.end(), world.imagesOf("api")], ["deployed", only("api:2")]);
        t.ok(shop.errorMs <= 3_600, `${what} ${shop.errorMs} ms`);
      }
    }
  }
});

t.test("old tasks that fail too do not get the traffic again", async t => {
  const shop = await Shop.open("fastcgi");
  await shop.deploy("api:500");
  await shop.world.run(5);
  shop.world.programs.set("api:1", () => 500);
  await shop.world.run(12);
  shop.served.length = 0;
  await shop.world.run(30);
  t.strictSame([shop.served, shop.world.imagesOf("api")], [["app:1 api:500"], only("api:500")]);
});

t.test("old tasks that fail briefly keep their place", async t => {
  const shop = await Shop.open("fastcgi");
  await shop.deploy("api:500");
  await shop.world.run(12);
  shop.world.programs.set("api:1", () => 500);
  await shop.world.run(3);
  shop.world.programs.delete("api:1");
  t.equal(await shop.end(), "rolled back");
  t.ok(shop.errorMs <= 12_000, `errors for ${shop.errorMs} ms`);
});

t.test("one failed check before a release does not exempt the site", async t => {
  const shop = await Shop.open("fastcgi");
  const statuses = [502];
  shop.world.eachStep = () => undefined;
  shop.world.programs.set("app:1", ({ slot }) => (slot > 1 ? 502 : (statuses.pop() ?? 200)));
  t.equal(await shop.release("api:500"), "rolled back");
});

t.test("the checks of a good release stay below a rate limit", async t => {
  const shop = await Shop.open("fastcgi");
  const { world } = shop;
  let servedAtMs = 0;
  world.eachStep = () => undefined;
  world.programs.set("app:1", ({ slot }) => {
    if (slot > 1 || world.clock.nowMs() - servedAtMs < 1_000) return 503;
    servedAtMs = world.clock.nowMs();
    return 200;
  });
  await shop.deploy("api:2");
  t.ok((await world.finish()) < 20);
  t.equal(world.release?.state, "deployed");
});

t.test("hosts that do not tell how the site answers do not hold a release up", async t => {
  for (const silentAfterS of [0, 1]) {
    const shop = await Shop.open("fastcgi");
    await shop.deploy("api:2");
    await shop.world.run(silentAfterS);
    for (const host of HOSTS) shop.world.delaysMs.set(host, 60_000);
    t.strictSame([await shop.end(), shop.world.imagesOf("api")], ["deployed", only("api:2")]);
  }
});

t.test("a backend with a ready-made image and a volume returns to its old tasks", async t => {
  const shop = await Shop.open("fastcgi", { volume: "shop_uploads", replicas: 1 });
  const before = runningIds(shop);
  t.strictSame([await shop.release("api:500"), runningIds(shop)], ["rolled back", before]);
});

t.test("the old tasks keep serving if no release is left to return to", async t => {
  const shop = await Shop.open("fastcgi");
  const { store, release } = shop.world;
  store.put({
    op: "patch",
    table: "releases",
    id: release?.id ?? "",
    fields: { state: "replaced" },
  });
  t.equal(await shop.release("api:500"), "failed");
  t.strictSame(shop.world.imagesOf("api").serving, THREE("api:1"));
  t.strictSame(
    [await shop.release("api:2"), shop.world.imagesOf("api")],
    ["deployed", only("api:2")],
  );
  t.ok(shop.errorMs <= 2_000, `errors for ${shop.errorMs} ms`);
});

t.test("a release that replaces a failing one keeps the version that works", async t => {
  for (const waitS of [1, 2, 5]) {
    const shop = await Shop.open("fastcgi");
    await shop.deploy("api:500");
    await shop.world.run(waitS);
    shop.world.healthChecks.set("api:2", ageMs => ageMs > 10_000);
    t.equal(await shop.release("api:2"), "deployed");
    t.ok(shop.errorMs <= 1_000, `errors for ${shop.errorMs} ms`);
    t.strictSame(shop.world.imagesOf("api"), only("api:2"));
  }
});

t.test(
  "with the user's own pace, and for `service update`, replicas change one by one",
  async t => {
    const shop = await Shop.open("fastcgi");
    t.equal(await shop.release("api:2", {}, { MaySwitch: [] }), "deployed");
    await shop.world.update("api", spec => withImage(spec, "api:3"));
    await shop.world.run(30);
    t.strictSame([shop.errorMs, shop.mostTasks, shop.world.imagesOf("api")], [0, 4, only("api:3")]);
  },
);

t.test("deploying the old version again gives the failing one no more traffic", async t => {
  const shop = await Shop.open("fastcgi");
  await shop.deploy("api:500");
  await shop.world.run(2);
  shop.errorMs = 0;
  t.strictSame([await shop.release("api:1"), shop.errorMs], ["deployed", 0]);
});

t.test("a change of the leader or a lost host leaves one version", async t => {
  for (const [image, expected] of [
    ["api:2", "api:2"],
    ["api:500", "api:1"],
  ] as const) {
    for (const trouble of ["election", ...HOSTS]) {
      for (let step = 0; step < 45; step += step < 8 ? 1 : 6) {
        const shop = await Shop.open("fastcgi");
        const { world } = shop;
        let steps = 0;
        world.eachStep = () => {
          if (steps++ !== step) return;
          if (trouble === "election") world.elect();
          else world.lose(trouble);
        };
        await shop.deploy(image);
        await world.finish();
        await world.run(60);
        t.strictSame(world.imagesOf("api"), only(expected), `${image}, ${trouble} at step ${step}`);
      }
    }
  }
});
