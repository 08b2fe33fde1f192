import t from "tap";
import { aborted } from "../../../../src/base/async.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { GIB, MS_PER_MINUTE } from "../../../../src/base/units.ts";
import { PoolSizer } from "../../../../src/features/standby/host/pool-sizer.ts";
import { Scene } from "../../../support/standby-scene.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";
import { elapse } from "../../../support/virtual-run.ts";

const { signal } = new AbortController();

/** A pool with a surplus of 40 GiB, whose shrinking has begun and ends only if it is interrupted. */
async function shrinking(kernel: string) {
  const { clock } = new Scene();
  const space = {
    size: 50 * GIB,
    unallocated: 45 * GIB,
    dataGaps: 0,
    metadataGaps: GIB / 4,
    diskFree: 30 * GIB,
    diskTotal: 80 * GIB,
  };
  const calls: string[] = [];
  const done = async (): Promise<void> => undefined;
  const file = {
    measure: async () => ({ ...space }),
    repair: done,
    commit: done,
    compact: done,
    growTo: async () => void calls.push("grow"),
    shrinkTo: async (_: number, stop: AbortSignal) => {
      calls.push("shrink");
      await aborted(stop);
      calls.push("interrupted");
      stop.throwIfAborted();
    },
  };
  const sizer = new PoolSizer({ file, clock, logger: silentLogger, kernel });
  sizer.isLive = true;
  await sizer.check(signal);
  const early = [...calls];
  await clock.advance(MS_PER_MINUTE);
  while (calls.length === 0) await sizer.check(signal);
  return { sizer, space, calls, early };
}

t.test("a pool shrinks after a minute, and stops that if writes need the space", async t => {
  const { sizer, space, calls, early } = await shrinking("6.1.0-18-amd64");
  t.strictSame(early, []);
  await sizer.sending(() => sizer.check(signal));
  t.strictSame(calls, ["shrink"]);
  space.unallocated = GIB;
  await sizer.check(signal);
  t.strictSame(calls, ["shrink", "interrupted", "grow"]);
});

t.test("on an old kernel, no data is moved during a round", async t => {
  const { sizer, calls } = await shrinking("5.15.0-91-generic");
  await sizer.sending(async () => {
    await sizer.check(signal);
    t.strictSame(calls, ["shrink", "interrupted"]);
  });
  while (calls.length === 2) await sizer.check(signal);
  t.equal(calls[2], "shrink");
  await sizer.close();
});

t.test("a copy that arrives takes only its own size from the rest of the disk", async t => {
  const clock = new VirtualClock();
  const gaps = { dataGaps: 0, metadataGaps: 0, diskTotal: 3 * GIB };
  const space = { size: GIB, unallocated: GIB / 4, diskFree: 2 * GIB, ...gaps };
  const growTo = async (size: number): Promise<void> => {
    const more = size - space.size;
    Object.assign(space, {
      size,
      unallocated: space.unallocated + more,
      diskFree: space.diskFree - more,
    });
  };
  const file = { measure: async () => ({ ...space }), growTo } as never;
  const sizer = new PoolSizer({ file, clock, logger: silentLogger, kernel: "6.1" });
  const portion = GIB / 256;
  for (let arrived = 0; arrived < GIB; arrived += portion) {
    await sizer.reserve(portion, signal);
    space.unallocated -= portion;
    clock.advance(10);
  }
  t.ok(space.diskFree > 0.9 * GIB, `${space.diskFree} bytes are free`);
});

t.test(
  "space that becomes free just after an attempt to shrink is cut off without a rest",
  async t => {
    const clock = new VirtualClock();
    const disk = { diskFree: 0, diskTotal: 3 * GIB, metadataGaps: 0 };
    const space = { size: 3 * GIB, unallocated: 0, dataGaps: 2.9 * GIB, ...disk };
    let compactions = 0;
    const file = {
      measure: async () => ({ ...space }),
      commit: async () => undefined,
      compact: async () => void compactions++,
      shrinkTo: async (size: number) => {
        const cut = space.size - size;
        Object.assign(space, {
          size,
          unallocated: space.unallocated - cut,
          diskFree: space.diskFree + cut,
        });
      },
    } as never;
    const sizer = new PoolSizer({ file, clock, logger: silentLogger, kernel: "6.1" });
    const checkFor = async (seconds: number): Promise<void> => {
      for (let i = 0; i < seconds; i += 1) {
        await sizer.check(signal);
        await elapse(clock, 1_000);
      }
    };
    await checkFor(10);
    const first = compactions;
    await checkFor(20);
    t.strictSame(
      [first > 0, compactions],
      [true, first],
      "gaps that stay are not compacted again at once",
    );
    Object.assign(space, { unallocated: space.dataGaps, dataGaps: 0 });
    await checkFor(10);
    t.ok(space.diskFree > 2 * GIB);
  },
);
