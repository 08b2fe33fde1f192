import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import t, { type Test } from "tap";
import { packFiles } from "../../../cli/compose/files-image.ts";
import { takeOutput } from "../../../cli/compose/output-files.ts";
import { MANIFEST } from "../../../src/model/project-files/fill-manifest.ts";
import { SINGLE_FILE } from "../../../src/model/project-files/fill-plan.ts";
import { exactly } from "../../support/exactly.ts";
import { writeProject } from "../../support/project-files.ts";
import { filesIn } from "../../support/project-host.ts";

interface Scene {
  readonly mounted?: string;
  /** Scripts that change the container's copy of `io`, and this machine's. */
  readonly command: string;
  readonly meanwhile?: string;
  readonly covered?: readonly string[];
  readonly bytes?: number;
}

async function aRun(
  t: Test,
  { mounted = "io", command, meanwhile = "", covered = [], bytes }: Scene,
) {
  const root = writeProject(t, { "io/a": "1", "io/b": "1", "io/sub/c": "1", "elsewhere/": "" });
  const path = join(root, mounted);
  const sent = (
    await packFiles({ name: "n", path, shown: mounted, covered }, root, "amd64")
  ).tree();
  const script = `mkdir copy; cp -r io copy; (cd copy/io; ${command}); (cd io; ${meanwhile || ":"})
    mkdir volume; cp -a copy/${mounted === "io" ? "io/. volume" : `${mounted} volume/${SINGLE_FILE}`}
    touch volume/${MANIFEST}; tar -cf - --format=posix --sparse -C volume .`;
  const archive = execFileSync("sh", ["-ec", script], { cwd: root }).subarray(0, bytes);
  const place = { path, isFile: mounted !== "io", sent, covered };
  const files = () =>
    [...filesIn(join(root, "io"))]
      .map(([name, text]) => `${name.replace(/run-\w+/, "run")}=${text.trim()}`)
      .sort();
  return { root, files, take: () => takeOutput(async () => Readable.from([archive]), place) };
}

t.test("new and changed files arrive, and deleted ones stay", async t => {
  const command =
    "echo 2 > a; rm b; mkdir new; echo 3 > new/d; ln -s d new/link; mkdir own; echo 4 > own/e";
  const { root, files, take } = await aRun(t, {
    command,
    meanwhile: "chmod 640 a",
    covered: ["own"],
  });
  t.strictSame(await take(), { beside: [], deleted: ["b"] });
  t.strictSame(files(), ["a=2", "b=1", "new/d=3", "new/link=3", "sub/c=1"]);
  t.equal(statSync(join(root, "io/a")).mode & 0o777, 0o640);
});

t.test("what has changed on this machine meanwhile stays", async t => {
  const { root, files, take } = await aRun(t, {
    command: "echo 2 > a; echo 2 > both; echo 2 > same",
    meanwhile: "echo 3 > a; echo 3 > b; echo 3 > both; echo 2 > same; rm -r sub",
  });
  t.match(await take(), { beside: { length: 2 }, deleted: exactly([]) });
  t.strictSame(files(), ["a.run=2", "a=3", "b=3", "both.run=2", "both=3", "same=2"]);
  t.notOk(existsSync(join(root, "io/sub")));
});

t.test("a sparse file arrives with its name and its holes", async t => {
  // The list of so many parts fills several blocks.
  const command = `for i in $(seq 99); do echo $i | dd of=sub/disk bs=8k seek=$i status=none; done
    truncate -s 3M sub/disk; truncate -s 1M empty; truncate -s 9000 a; echo end >> a`;
  const { root, take } = await aRun(t, { command });
  await take();
  t.equal(spawnSync("diff", ["-r", "io", "copy/io"], { cwd: root }).status, 0);
});

t.test("nothing is written through a link", async t => {
  const meanwhile = "rm -r sub; ln -s ../elsewhere sub";
  const { root, files, take } = await aRun(t, { command: "echo 2 > sub/c", meanwhile });
  t.match(await take(), { beside: { length: 1 } });
  t.strictSame(files(), ["a=1", "b=1", "sub.run/c=2"]);
  t.strictSame(readdirSync(join(root, "elsewhere")), []);
});

t.test("a new hard link to an unchanged file arrives, and that file is left alone", async t => {
  const { root, files, take } = await aRun(t, { command: "ln a 0; ln a z; ln a sub/y" });
  const { ino } = statSync(join(root, "io/b"));
  t.strictSame(await take(), { beside: [], deleted: [] });
  t.strictSame(files(), ["0=1", "a=1", "b=1", "sub/c=1", "sub/y=1", "z=1"]);
  t.equal(statSync(join(root, "io/b")).ino, ino);
});

t.test("an unchanged single file stays", async t => {
  const { files, take } = await aRun(t, { mounted: "io/a", command: ":", meanwhile: "echo 3 > a" });
  t.strictSame(await take(), { beside: [], deleted: [] });
  t.strictSame(files(), ["a=3", "b=1", "sub/c=1"]);
});

t.test("a single file is replaced", async t => {
  const { root, take } = await aRun(t, { mounted: "io/a", command: "echo 2 > a" });
  t.strictSame(await take(), { beside: [], deleted: [] });
  t.equal(readFileSync(join(root, "io/a"), "utf8"), "2\n");
});

t.test("an archive that breaks off changes nothing", async t => {
  const command = "echo 2 > a; echo 2 > b; seq 100000 > large";
  const { files, take } = await aRun(t, { command, bytes: 100_000 });
  await t.rejects(take(), /incomplete/);
  t.strictSame(files(), ["a=1", "b=1", "sub/c=1"]);
});
