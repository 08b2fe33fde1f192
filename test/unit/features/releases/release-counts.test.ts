import t from "tap";
import { releasesOf } from "../../../../src/model/state/releases.ts";
import { SiteWorld } from "../../../sim/sites/world.ts";

/** Which release the history blames for errors. Hosts are read every 10 s, so each test tries several phases. */

const PHASES_S = [0, 3, 6, 9];

async function shop(phaseS: number): Promise<SiteWorld> {
  const world = await SiteWorld.start();
  world.programs
    .set("app:500", () => 500)
    .set("app:search", ({ path }) => (path === "/search" ? 500 : 200));
  await world.deploy({ volume: "shop_data" });
  await world.run(30);
  world.visitors = () => {
    for (const path of ["/", "/search"]) world.visit(`visitor ${world.statuses.length % 5}`, path);
  };
  await world.run(30 + phaseS);
  return world;
}

async function errorsByRelease(world: SiteWorld): Promise<readonly (number | undefined)[]> {
  await world.finish();
  await world.run(120);
  return releasesOf(world.store.view, "shop").map(({ traffic }) => traffic?.errors);
}

function errorsOfVisitors({ statuses }: SiteWorld): number {
  return statuses.filter(status => status >= 500).length;
}

t.test("a failed release has all errors until its rollback is complete", async t => {
  for (const phaseS of PHASES_S) {
    const world = await shop(phaseS);
    await world.deploy({ image: "app:500", volume: "shop_data" });
    t.strictSame(await errorsByRelease(world), [0, errorsOfVisitors(world)]);
    world.programs.set("app:1", () => 500);
    t.ok(
      ((await errorsByRelease(world))[0] ?? 0) > 0,
      "later errors belong to the release that runs",
    );
  }
});

t.test("a fix and a user's rollback do not get the errors that they end", async t => {
  for (const phaseS of PHASES_S) {
    for (const repair of [
      (world: SiteWorld) => world.deploy({ image: "app:2", volume: "shop_data" }),
      (world: SiteWorld) => world.rollBack(1),
    ]) {
      const world = await shop(0);
      await world.deploy({ image: "app:search", volume: "shop_data" });
      await world.finish();
      await world.run(60 + phaseS);
      await repair(world);
      t.strictSame(await errorsByRelease(world), [0, errorsOfVisitors(world), 0]);
    }
  }
});
