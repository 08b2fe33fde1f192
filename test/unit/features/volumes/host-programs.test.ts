import { chmodSync, linkSync, truncateSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Duplex, PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import t, { type Test } from "tap";
import { digestOf } from "../../../../src/features/standby/host/digest.ts";
import { bytesOf } from "../../../../src/features/volumes/host/measure.ts";
import { sendFolder } from "../../../../src/features/volumes/host/rsync.ts";
import { surveyFolder } from "../../../../src/features/volumes/host/survey.ts";

/** Results that must not depend on the programs that a host has (docs/design/host-programs.md). */

const { signal } = new AbortController();

function putFirstInPath(t: Test, program: string): void {
  chmodSync(program, 0o755);
  const path = process.env["PATH"];
  process.env["PATH"] = `${dirname(program)}:${path}`;
  t.teardown(() => {
    process.env["PATH"] = path;
  });
}

t.test("the last write is the newest one anywhere in the folder", async t => {
  const dir = t.testdir({ old: "", deep: { er: { busy: "" } } });
  for (const path of ["old", "deep/er", "deep", "."]) utimesSync(join(dir, path), 1, 1_000);
  utimesSync(join(dir, "deep/er/busy"), 1, 2_000.5);
  t.equal((await surveyFolder(dir, signal)).changedAtMs, 2_000_000);
});

t.test("a survey counts a file with two names once, and its holes only in the length", async t => {
  const dir = t.testdir({ one: "x".repeat(10_000), sparse: "", deep: { "odd\n name": "" } });
  const before = await surveyFolder(dir, signal);
  linkSync(join(dir, "one"), join(dir, "deep/two"));
  truncateSync(join(dir, "sparse"), 2 ** 30);
  const { files, bytes, length } = await surveyFolder(dir, signal);
  t.strictSame([files, bytes], [5, await bytesOf(dir, signal)]);
  t.equal(Math.round((length - before.length) / 2 ** 10), 2 ** 20);
  await t.rejects(surveyFolder(join(dir, "missing"), signal), /No such file/);
});

/** Prints names as the Rust coreutils 0.8 do: String::from_utf8_lossy. */
const LOSSY_SHA256SUM = `#!/bin/sh
PATH=\${PATH#*:}
sha256sum "$@" | '${process.execPath}' -e 'process.stdin.setEncoding("utf8").pipe(process.stdout)'
`;

t.test("a digest is the same with a sha256sum that replaces bytes in names", async t => {
  const root = t.testdir({ bin: { sha256sum: LOSSY_SHA256SUM }, data: { é: "1" } });
  const dir = join(root, "data");
  const latin1 = Buffer.concat([Buffer.from(`${dir}/`), Buffer.from("é", "latin1")]);
  writeFileSync(latin1, "3");
  const digest = await digestOf(dir, signal);

  putFirstInPath(t, join(root, "bin/sha256sum"));
  t.strictSame(await digestOf(dir, signal), digest);
  writeFileSync(latin1, "4");
  t.not((await digestOf(dir, signal)).contents, digest.contents);
});

const TELLS_ITS_PEER = `#!${process.execPath}
const input = new (require("node:net").Socket)({ fd: 0 });
input.end(String(input.remoteAddress));
`;

t.test("rsync sends through a TCP connection, without which 3.5.1 would open a port", async t => {
  const dir = t.testdir({ bin: { rsync: TELLS_ITS_PEER, "package.json": "{}" } });
  putFirstInPath(t, join(dir, "bin/rsync"));
  const sent = new PassThrough();
  // @ts-expect-error The types of Node.js lack this documented form.
  const stream = Duplex.from({ readable: new PassThrough(), writable: sent });
  t.teardown(() => stream.end());
  await sendFolder({ dir, stream, signal }, { isLive: false }, dir);
  t.match(await text(sent), /127\.0\.0\.1$/, "after the list of files");
});
