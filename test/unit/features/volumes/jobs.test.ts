import t from "tap";
import { Jobs, uninterrupted } from "../../../../src/features/volumes/host/jobs.ts";
import { liveBytes } from "../../../support/memory.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

function startCopy(jobs: Jobs): WeakRef<Buffer> {
  const buffer = Buffer.alloc(7);
  const run = async (): Promise<void> => void buffer.fill(1);
  jobs.start({ id: "copy", stageId: null, isInterruptible: true, bytes: () => buffer.length, run });
  return new WeakRef(buffer);
}

t.test("a finished job keeps its report, and no buffer", async t => {
  const jobs = new Jobs(new VirtualClock());
  const buffer = startCopy(jobs);
  await liveBytes();
  t.equal(buffer.deref(), undefined);
  t.match(await jobs.report("copy", new AbortController().signal), { state: "done", bytes: 7 });
});

t.test("a clean-up that arrives between two parts of a backup blocks neither", async t => {
  const jobs = new Jobs(new VirtualClock());
  const { signal } = new AbortController();
  const secondStarted = Promise.withResolvers<void>();
  const ran: string[] = [];
  const start = (id: string, names: string[] | undefined, work = () => Promise.resolve()) => {
    const run = () => {
      ran.push(id);
      return work();
    };
    jobs.start({ id, stageId: "copies", names, isInterruptible: false, run });
  };
  start("first", ["uploads"], () => secondStarted.promise);
  start("clean-up", undefined);
  start("second", ["db"], async () => secondStarted.resolve());
  t.match(await jobs.report("first", signal), { state: "done" });
  t.match(await jobs.report("clean-up", signal), { state: "failed", error: "a backup is running" });
  start("later clean-up", undefined);
  t.match(await jobs.report("later clean-up", signal), { state: "done" });
  t.strictSame(ran, ["first", "second", "later clean-up"]);
});

t.test("a backup interrupts a copy of its volumes, once the dump of that has ended", async t => {
  const jobs = new Jobs(new VirtualClock());
  const { signal } = new AbortController();
  const [begun, dump] = [Promise.withResolvers<AbortSignal>(), Promise.withResolvers<void>()];
  const ran: string[] = [];
  const copy = async (own: AbortSignal): Promise<void> => {
    await uninterrupted(own, async inner => {
      begun.resolve(inner);
      await dump.promise;
      ran.push("dump");
    });
    ran.push("copy");
  };
  jobs.start({ id: "copy", stageId: "fork", names: ["db"], isInterruptible: true, run: copy });
  const ofDump = await begun.promise;
  const run = async (): Promise<void> => void ran.push("backup");
  jobs.start({ id: "backup", stageId: "copies", names: ["db"], isInterruptible: false, run });
  t.notOk(ofDump.aborted);
  dump.resolve();
  t.match(await jobs.report("backup", signal), { state: "done" });
  t.match(await jobs.report("copy", signal), { state: "failed", error: "it was replaced" });
  t.strictSame(ran, ["dump", "backup"]);
});

t.test("a waiting copy does not chain one part of a backup to another", async t => {
  const jobs = new Jobs(new VirtualClock());
  const { signal } = new AbortController();
  const second = Promise.withResolvers<void>();
  const part = { stageId: "copies", isInterruptible: false };
  const copy = { id: "copy", stageId: "fork", names: ["db", "files"], isInterruptible: true };
  jobs.start({ ...part, id: "first", names: ["db"], run: () => second.promise });
  jobs.start({ ...copy, run: async () => undefined });
  jobs.start({ ...part, id: "second", names: ["files"], run: async () => second.resolve() });
  t.match(await jobs.report("first", signal), { state: "done" });
  t.match(await jobs.report("copy", signal), { state: "failed" });
});
