import { getHeapStatistics } from "node:v8";
import { silentLogger } from "../../src/base/logger.ts";
import { MemoryTrimmer, TRIM_EVERY_MS } from "../../src/system/memory-trimmer.ts";
import { eventually } from "./eventually.ts";
import { VirtualClock } from "./virtual-clock.ts";

/** A process that leaves garbage in a small heap, and ends when the garbage is collected. */

/** Together 20 MB. At most 8 MB of them can still be in the young generation. */
const [ARRAYS, LENGTH] = [2_500, 1_000];
const GONE_BYTES = 12_000_000;

const clock = new VirtualClock();
await new MemoryTrimmer({ clock, logger: silentLogger }).start();
const arrays = Array.from({ length: ARRAYS }, () => new Array(LENGTH).fill(0));
const before = getHeapStatistics().used_heap_size;
arrays.length = 0;
clock.advance(TRIM_EVERY_MS);
await eventually(() => getHeapStatistics().used_heap_size < before - GONE_BYTES, {
  what: "a smaller heap",
});
process.stdout.write("collected");
