import t from "tap";
import { mayLastUnlisted } from "../../../../src/features/status/core/problems/kinds.ts";
import { withImage, withLabel } from "../../../../src/model/service/edit-spec.ts";
import { stopped } from "../../../../src/model/service/stopped-spec.ts";
import { isUnproven, releasesOf } from "../../../../src/model/state/releases.ts";
import { SITE, SiteWorld } from "../../../sim/sites/world.ts";
import { exactly } from "../../../support/exactly.ts";

/** Releases during which a site is in maintenance. The tag of an image is its status outside maintenance. */

const HOUR_S = 3_600;
const PARKED = "old.example.com";

class Shop {
  readonly world: SiteWorld;
  isDown = false;

  constructor(world: SiteWorld) {
    this.world = world;
    for (const status of [200, 201, 403, 500, 502, 504])
      world.programs.set(`app:${status}`, () => (this.isDown ? 503 : status));
  }

  static async start(): Promise<Shop> {
    const shop = new Shop(await SiteWorld.start());
    await shop.release(200);
    await shop.world.run(10);
    return shop;
  }

  /** Release 2 has ended in maintenance. */
  static async afterRelease(status: number): Promise<Shop> {
    const shop = await Shop.start();
    shop.isDown = true;
    await shop.release(status);
    return shop;
  }

  async release(status: number, labels = {}): Promise<number> {
    await this.world.deploy({ image: `app:${status}`, labels });
    return this.world.finish();
  }

  async open(seconds: number): Promise<void> {
    this.isDown = false;
    await this.world.run(seconds);
  }

  showPage(id: string, isOn: boolean): void {
    const table = "maintenance";
    this.world.store.put(
      isOn ? { op: "create", table, row: { id, isOn, page: "" } } : { op: "delete", table, id },
    );
  }

  get states(): readonly string[] {
    return releasesOf(this.world.store.view, "shop").map(release => {
      const { state, returnsTo } = release;
      if (state === "rolled back") return `back to ${returnsTo}`;
      return isUnproven(release) ? "unproven" : state;
    });
  }
}

t.test("a release in maintenance ends at once, and is proven by its first good answer", async t => {
  const shop = await Shop.start();
  const { world } = shop;
  shop.isDown = true;
  t.ok((await shop.release(201)) < 30);
  t.match(await world.call("stack.status", { name: "shop", release: 2, withSpecs: false }), {
    release: {
      state: "deployed",
      isUnproven: true,
      siteNotes: exactly([/with 503/, /not proven/]),
    },
  });
  t.match(await world.problems(["release"]), exactly([{ level: "note", text: /is not proven/ }]));
  await shop.open(5);
  t.strictSame([shop.states, await world.problems(["release"])], [["deployed", "deployed"], []]);
  world.programs.set("app:201", () => 500);
  await world.run(120);
  t.strictSame(shop.states, ["deployed", "deployed"], "later errors roll nothing back");
});

t.test(
  "lasting errors after the maintenance roll the release back, also under a new leader",
  async t => {
    for (const elects of [false, true]) {
      const shop = await Shop.afterRelease(500);
      await shop.world.run(600);
      if (elects) shop.world.elect();
      await shop.open(50);
      t.strictSame(shop.states, ["deployed", "unproven"]);
      await shop.world.run(40);
      t.strictSame(shop.states, ["deployed", "back to 1"]);
      t.strictSame(new Set(shop.world.runs()), new Set(["db db:1", "web app:200"]));
      t.match(
        await shop.world.problems(["release"]),
        exactly([{ text: /2 of shop was rolled back/, detail: /500 after its maintenance/ }]),
      );
    }
  },
);

t.test("a maintenance that ends while the release is deploying hides nothing", async t => {
  for (const [status, state] of [
    [201, "deployed"],
    [500, "back to 2"],
  ] as const) {
    const shop = await Shop.start();
    const { world } = shop;
    const deploy = (image: string) => world.deploy({ image: "nginx" }, "db:1", { image });
    world.protocol = "fastcgi";
    await deploy("app:200");
    await world.run(30);
    shop.isDown = true;
    await deploy(`app:${status}`);
    await world.run(1);
    t.ok(world.release?.switch);
    await shop.open(90);
    t.strictSame(shop.states, ["deployed", "deployed", state]);
  }
});

t.test("a second broken release after the maintenance is not proven by the first", async t => {
  const shop = await Shop.afterRelease(500);
  await shop.open(20);
  await shop.release(500, { attempt: "2" });
  await shop.world.run(90);
  t.strictSame(shop.states, ["deployed", "unproven", "back to 1"]);
});

t.test("the reverse proxy's maintenance page leaves a release unproven too", async t => {
  const shop = await Shop.start();
  shop.showPage(SITE, true);
  await shop.release(500);
  t.strictSame(shop.world.release?.sites?.notes, [`${SITE} is in maintenance`]);
  await shop.world.run(120);
  t.strictSame(shop.states, ["deployed", "unproven"]);
  shop.showPage(SITE, false);
  await shop.world.run(70);
  t.strictSame(shop.states, ["deployed", "back to 1"]);
});

t.test("a return to maintenance ends a series of errors", async t => {
  const shop = await Shop.afterRelease(500);
  await shop.open(40);
  shop.isDown = true;
  await shop.world.run(60);
  await shop.open(40);
  t.strictSame(shop.states, ["deployed", "unproven"]);
});

t.test("a closed page after the maintenance is blamed, and stays closed", async t => {
  const shop = await Shop.afterRelease(403);
  await shop.open(70);
  t.match(shop.world.release?.sites?.blame, { reason: /403 after its maintenance/ });
  t.match(await shop.world.problems(), exactly([{ text: /checked page of shop_web is closed/ }]));
  await shop.release(500);
  t.strictSame(shop.states, ["deployed", "deployed", "back to 2"]);
});

const NOTHING = async (): Promise<void> => undefined;
for (const [what, status, meanwhile] of [
  ["502", 502, NOTHING],
  ["timeouts", 504, NOTHING],
  ["errors after more than an hour", 500, world => world.run(HOUR_S)],
  [
    "errors after an outside change",
    500,
    world => world.update("db", spec => withImage(spec, "db:2")),
  ],
  ["errors after a stop", 500, world => world.update("db", stopped)],
] as const satisfies [string, number, (world: SiteWorld) => Promise<void>][]) {
  t.test(`${what}: a problem without a rollback, until the site answers`, async t => {
    const shop = await Shop.start();
    const { world } = shop;
    shop.isDown = true;
    await shop.release(status, { "swarmd.update.deadline": "100s" });
    await meanwhile(world);
    await shop.open(150);
    t.strictSame(shop.states, ["deployed", "unproven"]);
    t.match(
      await world.problems(["release"]),
      exactly([{ level: "urgent", text: /was not rolled back/, detail: /rollback shop 1$/ }]),
    );
    world.programs.set(`app:${status}`, () => 204);
    await world.run(35);
    t.strictSame([shop.states, await world.problems(["release"])], [["deployed", "deployed"], []]);
  });
}

t.test("a rollback skips unproven releases, however many there are", async t => {
  const shop = await Shop.afterRelease(201);
  for (let n = 0; n < 7; n += 1) await shop.release(500, { n: `${n}` });
  await shop.open(70);
  t.equal(shop.states.at(-1), "back to 1");
});

t.test("an outside change does not make an unproven release the way back", async t => {
  const shop = await Shop.afterRelease(502);
  const { world } = shop;
  await world.update("db", spec => withImage(spec, "db:2"));
  await world.run(30);
  await world.deploy({ image: "app:500" }, "db:2");
  await world.finish();
  await shop.open(90);
  t.strictSame(shop.states, ["deployed", "unproven", "unproven", "back to 1"]);
  t.strictSame(new Set(world.runs()), new Set(["db db:2", "web app:200"]));
});

t.test("a release that follows the maintenance at once proves the previous one", async t => {
  const shop = await Shop.afterRelease(201);
  shop.isDown = false;
  await shop.release(500);
  t.strictSame(shop.states, ["deployed", "deployed", "back to 2"]);
});

t.test("a user's rollback in maintenance is final", async t => {
  const shop = await Shop.afterRelease(201);
  await shop.world.rollBack(1);
  await shop.world.finish();
  shop.world.programs.set("app:200", () => (shop.isDown ? 503 : 500));
  await shop.open(120);
  t.strictSame(shop.states, ["deployed", "unproven", "deployed"]);
});

t.test("a site whose check is turned off needs no proof", async t => {
  const shop = await Shop.afterRelease(201);
  await shop.world.update("web", spec => withLabel(spec, "swarmd.host.check", "off"));
  await shop.world.run(5);
  t.strictSame(shop.states, ["deployed", "deployed"]);
});

t.test("a site that stays in maintenance beside a working one delays only one proof", async t => {
  const shop = await Shop.start();
  const labels = { "swarmd.host": `${SITE}:80,${PARKED}:81` };
  shop.showPage(PARKED, true);
  await shop.release(200, labels);
  t.strictSame(shop.states, ["deployed", "unproven"]);
  await shop.world.run(HOUR_S + 10);
  await shop.release(201, labels);
  t.strictSame(shop.states, ["deployed", "deployed", "deployed"]);
});

t.test("an unproven release resolves no alert", async t => {
  const shop = await Shop.start();
  const { world } = shop;
  await shop.release(500);
  await world.run(30);
  const { view } = world.store;
  const alerts = [
    { kind: "release", key: "release/shop/2" },
    { kind: "errors", key: `errors/${view.serviceByName("shop_web")?.id}` },
  ] as const;
  const served = { requests: 50, errors: 0 };
  const seen = { ...served, total: served, failures: [], hasClients: true, isPilingUp: false };
  const lasting = async () => {
    const [listed, traffic] = [await world.problems(["release"]), new Map([[SITE, seen]])];
    const now = {
      view: world.store.view,
      nowMs: world.clock.nowMs(),
      managers: [],
      listed,
      traffic,
    };
    return alerts.map(alert => mayLastUnlisted(now, alert));
  };
  shop.isDown = true;
  await shop.release(201);
  t.strictSame(await lasting(), [true, true]);
  await shop.open(5);
  t.strictSame(await lasting(), [false, false]);
});
