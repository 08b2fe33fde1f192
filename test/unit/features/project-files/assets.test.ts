import t from "tap";
import { silentLogger } from "../../../../src/base/logger.ts";
import { NodeAssignments } from "../../../../src/dispatcher/core/assignments.ts";
import { mayTake } from "../../../../src/images/core/rights.ts";
import type { ContainerSpec } from "../../../../src/model/api/service-spec.ts";
import { validateOptions, validateServiceLabels } from "../../../../src/model/service/labels.ts";
import { readService } from "../../../../src/model/service/read-service.ts";
import {
  FETCH_PATIENCE_MS,
  fetchEarlierImages,
} from "../../../../src/worker/docker/earlier-assets.ts";
import { never } from "../../../support/control-calls.ts";
import { ProjectCluster, projectSpec, type ServiceForm } from "../../../support/project-cluster.ts";
import { aTask } from "../../../support/tasks.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

/** Which images give their assets to a task. test/integration/assets.test.ts tests the copy. */

const labels = { "swarmd.assets": "/www/assets" };
const pinned = (digit: number): string => `app:1@sha256:${String(digit).repeat(64)}`;

class Shop extends ProjectCluster {
  async deploy(...forms: (string | ServiceForm)[]): Promise<this> {
    for (const form of forms) {
      const own = typeof form === "string" ? { image: form } : form;
      await this.up({ web: { node: "n1", labels, ...own } });
      this.pass(90);
    }
    return this;
  }

  /** The earlier images in the assignment of a task that has not started. */
  sent(): readonly string[] {
    this.settle();
    return new NodeAssignments("n1")
      .complete(this.store.view)
      .flatMap(change => (change.action === "update" && change.kind === "task" ? change.item : []))
      .flatMap(({ earlierImages = [] }) => earlierImages);
  }

  async next(image: string, form: ServiceForm = {}): Promise<readonly string[]> {
    await this.up({ web: { node: "n1", labels, image, ...form } });
    return this.sent();
  }
}

t.test("a new task gets the last three other images", async t => {
  t.strictSame(await new Shop().next("app:1"), []);
  const shop = await new Shop().deploy("app:1", "app:2", "app:3", "app:4");
  t.strictSame(await shop.next("app:5"), ["app:4", "app:3", "app:2"]);
  t.strictSame(shop.pass(90).sent(), [], "a task that runs needs none");
  t.strictSame((await shop.up({ web: { node: "n1", labels, image: "app:5" } })).changes, []);
  t.strictSame(await shop.next("app:5", { replicas: 2 }), ["app:4", "app:3", "app:2"], "a replica");
});

t.test("releases with the same image do not push the others out of the history", async t => {
  const shop = await new Shop().deploy("app:1", "app:2", "app:3");
  for (const replicas of [2, 1, 2, 1, 2, 1]) await shop.deploy({ image: "app:3", replicas });
  t.strictSame(await shop.next("app:4"), ["app:3", "app:2", "app:1"]);
  await shop.pass(90).deploy("app:5", "app:6", "app:7", "app:8");
  t.equal(shop.store.view.table("releases").unordered().length, 5, "and the history shrinks again");
});

t.test("the label restarts nothing, and holds for releases before it", async t => {
  const shop = await new Shop().deploy({ image: "app:1", labels: {} }, "app:1");
  t.strictSame(shop.started, ["app:1"]);
  t.strictSame(await shop.next("app:2"), ["app:1"]);
  t.strictSame(await shop.pass(90).next("app:3", { labels: {} }), [], "without the label");
});

t.test("a rollback gets the newer image", async t => {
  const shop = await new Shop().deploy("app:1", "app:2", "app:3");
  await shop.rollBack();
  t.strictSame(shop.sent(), ["app:3", "app:1"]);
});

t.test("only the last failed attempt counts", async t => {
  const shop = await new Shop().deploy("app:1");
  for (const image of ["app:x", "app:y", "app:z"]) shop.crashing.add(image);
  await shop.deploy("app:x", "app:y", "app:z");
  t.strictSame(await shop.next("app:2"), ["app:z", "app:1"]);
});

t.test("service update gets the image that it replaces", async t => {
  const shop = await new Shop().deploy("app:1");
  const update = (image: string) =>
    shop.update("web", () => projectSpec("web", { node: "n1", labels, image }));
  await update("app:2");
  shop.pass(90);
  await update("app:3");
  t.strictSame(shop.sent(), ["app:2", "app:1"]);
});

t.test("no other project or service gives assets", async t => {
  const built = (name: string): string => `${name}:swarmd-build@sha384:${"a".repeat(96)}`;
  const shop = await new Shop().deploy(built("shop_old"), built("billing_web"));
  await shop.up({ api: { image: built("shop_api") } });
  t.strictSame(await shop.pass(90).next(built("shop_web")), [built("shop_old")]);
});

t.test("a worker may fetch an earlier image only for a new task", async t => {
  const shop = await new Shop().deploy({ image: pinned(1), node: "n2" });
  const takers = () => ["n1", "n3"].filter(id => mayTake(shop.store.view, pinned(1), id));
  t.strictSame(takers(), []);
  await shop.next(pinned(2));
  t.strictSame(takers(), ["n1"]);
  shop.pass(90);
  t.strictSame(takers(), []);
});

t.test("a start outlasts images that fail or never come", async t => {
  const clock = new VirtualClock();
  const asked: string[][] = [];
  const images = {
    onlyCopyOf: async () => null,
    fetchSpare: (image: string, auth: string) => {
      asked.push([image, auth]);
      return image === pinned(1)
        ? Promise.reject(new Error("gone"))
        : new Promise<void>(() => undefined);
    },
  };
  const node = { clusterId: "c", nodeId: "n", hostname: "n", os: "linux", architecture: "x86_64" };
  const elsewhere = `other.example/${pinned(2)}`;
  const assigned = { ...aTask(), earlierImages: [pinned(1), elsewhere, "app:unpinned"] };
  const work = { node, files: [], registryAuth: "token", assigned };
  const done = fetchEarlierImages(work, { images, clock, logger: silentLogger }, never);
  clock.advance(FETCH_PATIENCE_MS);
  await done;
  t.strictSame(
    asked,
    [
      [pinned(1), "token"],
      [elsewhere, ""],
    ],
    "credentials stay with their registry",
  );
});

t.test("the label is checked", async t => {
  const check = (value: string, ContainerSpec: ContainerSpec = {}) => {
    const spec = { Labels: { "swarmd.assets": value }, TaskTemplate: { ContainerSpec } };
    validateServiceLabels(spec.Labels);
    validateOptions(spec);
    return readService(spec).assets;
  };
  const mounting = (Target: string): ContainerSpec => ({ Mounts: [{ Type: "volume", Target }] });
  t.strictSame(check("/app/.next/static, /b/", mounting("/b/up")), ["/app/.next/static", "/b"]);
  const tooMany = Array.from({ length: 21 }, (_, i) => `/${i}`).join();
  for (const value of ["", "/", "dist", "/a/../b", "/a/.", "/a//b", "/a,", "/a\n/b", tooMany])
    t.throws(() => check(value), /invalid value/, JSON.stringify(value));
  t.throws(() => check("/a/b,/a"), /lists \/a\/b, which \/a includes already/);
  t.throws(() => check("/a", { ReadOnly: true }), /read-only container/);
  t.throws(() => check("/a/b", mounting("/a")), /the mount at \/a hides/);
});
