import t from "tap";
import { Jobs } from "../../../../src/features/volumes/host/jobs.ts";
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
