import fc from "fast-check";
import t from "tap";
import { GIB, MIB } from "../../../src/base/units.ts";
import { growthOf, neededFor } from "../../../src/standby/core/pool-size.ts";

t.test("a pool keeps a fifth free, and at least 1 GiB", async t => {
  const diskFree = 500 * GIB;
  t.equal(growthOf({ size: 2 * GIB, poolFree: GIB, diskFree }), 0);
  t.equal(growthOf({ size: 2 * GIB, poolFree: 768 * MIB, diskFree }), 512 * MIB);
  t.equal(growthOf({ size: 100 * GIB, poolFree: 15 * GIB, diskFree }), 10 * GIB);
});

t.test("growing makes room for what is announced, and never takes the whole disk", async t => {
  const mib = (min: number) => fc.integer({ min, max: 50_000 }).map(count => count * MIB);
  const check = (size: number, poolFree: number, diskFree: number): boolean => {
    fc.pre(poolFree >= 0 || diskFree >= neededFor(-poolFree));
    const growth = growthOf({ size, poolFree, diskFree });
    const again = growthOf({ size, poolFree: poolFree + growth, diskFree: diskFree - growth });
    return poolFree + growth >= 0 && (growth === 0 || diskFree - growth >= 64 * MIB) && again === 0;
  };
  t.doesNotThrow(() => fc.assert(fc.property(mib(256), mib(-50_000), mib(0), check)));
});
