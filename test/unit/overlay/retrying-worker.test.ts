import { setImmediate } from "node:timers/promises";
import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { RetryingWorker } from "../../../src/overlay/retrying-worker.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { drive } from "../../support/virtual-run.ts";

t.test("a stop during work whose result is ignored leaves no unhandled rejection", async t => {
  const stop = new AbortController();
  const deps = {
    clock: new VirtualClock(),
    rng: new SeededRng(1),
    logger: silentLogger,
    signal: stop.signal,
  };
  const worker = new RetryingWorker("rules", () => Promise.withResolvers<void>().promise, deps);
  void worker.request();
  void worker.attempt();
  const awaited = worker.attempt();
  await setImmediate();
  stop.abort(new Error("shutting down"));
  await t.rejects(awaited, { message: "shutting down" });
  // tap fails the test if Node.js reports a rejection by now.
  await setImmediate();
});

t.test("a worker is idle only after a success", async t => {
  const [clock, { signal }] = [new VirtualClock(), new AbortController()];
  const deps = { clock, rng: new SeededRng(1), logger: silentLogger, signal };
  let failures = 1;
  const work = async (): Promise<void> => {
    if (failures-- > 0) throw new Error("busy");
  };
  const worker = new RetryingWorker("rules", work, deps);
  const done = worker.request();
  t.equal(worker.isIdle, false);
  t.strictSame([await worker.tried(), worker.isIdle], [false, false]);
  await drive(clock, done);
  t.equal(worker.isIdle, true);
});
