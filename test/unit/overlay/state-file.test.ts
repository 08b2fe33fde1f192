import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { StateFile } from "../../../src/overlay/state-file.ts";

t.test("changes that come together take one write", async t => {
  const path = join(t.testdir(), "local.json");
  const file = new StateFile<readonly number[]>(path);
  const state: number[] = [];
  let writes = 0;
  const change = (value: number): Promise<void> => {
    state.push(value);
    return file.save(() => {
      writes += 1;
      return state;
    });
  };
  await Promise.all([change(1), change(2), change(3)]);
  t.equal(writes, 1);
  t.strictSame(await file.load(), [1, 2, 3]);
  const first = change(4);
  await Promise.resolve();
  // The write with 4 has begun, so this one needs another.
  const second = change(5).then(() => readFile(path, "utf8"));
  await first;
  t.equal(await second, "[1,2,3,4,5]");
  t.equal(writes, 3);
});

t.test("a write that fails is repeated by the next change", async t => {
  const dir = t.testdir({ node: {} });
  const file = new StateFile<string>(join(dir, "node/local.json"));
  await rm(join(dir, "node"), { recursive: true });
  const together = [file.save(() => "a"), file.save(() => "a")];
  for (const saved of together) await t.rejects(saved, { code: "ENOENT" });
  t.testdir({ node: {} });
  await file.save(() => "b");
  t.equal(await file.load(), "b");
});
