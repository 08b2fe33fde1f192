import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import t, { type Test } from "tap";
import { exchangeFolders } from "../../../../src/features/volumes/host/folders.ts";
import type { PoolWorker } from "../../../../src/features/volumes/host/host-volumes.ts";
import type { Permitted } from "../../../../src/model/node/permitted.ts";
import type { LocalJob } from "../../../../src/model/node/volume-work.ts";
import { never } from "../../../support/control-calls.ts";
import { NO_POOL } from "../../../support/no-pool.ts";
import { VolumeNode } from "../../../support/volume-nodes.ts";

/** What a node knows from its disk about its stages, and what it refuses to install. */

const NAMES = ["data", "wal"];
const INSTALLED = { data: "new", wal: "new", "data.old": "old", "wal.old": "old" };

function aNode(t: Test, pool?: PoolWorker): VolumeNode {
  const node = new VolumeNode(t.testdir(), pool);
  t.teardown(() => node.stop());
  for (const name of NAMES) node.write(name, "old");
  return node;
}

async function filled(node: VolumeNode): Promise<VolumeNode> {
  for (const name of NAMES) await node.fill("m", name, "new");
  return node;
}

function install(needsEmpty = false): LocalJob {
  const volumes = NAMES.map(name => {
    return { name: name as Permitted, labels: {}, needsEmpty, keptAs: `${name}.old` };
  });
  return { action: "install", stageId: "m", volumes };
}

for (const made of [0, 1, 2, 3, 4]) {
  t.test(`an installation is finished after a crash behind exchange ${made}`, async t => {
    const node = await filled(aNode(t));
    const swaps = NAMES.flatMap((name, i) => [
      [node.stageNames[i] ?? "", `${name}.old`],
      [`${name}.old`, name],
    ]);
    for (const [a = "", b = ""] of swaps.slice(0, made))
      await exchangeFolders(node.disk.folder(a), node.disk.folder(b));
    await node.restart();
    t.match(await node.run(install()), { state: "done" });
    t.match(await node.run(install()), { state: "done" }, "also twice");
    await node.run({ action: "discard", stageId: "m" });
    t.strictSame([node.words, node.stageNames], [INSTALLED, []]);
  });
}

t.test("a promotion that has begun is finished, and not made again", async t => {
  let promotions = 0;
  const work = async (): Promise<void> => {
    promotions += 1;
    for (const name of NAMES)
      writeFileSync(join(await node.stages.openScratch("m", name, never), "word"), "new");
    const volumes = NAMES.map(name => ({
      name,
      labels: {},
      needsEmpty: false,
      keptAs: `${name}.old`,
    }));
    await node.stages.install("m", volumes, never);
  };
  const node = aNode(t, { ...NO_POOL, work });
  const volumes = NAMES.map(name => ({ name, as: name as Permitted, keptAs: `${name}.old` }));
  for (const attempt of ["first", "second"]) {
    const job = { action: "promote", stageId: "m", standbyId: "s", round: "r", volumes } as const;
    t.match(await node.run(job), { state: "done" }, attempt);
    await node.restart();
  }
  t.strictSame([node.words, promotions], [INSTALLED, 1]);
});

const REFUSALS: Record<string, (node: VolumeNode) => unknown> = {
  "the new data of volume wal is gone": node => node.stages.open("m", "wal", never),
  "container by-hand uses volume wal": node => node.disk.start("by-hand", ["wal"]),
  "volume wal.old exists, and is not empty": node => node.write("wal.old", "older"),
  "volume data is not empty any more": () => undefined,
};

for (const [error, prepare] of Object.entries(REFUSALS)) {
  t.test(`no volume changes if ${error}`, async t => {
    const node = await filled(aNode(t));
    await prepare(node);
    t.match(await node.run(install(error.endsWith("any more"))), { state: "failed", error });
    t.strictSame(
      NAMES.map(name => node.read(name)),
      ["old", "old"],
    );
  });
}

t.test("a volume that a container uses is not set aside", async t => {
  const node = aNode(t);
  node.disk.start("by-hand", ["data"]);
  await t.rejects(node.stages.setAside("data", "data.old", never), /container by-hand uses/);
  t.equal(node.read("data"), "old");
});

t.test("a stage stays until the leader says that its move has ended", async t => {
  const node = aNode(t);
  const ids = (): readonly (string | undefined)[] => node.stageNames.map(one => one.split("-")[2]);
  await node.stages.open("open", "data", never);
  await node.stages.open("ended", "data", never);
  await node.stages.openScratch("export", "data", never);
  node.disk.folder("of-a-user", { "swarmd.stage": "ended" });
  await node.restart();
  t.strictSame(ids(), ["open", "ended"], "a start removes only scratch");
  await node.fill("import", "data", "new");
  await node.answer({ kind: "keep-stages", ids: ["open"] });
  t.strictSame(ids(), ["open", "import"], "an import has no move yet");
  t.ok(node.disk.volumes.has("of-a-user"), "a label does not make a stage");
});

t.test("a copy goes on after a restart, and starts again after a boot", async t => {
  const node = aNode(t);
  const dir = await node.stages.open("m", "data", never);
  const [stage = ""] = node.stageNames;
  node.write(stage, "half");
  await node.stages.open("m", "data", never);
  t.equal(node.read(stage), "half");
  const note = join(dirname(dir), "swarmd-stage");
  writeFileSync(note, readFileSync(note, "utf8").replace(/ .*/, " another-boot"));
  await node.stages.open("m", "data", never);
  t.equal(node.read(stage), "", "the kernel may have lost a part of it");
});
