import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import t, { type Test } from "tap";
import { volumeOfPath } from "../../../cli/compose/core/path-memory.ts";
import { CHECKOUT_LABEL } from "../../../src/model/project-files/file-traits.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { newUnlockKey } from "../../../src/tls/unlock-key.ts";
import { NO_TIMEOUT } from "../../support/eventually.ts";
import { type Files, writeProject } from "../../support/project-files.ts";
import { filesIn, ProjectHost } from "../../support/project-host.ts";

const RULES = "hot\n.env\n*.css\ntmp\nvendor\nuploads\n*.log\n";

/** A project that mounts `./app`. Files are named relative to that directory. */
async function aSite(t: Test) {
  const host = new ProjectHost(writeProject(t, { "volumes/": "" }), "28.0.0");
  await host.start();
  t.teardown(() => host.close());
  const volume = volumeOfPath("shop", "./app");
  const declare = (dir: string, own: object): void => {
    const services = { app: { image: "a", volumes: ["./app:/app"] } };
    writeFileSync(join(dir, "compose.yaml"), JSON.stringify({ services, "x-swarmd": own }));
  };
  /** Null deletes a path. */
  const edit = (dir: string, files: Readonly<Record<string, Files[string] | null>>): string => {
    for (const [name, text] of Object.entries(files)) {
      const path = join(dir, "app", name);
      mkdirSync(dirname(path), { recursive: true });
      if (text === null) rmSync(path, { recursive: true });
      else writeFileSync(path, text);
    }
    return dir;
  };
  const init = (cwd: string): string => {
    rmSync(join(cwd, ".git"), { recursive: true, force: true });
    execFileSync("sh", ["-c", "git init -q --template= && git add app/index"], { cwd });
    return cwd;
  };
  const clone = (files: Files = {}): string => {
    const dir = writeProject(t, { ".gitignore": RULES, "app/index": "1" });
    declare(dir, {});
    return edit(init(dir), files);
  };
  const seen = (name = volume): string[] => [...filesIn(host.directoryOf(name)).keys()].sort();
  const up = async (dir: string): Promise<string[]> => {
    host.deployed = await host.specsOf(dir);
    await host.startTask(host.deployed[0] ?? {});
    t.strictSame(await host.specsOf(dir), host.deployed, "a second deployment changes nothing");
    return seen();
  };
  const saved = () => seen(`${volume}.replaced`).map(path => path.replace(/^[^/]+\//, ""));
  const inVolume = (path: string): string => join(host.directoryOf(volume), path);
  return { host, declare, edit, init, clone, up, saved, inVolume };
}

t.setTimeout(NO_TIMEOUT);

t.test("a new path that git ignores needs the user's word", async t => {
  for (const [path, file] of [
    ["hot", "hot"],
    ["tmp", "tmp/pid"],
  ] as const) {
    for (const key of ["code", "data"]) {
      const { clone, declare, edit, up, inVolume } = await aSite(t);
      const dir = clone();
      await up(dir);
      await t.rejects(up(edit(dir, { [file]: "5173" })), { message: `./app/${path}: new` });
      declare(dir, { [key]: [`./app/${path}`] });
      t.strictSame(await up(dir), (key === "code" ? [file, "index"] : ["index"]).sort());
      t.strictSame(await up(edit(dir, { [path]: null })), ["index"]);
      t.equal(existsSync(inVolume(path)), key === "data" && path === "tmp");
    }
  }
});

t.test("a healthy project needs no word", async t => {
  const { host, clone, edit, up, inVolume } = await aSite(t);
  const dir = clone({ ".env": "1" });
  t.strictSame(await up(dir), [".env", "index"], "the first deployment sends all");
  const later = { ".env": "2", new: "", "static/a.css": "", "static/logo": "", "vendor/a": "" };
  t.strictSame(await up(edit(dir, later)), [...Object.keys(later), "index"].sort());
  t.equal(filesIn(inVolume("")).get(".env"), "2");
  writeFileSync(inVolume("app.log"), "container");
  host.deployed = [];
  await t.resolves(up(edit(dir, { "app.log": "laptop" })), "after down, with a file that exists");
  t.equal(filesIn(inVolume("")).get("app.log"), "container");
});

t.test("an untracked file goes with the checkout that has sent it", async t => {
  const { clone, edit, up, saved, inVolume } = await aSite(t);
  const dir = clone({ hot: "1", "new/a": "1", changed: "1", "uploads/a": "1" });
  await up(dir);
  writeFileSync(inVolume("changed"), "container");
  edit(dir, { hot: null, new: null, changed: null, uploads: null });
  t.strictSame(await up(dir), ["changed", "index", "uploads/a"]);
  t.strictSame(saved(), ["hot", "new/a"]);
  t.notOk(existsSync(inVolume("new")));
});

t.test("no other checkout removes it, and the sender still does afterwards", async t => {
  const { clone, edit, init, up } = await aSite(t);
  const dir = clone({ ".env": "1", hot: "1" });
  const all = await up(dir);
  const copy = clone();
  cpSync(dir, copy, { recursive: true });
  t.strictSame(await up(edit(copy, { hot: null, ".env": null })), all, "a copy");
  t.strictSame(await up(clone({ ".env": "1" })), all, "a colleague");
  t.strictSame(await up(edit(dir, { hot: null })), [".env", "index"], "with the deployed image");
  t.strictSame(await up(init(edit(dir, { ".env": null }))), [".env", "index"], "a fresh clone");
});

t.test("nothing goes without git, or with the whole directory", async t => {
  const { clone, edit, up } = await aSite(t);
  const dir = clone({ a: "1" });
  await up(dir);
  rmSync(join(dir, "app"), { recursive: true });
  t.strictSame(await up(dir), ["a"]);
  rmSync(join(dir, ".git"), { recursive: true });
  await up(edit(dir, { b: "1", c: "1" }));
  t.strictSame(await up(edit(dir, { b: null })), ["a", "b", "c"]);
});

t.test("what 0.8 has deployed stays, except for a key file", async t => {
  const { host, clone, edit, up } = await aSite(t);
  const dir = clone({ hot: "1", key: "1" });
  host.deployed = await host.specsOf(dir);
  const [spec = {}] = host.deployed;
  t.ok(
    Reflect.deleteProperty(
      readService(spec).mounts[0]?.VolumeOptions?.Labels ?? {},
      CHECKOUT_LABEL,
    ),
  );
  await host.startTask(spec);
  t.strictSame(await host.specsOf(dir), [spec]);
  t.strictSame(await up(edit(dir, { hot: null, key: newUnlockKey() })), ["hot", "index"]);
});

t.test("a log that has grown on both sides stops nothing", async t => {
  const { host, clone, edit, up, inVolume } = await aSite(t);
  const dir = clone({ "logs/app.log": "1" });
  await up(dir);
  writeFileSync(inVolume("logs/app.log"), "container");
  await up(edit(dir, { "logs/app.log": "2" }));
  t.strictSame(host.withheld, []);
  t.match(host.warnings.join(), /logs: not sent: app.log/);
});
