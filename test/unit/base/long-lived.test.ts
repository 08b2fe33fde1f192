import { getEventListeners } from "node:events";
import t from "tap";
import { TaskGroup } from "../../../src/base/async.ts";
import { firstOf } from "../../../src/base/first-of.ts";
import { LinkedController, withLinked } from "../../../src/base/linked-controller.ts";
import { liveBytes } from "../../support/memory.ts";

t.test("firstOf settles like the first promise", async t => {
  const [slow, fast] = [Promise.withResolvers<string>(), Promise.withResolvers<number>()];
  const races = [firstOf([slow.promise, fast.promise]), firstOf([fast.promise, fast.promise])];
  fast.resolve(1);
  t.strictSame(await Promise.all(races), [1, 1]);
  t.equal(await firstOf([slow.promise, fast.promise]), 1, "also if it has settled before");
  const later = firstOf([slow.promise]);
  slow.reject(new Error("broken"));
  await t.rejects(later, { message: "broken" });
  await t.rejects(firstOf([slow.promise, fast.promise]), { message: "broken" });
});

t.test("the loser of firstOf does not keep the result", async t => {
  const never = Promise.withResolvers<never>();
  const result = new WeakRef(await firstOf([never.promise, Promise.resolve({})]));
  await liveBytes();
  t.equal(result.deref(), undefined);
  never.reject(new Error("a loser may fail unheard"));
});

t.test("a linked controller aborts with the reason of a parent", async t => {
  const [first, second] = [new AbortController(), new AbortController()];
  const linked = new LinkedController(first.signal, second.signal);
  t.equal(linked.signal.aborted, false);
  second.abort("why");
  t.equal(linked.signal.reason, "why");
  t.equal(new LinkedController(first.signal, second.signal).signal.reason, "why");
  t.strictSame(getEventListeners(first.signal, "abort"), []);
});

t.test("a linked controller aborts at the end of its scope", async t => {
  const parent = new AbortController().signal;
  const work = (): AbortSignal => {
    using linked = new LinkedController(parent);
    t.equal(linked.signal.aborted, false);
    return linked.signal;
  };
  t.equal(work().aborted, true);
  t.strictSame(getEventListeners(parent, "abort"), []);
});

t.test("finished work leaves no listener on its parent", async t => {
  const { signal } = new AbortController();
  new LinkedController(signal).abort();
  new LinkedController(signal).unlink();
  await t.rejects(withLinked([signal], () => Promise.reject(new Error("broken"))));
  const group = new TaskGroup(signal);
  group.start("bad", () => Promise.reject(new Error("broken")));
  await t.rejects(group.ended(), { message: "broken" });
  t.strictSame(getEventListeners(signal, "abort"), []);
  t.equal(signal.aborted, false);
});
