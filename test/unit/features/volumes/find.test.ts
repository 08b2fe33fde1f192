import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t from "tap";
import { DockerEngine } from "../../../../src/engine/docker-engine.ts";
import { findVolumes } from "../../../../src/features/volumes/host/find.ts";
import { writeMarks } from "../../../../src/features/volumes/host/marks.ts";
import { decodeFoundVolume } from "../../../../src/model/node/volume-work.ts";
import { FakeEngine } from "../../../support/fake-engine.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

t.test("a node says which volumes it has, and when their data was last changed", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-volumes-"));
  const fake = new FakeEngine();
  await fake.start();
  t.teardown(async () => {
    await fake.close();
    rmSync(dir, { recursive: true });
  });
  const folder = (name: string): string => {
    mkdirSync(join(dir, name), { recursive: true });
    return join(dir, name);
  };
  const write = (path: string, atS: number): void => {
    writeFileSync(path, "");
    utimesSync(path, atS, atS);
  };
  write(join(folder("used"), "PG_VERSION"), 100);
  write(join(folder("used/pg_wal"), "000001"), 300);
  utimesSync(join(dir, "used/pg_wal"), 200, 200);
  folder("empty");
  const CreatedAt = new Date(7_000).toISOString();
  const volume = (Name: string, more: object = {}): object => {
    return {
      Name,
      Driver: "local",
      Scope: "local",
      Options: null,
      CreatedAt,
      Mountpoint: join(dir, Name),
      ...more,
    };
  };
  fake.json("GET /volumes", {
    Volumes: [
      volume("used"),
      volume("empty"),
      volume("hidden", { Mountpoint: "/nonexistent" }),
      volume("nfs", { Options: { type: "nfs" }, Mountpoint: folder("nfs") }),
      volume("shared", { Driver: "far", Scope: "global" }),
      volume("other"),
    ],
  });
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock: new VirtualClock() });
  const names = ["used", "empty", "hidden", "nfs", "shared", "missing"];
  const answer = await findVolumes(
    { kind: "find-volumes", names },
    { engine },
    new AbortController().signal,
  );
  t.strictSame(answer.volumes, [
    { name: "used", changedAtMs: 300_000 },
    { name: "empty", changedAtMs: 0 },
    { name: "hidden", changedAtMs: 7_000 },
    { name: "nfs", changedAtMs: 7_000, isRemote: true },
    { name: "shared", changedAtMs: 7_000, isGlobal: true },
  ]);
});

t.test("a mark lies beside the data of its volume, and is found with it", async t => {
  const dir = t.testdir({ a: { _data: {} }, b: { _data: {} }, far: { _data: {} } });
  const fake = new FakeEngine();
  await fake.start();
  t.teardown(() => fake.close());
  const names = ["a", "b", "far", "hidden"];
  const Volumes = names.map(Name => {
    return { Name, Driver: Name === "far" ? "far" : "local", Mountpoint: join(dir, Name, "_data") };
  });
  fake.json("GET /volumes", { Volumes });
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock: new VirtualClock() });
  const { signal } = new AbortController();
  const write = (some: readonly string[], isLeft: boolean, index: number): Promise<object> => {
    const marks = some.map(name => ({ name, mark: { isLeft, index } }));
    return writeMarks({ kind: "mark-volumes", marks }, { engine }, signal);
  };
  const found = async (): Promise<readonly unknown[]> => {
    const { volumes } = await findVolumes({ kind: "find-volumes", names }, { engine }, signal);
    return volumes.map(volume => decodeFoundVolume(volume).mark ?? null);
  };
  await write([...names, "missing"], false, 7);
  await write(["b"], true, 1_800_000_000_000);
  t.strictSame(await found(), [
    { isLeft: false, index: 7 },
    { isLeft: true, index: 1_800_000_000_000 },
    null,
    null,
  ]);
  t.strictSame(readdirSync(join(dir, "a/_data")), [], "an empty volume stays empty");
  t.strictSame(
    readdirSync(join(dir, "far")),
    ["_data"],
    "the folders of other drivers are not touched",
  );
  writeFileSync(join(dir, "a/swarmd-mark"), "ho");
  t.equal((await found())[0], null, "a damaged mark is none");
  mkdirSync(join(dir, "b/swarmd-mark.tmp"));
  await t.rejects(write(["b"], false, 9), "the leader learns that a mark was not written");
});
