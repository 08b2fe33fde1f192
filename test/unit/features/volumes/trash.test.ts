import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import { refusalError } from "../../../../src/engine/engine-error.ts";
import {
  detachVolume,
  removeVolume,
  sweepTrash,
} from "../../../../src/features/volumes/host/trash.ts";
import type { Permitted } from "../../../../src/model/node/permitted.ts";
import { never } from "../../../support/control-calls.ts";
import { eventually } from "../../../support/eventually.ts";
import { FolderEngine } from "../../../support/folder-engine.ts";
import { VolumeNode } from "../../../support/volume-nodes.ts";

/** The Engine never deletes the files of a volume itself, and none goes before it has agreed. */

function aDisk(t: Test) {
  const root = t.testdir();
  const disk = new FolderEngine(root);
  const dir = disk.folder("data");
  writeFileSync(join(dir, "word"), "old");
  /** Everything below the Engine's folder of volumes. */
  const entries = () => readdirSync(join(root, "volumes"), { recursive: true }).sort();
  return { disk, engine: disk.engine, dir, entries };
}

const UNTOUCHED = ["data", "data/_data", "data/_data/word"];

t.test("the Engine removes only volumes without files", async t => {
  const { disk, engine, entries } = aDisk(t);
  const found: unknown[] = [];
  disk.onVolume = (call, name) => {
    if (call === "remove") found.push(...entries().filter(one => one.includes(`${name}/_data/`)));
  };
  await removeVolume(engine, "data", never);
  t.strictSame([found, entries(), disk.volumes.size], [[], [], 0]);
  await t.resolves(removeVolume(engine, "data", never), "it may be missing");
});

t.test("the folder of a volume that a container has is not touched", async t => {
  const { disk, engine, entries } = aDisk(t);
  disk.start("by-hand", ["data"]);
  disk.onVolume = call => t.fail(call);
  await t.rejects(removeVolume(engine, "data", never), { code: "already_exists" });
  t.strictSame(entries(), UNTOUCHED);
});

t.test("the folder comes back if the Engine refuses, also beside a sweep", async t => {
  const { disk, engine, dir, entries } = aDisk(t);
  const sweeps: Promise<void>[] = [];
  disk.onVolume = (call, name) => {
    if (call !== "remove" || name !== "data") return;
    t.notOk(existsSync(dir), "a new container would find no empty folder");
    sweeps.push(sweepTrash(engine, never));
    throw refusalError(409, "volume is in use");
  };
  await t.rejects(removeVolume(engine, "data", never), /in use/);
  await Promise.all(sweeps);
  t.strictSame(entries(), UNTOUCHED);
});

t.test("after a crash before the Engine's removal, the volume gets its folder back", async t => {
  const { disk, engine, entries } = aDisk(t);
  const crashed = Promise.withResolvers<void>();
  disk.onVolume = (call, name) =>
    call === "remove" && name === "data" && new Promise(() => crashed.resolve());
  void removeVolume(engine, "data", never);
  await crashed.promise;
  await sweepTrash(disk.engine, never);
  t.strictSame(entries(), UNTOUCHED);
});

t.test("after a crash behind it, the files go, and no other volume changes", async t => {
  const { disk, engine, entries } = aDisk(t);
  await detachVolume(engine, "data", never);
  disk.folder("data", { "swarmd.trash": "other" });
  await sweepTrash(disk.engine, never);
  t.strictSame(entries(), ["data", "data/_data"]);
});

async function aNode(t: Test): Promise<VolumeNode> {
  const node = new VolumeNode(t.testdir());
  t.teardown(() => node.stop());
  await node.stop();
  node.write("data", "old");
  return node;
}

t.test("a removal that cannot empty its trash fails, and can be repeated", async t => {
  const node = await aNode(t);
  await node.restart();
  node.disk.onVolume = (call, name) => {
    if (call === "remove" && name !== "data") throw refusalError(500, "input/output error");
  };
  const question = { kind: "remove-volume", name: "data" as Permitted } as const;
  await t.rejects(node.answer(question), /data is removed, but its files .*input\/output error/);
  await t.resolves(node.answer(question));
});

t.test("the folder comes back soon if the Engine starts after the daemon", async t => {
  const node = await aNode(t);
  const { disk } = node;
  const crashed = Promise.withResolvers<void>();
  disk.onVolume = (call, name) =>
    call === "remove" && name === "data" && new Promise(() => crashed.resolve());
  void removeVolume(disk.engine, "data", never);
  await crashed.promise;
  disk.isStarting = true;
  await node.restart();
  disk.isStarting = false;
  await eventually(() => disk.volumes.size === 1, { what: "the trash is gone" });
  t.strictSame(node.words, { data: "old" });
});

t.test("a full disk does not prevent a removal", async t => {
  const { disk, engine, entries } = aDisk(t);
  disk.onVolume = call => {
    if (call === "create") throw refusalError(500, "mkdir: no space left on device");
  };
  await removeVolume(engine, "data", never);
  t.strictSame(entries(), []);
});
