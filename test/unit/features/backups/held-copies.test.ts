import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { HeldCopies } from "../../../../src/features/backups/host/held-copies.ts";
import { notePath } from "../../../../src/features/volumes/host/snapshot.ts";
import { never } from "../../../support/control-calls.ts";
import { FolderEngine } from "../../../support/folder-engine.ts";

t.test("a snapshot of the pool stays until the last of its volumes is released", async t => {
  const root = t.testdir();
  const folders = ["data", "wal"].map(name => {
    const dir = join(root, "snapshot", name, "_data");
    mkdirSync(dir, { recursive: true });
    writeFileSync(notePath(dir), JSON.stringify({ name, facts: { atMs: 1 }, isReused: false }));
    return dir;
  });
  let removals = 0;
  const remove = async (): Promise<void> => {
    removals += 1;
  };
  const copies = new HeldCopies(new FolderEngine(root).engine, async () => [{ folders, remove }]);

  await copies.release(await copies.findAt(["data"], 1, never));
  const left = await copies.findAt(["data", "wal"], 1, never);
  t.strictSame([removals, left.map(({ name }) => name)], [0, ["wal"]]);
  await copies.release(left);
  t.equal(removals, 1);
});
