import t from "tap";
import { started, stopped } from "../../../../src/model/service/stopped-spec.ts";
import { releasesOf } from "../../../../src/model/state/releases.ts";
import { CLOSED, NO_ANSWER, REDIRECT_LOOP } from "../../../../src/model/state/site-check.ts";
import { wrongVerdicts } from "../../../sim/sites/good-releases.ts";
import { ELSEWHERE, HOSTS, SiteWorld } from "../../../sim/sites/world.ts";
import { exactly } from "../../../support/exactly.ts";

const BROKEN = { image: "app:500", startsFirst: true } as const;

/** Release 1 runs. With `everyS`, twenty visitors take turns, and each fifth request is a search. */
async function shop(everyS = 0, image = "app:1") {
  const world = await SiteWorld.start();
  world.programs
    .set("app:500", () => 500)
    .set("app:search", ({ path }) => (path === "/search" ? 500 : 200));
  await world.deploy({ image, startsFirst: true });
  await world.run(20);
  let second = 0;
  world.visitors = () => {
    const n = ++second / everyS;
    if (Number.isInteger(n)) world.visit(`visitor ${n % 21}`, n % 5 === 0 ? "/search" : "/");
  };
  await world.run(60);
  return world;
}

for (const everyS of [0, 1]) {
  t.test(
    `a release that answers 500 returns, ${everyS ? "and reaches no visitor" : "without visitors"}`,
    async t => {
      const world = await shop(everyS);
      await world.deploy(BROKEN);
      t.ok((await world.finish()) < 70);
      t.match(world.release, {
        state: "rolled back",
        failure: { reason: /shop.example.com answers with 500/ },
      });
      await world.run(30);
      t.strictSame(
        world.statuses.filter(status => status !== 200),
        [],
      );
      t.strictSame(world.runs(), ["db db:1", "web app:1", "web app:1", "web app:1"]);
    },
  );
}

t.test("a new leader ends the judgement", async t => {
  const world = await shop();
  await world.deploy({ image: "app:500" });
  await world.run(20);
  world.elect();
  await world.finish();
  t.equal(world.release?.state, "rolled back");
});

t.test("a program that is starting has until the deadline", async t => {
  const world = await shop();
  world.programs.set("app:503", () => 503);
  await world.deploy({ ...BROKEN, image: "app:503", labels: { "swarmd.update.deadline": "200s" } });
  t.ok((await world.finish()) >= 200);
  t.equal(world.release?.state, "rolled back");
});

t.test("redirects and refusals are answers, and a page that is newly refused is named", async t => {
  const world = await shop();
  for (const [status, notes] of [
    [400, ["shop.example.com answers with 400, unlike before the release"]],
    [401, []],
    [200, []],
    [302, [`shop.example.com redirects to ${ELSEWHERE}, unlike before the release`]],
    [200, []],
    [CLOSED, ["shop.example.com closes the connection, unlike before the release"]],
  ] as const) {
    world.programs.set(`app:${status}`, () => status);
    await world.deploy({ image: `app:${status}` });
    await world.finish();
    t.strictSame([world.release?.state, world.release?.sites?.notes], ["deployed", notes]);
  }
});

t.test("a release that redirects in a loop returns", async t => {
  const world = await shop();
  world.programs.set("app:loop", () => REDIRECT_LOOP);
  await world.deploy({ image: "app:loop" });
  await world.finish();
  t.match(world.release, { state: "rolled back", failure: { reason: /redirects in a loop/ } });
});

t.test("a new backend that breaks an unchanged site returns", async t => {
  const world = await shop();
  await world.deploy({ image: "app:1", startsFirst: true }, "db:incompatible");
  await world.finish();
  t.match(world.release, { state: "rolled back", failure: { service: "shop_web" } });
});

t.test("a first release, an attempt at a fix and a rollback are not judged", async t => {
  const world = await shop(0, "app:500");
  t.match(world.release, {
    state: "deployed",
    sites: { notes: exactly(["shop.example.com answers with 500"]) },
  });
  world.programs.set("app:half-fixed", () => 500);
  for (const step of [
    () => world.deploy({ image: "app:half-fixed" }),
    () => world.deploy({}),
    () => world.rollBack(1),
  ]) {
    await step();
    await world.finish();
    t.equal(world.release?.state, "deployed");
  }
  t.strictSame(
    world.release?.sites?.notes,
    ["shop.example.com answers with 500"],
    "the rollback warns",
  );
});

t.test("a rollback says so if its site never accepts a connection", async t => {
  const world = await shop();
  await world.deploy({ image: "app:search" });
  await world.finish();
  world.programs.set("app:1", () => NO_ANSWER);
  await world.rollBack(1);
  await world.finish();
  t.strictSame(world.release?.sites?.notes, ["shop.example.com gives no answer"]);
});

t.test("the label gives another path, or none", async t => {
  const world = await shop();
  await world.deploy({ image: "app:search", labels: { "swarmd.host.check": "/search" } });
  await world.finish();
  t.equal(world.release?.state, "rolled back");
  await world.run(30);
  await world.deploy({ ...BROKEN, labels: { "swarmd.host.check": "off" } });
  await world.finish();
  t.equal(world.release?.state, "deployed");
});

t.test("errors of a fifth of few visitors name the release, which stays", async t => {
  const world = await shop(3);
  await world.deploy({ image: "app:search", startsFirst: true });
  await world.run(220);
  // As with each new figure of its disk.
  world.store.put({ op: "patch", table: "nodes", id: "n1", fields: {} });
  const text = "Visitors of shop_web get errors since release 2";
  t.match(
    await world.problems(),
    exactly([{ text, detail: /most at \/search/, command: "swarmd stack rollback shop 1" }]),
  );
  t.equal(world.release?.state, "deployed");
  const [first, second] = releasesOf(world.store.view, "shop").map(({ traffic }) => traffic);
  t.ok(first && first.requests >= 15 && first.errors === 0, JSON.stringify(first));
  t.ok(second && second.errors >= 10, JSON.stringify(second));
});

t.test(
  "errors that a release has ended are only a note, and those that go on a problem",
  async t => {
    for (const [status, expected] of [
      [200, { level: "note", text: "Visitors of shop_web got errors, but none since release 2" }],
      [500, { level: "warning", text: "Visitors of shop_web get errors" }],
    ] as const) {
      const world = await shop(0, "app:search");
      world.visitors = () => {
        for (const path of ["/", "/", "/search"])
          world.visit(`visitor ${world.statuses.length % 20}`, path);
      };
      await world.run(60);
      world.programs.set("app:2", ({ path }) => (path === "/search" ? status : 200));
      await world.deploy({ image: "app:2", startsFirst: true });
      await world.run(50);
      const problems = (await world.problems()).map(({ level, text }) => ({ level, text }));
      t.strictSame(problems, [expected]);
    }
  },
);

t.test("a release waits while visitors get new errors, and is blamed if they last", async t => {
  const reason = "visitors of shop_web get errors, most at /search";
  for (const [brokenS, clients, blame] of [
    [25, 21, undefined],
    [50, 21, undefined],
    [Infinity, 21, { service: "shop_web", reason }],
    [Infinity, 1, { service: "shop_web", reason }],
  ] as const) {
    const world = await shop();
    let visits = 0;
    world.visitors = () => {
      for (const path of ["/", "/", "/search"]) world.visit(`visitor ${visits++ % clients}`, path);
    };
    await world.run(60);
    world.programs.set("app:2", ({ path, ageMs }) =>
      path === "/search" && ageMs < brokenS * 1_000 ? 500 : 200,
    );
    await world.deploy({ image: "app:2", startsFirst: true });
    await world.finish();
    t.strictSame([world.release?.state, world.release?.sites?.blame], ["deployed", blame]);
    world.statuses.length = 0;
    await world.run(10);
    t.equal(world.statuses.includes(500), blame !== undefined);
  }
});

/** Deploys a version whose search breaks in the last seconds of its release. */
async function breakingLate(delayS = 0) {
  const world = await SiteWorld.start();
  await world.deploy({ volume: "shop_data" });
  await world.run(20);
  let visits = 0;
  world.visitors = () => {
    for (const path of ["/", "/", "/search"]) world.visit(`visitor ${visits++ % 21}`, path);
  };
  await world.run(60 + delayS);
  world.programs.set("app:2", ({ path, ageMs }) =>
    path === "/search" && ageMs >= 3_000 ? 500 : 200,
  );
  await world.deploy({ image: "app:2", volume: "shop_data" });
  return world;
}

t.test("errors in the last seconds of a release count, whenever hosts were last read", async t => {
  for (let delayS = 0; delayS < 10; delayS += 1) {
    const world = await breakingLate(delayS);
    await world.finish();
    t.match(world.release?.sites, { blame: { service: "shop_web" } }, `${delayS} s later`);
  }
});

t.test("hosts that are slow or away at the end of a release hide no errors", async t => {
  for (const delayMs of [3_000, Infinity]) {
    const world = await breakingLate();
    await world.run(1);
    for (const id of HOSTS) world.delaysMs.set(id, delayMs);
    await world.run(10);
    world.delaysMs.clear();
    await world.finish();
    t.match(world.release?.sites, { blame: { service: "shop_web" } }, `${delayMs} ms`);
  }
});

t.test("a release warns if a host does not tell about its visitors", async t => {
  const world = await shop(1);
  world.delaysMs.set("n1", Infinity);
  await world.deploy({ image: "app:2", startsFirst: true });
  await world.finish();
  t.strictSame(
    [world.release?.state, world.release?.sites?.notes],
    ["deployed", ["a host has not told whether visitors of shop_web get errors"]],
  );
});

t.test("errors stay a problem however often the proxy is read", async t => {
  for (const clients of [1, 21]) {
    const world = await shop(0, "app:search");
    let visits = 0;
    world.visitors = () => {
      for (let n = 0; n < 100; n += 1)
        world.visit(`visitor ${visits++ % clients}`, n % 5 === 0 ? "/search" : "/");
    };
    await world.run(60);
    const counts: number[] = [];
    // The leader reads every 10 s, and a loop of `status` in between.
    while (counts.length < 8) {
      await world.run(5);
      counts.push((await world.problems()).length);
    }
    t.strictSame(new Set(counts), new Set([1]), `${clients} clients`);
  }
});

/** Stops the project while visitors come, and starts it again. */
async function restartedShop(stoppedS: number) {
  const world = await shop(1);
  for (const name of ["web", "db"]) await world.update(name, stopped);
  await world.run(stoppedS);
  for (const name of ["db", "web"]) await world.update(name, started);
  await world.run(10);
  return world;
}

t.test("errors from the time of a stop are no problem after the start", async t => {
  for (const stoppedS of [45, 600]) {
    const world = await restartedShop(stoppedS);
    const texts = new Set<string>();
    for (let seconds = 0; seconds < 400; seconds += 10) {
      for (const { text } of await world.problems()) texts.add(text);
      await world.run(10);
    }
    t.ok(world.statuses.includes(503));
    t.strictSame([...texts], [], `${stoppedS} s`);
  }
});

t.test("errors that go on after a start are a problem", async t => {
  const world = await restartedShop(45);
  world.programs.set("app:1", () => 500);
  await world.run(20);
  t.match(await world.problems(), exactly([{ text: /^Visitors of shop_web get errors/ }]));
});

t.test("a site whose check is off may give its visitors errors", async t => {
  const world = await shop(1);
  await world.deploy({ ...BROKEN, labels: { "swarmd.host.check": "off" } });
  await world.finish();
  t.strictSame([world.release?.state, world.release?.sites?.notes], ["deployed", []]);
});

t.test("errors that a site had before are named, and do not delay a release", async t => {
  const world = await shop(0, "app:search");
  world.visitors = () => {
    for (const path of ["/", "/", "/search"])
      world.visit(`visitor ${world.statuses.length % 21}`, path);
  };
  await world.run(60);
  world.programs.set("app:2", ({ path }) => (path === "/search" ? 500 : 200));
  await world.deploy({ image: "app:2", startsFirst: true });
  t.ok((await world.finish()) < 30);
  const { notes, blame } = world.release?.sites ?? {};
  t.strictSame([notes, blame], [["visitors of shop_web get errors, most at /search"], undefined]);
});

t.test("in a canary period, errors of several clients fail the update", async t => {
  const world = await shop(1);
  await world.deploy({
    image: "app:search",
    startsFirst: true,
    labels: { "swarmd.update.canary": "5m" },
  });
  await world.finish();
  t.match(world.release, {
    state: "rolled back",
    failure: { reason: /several visitors.*\/search/ },
  });
});

t.test("a hung replica gets no visitors until it answers, but most replicas stay", async t => {
  const world = await shop(1);
  const hang = async (...slots: number[]) => {
    world.programs.set("app:1", ({ slot }) => (slots.includes(slot) ? NO_ANSWER : 200));
    await world.run(30);
    return world.store.view
      .table("tasks")
      .unordered()
      .filter(task => task.ejection)
      .map(({ slot }) => slot);
  };
  t.strictSame(await hang(2), [2]);
  t.match(await world.problems(), exactly([{ text: /^shop_web.2 on \S+ gets no visitors/ }]));
  t.strictSame(await hang(1, 2), [2]);
  t.strictSame(await hang(1, 2, 3), []);
  t.strictSame(await hang(3), [3]);
  t.strictSame(await hang(), []);
});

t.test("good releases neither fail nor are blamed", async t => {
  for (const seed of [2, 9]) t.strictSame(await wrongVerdicts(seed), []);
});

t.test("errors behind an unchanged site take back the project's code, but no database", async t => {
  for (const [image, kept] of [
    ["shop_app:swarmd-build", undefined],
    ["store:2", ["shop_db"]],
  ] as const) {
    const world = await SiteWorld.start();
    await world.deploy({}, { image: "db:1", volume: "shop_data" });
    await world.run(30);
    await world.deploy({}, { image, volume: "shop_data" });
    await world.run(1);
    world.programs.set("app:1", () => 500);
    await world.finish();
    t.strictSame([world.release?.state, world.release?.failure?.keptImages], ["rolled back", kept]);
  }
});

t.test("errors that outlast a rollback name the way to the newer release", async t => {
  const world = await shop(1);
  const details = async () => (await world.problems()).map(({ detail }) => detail).join();
  await world.deploy({ image: "app:1", startsFirst: true }, "db:incompatible");
  await world.finish();
  await world.run(40);
  t.match(await details(), /got 5xx or no answer[^.]*$/, "the errors have ended with the rollback");
  world.programs.set("app:1", () => 500);
  await world.run(40);
  t.match(await details(), "deploy release 2 again: swarmd stack rollback shop 2");
});
