import * as fc from "fast-check";
import t from "tap";
import { GIB, MIB } from "../../../../src/base/units.ts";
import {
  cutOf,
  freeOf,
  growthOf,
  mayGoOnShrinking,
  type PoolDemand,
  type PoolSpace,
  SMALLEST_BYTES,
  sparseChunks,
} from "../../../../src/features/standby/core/pool-size.ts";
import { assertProperty } from "../../../support/properties.ts";

const LIVE: PoolDemand = {
  isLive: true,
  incoming: 0,
  burst: 0,
  reserveMax: Number.POSITIVE_INFINITY,
};
const NEW: PoolSpace = {
  size: SMALLEST_BYTES,
  unallocated: 220 * MIB,
  dataGaps: 8 * MIB,
  metadataGaps: 8 * MIB,
  diskFree: 60 * GIB,
  diskTotal: 80 * GIB,
};

function resized(space: PoolSpace, by: number): PoolSpace {
  const { size, unallocated, diskFree } = space;
  return { ...space, size: size + by, unallocated: unallocated + by, diskFree: diskFree - by };
}

function settled(space: PoolSpace, demand = LIVE): PoolSpace {
  const by = growthOf(space, demand) - cutOf(space, demand);
  return by === 0 ? space : settled(resized(space, by), demand);
}

const freeGib = (space: Partial<PoolSpace>, demand: Partial<PoolDemand> = {}): number =>
  Math.round((10 * freeOf(settled({ ...NEW, ...space }, { ...LIVE, ...demand }))) / GIB) / 10;

t.test("the reserve follows the disk's free space", async t => {
  t.strictSame(
    [1, 10, 60, 2_000].map(gib => freeGib({ diskFree: gib * GIB })),
    [0.7, 1.1, 4, 16.3],
  );
  t.equal(freeGib({}, { isLive: false }), 0.3, "copies need little");
  t.equal(freeGib({ diskFree: 10 * GIB }, { burst: 4 * GIB }), 4.3);
  t.equal(freeGib({ size: 100 * GIB, unallocated: 90 * GIB, diskFree: 0 }), 5.9);
});

t.test("little room for metadata ends a compaction only if the pool can grow", async t => {
  const gaps = { ...NEW, size: GIB, unallocated: 0, dataGaps: 600 * MIB, metadataGaps: 7 * MIB };
  t.notOk(mayGoOnShrinking({ ...gaps, diskFree: 200 * MIB }, LIVE, 0));
  t.ok(mayGoOnShrinking({ ...gaps, diskFree: 70 * MIB }, LIVE, 0));
});

t.test("gaps in the chunks of data are not room for metadata", async t => {
  const space = { ...NEW, size: 20 * GIB, unallocated: MIB, dataGaps: 10 * GIB };
  t.ok(growthOf(space, LIVE) >= 256 * MIB);
  t.strictSame(sparseChunks(space, LIVE), { data: true, metadata: false });
  t.equal(sparseChunks({ ...space, dataGaps: 4 * GIB }, LIVE).data, false, "they are the reserve");
});

t.test(
  "resizing ends, leaves the disk its spare, and makes room for what is announced",
  async t => {
    const mib = fc.oneof(fc.nat(600), fc.nat(50_000)).map(count => count * MIB);
    const facts = fc.record({ used: mib, unallocated: mib, dataGaps: mib, diskFree: mib });
    const demands = fc.record({ isLive: fc.boolean(), incoming: mib, burst: mib, reserveMax: mib });
    const property = fc.property(facts, demands, ({ used, ...free }, demand) => {
      const size = Math.max(SMALLEST_BYTES, used + free.unallocated + free.dataGaps);
      const before = { ...NEW, ...free, size };
      const after = settled(before, demand);
      const fits = demand.incoming <= freeOf(before) + before.diskFree - 80 * MIB;
      return (
        after.size >= SMALLEST_BYTES &&
        after.unallocated >= 0 &&
        after.diskFree >= Math.min(before.diskFree, 64 * MIB) &&
        (!fits || freeOf(after) >= demand.incoming)
      );
    });
    await t.resolves(assertProperty(property, { numRuns: 2_000 }));
  },
);
