import { spawnSync } from "node:child_process";
import { resolve } from "node:path";
import koffi from "koffi";
import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { DAEMON_FLAGS } from "../../../src/base/node-flags.ts";
import { MemoryTrimmer, TRIM_EVERY_MS } from "../../../src/system/memory-trimmer.ts";
import { plainEnv } from "../../lab/run.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

/** As V8's parser takes them. glibc would give larger blocks a mapping of their own. */
const BLOCK_BYTES = 32 * 1024;
const BLOCKS = 2_048;

const report = process.report.getReport() as { header: { glibcVersionRuntime?: string } };
const skip = report.header.glibcVersionRuntime === undefined && "this host has no glibc";

t.test("freed memory below a block in use goes back to the kernel", { skip }, async t => {
  const clock = new VirtualClock();
  const trimmer = new MemoryTrimmer({ clock, logger: silentLogger });
  await trimmer.start();
  const library = koffi.load(null);
  const malloc = library.func("void *malloc(size_t)");
  const memset = library.func("void *memset(void *, int, size_t)");
  const free = library.func("void free(void *)");
  const blocks = Array.from({ length: BLOCKS }, () => memset(malloc(BLOCK_BYTES), 1, BLOCK_BYTES));
  const last: unknown = blocks.pop();
  for (const block of blocks) free(block);
  const before = process.memoryUsage.rss();
  clock.advance(TRIM_EVERY_MS);
  t.ok(before - process.memoryUsage.rss() > (BLOCKS * BLOCK_BYTES) / 2);
  free(last);
  trimmer.stop();
});

t.test("garbage in a small heap is collected, without a warning in the log", async t => {
  const program = resolve(import.meta.dirname, "../../support/small-heap.ts");
  // V8's memory reducer collects once after the start, whatever the trimmer does.
  const args = [...DAEMON_FLAGS, "--no-memory-reducer", program];
  const ended = spawnSync(process.execPath, args, { encoding: "utf8", env: plainEnv() });
  t.strictSame([ended.stdout, ended.stderr], ["collected", ""]);
});
