import t from "tap";
import { BoundedQueue, TaskGroup, withSignal } from "../../../src/base/async.ts";
import { Backoff } from "../../../src/base/backoff.ts";
import { sleep } from "../../../src/base/clock.ts";
import { timeoutSignal, withDeadline } from "../../../src/base/deadline.ts";
import { deepEqual } from "../../../src/base/deep-equal.ts";
import {
  assert,
  errnoOf,
  errorMessage,
  isSwarmError,
  SwarmError,
  toSwarmError,
} from "../../../src/base/errors.ts";
import { ID_LENGTH, isId, newOrderedId, RngIdSource } from "../../../src/base/ids.ts";
import { randomInt, SeededRng } from "../../../src/base/rng.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

t.test("BoundedQueue", async t => {
  await t.test("keeps order, refuses when full, ends after close", async t => {
    const queue = new BoundedQueue<number>({ maxItems: 2 });
    t.ok(queue.push(1));
    t.ok(queue.push(2));
    t.notOk(queue.push(3), "a full queue refuses another item");
    queue.close();
    t.notOk(queue.push(4), "a closed queue refuses another item");
    const seen: number[] = [];
    for await (const item of queue) seen.push(item);
    t.strictSame(seen, [1, 2]);
  });
  await t.test("throws its error after the queued items", async t => {
    const queue = new BoundedQueue<number>({ maxItems: 2 });
    queue.push(1);
    queue.close(new SwarmError("unavailable", "gone"));
    const iterator = queue[Symbol.asyncIterator]();
    t.strictSame(await iterator.next(), { value: 1, done: false });
    await t.rejects(iterator.next(), { code: "unavailable" });
  });
  await t.test("wakes a waiting reader", async t => {
    const queue = new BoundedQueue<string>({ maxItems: 1 });
    const next = queue[Symbol.asyncIterator]().next();
    queue.push("late");
    t.strictSame(await next, { value: "late", done: false });
  });
});

t.test("TaskGroup", async t => {
  await t.test("a failure aborts the other tasks, and close and done reject with it", async t => {
    const group = new TaskGroup();
    let otherEnded = false;
    group.start("other", signal =>
      withSignal(new Promise<void>(() => undefined), signal).finally(() => {
        otherEnded = true;
      }),
    );
    group.start("bad", async () => {
      throw new SwarmError("internal", "broken");
    });
    await t.rejects(group.done, { message: "broken" });
    await t.rejects(group.close(), { message: "broken" });
    t.ok(otherEnded);
  });
  await t.test(
    "close resolves without a failure, and the group aborts with its parent",
    async t => {
      const parent = new AbortController();
      const group = new TaskGroup(parent.signal);
      const started = Promise.withResolvers<void>();
      group.start("waits", async signal => {
        started.resolve();
        await withSignal(new Promise<void>(() => undefined), signal);
      });
      await started.promise;
      parent.abort(new Error("stop"));
      t.ok(group.signal.aborted);
      await group.close();
    },
  );
});

t.test("withSignal handles the error of a promise that nobody waits for", async t => {
  const aborted = AbortSignal.abort(new Error("enough"));
  const late = withSignal(Promise.reject(new Error("late")), aborted);
  await t.rejects(late, { message: "enough" });
  await new Promise(resolve => setImmediate(resolve));
});

t.test("sleep resolves in time and can be aborted", async t => {
  const clock = new VirtualClock();
  let done = false;
  const slept = sleep(clock, 100).then(() => {
    done = true;
  });
  clock.advance(99);
  await Promise.resolve();
  t.notOk(done);
  clock.advance(1);
  await slept;
  const controller = new AbortController();
  const cut = sleep(clock, 100, controller.signal);
  controller.abort(new Error("enough"));
  await t.rejects(cut, { message: "enough" });
  t.equal(clock.pending, 0, "an aborted sleep leaves no timer");
});

t.test("deadline", async t => {
  const clock = new VirtualClock();
  const none = new AbortController().signal;
  const forever = (signal: AbortSignal): Promise<never> =>
    withSignal(new Promise(() => undefined), signal);
  await t.test("ends the work late, and names it", async t => {
    const late = withDeadline(clock, "the pull", 1_500, none, forever);
    clock.advance(1_500);
    const message = "the pull did not finish within 1.5 s";
    await t.rejects(late, { code: "deadline_exceeded", message });
    const limit = timeoutSignal(clock, "the start", 2_000);
    clock.advance(2_000);
    t.match(limit.reason, { message: "the start did not finish within 2 s" });
  });
  await t.test("starts again when the work makes progress", async t => {
    const done = Promise.withResolvers<string>();
    const slow = withDeadline(clock, "the pull", 100, none, (_signal, extend) => {
      clock.advance(99);
      extend();
      clock.advance(99);
      return done.promise;
    });
    done.resolve("here");
    t.equal(await slow, "here");
    t.equal(clock.pending, 0, "the finished call leaves no timer");
  });
  await t.test("passes on the caller's reason", async t => {
    const caller = new AbortController();
    const work = withDeadline(clock, "the pull", 100, caller.signal, forever);
    caller.abort(new Error("shutting down"));
    await t.rejects(work, { message: "shutting down" });
  });
});

t.test("a seed determines all random numbers", async t => {
  const [a, b, c] = [new SeededRng(7), new SeededRng(7), new SeededRng(8)];
  const draw = (rng: SeededRng): number[] => Array.from({ length: 50 }, () => rng.uint32());
  const first = draw(a);
  t.strictSame(first, draw(b), "the same seed gives the same numbers");
  t.strictNotSame(first, draw(c));
  const counts = new Array<number>(6).fill(0);
  for (let i = 0; i < 60_000; i += 1) {
    const k = randomInt(a, 6);
    counts[k] = (counts[k] ?? 0) + 1;
  }
  for (const count of counts)
    t.ok(
      count > 9_000 && count < 11_000,
      `each value comes about equally often: ${count} of 100,000`,
    );
  const ids = new RngIdSource(new SeededRng(1));
  const id = ids.newId();
  t.equal(id.length, ID_LENGTH);
  t.ok(isId(id));
  t.not(ids.newId(), id);
  const times = [0, 1_700_000_000_000, 1_700_000_000_001, 2_800_000_000_000];
  const ordered = times.map(atMs => newOrderedId(ids, atMs));
  t.ok(ordered.every(isId));
  t.strictSame([...ordered].sort(), ordered, "ids sort by the time of their creation");
  t.not(newOrderedId(ids, 0), newOrderedId(ids, 0));
});

t.test("a backoff grows to its maximum and can be reset", async t => {
  const backoff = new Backoff({ baseMs: 100, maxMs: 1_000 }, new SeededRng(3));
  const delays = Array.from({ length: 8 }, () => backoff.nextMs());
  t.ok((delays[0] ?? 0) >= 50 && (delays[0] ?? 0) <= 100);
  t.ok(delays.slice(4).every(ms => ms >= 500 && ms <= 1_000));
  backoff.reset();
  t.ok(backoff.nextMs() <= 100);
});

t.test("errors", async t => {
  const foreign = toSwarmError(new Error("odd"), "unavailable");
  t.ok(isSwarmError(foreign, "unavailable"));
  t.notOk(isSwarmError(foreign, "internal"));
  t.equal(toSwarmError(foreign), foreign);
  t.equal(toSwarmError(Object.assign(new Error("x"), { name: "AbortError" })).code, "canceled");
  t.throws(() => assert(false, "must not be"), { message: "invariant broken: must not be" });
});

t.test("deepEqual compares JSON values", t => {
  t.ok(deepEqual({ a: [1, { b: 2 }], c: undefined }, { a: [1, { b: 2 }] }));
  t.notOk(deepEqual({ a: 1 }, { a: 1, b: 2 }));
  t.notOk(deepEqual([1, 2], [2, 1]));
  t.notOk(deepEqual({ 0: 1 }, [1]));
  t.end();
});

t.test("a release that fails too does not hide the first error", async t => {
  const first = Object.assign(new Error("no space left"), { code: "ENOSPC" });
  const write = async (): Promise<void> => {
    await using _file = { [Symbol.asyncDispose]: () => Promise.reject(new Error("cannot close")) };
    throw first;
  };
  const error = await write().catch((thrown: unknown) => thrown);
  t.equal(errorMessage(error), "no space left");
  t.equal(errnoOf(error), "ENOSPC");
  t.equal(toSwarmError(error).cause, first);
});
