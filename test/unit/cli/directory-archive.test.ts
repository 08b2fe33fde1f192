import { execFileSync } from "node:child_process";
import { appendFile, chmod, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import t from "tap";
import { isVolumeOfFile } from "../../../cli/compose/core/names.ts";
import { archiveOf } from "../../../cli/volume/directory-archive.ts";
import { archiveOfFile } from "../../../cli/volume/file-archive.ts";
import { uniqueName } from "../../../src/model/text/made-up-names.ts";

const FILES = { PG_VERSION: "17\n", base: { table: "x".repeat(300_000) } };
const END_MARK = Buffer.alloc(1024);

t.test("the archive has all files", async t => {
  const input = await buffer(archiveOf(t.testdir(FILES)));
  const names = String(execFileSync("tar", ["-tf", "-"], { input }));
  t.strictSame(names.trim().split("\n").sort(), ["./", "./PG_VERSION", "./base/", "./base/table"]);
});

t.test("it has no end if a file changes meanwhile", async t => {
  const dir = t.testdir(FILES);
  const parts: Buffer[] = [];
  const read = async (): Promise<void> => {
    for await (const part of archiveOf(dir)) {
      parts.push(part);
      await writeFile(join(dir, "PG_VERSION"), "18\n");
    }
  };
  await t.rejects(read, /was not imported: .*changed/);
  t.notOk(Buffer.concat(parts).includes(END_MARK));
});

t.test("nor if tar skips a file", async t => {
  // Root can read every file, so this tar only behaves as if it could not.
  const real = String(execFileSync("sh", ["-c", "command -v tar"])).trim();
  const tar = `#!/bin/sh\n${real} "$@"; echo "tar: ./wal: Cannot open: Permission denied" >&2; exit 2`;
  const dir = t.testdir({ data: FILES, bin: { tar } });
  await chmod(join(dir, "bin/tar"), 0o755);
  t.intercept(process, "env", { value: { PATH: join(dir, "bin") } });
  const parts: Buffer[] = [];
  const read = async (): Promise<void> => {
    for await (const part of archiveOf(join(dir, "data"))) parts.push(part);
  };
  await t.rejects(
    read,
    /wal: Cannot open: Permission denied. Run the command as root: put sudo env/,
  );
  t.notOk(Buffer.concat(parts).includes(END_MARK));
});

t.test("a missing directory, or a file, is refused", async t => {
  const dir = t.testdir(FILES);
  await t.rejects(buffer(archiveOf(join(dir, "none"))), /none was not imported: ENOENT/);
  await t.rejects(buffer(archiveOf(join(dir, "PG_VERSION"))), /was not imported: ENOTDIR/);
});

t.test("the archive of a database has no end if it changes or has a journal", async t => {
  const path = join(t.testdir({ "app.db": "x".repeat(1_000_000) }), "app.db");
  for (const [changed, error] of [
    [path, /app.db was not imported: a file changed/],
    [`${path}-wal`, /not complete without .*app.db-wal/],
  ] as const) {
    let last = END_MARK;
    const read = async (): Promise<void> => {
      for await (const part of archiveOfFile(path)) {
        if (last === END_MARK) await appendFile(changed, "x");
        last = Buffer.from(part);
      }
    };
    await t.rejects(read, error);
    t.notOk(last.includes(END_MARK));
  }
});

t.test("a file fits only the volume of a path with its name", async t => {
  const fits = (path: string, name: string) => isVolumeOfFile(`shop_${uniqueName(path)}`, name);
  const long = `${"long-".repeat(8)}name.db`;
  t.ok(fits("./app.db", "app.db") && fits("./data/App.db", "App.db") && fits(`./a/${long}`, long));
  t.notOk(fits("./data", "data.tar") || fits("./data", "app.db") || fits("./myapp.db", "app.db"));
});
