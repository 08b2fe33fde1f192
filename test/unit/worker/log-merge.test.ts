import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import * as fc from "fast-check";
import t from "tap";
import { mergeArrivals, mergeSorted } from "../../../src/worker/logs/merge.ts";
import { assertProperty } from "../../support/properties.ts";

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

t.test("batches are merged in order, wherever they end", async () => {
  const stepsOfBatches = fc.array(fc.array(fc.nat(3), { maxLength: 5 }), { maxLength: 5 });
  await assertProperty(
    fc.asyncProperty(fc.array(stepsOfBatches, { maxLength: 4 }), async all => {
      const logs = all.map((batches, source) => {
        let key = 0n;
        return batches.map(steps =>
          steps.map(step => {
            key += BigInt(step);
            return { source, key };
          }),
        );
      });
      const sources = logs.map(async function* (batches) {
        yield* batches;
      });
      const merged = (await Array.fromAsync(mergeSorted(sources, ({ key }) => key))).flat();
      const isSorted = merged.every(({ key }, i) => key >= (merged[i - 1]?.key ?? 0n));
      const isWhole = logs.every((batches, i) => {
        const [sent, got] = [batches.flat(), merged.filter(({ source }) => source === i)];
        return got.length === sent.length && got.every((item, at) => item === sent[at]);
      });
      return isSorted && isWhole;
    }),
  );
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
