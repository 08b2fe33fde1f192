import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Duplex } from "node:stream";
import t from "tap";
import { exportFolder } from "../../../../src/features/volumes/host/tar.ts";
import { eventually } from "../../../support/eventually.ts";

const skip = process.platform !== "linux" && "needs GNU tar";

t.test("an export ends only when a slow reader has all of it", { skip }, async t => {
  const dir = t.testdir();
  // The archive fits into tar's pipe, so tar exits while the reader has taken nothing.
  writeFileSync(join(dir, "data"), Buffer.alloc(100_000, 1));
  const held: (() => void)[] = [];
  const stream = new Duplex({
    read: () => undefined,
    write: (_chunk, _encoding, done) => void held.push(done),
  });
  const { signal } = new AbortController();
  const isWhole = exportFolder({ dir, stream, signal }, null).then(() => stream.writableFinished);
  const readOnce = (): boolean => {
    held.shift()?.();
    return stream.writableFinished;
  };
  await eventually(readOnce, { what: "the archive is read" });
  t.ok(await isWhole);
});
