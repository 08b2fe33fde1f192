import t from "tap";
import { siteChecks } from "../../../../src/model/service/site-checks.ts";
import { EDGE_ID } from "../../../../src/model/state/edge.ts";
import { releasesOf } from "../../../../src/model/state/releases.ts";
import { SITE, SiteWorld } from "../../../sim/sites/world.ts";
import { projectSpec } from "../../../support/project-cluster.ts";
import { aFork } from "../../../support/rows.ts";

/** The sites of a fork have no route, and are judged all the same. */

const FORK = "shop-test";
const KEY = `[${FORK}] ${SITE}`;

async function release(world: SiteWorld, image: string) {
  const labels = { "swarmd.host": `${SITE}:80` };
  const request = { Services: [projectSpec("web", { image, labels, startsFirst: true })] };
  const options = { id: world.newId(), isPlan: false, takesOver: false };
  await world.call("stack.deploy", { name: FORK, request, ...options });
  const last = () => releasesOf(world.store.view, FORK).at(-1);
  for (let seconds = 0; seconds < 600 && last()?.state === "deploying"; seconds += 1)
    await world.run(1);
  return last();
}

async function forked({ hasEdge }: { readonly hasEdge: boolean }): Promise<SiteWorld> {
  const world = await SiteWorld.start();
  world.programs.set("app:500", () => 500).set("app:404", () => 404);
  await world.deploy({});
  await world.run(30);
  if (!hasEdge) world.store.put({ op: "delete", table: "edge", id: EDGE_ID });
  world.store.put({ op: "create", table: "forks", row: aFork({ id: FORK }) });
  return world;
}

for (const hasEdge of [true, false]) {
  t.test(
    `a broken site fails a release in a fork, ${hasEdge ? "with" : "without"} a proxy`,
    async t => {
      const world = await forked({ hasEdge });
      t.match(await release(world, "app:1"), { state: "deployed" });
      const { view } = world.store;
      t.strictSame(siteChecks(view, view.serviceByName(`${FORK}_web`)?.spec ?? {}), [
        { site: KEY, host: SITE, path: "/", port: 80, protocol: "http" },
      ]);
      const broken = await release(world, "app:500");
      t.equal(broken?.state, "rolled back");
      t.strictSame(broken?.sites?.answered, [KEY]);
      t.match(broken?.failure?.reason, `${KEY} answers with 500`);
    },
  );
}

t.test("what production's site has answered does not count for the fork's", async t => {
  const world = await forked({ hasEdge: true });
  const first = await release(world, "app:404");
  t.strictSame([first?.state, first?.sites?.blame], ["deployed", undefined]);
  await world.run(120);
  t.strictSame(await world.problems(), []);
  await world.deploy({ image: "app:404" });
  await world.finish();
  t.match(world.release?.sites?.blame?.reason, `${SITE} answers with 404, unlike before`);
});
