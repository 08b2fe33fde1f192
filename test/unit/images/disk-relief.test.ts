import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { RELIEF_EVERY_MS, relieveDisks } from "../../../src/images/disk-relief.ts";
import type { QuestionCarrier } from "../../../src/model/node/ask.ts";
import { nameOnNode } from "../../../src/model/service/options/cluster-image.ts";
import type { Change } from "../../../src/model/state/change.ts";
import { aSpec } from "../../support/control-calls.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import { aWorld, settle } from "../../support/scheduler-world.ts";
import { elapse } from "../../support/virtual-run.ts";

function nodeWith(id: string, freeBytes: number, architecture = "x86_64"): Change {
  const node = aNode({ id });
  const disk = { totalBytes: 100, freeBytes, totalInodes: 0, freeInodes: 0 };
  const description = node.description && { ...node.description, disk, architecture };
  return { op: "create", table: "nodes", row: { ...node, description } };
}

t.test("a node under pressure may remove what no service or rollback needs", async t => {
  const { store, clock } = aWorld();
  const running = (Image: string) => aSpec("web", { TaskTemplate: { ContainerSpec: { Image } } });
  const service = aService({ id: "s", spec: running("app:3"), previousSpec: running("app:2") });
  store.put(nodeWith("full", 10), nodeWith("fine", 20), ...createService(service));
  const orders: unknown[] = [];
  const carrier: QuestionCarrier = {
    ask: async (nodeId, question) => {
      if (question.kind === "remove-images") orders.push([nodeId, question.unneeded]);
      return { images: question.kind === "images" ? [] : ["app:1", "app:2", "app:3"] };
    },
  };
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  void relieveDisks({ store, clock, carrier, logger: silentLogger }, stop.signal);
  await elapse(clock, RELIEF_EVERY_MS - 1);
  t.strictSame(orders, [["full", ["app:1"]]]);
  await elapse(clock, 1);
  t.equal(orders.length, 2, "it is asked again");
  void relieveDisks(
    { store, clock, carrier, logger: silentLogger, fullNodeId: "fine" },
    stop.signal,
  );
  await elapse(clock, 1);
  t.strictSame(
    orders.slice(2).sort(),
    [
      ["fine", ["app:1"]],
      ["full", ["app:1"]],
    ],
    "so is a leader that cannot record its disk",
  );
});

t.test("managers that all lack room keep the last copies of a current image", async t => {
  const keepers = async (
    Image: string,
    silentId = "",
    armId = "",
    twin = Image,
  ): Promise<number> => {
    const { store, clock } = aWorld();
    const holders = new Set(["m1", "m2", "m3"]);
    for (const [raftId, id] of [...holders].entries())
      store.put(nodeWith(id, 10, id === armId ? "aarch64" : undefined), {
        op: "create",
        table: "members",
        row: { id, nodeId: id, raftId, addr: id },
      });
    const running = (Image: string) => aSpec("web", { TaskTemplate: { ContainerSpec: { Image } } });
    store.put(
      ...createService(aService({ id: "s", spec: running(twin), previousSpec: running(Image) })),
    );
    const carrier: QuestionCarrier = {
      ask: async (nodeId, question) => {
        if (nodeId === silentId) throw new Error("no answer");
        if (question.kind === "remove-images" && question.spare?.length) holders.delete(nodeId);
        const name = question.kind === "find-images" ? Image : nameOnNode(Image);
        return { images: holders.has(nodeId) ? [name] : [], needsMore: true };
      },
    };
    const stop = new AbortController();
    void relieveDisks({ store, clock, carrier, logger: silentLogger }, stop.signal);
    await elapse(clock, 3 * RELIEF_EVERY_MS);
    stop.abort();
    return holders.size;
  };
  const built = `app:1@sha384:${"a".repeat(96)}`;
  t.equal(await keepers(`app:1@sha256:${"a".repeat(64)}`), 1);
  t.equal(await keepers("app:1", "", "m3"), 2, "one for each architecture");
  t.equal(await keepers(built), 2);
  t.equal(await keepers(built, "m3"), 3, "the copy of a silent manager does not count");
  t.equal(await keepers(built, "", "", `other-${built}`), 3, "nor do copies under another name");
});

t.test("a node under pressure is the scheduler's last choice", async t => {
  const world = aWorld();
  const place = (slot: number): string | undefined => {
    const row = aTask({ id: `t${slot}`, serviceId: "s", slot, status: aStatus("pending") });
    world.store.put({ op: "create", table: "tasks", row });
    settle(world);
    return world.store.view.table("tasks").get(row.id)?.nodeId;
  };
  world.store.put(nodeWith("a", 10), ...createService(aService({ id: "s", spec: aSpec("web") })));
  t.equal(place(1), "a");
  world.store.put(nodeWith("b", 50));
  t.strictSame([2, 3, 4].map(place), ["b", "b", "b"]);
});
