import t from "tap";
import { mayLastUnlisted } from "../../../../src/features/status/core/problems/kinds.ts";
import { REDIRECT_LOOP } from "../../../../src/model/state/site-check.ts";
import { SiteWorld } from "../../../sim/sites/world.ts";
import { exactly } from "../../../support/exactly.ts";

/** A site that gives nearly all visitors 400 or a loop, and healthy sites whose traffic looks like that. */

async function serving(status = 200): Promise<SiteWorld> {
  const world = await SiteWorld.start();
  world.programs.set("app:1", () => status);
  await world.deploy({});
  await world.run(20);
  world.visitors = () => world.visit("a visitor", "/");
  await world.run(20);
  return world;
}

for (const [checked, seen, detail] of [
  [400, 400, "answers with 400"],
  [REDIRECT_LOOP, 302, "redirects in a loop"],
] as const) {
  t.test(`a site that ${detail} is a problem until it answers, even without visitors`, async t => {
    const world = await serving();
    world.programs.set("app:1", () => checked);
    world.visitors = () => world.visit("a visitor", "/", seen);
    await world.run(30);
    world.visitors = () => undefined;
    world.elect();
    await world.run(330);
    t.match(await world.problems(), exactly([{ level: "urgent", detail }]));
    world.programs.clear();
    await world.run(15);
    t.strictSame(await world.problems(), []);
  });

  t.test(`a healthy site whose only client gets ${seen} is no problem`, async t => {
    const world = await serving();
    world.visitors = () => world.visit("a script", "/api", seen);
    await world.run(60);
    t.strictSame(await world.problems(), []);
  });
}

t.test("a site that has always refused plain requests is no problem", async t => {
  const world = await serving(400);
  await world.run(60);
  t.strictSame(await world.problems(), []);
});

t.test("many refused clients count although the check passes", async t => {
  const world = await serving();
  world.visitors = () => world.visit(`visitor ${world.statuses.length}`, "/cart", 400);
  await world.run(60);
  t.match(await world.problems(), exactly([{ detail: "answers with 400" }]));
});

t.test("errors that turn into 400 stay one problem without a break", async t => {
  const world = await serving();
  world.programs.set("app:1", () => 500);
  await world.run(60);
  world.programs.set("app:1", () => 400);
  const keys = new Set<string>();
  for (let round = 0; round < 35; round += 1) {
    keys.add((await world.problems()).map(({ key }) => key).join());
    await world.run(10);
  }
  t.match([...keys], exactly([/^errors\/\w+$/]));
});

t.test("the alert of a release does not end while its stack locks visitors out", async t => {
  const world = await serving();
  const alert = { kind: "release", key: "release/shop/1" } as const;
  const now = { managers: [], listed: [], traffic: new Map(), nowMs: world.clock.nowMs() };
  const lasts = () => mayLastUnlisted({ ...now, view: world.store.view }, alert);
  world.programs.set("app:1", () => 400);
  await world.run(30);
  t.equal(lasts(), true);
  world.programs.clear();
  await world.run(15);
  t.equal(lasts(), false);
});
