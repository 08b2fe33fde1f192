import t from "tap";
import { taskToBlame } from "../../../cli/releases/failure-log.ts";
import type { ApiTask } from "../../../cli/types.ts";

const RELEASED_MS = 10;

function task(atMs: number, State: ApiTask["Status"]["State"], Health?: string) {
  const CreatedAt = new Date(atMs).toISOString();
  return { atMs, CreatedAt, Status: { Timestamp: CreatedAt, State, ...(Health && { Health }) } };
}

t.test("a failed release shows the log of its own task, not of an earlier crash", async t => {
  const blamed = (...tasks: ReturnType<typeof task>[]): number | undefined =>
    taskToBlame([...tasks, task(1, "failed")], RELEASED_MS)?.atMs;
  t.equal(blamed(task(10, "failed"), task(11, "failed"), task(12, "running")), 11, "a crash");
  t.equal(blamed(task(10, "running"), task(11, "running", "unhealthy")), 11, "a failed check");
  t.equal(blamed(task(11, "running"), task(10, "complete")), 10, "not the task of the rollback");
  t.equal(blamed(task(2, "ready")), 1, "the release has not changed the service");
});
