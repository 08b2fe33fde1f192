import { readFile, rm, symlink, truncate } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import type { Part } from "../../../src/images/archive-writer.ts";
import { writtenArchive } from "../../support/written-archive.ts";

t.test("a file that disappears ends the archive, and not the daemon", async t => {
  const dir = t.testdir({ here: "x" });
  async function* parts(): AsyncGenerator<Part, void> {
    yield { path: join(dir, "gone"), length: 1 };
    // The error comes while the next part is awaited.
    for (let i = 0; i < 20; i += 1) await readFile(join(dir, "here"));
    yield Buffer.from("y");
  }
  await t.rejects(writtenArchive([{ name: "a", sizeBytes: 2, parts }]), { code: "ENOENT" });
});

t.test("many small files, which a thread reads", async t => {
  const contents = Array.from({ length: 1_200 }, (_, i) => `${i},`.repeat(200));
  const dir = t.testdir(Object.fromEntries(contents.map((text, i) => [`ä${i}`, text])));
  const parts = contents.map(({ length }, i) => ({ path: join(dir, `ä${i}`), length }));
  const all = contents.join("");
  const write = () => writtenArchive([{ name: "a", sizeBytes: all.length, parts: () => parts }]);
  t.ok((await write())["a"]?.toString() === all, "arrive in order");

  const late = join(dir, "ä1100");
  await truncate(late, 1);
  await t.rejects(write(), { code: "data_loss" }, "a truncated one ends the archive");
  await rm(late);
  await symlink("ä1101", late);
  await t.rejects(write(), { code: "ELOOP" }, "no link is followed");
});
