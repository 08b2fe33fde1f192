import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import t from "tap";
import { type Header, pack } from "tar-stream";
import { packTree } from "../../../cli/container/pack.ts";
import { unpack } from "../../../cli/container/unpack.ts";
import { asReadable } from "../../../src/system/files/tar-streams.ts";

const same = <H>(header: H): H => header;

type Entry = Partial<Header> & Pick<Header, "name">;

function archiveOf(...entries: readonly Entry[]): Readable {
  const archive = pack();
  for (const header of entries) archive.entry(header, header.type === undefined ? "new" : "");
  archive.finalize();
  return asReadable(archive);
}

t.test("a folder arrives with its content, modes, times and links", async t => {
  const dir = t.testdir({ from: { sub: { empty: "", small: "text" } }, to: {} });
  const [from, copy] = [join(dir, "from"), join(dir, "to", "copy")];
  const large = randomBytes(1_500_000);
  const longName = "ä".repeat(100);
  writeFileSync(join(from, longName), large);
  symlinkSync("/nowhere", join(from, "sub", "link"));
  execFileSync("mkfifo", [join(from, "pipe")]);
  chmodSync(join(from, "sub", "small"), 0o4666);
  chmodSync(join(from, "sub"), 0o750);
  for (const path of ["sub/small", "sub"]) utimesSync(join(from, path), 1_000, 1_000);
  const skipped: string[] = [];
  await unpack(
    packTree(from, "copy", path => skipped.push(path)),
    join(dir, "to"),
    same,
  );
  t.strictSame(skipped, [join(from, "pipe")]);
  t.ok(readFileSync(join(copy, longName)).equals(large));
  t.strictSame(
    ["empty", "small"].map(name => readFileSync(join(copy, "sub", name), "utf8")),
    ["", "text"],
  );
  t.equal(readlinkSync(join(copy, "sub", "link")), "/nowhere");
  const factsOf = (path: string): readonly number[] => {
    const { mode, mtimeMs } = statSync(join(copy, path));
    return [mode & 0o7777, mtimeMs];
  };
  t.strictSame(factsOf("sub/small"), [0o666, 1_000_000], "without the set-user-id bit");
  t.strictSame(factsOf("sub"), [0o750, 1_000_000]);
});

t.test("a source that cannot be read, and a cut archive, are errors", async t => {
  const dir = t.testdir({ from: { a: "x".repeat(2_000) }, to: {} });
  await t.rejects(buffer(packTree(join(dir, "missing"), "a", same)), { code: "ENOENT" });
  const whole = await buffer(packTree(join(dir, "from"), "a", same));
  const cut = Readable.from([whole.subarray(0, 2_000)]);
  await t.rejects(unpack(cut, join(dir, "to"), same), { message: /is incomplete/ });
});

t.test("no entry is written outside the folder", async t => {
  const dir = t.testdir({ outside: { file: "old" } });
  const outside = join(dir, "outside");
  let count = 0;
  /** Unpacks into a new folder that has links to the outside already. */
  const unpacked = async (...entries: readonly Entry[]): Promise<string> => {
    const folder = join(dir, String(count++));
    mkdirSync(folder);
    symlinkSync(outside, join(folder, "dir-link"));
    symlinkSync(join(outside, "file"), join(folder, "file-link"));
    await unpack(archiveOf(...entries), folder, same);
    return folder;
  };
  const refused: readonly (readonly Entry[])[] = [
    [{ name: "../outside/file" }],
    [{ name: "dir-link/file" }],
    [{ name: "dir-link/link", type: "symlink", linkname: "x" }],
    [{ name: "a", type: "symlink", linkname: outside }, { name: "a/file" }],
    [{ name: "a", type: "link", linkname: "../outside/file" }, { name: "a" }],
    [{ name: "a", type: "link", linkname: "dir-link/file" }, { name: "a" }],
    [{ name: "a", type: "link", linkname: "file-link" }, { name: "a" }],
    [{ name: "a", type: "fifo" }],
  ];
  for (const entries of refused) {
    await t.rejects(unpacked(...entries), { message: /is incomplete/ }, JSON.stringify(entries));
  }
  const folder = await unpacked(
    { name: "file-link" },
    { name: "dir-link", type: "directory" },
    { name: "dir-link/file" },
  );
  for (const path of ["file-link", "dir-link/file"]) {
    t.equal(readFileSync(join(folder, path), "utf8"), "new", "an entry replaces a link");
  }
  t.strictSame(readdirSync(outside), ["file"]);
  t.equal(readFileSync(join(outside, "file"), "utf8"), "old");
});
