import t from "tap";
import { withImage } from "../../../../src/model/service/edit-spec.ts";
import { ELSEWHERE, SiteWorld } from "../../../sim/sites/world.ts";
import { exactly } from "../../../support/exactly.ts";

/** A site that still answers can be worse than before. Each rule has a healthy site that looks the same. */

const GONE = {
  text: "The checked page of shop_web is closed",
  detail: /40[34].*swarmd\.host\.check/,
};

async function shop(): Promise<SiteWorld> {
  const world = await SiteWorld.start();
  world.programs
    .set("app:404", ({ path }) => (path === "/health" ? 200 : 404))
    .set("app:403", ({ path }) => (path === "/health" ? 200 : 403))
    .set("app:307", () => 307)
    .set("app:search", ({ path }) => (path === "/search" ? 500 : 200));
  await world.deploy({});
  await world.run(30);
  return world;
}

async function release(world: SiteWorld, image: string, labels = {}): Promise<void> {
  await world.deploy({ image, labels });
  await world.finish();
}

function visitAll(world: SiteWorld, ...paths: string[]): void {
  let visits = 0;
  world.visitors = () => {
    for (const path of paths) world.visit(`visitor ${visits++ % 5}`, path);
  };
}

t.test("a checked page that is closed is blamed on the release, which stays", async t => {
  for (const [status, check] of [
    [404],
    [404, "/health"],
    [403, "/health"],
    [403, "off"],
  ] as const) {
    const world = await shop();
    await release(world, `app:${status}`);
    t.match(world.release, {
      state: "deployed",
      sites: {
        blame: { reason: `answers with ${status}, unlike before`, advice: /swarmd\.host\.check/ },
      },
    });
    t.match(await world.problems(), exactly([GONE]));
    world.elect();
    await world.run(600);
    t.match(await world.problems(), exactly([GONE]), "it lasts without visitors");
    await (check
      ? release(world, `app:${status}`, { "swarmd.host.check": check })
      : world.rollBack(1));
    await world.run(90);
    t.strictSame([await world.problems(), world.release?.sites?.blame], [[], undefined]);
  }
});

t.test("a closure stays accepted when the label is removed again", async t => {
  for (const check of ["/health", "off"]) {
    for (const image of ["app:403", "app:closed"]) {
      const world = await shop();
      world.programs.set("app:closed", () => 403);
      await release(world, "app:403", { "swarmd.host.check": check });
      await world.run(10);
      await release(world, image);
      await world.run(90);
      t.strictSame(
        [world.release?.sites?.notes, await world.problems()],
        [[], []],
        `${check}, ${image}`,
      );
    }
  }
});

t.test("a closure stays if its release is replaced at once by one that fails", async t => {
  const world = await shop();
  world.programs.set("app:500", () => 500);
  await world.deploy({ image: "app:403" });
  await world.run(40);
  t.match(world.release, { state: "deploying", sites: { notes: exactly([/403/]) } });
  await release(world, "app:500");
  t.match(world.release, { state: "rolled back", returnsTo: 2 });
});

t.test("the rollback of a later release leaves a closed site closed", async t => {
  const world = await shop();
  world.programs.set("app:500", () => 500);
  await release(world, "app:403");
  await release(world, "app:500");
  t.match(world.release, { state: "rolled back", returnsTo: 2 });
});

t.test("later commands hear of a page that is gone, until it is back", async t => {
  const world = await shop();
  const reported = async () => {
    const reports = await world.call("site.reports", {
      services: "",
      stack: "shop",
      patient: true,
    });
    return reports.map(report => report.visitorErrors);
  };
  await release(world, "app:404");
  t.match(await reported(), exactly([/shop\.example\.com answers with 404/]));
  await release(world, "app:404", { team: "a" });
  t.strictSame(world.release?.sites?.notes, ["shop.example.com answers with 404"]);
  t.match(await world.problems(["errors", "release"]), exactly([GONE]), "status names it once");
  world.programs.delete("app:404");
  t.strictSame(await reported(), [undefined], "even before the leader has noticed its return");
});

t.test("a 404 during a start, or of a site without a front page, is no fault", async t => {
  const world = await shop();
  world.programs.set("app:slow", ({ ageMs }) => (ageMs < 45_000 ? 404 : 200));
  const api = await SiteWorld.start();
  api.programs.set("app:1", () => 404).set("app:slow", () => 404);
  await release(api, "app:1");
  for (const site of [world, api]) {
    await release(site, "app:slow");
    await site.run(90);
    t.strictSame([site.release?.sites?.notes, await site.problems()], [[], []]);
  }
  const [report] = await api.call("site.reports", { services: "", stack: "shop", patient: true });
  t.strictSame([report?.status, report?.visitorErrors], [404, undefined]);
});

t.test("a page that is gone after a new task of its backend is a problem too", async t => {
  const world = await shop();
  world.elect();
  await world.run(5);
  world.programs.set("app:1", () => 404);
  await world.update("db", spec => withImage(spec, "db:2"));
  await world.run(80);
  t.match(await world.problems(), exactly([GONE]));
});

t.test("a new request for a password is a note", async t => {
  const world = await shop();
  world.programs.set("app:401", () => 401);
  await release(world, "app:401");
  t.match(
    await world.problems(["release"]),
    exactly([{ level: "note", detail: /answers with 401/ }]),
  );
});

t.test("a new redirect is a note with its target until the next release", async t => {
  const world = await shop();
  const note = { level: "note", detail: `shop.example.com redirects to ${ELSEWHERE}` };
  await release(world, "app:307");
  t.match(await world.problems(["release"]), exactly([{ ...note, command: /rollback shop 1$/ }]));
  await release(world, "app:307", { team: "a" });
  t.strictSame(await world.problems(["release"]), []);
  await release(world, "app:1");
  await world.rollBack(2);
  await world.finish();
  t.match(await world.problems(["release"]), exactly([note]), "after a rollback to it");
});

t.test(
  "errors at the end of a release are named after an outage, and after a rollback",
  async t => {
    const world = await shop();
    const notes = ["visitors of shop_web get errors, most at /search"];
    visitAll(world, "/search", "/search", "/search");
    world.programs.set("app:1", () => 500);
    await world.run(30);
    world.programs.delete("app:1");
    await world.run(20);
    await release(world, "app:search");
    t.strictSame(world.release?.sites?.notes, notes);
    await release(world, "app:2");
    t.strictSame(world.release?.sites?.notes, [], "the errors of the old version do not count");
    await world.rollBack(2);
    await world.finish();
    t.strictSame(world.release?.sites?.notes, notes);
  },
);

t.test("an outage that has ended does not excuse the errors of the next release", async t => {
  const world = await shop();
  visitAll(world, "/search", "/search", "/search");
  world.programs.set("app:1", () => 500);
  await world.run(120);
  world.programs.delete("app:1");
  await world.run(45);
  await release(world, "app:search");
  t.match(world.release, { state: "deployed", sites: { blame: { reason: /most at \/search/ } } });
});

t.test("visitors who have retried a page that was gone are not taken for scanners", async t => {
  const world = await shop();
  visitAll(world, ...Array.from({ length: 10 }, () => "/search"));
  await release(world, "app:404");
  await release(world, "app:search");
  t.match(world.release, { state: "deployed", sites: { blame: { reason: /most at \/search/ } } });
});

t.test("the errors of scanners are not reported as a problem", async t => {
  const world = await shop();
  let tries = 0;
  world.visitors = () => {
    world.visit("visitor", "/");
    for (const scanner of ["a", "b", "c", "d", "e"])
      for (const status of [404, 404, 404, 500]) world.visit(scanner, `/${tries++}.php`, status);
  };
  await world.run(90);
  t.strictSame(await world.problems(), []);
});

t.test("errors do not seem to end while the leader's readings are late", async t => {
  for (let phase = 0; phase < 10; phase += 1) {
    const world = await shop();
    let second = phase;
    world.visitors = () => {
      if (++second % 4 === 0) for (let n = 0; n < 5; n += 1) world.visit(`visitor ${n}`, "/search");
    };
    await world.deploy({ image: "app:search" });
    await world.run(phase);
    while (world.release?.state === "deploying") {
      // Just after a reading of `status`, hosts give the leader the same failures again.
      await world.problems();
      await world.run(10);
    }
    t.match(world.release?.sites?.blame, { reason: /most at \/search/ }, `phase ${phase}`);
  }
});

t.test("only visitors who succeed end the alert about errors", async t => {
  const world = await shop();
  world.programs.set("app:1", ({ path }) => (path === "/search" ? 500 : 200));
  visitAll(world, "/", "/search");
  await world.run(60);
  const [alert] = await world.problems();
  if (alert === undefined) throw new Error("the errors are no problem");
  visitAll(world);
  for (let minute = 0; minute < 10; minute += 1) {
    await world.run(60);
    t.equal(await world.hasEnded(alert), false, "the visitors have given up");
  }
  world.programs.clear();
  visitAll(world, "/search");
  await world.run(10);
  t.equal(await world.hasEnded(alert), true);
});
