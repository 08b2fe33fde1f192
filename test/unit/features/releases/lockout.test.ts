import t from "tap";
import { mayLastUnlisted } from "../../../../src/features/status/core/problems/kinds.ts";
import { REDIRECT_LOOP } from "../../../../src/model/state/site-check.ts";
import { SITE, SiteWorld } from "../../../sim/sites/world.ts";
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

/** A release has turned the page to 400, after the last visitor has left. */
async function closedAfterVisitors(): Promise<SiteWorld> {
  const world = await serving();
  world.visitors = () => undefined;
  world.programs.set("app:2", () => 400);
  await world.deploy({ image: "app:2" });
  await world.finish();
  await world.run(30);
  return world;
}

const WARNING = [`${SITE} answers with 400`];

t.test("a page that has turned to 400 stays closed, whatever visitors got", async t => {
  const world = await closedAfterVisitors();
  const closed = { level: "warning", text: "The checked page of shop_web is closed" };
  t.match(await world.problems(), exactly([closed]));
  world.programs.set("app:3", () => 400);
  await world.deploy({ image: "app:3" });
  await world.finish();
  t.strictSame(world.release?.sites?.notes, WARNING);
  world.elect();
  await world.run(30);
  t.match(await world.problems(), exactly([closed]), "a new leader keeps it");
  world.visitors = () => world.visit("a visitor", "/");
  await world.run(30);
  t.match(await world.problems(), exactly([{ level: "urgent", text: "serves almost none" }]));
  world.programs.clear();
  await world.run(15);
  t.strictSame(await world.problems(), []);
});

t.test("a command hears of a lockout right after a restart has given 503", async t => {
  const world = await closedAfterVisitors();
  world.visitors = () => world.visit("a visitor", "/");
  await world.run(30);
  world.visitors = () => undefined;
  world.programs.set("app:2", () => 503);
  await world.run(15);
  world.programs.set("app:2", () => 400);
  const reports = await world.call("site.reports", { services: "", stack: "shop", patient: true });
  t.strictSame(
    reports.map(report => report.visitorErrors),
    WARNING,
  );
});

t.test("a lockout ends when visitors are served, if the page has always given 400", async t => {
  const world = await serving(400);
  const visitorsGet = async (status: number): Promise<void> => {
    world.visitors = () => world.visit("a visitor", "/api", status);
    await world.run(60);
  };
  await visitorsGet(200);
  await visitorsGet(400);
  t.match(await world.problems(), exactly([{ level: "urgent" }]));
  await visitorsGet(200);
  t.strictSame(await world.problems(), []);
});
