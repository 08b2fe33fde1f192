import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  appendFileSync,
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import t, { type Test } from "tap";
import { volumeOfPath } from "../../../cli/compose/core/path-memory.ts";
import { fillChanges } from "../../../cli/compose/core/volume-changes.ts";
import { inspectPath } from "../../../cli/compose/path-content.ts";
import { archiveOfFile } from "../../../cli/volume/file-archive.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import type { FileEntry } from "../../../src/model/node/file-entry.ts";
import { withMounts } from "../../../src/model/service/edit-spec.ts";
import { asOneOff } from "../../../src/model/service/one-off.ts";
import { FILES_MAX_BYTES } from "../../../src/model/service/options/project-files.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { writeEarlierProject } from "../../support/earlier-project.ts";
import { type Files, writeProject } from "../../support/project-files.ts";
import { filesIn, ProjectHost } from "../../support/project-host.ts";

const SQLITE = "SQLite format 3\0".padEnd(512);
const isRoot = process.getuid?.() === 0;

async function aHost(t: Test, engine = "28.0.0") {
  const host = new ProjectHost(writeProject(t, { "volumes/": "" }), engine);
  await host.start();
  t.teardown(() => host.close());
  /** A checkout whose service `app` has these mounts. */
  const checkout = (volumes: readonly string[], files: Files = {}, more = {}): string =>
    writeProject(t, {
      "compose.yaml": JSON.stringify({ services: { app: { image: "a", volumes, ...more } } }),
      ...files,
    });
  const up = async (directory: string) => {
    host.deployed = await host.specsOf(directory);
    const container = await host.startTask(host.deployed[0] ?? {});
    const seen = () => Object.fromEntries(host.seenBy(container));
    return { seen, at: (path: string) => host.placeOf(container, path) };
  };
  return { host, checkout, up };
}

function track(directory: string, ...paths: string[]): string {
  execFileSync("git", ["init", "-q"], { cwd: directory });
  execFileSync("git", ["add", ...paths], { cwd: directory });
  return directory;
}

t.test(
  "a project that 0.3.0 has deployed changes only the restart policy of its workers",
  async t => {
    const { host } = await aHost(t, "20.10.24");
    const recorded = join(import.meta.dirname, "../../golden/project/specs-0.3.json");
    const specs: ServiceSpec[] = JSON.parse(readFileSync(recorded, "utf8"));
    const directory = writeEarlierProject(t);
    // The host needs the image of state.db, which only a first deployment packs.
    await host.specsOf(directory);
    host.deployed = specs;
    const RestartPolicy = { Condition: "none" };
    const expected = specs.map(spec => ({
      ...spec,
      TaskTemplate: { ...spec.TaskTemplate, RestartPolicy },
    }));
    t.strictSame(await host.specsOf(directory), expected);
    for (const spec of specs) await host.startTask(spec);
    t.strictSame(await host.specsOf(directory), expected, "also with the answers of its volumes");
  },
);

t.test(
  "a missing directory hides the files of the image, unless it is deployed otherwise",
  async t => {
    const { host, checkout } = await aHost(t);
    const directory = checkout(["./uploads:/srv"]);
    const [spec = {}] = await host.specsOf(directory);
    const [mount] = readService(spec).mounts;
    const { NoCopy, ...earlier } = mount?.VolumeOptions ?? {};
    t.equal(NoCopy, true);
    host.deployed = [withMounts(spec, [{ ...mount, VolumeOptions: earlier }])];
    t.strictSame(await host.specsOf(directory), host.deployed);
  },
);

t.test("a volume loses only tracked files, and gets no database", async t => {
  const { checkout, up } = await aHost(t);
  const files = {
    code: "1",
    "old/code": "1",
    photo: "p",
    "db.sqlite3": SQLITE,
    "pg/PG_VERSION": "",
  };
  const { at } = await up(track(checkout([".:/app"], files), "code", "old", "db.sqlite3"));
  writeFileSync(at("/app/log"), "c");
  const { seen } = await up(checkout([".:/app"], { code: "2", "dump.rdb": "r", "a.db-wal": "w" }));
  const { "/app/compose.yaml": _, ...rest } = seen();
  t.strictSame(rest, { "/app/code": "2", "/app/photo": "p", "/app/log": "c" });
  t.notOk(existsSync(at("/app/old")));
});

t.test("a database outside the project's code is data to bring along", async t => {
  const directory = writeProject(t, {
    "data/app.db": SQLITE,
    "data/key": "",
    "src/app.db": SQLITE,
    "src/main": "",
  });
  track(directory, "src/main");
  const inspect = (path: string) => inspectPath(join(directory, path), directory, [], "new");
  t.strictSame(inspect("data"), { is: "local data", why: "it has the database app.db" });
  t.strictSame(inspect("src"), { is: "directory" });
  writeFileSync(join(directory, "data/app.db-wal"), "");
  t.throws(() => inspect("data/app.db"), /not complete without .*app.db-wal/);
});

t.test("a database that is mounted alone is sent once", async t => {
  const { host, checkout, up } = await aHost(t);
  const mounts = ["./app.db:/app.db"];
  await up(checkout(mounts, { "app.db": SQLITE }));
  const other = { "app.db": SQLITE.repeat(2) };
  for (const files of [other, {}])
    t.strictSame(await host.specsOf(checkout(mounts, files)), host.deployed);
  host.deployed = [];
  t.strictSame((await up(checkout(mounts, other))).seen(), { "/app.db": SQLITE });
});

t.test("a file that is too large to send is imported, and stays a file", async t => {
  const { host, checkout, up } = await aHost(t);
  const mounts = ["./app.db:/app.db"];
  const server = checkout(mounts, { "app.db": SQLITE });
  const archive = await buffer(archiveOfFile(join(server, "app.db")));
  host.importArchive(volumeOfPath("shop", "./app.db"), archive);
  t.strictSame(
    (await up(checkout(mounts))).seen(),
    { "/app.db": SQLITE },
    "in a checkout without it",
  );
  host.deployed = [];
  truncateSync(join(server, "app.db"), FILES_MAX_BYTES + 1);
  t.strictSame((await up(server)).seen(), { "/app.db": SQLITE });
});

t.test("a file that is mounted alone later does not become a directory", async t => {
  const { checkout, up } = await aHost(t);
  const parents = ["./site:/site", "./data:/data"];
  const first = await up(checkout(parents, { "site/index": "1", "site/conf": "1" }));
  for (const path of ["/site/old.db", "/data/old.db"]) writeFileSync(first.at(path), "c");
  rmSync(first.at("/site/conf"));
  const names = ["site/old.db", "site/new.db", "data/old.db", "data/new.db"];
  const mounts = [...names, "site/conf"].map(name => `./${name}:/alone/${name}`);
  const files = { "site/conf": "1", ...Object.fromEntries(names.map(name => [name, SQLITE])) };
  const { seen, at } = await up(checkout([...parents, ...mounts], files));
  const expected = ["c", SQLITE, "c", ""];
  for (const top of ["", "/alone"])
    t.strictSame(
      names.map(name => seen()[`${top}/${name}`]),
      expected,
    );
  t.ok(statSync(at("/alone/site/conf")).isFile());
});

t.test("a mount inside a folder that a container has created hides nothing", async t => {
  const { checkout, up } = await aHost(t);
  const { at } = await up(checkout(["./site:/site"], { "site/index": "1" }));
  writeFileSync(at("/site/var/uploads/photo"), "c");
  const { seen } = await up(checkout(["./site/var/uploads:/uploads"]));
  t.strictSame(seen(), { "/uploads/photo": "c" });
});

t.test("an old Engine refuses the subfolder of a volume, and keeps a layout", async t => {
  const { checkout, up } = await aHost(t, "20.10.24");
  const { at } = await up(checkout(["./data:/data", "./data/logs:/logs"]));
  writeFileSync(at("/logs/a"), "c");
  t.strictSame((await up(checkout(["./data:/data"]))).seen(), { "/data/logs/a": "c" });
  writeFileSync(at("/data/uploads/photo"), "c");
  await t.rejects(up(checkout(["./data/uploads:/www:ro"])), /is a part of \.\/data.*Engine 26/);
});

t.test("an unused volume of a subfolder comes back only if it covers no write", async t => {
  const { host, checkout, up } = await aHost(t, "20.10.24");
  const both = checkout(["./data:/data", "./data/logs:/logs"]);
  await up(both);
  const outer = host.directoryOf(volumeOfPath("shop", "./data"));
  mkdirSync(join(outer, "logs"));
  writeFileSync(join(outer, "logs/copied"), "from docker compose");
  for (const path of ["logs/copied", "logs"]) utimesSync(join(outer, path), 1, 1);
  host.deployed = [];
  t.strictSame((await up(both)).seen(), {});
  host.deployed = [];
  writeFileSync((await up(checkout(["./data:/data"]))).at("/data/logs/a"), "c");
  await t.rejects(up(both), /is a part of \.\/data.*Engine 26/);
});

t.test("owners and modes arrive, and a checkout without them changes nothing", async t => {
  const { host, checkout, up } = await aHost(t);
  const mounts = ["./storage:/storage", "./data:/data", "./new:/new"];
  const clone = () => checkout(mounts, { "storage/logs/a": "a", "data/": "" }, { user: "7:8" });
  const laptop = clone();
  for (const path of ["storage", "storage/logs", "storage/logs/a"])
    chmodSync(join(laptop, path), 0o777);
  if (isRoot) chownSync(join(laptop, "data"), 1000, 1000);
  const { at } = await up(laptop);
  const modes = () =>
    ["/storage", "/storage/logs", "/storage/logs/a"].map(path => statSync(at(path)).mode & 0o777);
  t.strictSame(modes(), [0o777, 0o777, 0o777]);
  if (isRoot)
    t.strictSame(
      ["/data", "/new"].map(path => statSync(at(path)).uid),
      [1000, 7],
    );
  const ci = clone();
  t.strictSame(await host.specsOf(ci), host.deployed);
  writeFileSync(join(ci, "storage/logs/a"), "b");
  await up(ci);
  t.strictSame(modes(), [0o777, 0o777, 0o777]);
});

t.test("a checkout in which everybody may write to everything changes nothing", async t => {
  const { host, checkout, up } = await aHost(t);
  const clone = () =>
    checkout(["./my.cnf:/my.cnf", "./site:/site"], { "my.cnf": "a", "site/a": "a" });
  await up(clone());
  const ci = clone();
  for (const path of ["", "site"]) chmodSync(join(ci, path), 0o777);
  for (const path of ["my.cnf", "site/a"]) chmodSync(join(ci, path), 0o666);
  t.strictSame(await host.specsOf(ci), host.deployed);
});

for (const engine of ["20.10.24", "28.0.0"]) {
  t.test(`a one-off task has the database itself, and its journal (${engine})`, async t => {
    const { host, checkout, up } = await aHost(t, engine);
    const files = { index: "1", "db/seed": "1", "db/steps/a": "1", "lib/a": "1" };
    const site = (more: Files): string =>
      checkout(
        ["./site:/site"],
        Object.fromEntries(Object.entries({ ...files, ...more }).map(([k, v]) => [`site/${k}`, v])),
      );
    const web = await up(site({}));
    writeFileSync(web.at("/site/db/app.db"), SQLITE);
    const released = web.seen();
    const run = async (more: Files) =>
      host.startTask(asOneOff((await host.specsOf(site(more)))[0] ?? {}, false));
    const edits = { index: "2", "db/seed": "2", "db/steps/b": "2", "lib/b": "2" };
    const task = await run(edits);
    const at = (name: string): string => host.placeOf(task, `/site/${name}`);
    for (const name of ["db/app.db", "db/app.db-wal"]) t.equal(at(name), web.at(`/site/${name}`));
    for (const name of Object.keys(edits)) t.equal(readFileSync(at(name), "utf8"), "2", name);
    writeFileSync(at("db/steps/log"), "run");
    await host.endTask(task);
    await t.rejects(run({ "db/new": "2" }), /new db\/new beside the SQLite database db\/app.db/);
    if (engine === "28.0.0") await run({ new: "2" });
    else await t.rejects(run({ new: "2" }), /deploy it first/);
    t.strictSame(web.seen(), { ...released, "/site/db/steps/log": "run" });
  });
}

t.test("a one-off task has the present files, and the service gets only its writes", async t => {
  const { host, checkout, up } = await aHost(t);
  const web = await up(checkout(["./site:/site"], { "site/index": "released" }));
  for (const name of ["log", "old"]) writeFileSync(web.at(`/site/${name}`), "web");
  const edited = checkout(["./site:/site"], { "site/index": "edited", "site/draft/a": "a" });
  const task = await host.startTask(asOneOff((await host.specsOf(edited))[0] ?? {}, false));
  const at = (name: string): string => host.placeOf(task, `/site/${name}`);
  t.hasStrict(Object.fromEntries(host.seenBy(task)), {
    "/site/index": "edited",
    "/site/draft/a": "a",
  });
  appendFileSync(at("log"), " run");
  t.hasStrict(web.seen(), { "/site/log": "web run" }, "at once");
  rmSync(at("old"));
  mkdirSync(at("draft/out"));
  writeFileSync(at("draft/out/b"), "run");
  writeFileSync(at("race"), "run");
  writeFileSync(web.at("/site/race"), "web");
  mkdirSync(at("out"));
  writeFileSync(at("out/c"), "run");
  writeFileSync(web.at("/site/out"), "web");
  await host.endTask(task);
  t.strictSame(web.seen(), {
    "/site/index": "released",
    "/site/log": "web run",
    "/site/draft/out/b": "run",
    "/site/race": "web",
    [`/site/race.run-${task.taskId}`]: "run",
    "/site/out": "web",
    [`/site/out.run-${task.taskId}/c`]: "run",
  });
  t.notOk(existsSync(task.mounts[0]?.Source ?? ""));
});

t.test("a one-off task can write a file that its checkout no longer has", async t => {
  const { host, checkout, up } = await aHost(t);
  const web = await up(track(checkout(["./site:/site"], { "site/lock": "released" }), "site"));
  const [spec = {}] = await host.specsOf(checkout(["./site:/site"], { "site/": "" }));
  const task = await host.startTask(asOneOff(spec, false));
  writeFileSync(host.placeOf(task, "/site/lock"), "run");
  await host.endTask(task);
  t.strictSame(web.seen(), { "/site/lock": "run" });
});

t.test("a full disk is named, and leaves the volume whole and no copy of it", async t => {
  const { host, checkout, up } = await aHost(t);
  const web = await up(checkout(["./site:/site"], { "site/index": "released" }));
  const edited = checkout(["./site:/site"], { "site/index": "edited" });
  const [spec = {}] = await host.specsOf(edited);
  // This unpacks the new files, so the disk is full when they go to the volume.
  await host.endTask(await host.startTask(asOneOff(spec, false)));
  await t.test("while it is full", async t => {
    const file = await open(web.at("/site/index"));
    await file.close();
    const full = Object.assign(new Error("write"), { code: "ENOSPC" });
    t.intercept(Object.getPrototypeOf(file), "writeFile", { value: () => Promise.reject(full) });
    for (const one of [spec, asOneOff(spec, false)])
      await t.rejects(host.startTask(one), /the node's disk has no space/);
  });
  t.strictSame(web.seen(), { "/site/index": "released" });
  t.strictSame(readdirSync(join(web.at("/site"), "../swarmd-runs")), []);
  t.strictSame((await up(edited)).seen(), { "/site/index": "edited" });
});

t.test("a conflict ends when both versions are equal, whatever their length", async t => {
  const { host, checkout, up } = await aHost(t);
  const web = await up(checkout(["./conf:/conf"], { "conf/users": "ann" }));
  const volume = readService(host.deployed[0]).mounts[0]?.Source ?? "";
  const conflictsWith = async (text: string) => {
    const content = (await host.memory([volume])).volumes.get(volume)?.view?.content ?? [];
    const hash = createHash("sha256").update(text).digest("hex");
    const entry: FileEntry = { kind: "file", hash, bytes: text.length, mode: 0o644 };
    const tree = new Map([["users", entry]]);
    return fillChanges(content, { image: "i", tree, data: [] }, volume).conflicts;
  };
  writeFileSync(web.at("/conf/users"), "ann, bob");
  t.strictSame(await conflictsWith("ann, eve"), ["users"]);
  t.strictSame(await conflictsWith("ann, bob"), []);
});

t.test("the plan names what happens in a volume", async t => {
  const file = (hash: string): FileEntry => ({ kind: "file", hash, bytes: 1, mode: 0o644 });
  const content = [
    { path: "code", sent: file("1"), now: file("1") },
    { path: "conf", sent: file("1"), now: file("c") },
    { path: "old", sent: { ...file("1"), isTracked: true }, now: file("1") },
    { path: "photo", sent: file("1"), now: file("1") },
  ];
  const tree = new Map(["code", "conf", "new"].map(path => [path, file("2")]));
  const { lines, conflicts } = fillChanges(content, { image: "i", tree, data: [] }, "v");
  t.strictSame(conflicts, ["conf"]);
  const unedited = new Map([["conf", file("1")]]);
  t.strictSame(fillChanges(content, { image: "i", tree: unedited, data: [] }, "v").conflicts, []);
  t.strictSame(lines, [
    "adds new",
    "replaces code",
    "saves the old version of code, which git did not track, in volume v.replaced, which grows until you remove it. If that is data, list it in x-swarmd.data",
    "removes old",
    "keeps photo, which this checkout lacks, and git did not track. To remove it, use swarmd compose exec",
    "keeps a container's version of conf",
  ]);
  const single = { image: "i", tree: new Map([["file", file("2")]]), data: [] };
  t.strictSame(
    fillChanges([{ path: "file", sent: file("1"), now: file("1") }], single, "v").lines,
    [
      "replaces the file",
      "saves the old version of the file, which git did not track, in volume v.replaced, which grows until you remove it. With :ro, the mount needs no volume",
    ],
  );
});

t.test(
  "a volume that follows gets ignored files, and the untracked ones that it loses are saved",
  async t => {
    const { host, checkout, up } = await aHost(t);
    const version = (text: string, ignored: string) =>
      track(
        checkout(["./dist:/d"], { ".gitignore": ignored, "dist/js/app": text, "dist/index": text }),
        ".",
      );
    await up(version("1", "js"));
    t.strictSame((await up(version("2", "dist"))).seen(), { "/d/js/app": "2", "/d/index": "2" });
    const saved = filesIn(host.directoryOf(`${volumeOfPath("shop", "./dist")}.replaced`));
    t.strictSame(
      [...saved].map(([path, text]) => [path.replace(/^[^/]+/, "TIME"), text]),
      [["TIME/js/app", "1"]],
    );
  },
);

t.test("a later mount of a subfolder does not bring the old files back", async t => {
  const { checkout, up } = await aHost(t);
  const files = (text: string): Files => ({ "site/index": text, "site/css/all": text });
  await up(checkout(["./site:/s"], files("1")));
  const { seen } = await up(checkout(["./site:/s", "./site/css:/t:ro"], files("2")));
  t.strictSame(seen(), { "/s/index": "2", "/s/css/all": "2", "/t/all": "2" });
});

t.test("the files of the Finder and of Windows change nothing", async t => {
  const { host, checkout } = await aHost(t);
  const specs = (files: Files) =>
    host.specsOf(checkout(["./init:/i:ro", "./uploads:/u"], { "init/1.sql": "", ...files }));
  for (const name of [".DS_Store", "._1.sql", "Thumbs.db", "desktop.ini", "1.sql:Zone.Identifier"])
    t.strictSame(
      await specs({ [`init/${name}`]: "x", [`uploads/${name}`]: "x" }),
      await specs({}),
      name,
    );
});
