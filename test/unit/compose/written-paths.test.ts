import { linkSync, mkdirSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { tellWrittenPaths, withContainerPath } from "../../../cli/compose/written-paths.ts";
import { Directory } from "../../../src/features/project-files/host/directory.ts";
import { writtenSince } from "../../../src/features/project-files/host/recent-writes.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { PATH_LABEL } from "../../../src/model/project-files/file-traits.ts";
import { FILES_LABEL, FILES_TAG } from "../../../src/model/service/options/project-files.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";
import { writeProject } from "../../support/project-files.ts";

const mount = (shown: string, Target: string, labels = {}) => ({
  Type: "volume",
  Source: "shop_v",
  Target,
  VolumeOptions: { Labels: { [PATH_LABEL]: shown, ...labels } },
});
const specWith = (...Mounts: object[]): ServiceSpec => ({
  TaskTemplate: { ContainerSpec: { Mounts } },
});
const WEB = specWith(
  mount("./export", "/out"),
  mount("./", "/app", { [FILES_LABEL]: `shop_files/a:${FILES_TAG}@sha384:${"a".repeat(96)}` }),
);

t.test("a host finds the place of all that was written", async t => {
  const dir = writeProject(t, { "a/b/one": "", "a/c/two": "", "other/three": "" });
  const sinceMs = Math.ceil(statSync(join(dir, "other/three")).mtimeMs) + 60_000;
  const found = () =>
    Directory.use(dir, top =>
      writtenSince(top, { sinceMs, isData: false }, { nowMs: () => sinceMs + 5_000 }),
    );
  const touch = (path: string, ms = sinceMs + 1_000) =>
    utimesSync(join(dir, path), ms / 1_000, ms / 1_000);
  touch("other/three", sinceMs + 60_000);
  linkSync(join(dir, "a/b/one"), join(dir, "other/link"));
  t.equal(await found(), null, "a time in the future is no write");
  touch("a/c/two");
  t.equal(await found(), "a/c/two");
  writeFileSync(join(dir, "a/b/new"), "");
  touch("a/b/new");
  t.equal(await found(), "a");
  mkdirSync(join(dir, "many"));
  for (let i = 0; i < 2_000; i += 1) writeFileSync(join(dir, `many/${i}`), "");
  touch("a");
  t.equal(await found(), "", "a search that is cut short names everything");
});

t.test("what a service writes into its large tree of data is no command's output", async t => {
  const objects = Array.from({ length: 200 }, (_, i) => [`git/${i}`, ""]);
  const dir = writeProject(t, { ...Object.fromEntries(objects), "app.db-wal": "", "dump.zip": "" });
  const sinceMs = Math.ceil(statSync(join(dir, "dump.zip")).mtimeMs) + 60_000;
  const found = (isData: boolean) =>
    Directory.use(dir, top =>
      writtenSince(top, { sinceMs, isData }, { nowMs: () => sinceMs + 5_000 }),
    );
  const touch = (path: string) =>
    utimesSync(join(dir, path), sinceMs / 1_000 + 1, sinceMs / 1_000 + 1);
  touch("git/7");
  t.equal(await found(false), "git/7", "a generator may write anywhere into the code");
  touch("app.db-wal");
  t.equal(await found(true), null);
  touch("dump.zip");
  t.equal(await found(true), "dump.zip");
});

t.test("the advice fetches the files without replacing the user's code", async t => {
  const directory = writeProject(t, { "src/main": "", "export/": "" });
  const cwd = process.cwd();
  process.chdir(directory);
  t.teardown(() => process.chdir(cwd));
  const told = async (writes: unknown, more = {}) => {
    const { socket, seen } = await fakeDaemon(t, { "GET /swarmd/v1/tasks/t/writes": writes });
    const command = {
      stack: "shop",
      service: "web",
      directory,
      taskId: "t",
      spec: WEB,
      running: WEB,
      startMs: 0,
    };
    const { err } = await runProgram(socket, [], (program, context) => {
      program.action(() => tellWrittenPaths(context, { ...command, ...more }));
    });
    return seen.length === 0 ? null : err;
  };
  t.equal(await told([]), "");
  for (const [target, path, advice] of [
    ["/out", "", "web:./export ./"],
    ["/out", "a b", "'web:./export/a b' ./export"],
    ["/out", "new/file", "web:./export ./"],
    ["/app", "src/new", "web:/app/src/new ./src"],
    ["/app", "src", "web:/app/src ./from-web"],
  ])
    t.equal((await told([{ target, path }]))?.split(" cp ")[1], `${advice}\n`);
  t.match(
    await told([{ target: "/out", path: "" }], { running: undefined }),
    /volume export shop_v/,
  );
  t.match(
    await told(undefined),
    /If the command has written to \.\/export/,
    "the cluster cannot tell",
  );
  const database = specWith(mount("./db", "/var/lib/mysql"));
  t.equal(await told([], { spec: database }), null, "nobody is asked about a database");
});

t.test("cp knows a path by its name in the file", async t => {
  const placeOf = (path: string) => withContainerPath({ container: "web", path }, WEB);
  t.match(placeOf("./export"), { path: /^\/out$/, name: "export" });
  t.equal(placeOf("./export/a/.").path, "/out/a/.");
  for (const path of ["./exports", "./etc/hosts", "/export"]) t.equal(placeOf(path).path, path);
});
