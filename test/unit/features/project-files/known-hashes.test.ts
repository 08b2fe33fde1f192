import { statSync } from "node:fs";
import t from "tap";
import { KnownHashes } from "../../../../src/features/project-files/host/known-hashes.ts";

t.test("a file is read again if it is young or has changed", async t => {
  const file = statSync(import.meta.filename, { bigint: true });
  let [nowMs, reads] = [Number(file.ctimeMs), 0];
  const hashes = new KnownHashes({ nowMs: () => nowMs });
  const read = async (unknown: readonly unknown[]) => unknown.map(() => `read ${++reads}`);
  const hashOf = async (change = {}) =>
    (await hashes.of([{ found: { ...file, ...change } }], read))[0];
  t.strictSame([await hashOf(), await hashOf()], ["read 1", "read 2"]);
  nowMs += 60_000;
  t.strictSame([await hashOf(), await hashOf()], ["read 3", "read 3"]);
  t.equal(await hashOf({ ctimeNs: file.ctimeNs + 1n }), "read 4");
  t.equal(await hashOf({ ino: file.ino + 1n }), "read 5");
  const [known, other] = [{ found: file }, { found: { ...file, size: 1n } }];
  t.strictSame(await hashes.of([other, known], read), ["read 6", "read 3"]);
});
