import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import { checkBound, checkInner } from "../../src/features/volumes/host/directories.ts";
import { DirectoryRestore } from "../../src/features/volumes/host/directory-restore.ts";
import { Stages } from "../../src/features/volumes/host/stages.ts";
import { realClock } from "../../src/system/real.ts";
import { never } from "../support/control-calls.ts";
import { labUnavailable } from "../support/e2e.ts";
import { FolderEngine } from "../support/folder-engine.ts";

/** The restore of a host's directory, with the real rsync. */

const skip = labUnavailable() ?? false;

async function world(t: Test) {
  const root = t.testdir({
    data: { rows: "present", extra: "" },
    outside: { file: "other" },
    own: {},
  });
  const disk = new FolderEngine(join(root, "docker"));
  const stages = new Stages(disk.engine);
  const options = { runDir: join(root, "run"), ownDirs: [join(root, "own")] };
  const restore = new DirectoryRestore(options, { engine: disk.engine, clock: realClock });
  const dir = join(root, "data");
  const name = `shop:${dir}`;
  const stage = await stages.open("move", name, never);
  writeFileSync(join(stage, "rows"), "earlier");
  const fill = async (): Promise<void> => {
    await restore.prepare("move", { name, staysEmpty: false }, never);
    await stages.complete("move", name, never);
  };
  const install = () =>
    restore.install("move", [{ name, keptAs: "kept", labels: {}, needsEmpty: false }], never);
  return { root, disk, dir, stage, stages, restore, fill, install };
}

const rowsIn = (dir: string): string => readFileSync(join(dir, "rows"), "utf8");

t.test("the last writes are kept, also if the order is repeated half-way", { skip }, async t => {
  const { disk, dir, stages, fill, install } = await world(t);
  await fill();
  t.equal(rowsIn(dir), "present", "nothing changes while the services run");
  writeFileSync(join(dir, "rows"), "the end");
  await install();
  writeFileSync(join(dir, "rows"), "half");
  await install();
  await stages.discard(() => true, never);
  t.strictSame([rowsIn(dir), readdirSync(dir)], ["earlier", ["rows"]]);
  t.strictSame([rowsIn(disk.folder("kept")), [...disk.volumes.keys()]], ["the end", ["kept"]]);
});

t.test(
  "a directory stays as it is without its new content, or a place for the old",
  { skip },
  async t => {
    const { disk, dir, stages, fill, install } = await world(t);
    await t.rejects(install(), /is gone/, "the stage is not complete");
    await fill();
    writeFileSync(join(disk.folder("kept"), "rows"), "other");
    await t.rejects(install(), /volume kept exists, and is not empty/);
    await stages.discard(() => true, never);
    await t.rejects(install(), /is gone/);
    t.equal(rowsIn(dir), "present");
  },
);

t.test("a link that a container has made leads the restore nowhere else", { skip }, async t => {
  const { root, dir, stage, fill, install } = await world(t);
  mkdirSync(join(stage, "sub"));
  writeFileSync(join(stage, "sub/file"), "earlier");
  symlinkSync(join(root, "outside"), join(dir, "sub"));
  await fill();
  await install();
  t.equal(readFileSync(join(root, "outside/file"), "utf8"), "other");
  t.equal(readFileSync(join(dir, "sub/file"), "utf8"), "earlier");
});

t.test("what Docker, swarmd or the system needs is never replaced", { skip }, async t => {
  const { root, restore } = await world(t);
  symlinkSync("/etc", join(root, "link"));
  const obstacle = async (path: string): Promise<string> =>
    (await restore.describe(`shop:${join(root, path)}`, never)).obstacle;
  for (const path of [".", "docker/volumes", "own"]) t.match(await obstacle(path), "overlaps");
  t.match(await obstacle("link"), "leads to /etc");
  t.strictSame([await obstacle("data"), await obstacle("docker2")], ["", ""]);
});

t.test(
  "a directory is not taken for the data of a volume that leads elsewhere",
  { skip },
  async t => {
    const { disk, dir } = await world(t);
    const check = (device: string): Promise<void> => {
      const Options = { type: "none", o: "bind", device };
      disk.volumes.set("up", { Name: "up", Driver: "local", Mountpoint: "", Options });
      return checkBound(disk.engine, `shop:${dir}`, ["up", "new"], never);
    };
    await t.resolves(check(`${dir}/sub/`));
    await t.rejects(check(`${dir}2`), /volume up was created with other options/);
  },
);

t.test("a directory is not taken for the data behind a mounted link", { skip }, async t => {
  const { root, dir } = await world(t);
  const check = (...names: readonly string[]): Promise<void> =>
    checkInner(
      `shop:${dir}`,
      names.map(name => join(dir, name)),
    );
  symlinkSync("rows", join(dir, "near"));
  symlinkSync("/dev/null", join(dir, "device"));
  symlinkSync(join(root, "outside"), join(dir, "far"));
  await t.resolves(check("rows", "near", "device", "missing"));
  await t.rejects(check("far"), /far leads out of/);
});
