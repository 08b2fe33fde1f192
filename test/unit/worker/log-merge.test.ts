import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import t from "tap";
import { mergeArrivals } from "../../../src/worker/logs/merge.ts";

const LINES = 30_000;
const MAX_GROWTH_BYTES = 5_000_000;

async function* numbers(from: number, count: number): AsyncGenerator<number, void> {
  for (let i = 0; i < count; i += 1) yield from + i;
}

t.test("each source has its turn, and an error of one ends all", async t => {
  const seen: number[] = [];
  for await (const item of mergeArrivals([numbers(0, 3), numbers(10, 2)], () => undefined)) {
    seen.push(item);
  }
  t.strictSame(seen, [0, 10, 1, 11, 2]);
  t.strictSame((await mergeArrivals([], () => undefined).next()).done, true);
  async function* broken(): AsyncGenerator<number, void> {
    yield 1;
    throw new Error("broken");
  }
  const merged = mergeArrivals([broken()], () => undefined);
  await merged.next();
  await t.rejects(merged.next(), { message: "broken" });
});

t.test("a silent log beside a busy one needs no memory", async t => {
  setFlagsFromString("--expose_gc");
  const collect = runInNewContext("gc") as () => void;
  const heapBytes = (): number => {
    collect();
    return process.memoryUsage().heapUsed;
  };
  const end = Promise.withResolvers<void>();
  async function* silent(): AsyncGenerator<number, void> {
    await end.promise;
    yield LINES + 1;
  }
  const before = heapBytes();
  let after = 0;
  for await (const item of mergeArrivals([numbers(1, LINES), silent()], end.resolve)) {
    if (item !== LINES) continue;
    after = heapBytes();
    end.resolve();
  }
  t.ok(
    after - before < MAX_GROWTH_BYTES,
    `merging long logs needs little memory: ${after - before} bytes more`,
  );
});
