import t from "tap";
import { GIB, MIB } from "../../../../src/base/units.ts";
import { newBackup } from "../../../../src/features/backups/core/bucket-view.ts";
import { type CopyRequest, planCopy } from "../../../../src/features/forks/copy-plan.ts";
import { forkVolumeLabels } from "../../../../src/model/forks/own-volumes.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import type { MeasuredVolume } from "../../../../src/model/node/volume-work.ts";
import { BUCKET_ID } from "../../../../src/model/state/bucket-rows.ts";
import { currentNumber } from "../../../../src/model/state/releases.ts";
import { ProjectCluster, type ServiceForm } from "../../../support/project-cluster.ts";

const SERVICES: Record<string, ServiceForm> = {
  db: { volume: "shop_db", node: "n2" },
  web: { volume: "files", node: "n1", labels: { "swarmd.backup": "off" } },
};
const OWN = { labels: forkVolumeLabels({ id: "test", of: "shop" }) };

/** Each node has 8 GiB of memory. */
class Shop extends ProjectCluster {
  /** By `NODE/VOLUME`. */
  readonly found = new Map<string, Partial<MeasuredVolume>>();
  freeBytes = 100 * GIB;
  hostBytes = GIB;
  taskBytes = 100 * MIB;

  static async deployed(services = SERVICES): Promise<Shop> {
    const shop = new Shop();
    await shop.up(services);
    return shop
      .pass(20)
      .has("n2/shop_db", 2 * GIB)
      .has("n1/files", GIB);
  }

  has(place: string, bytes: number, more: Partial<MeasuredVolume> = {}): this {
    this.found.set(place, { size: { bytes, files: 1, changedAtMs: 1 }, ...more });
    return this;
  }

  forked(more: Partial<CopyRequest> = {}) {
    const request = { of: "shop", name: "test", atMs: null, node: "", isFromBucket: false };
    return planCopy(this.context(), { ...request, ...more });
  }

  /** Returns the time of the backup. */
  backUp(release = currentNumber(this.store.view, "shop"), more = {}): number {
    const row = { id: BUCKET_ID, address: "/b", credentials: {}, password: "", isPaused: false };
    if (this.snapshots.size === 0) {
      this.store.put({ op: "create", table: "bucket", row });
      this.store.put({ op: "create", table: "backups", row: newBackup("shop_db", 0) });
    }
    const atMs = this.clock.nowMs();
    const facts = { id: `of-${release}`, bytes: 7, generation: 0, isLive: false, isForeign: false };
    const backup = { ...facts, writer: 1, atMs, moment: atMs, release, isTogether: true };
    this.snapshots.set("shop_db", [
      { ...backup, ...more },
      ...(this.snapshots.get("shop_db") ?? []),
    ]);
    return atMs;
  }

  protected override answer(nodeId: string, question: NodeQuestion): unknown {
    if (question.kind === "usage") {
      const tasks = this.store.view.tasksOfNode(nodeId);
      return {
        host: { memoryBytes: this.hostBytes },
        tasks: tasks.map(({ id }) => ({ taskId: id, memoryBytes: this.taskBytes })),
      };
    }
    if (question.kind !== "measure-volumes") return super.answer(nodeId, question);
    const volumes = question.names.flatMap(name => {
      const found = this.found.get(`${nodeId}/${name}`);
      return found ? { name, ...found } : [];
    });
    return { volumes, room: { bytes: this.freeBytes, files: 1e6 }, hasRsync: true };
  }
}

t.test("a fork gets all volumes, on the node with most of the data", async t => {
  const shop = await Shop.deployed();
  t.strictSame(await shop.forked(), {
    release: 1,
    nodeId: "n2",
    dataAtMs: 0,
    volumes: [
      { from: "files", bytes: GIB, source: { nodeId: "n1" } },
      { from: "shop_db", bytes: 2 * GIB, source: { nodeId: "n2" } },
    ],
    notes: [],
  });
  t.match(await shop.forked({ node: "n3" }), { nodeId: "n3" });
  shop.setNode("n2", "ready", "pause");
  t.match(await shop.forked(), { nodeId: "n1" });
  await t.rejects(shop.forked({ node: "n2" }), /node n2 takes no new tasks/);
  shop.setNode("n2", "down", "active");
  await t.rejects(shop.forked(), /node n2 has shop_db, and does not answer/);
});

t.test("what cannot be copied is named", async t => {
  const shop = await Shop.deployed({ ...SERVICES, media: { bind: "/srv/media" } });
  shop.has("n1/files", 0, { obstacle: "it has options of its driver" });
  const { volumes, notes } = await shop.forked();
  t.strictSame(
    volumes.map(({ from }) => from),
    ["shop_db"],
  );
  t.strictSame(notes, [
    "Volume files is empty in the fork: it has options of its driver.",
    "/srv/media is empty in the fork: only directories with backups are copied.",
  ]);
});

t.test("a rehearsal does not run on an empty database", async t => {
  const shop = await Shop.deployed({ ...SERVICES, db: { ...SERVICES["db"], image: "mongo:8" } });
  const obstacle = "it has options of its driver";
  const cache = await Shop.deployed({ ...SERVICES, db: { ...SERVICES["db"], image: "redis:7" } });
  cache.has("n2/shop_db", 0, { obstacle });
  t.match((await cache.forked({ isRehearsal: true })).notes.join(), /shop_db is empty/, "a cache");
  shop.has("n1/files", 0, { obstacle });
  t.match((await shop.forked({ isRehearsal: true })).notes.join(), /files is empty/);
  shop.has("n2/shop_db", 0, { obstacle });
  await t.rejects(
    shop.forked({ isRehearsal: true }),
    /Volume shop_db is empty in the fork: it has options.* without the database of db/,
  );
  t.equal((await shop.forked()).notes.length, 2, "a lasting fork can be filled by hand");
});

t.test("a volume of the fork's name on any node must be its own", async t => {
  const shop = await Shop.deployed();
  await t.rejects(
    shop.has("n3/test_db", 1).forked(),
    /n3 has a volume test_db that belongs to no fork/,
  );
  const labels = { ...OWN.labels, "swarmd.fork": "blog" };
  await t.rejects(shop.has("n3/test_db", 1, { labels }).forked(), /belongs to no fork of shop/);
  await t.resolves(shop.has("n3/test_db", 1, OWN).forked());
});

t.test("two volumes never share a copy", async t => {
  const shop = await Shop.deployed({ ...SERVICES, api: { volume: "shop_external-files" } });
  await t.rejects(shop.forked(), /would have the name test_external-files/);
});

t.test("a fork must fit into the disk with a margin", async t => {
  const shop = await Shop.deployed();
  shop.freeBytes = 3.25 * GIB;
  await t.rejects(shop.forked(), /the fork does not fit: node n2 has no room/);
  await t.resolves(shop.has("n2/test_db", 2 * GIB, OWN).forked(), "a refresh frees its volumes");
});

t.test("a fork must fit into the memory with a margin", async t => {
  const shop = await Shop.deployed();
  Object.assign(shop, { hostBytes: 4 * GIB, taskBytes: 1.75 * GIB });
  await t.rejects(
    shop.forked(),
    /does not fit: node n2 has 4.* of memory available, and it needs 4/,
  );
  shop.taskBytes = 1.5 * GIB;
  await t.resolves(shop.forked());
});

t.test("a release that is being deployed is not forked", async t => {
  const shop = await Shop.deployed();
  await shop.up({ ...SERVICES, api: {} });
  await t.rejects(shop.forked(), /release 2 of shop is still being deployed/);
});

t.test("a backup comes with the release of its time", async t => {
  const shop = await Shop.deployed();
  const atMs = shop.backUp();
  await shop.pass(1).up({ ...SERVICES, api: {} });
  shop.pass(20).backUp();
  t.strictSame(await shop.forked({ atMs }), {
    release: 1,
    nodeId: "n2",
    dataAtMs: atMs,
    volumes: [{ from: "shop_db", bytes: 7, source: { snapshot: "of-1", length: 0 } }],
    notes: ["Volume files is empty in the fork: the backup lacks it."],
  });
  t.match(await shop.forked({ isFromBucket: true }), { release: 2 });
  await t.rejects(shop.forked({ atMs: atMs - 1 }), /no backup from that time or earlier/);
});

t.test(
  "a backup during which a container started comes with the release that it names",
  async t => {
    const shop = await Shop.deployed();
    const atMs = shop.backUp(1, { record: { volumes: ["shop_db"], oldDumps: [] } });
    await shop.pass(1).up({ ...SERVICES, api: {} });
    t.match(await shop.pass(20).forked({ atMs }), { release: 1 });
  },
);

t.test("only the check of a backup does without its release", async t => {
  const shop = await Shop.deployed();
  const atMs = shop.backUp(9);
  await t.rejects(shop.forked({ atMs }), /is from release 9, whose code is no longer kept/);
  const { release, notes } = await shop.forked({ isFromBucket: true });
  t.equal(release, 1);
  t.match(notes[0], /so the fork runs release 1/);
});
