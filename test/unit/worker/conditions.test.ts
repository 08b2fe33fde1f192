import { existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import { sleep } from "../../../src/base/clock.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { DiskProbe } from "../../../src/worker/conditions/disk-probe.ts";
import { memoryProbe } from "../../../src/worker/conditions/memory-probe.ts";
import { HostMonitor } from "../../../src/worker/conditions/monitor.ts";
import { withFailedProbes } from "../../../src/worker/conditions/reporting.ts";
import { exactly } from "../../support/exactly.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { drive, elapse, settle } from "../../support/virtual-run.ts";

function monitored(t: Test, run: (clock: VirtualClock) => Promise<void>) {
  const [clock, stop, counts] = [
    new VirtualClock(),
    new AbortController(),
    { runs: 0, changes: 0 },
  ];
  const disk = {
    run: () => {
      counts.runs += 1;
      return run(clock);
    },
    hanging: () => "it hangs",
  };
  const monitor = new HostMonitor({
    probes: { disk },
    onChange: () => counts.changes++,
    clock,
    logger: silentLogger,
  });
  const running = monitor.run(stop.signal);
  t.teardown(() => Promise.allSettled([running, stop.abort()]));
  return { monitor, counts, pass: (seconds: number) => elapse(clock, seconds * 1_000) };
}

t.test("a probe that hangs is reported, and is not started again", async t => {
  const write = Promise.withResolvers<void>();
  const { monitor, counts, pass } = monitored(t, () => write.promise);
  await pass(30);
  t.strictSame(monitor.failed, { disk: "it hangs" });
  await pass(600);
  t.strictSame(counts, { runs: 1, changes: 1 });
  write.resolve();
  await settle();
  t.strictSame([monitor.failed, counts.changes], [{}, 2]);
});

t.test("a probe that keeps failing is reported with its error", async t => {
  const { monitor, pass } = monitored(t, () => Promise.reject(new Error("read-only")));
  await pass(25);
  t.strictSame(monitor.failed, {});
  await pass(5);
  t.strictSame(monitor.failed, { disk: "read-only" });
});

t.test("a slow host is not sick", async t => {
  const { counts, pass } = monitored(t, clock => sleep(clock, 24_000));
  await pass(600);
  t.equal(counts.changes, 0);
});

t.test("the disk's probe writes once to each disk, and skips a missing folder", async t => {
  const dir = t.testdir({ a: {}, b: {} });
  const probe = new DiskProbe(() => ["missing", "a", "b"].map(name => join(dir, name)));
  await probe.run();
  const [first, second] = [join(dir, "a/.swarmd-probe"), join(dir, "b/.swarmd-probe")];
  t.strictSame([existsSync(first), existsSync(second)], [true, false]);
  rmSync(first);
  mkdirSync(first);
  await t.rejects(probe.run(), /EISDIR/);
});

t.test("memory is short only if little is left, in bytes and as a share", async t => {
  const run = (totalMb: number, leftMb: number) =>
    memoryProbe(() => `MemTotal: ${totalMb}000 kB\nMemAvailable: ${leftMb}000 kB\n`).run(
      new AbortController().signal,
    );
  await t.resolves(run(1_000, 100));
  await t.resolves(run(64_000, 500));
  await t.rejects(run(1_000, 20), /are available/);
});

t.test("failed probes reach the leader while describing the host hangs", async t => {
  const [clock, disk] = [new VirtualClock(), Promise.withResolvers<object>()];
  let asked = 0;
  const inner = { describe: async () => (asked++ === 0 ? { hostname: "old" } : disk.promise) };
  const late: Promise<unknown>[] = [];
  const onLate = () => void late.push(agent.describe());
  const agent = withFailedProbes(inner as never, {
    failed: () => ({ disk: "hangs" }),
    onLate,
    clock,
  });
  await agent.describe();
  t.strictSame(await drive(clock, agent.describe()), {
    hostname: "old",
    failedProbes: { disk: "hangs" },
  });
  await agent.describe();
  disk.resolve({ hostname: "new" });
  await settle();
  t.match(await Promise.all(late), exactly([{ hostname: "new" }]));
  t.equal(asked, 2, "no further call has waited for the disk");
});
