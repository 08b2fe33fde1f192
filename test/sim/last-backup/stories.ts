import assert from "node:assert/strict";
import { MS_PER_DAY, MS_PER_MINUTE } from "../../../src/base/units.ts";
import { type Shop, VOLUMES } from "./shop.ts";

/** What may happen between the end of `compose down` and the end of its upload. */

export const STORIES: Readonly<Record<string, (shop: Shop) => Promise<void>>> = {
  "the upload ends after the command": shop => shop.expectUpload(),

  "a failed upload is a problem, and is repeated": async shop => {
    await shop.failUploads();
    await shop.scene.sleep(5 * MS_PER_MINUTE);
    assert.equal((await shop.run("bucket backup")).code, 1);
    shop.scene.bucket.refuses = null;
    assert.match(await shop.must("bucket backup"), /shop_data: backed up/);
    await shop.expectUpload();
  },

  "the leader restarts": async shop => {
    const { leader } = shop.scene.cluster;
    leader?.crash("kill");
    await shop.scene.sleep(20_000);
    leader?.start();
    await shop.expectUpload();
  },

  "the host loses its power": async shop => {
    shop.home.isClaimed = true;
    shop.home.powerOff();
    await shop.scene.eventually(async () =>
      assert.match((await shop.problems()).join(), /shop_data .*not reached the bucket from m2/),
    );
    shop.home.powerOn();
    await shop.expectUpload();
  },

  "the project is up again after a failed upload": async shop => {
    await shop.failUploads();
    const [restore] = /compose .*restore --at \S+/.exec(await shop.must("compose up")) ?? [];
    shop.write(3);
    const { output } = await shop.run(`compose restore --yes --at ${restore?.split(" ").at(-1)}`);
    assert.match(output, /has not reached the bucket from m2: see/);
    await shop.expectBackups("1", "1,2", "1,2,3");
  },

  "a restore waits for the upload": async shop => {
    await shop.must("compose up");
    shop.write(3);
    shop.scene.cluster.world.after(5_000, () => {
      shop.scene.bucket.isStalled = false;
    });
    await shop.must("compose restore --yes");
    assert.deepEqual(shop.read(), ["1,2", "1,2"]);
  },

  "down -v leaves the only copy, and the next up starts empty": async shop => {
    await shop.failUploads();
    await shop.must("compose down -v");
    assert.deepEqual(shop.read(), [undefined, undefined]);
    await shop.failUploads();
    await shop.expectUpload();
    await shop.must("compose up");
    assert.deepEqual(shop.read(), ["", ""]);
  },

  "bucket backup waits for the copies of removed volumes": async shop => {
    await shop.failUploads();
    await shop.must("compose down -v");
    assert.match((await shop.run("bucket backup")).output, /shop_data: .*refuses PUT/);
    shop.scene.bucket.refuses = null;
    assert.match(await shop.must("bucket backup"), /shop_data: backed up/);
    await shop.expectUpload();
  },

  "a restore takes a copy that the bucket has, although the state lacks that": async shop => {
    // The upload fails after it has written its receipt.
    Object.assign(shop.scene.bucket, { isStalled: false, refuses: "DELETE" });
    await shop.scene.eventually(async () => {
      const problems = (await shop.problems()).join("\n");
      for (const name of VOLUMES) assert.match(problems, new RegExp(`${name} .*refuses DELETE`));
    });
    const [, at] = /compose .*restore --at (\S+)/.exec(await shop.must("compose up")) ?? [];
    shop.write(3);
    await shop.must(`compose restore --yes --at ${at}`);
    assert.deepEqual(shop.read(), ["1,2", "1,2"]);
  },

  "another bucket is set after a failed upload": async shop => {
    await shop.failUploads();
    shop.scene.bucket.refuses = null;
    await shop.setBucket("/other");
    await shop.expectUpload();
  },

  "another bucket is set during the upload": async shop => {
    await shop.failUploads();
    Object.assign(shop.scene.bucket, { isStalled: true, refuses: null });
    await shop.scene.sleep(5 * MS_PER_MINUTE);
    await shop.setBucket("/other");
    await shop.expectUpload();
    // Both addresses lead to one simulated bucket, so only the status shows that the new one got the copies.
    await shop.scene.eventually(async () => {
      const { unused = [] } = await shop.scene.client().own("GET /swarmd/v1/bucket");
      assert.deepEqual(unused.flatMap(({ name, last }) => (last ? name : [])).sort(), VOLUMES);
    });
  },

  "a copy that is given up is no success": async shop => {
    await shop.failUploads();
    for (const name of shop.shadowCopies) shop.home.volumes.byName.delete(name);
    for (const machine of shop.scene.machines) machine.setClock(MS_PER_DAY + MS_PER_MINUTE);
    shop.scene.bucket.refuses = null;
    const { code, output } = await shop.run("bucket backup");
    assert.match(output, /shop_data: its last copy has not reached the bucket/);
    assert.equal(code, 1);
  },

  "a copy that somebody has removed is a problem": async shop => {
    await shop.failUploads();
    for (const name of shop.shadowCopies) shop.home.volumes.byName.delete(name);
    shop.scene.bucket.refuses = null;
    await shop.scene.eventually(async () =>
      assert.match((await shop.problems()).join(), /shop_data .*the copy is gone/),
    );
    await shop.must("compose up");
    await shop.expectBackups("1", "1,2");
  },
};
