import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import type { LogSubscription } from "../../../src/model/node/assignment.ts";
import type { LogRecords } from "../../../src/worker/core/log-frames.ts";
import { readTaskLogs, type TaskLogDeps } from "../../../src/worker/logs/task-logs.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

/** One line for each task. The log of `syslog` cannot be read. */
async function* logOf(taskId: string): AsyncGenerator<LogRecords, void> {
  if (taskId === "syslog") {
    throw new SwarmError("internal", "configured logging driver does not support reading");
  }
  const data = Buffer.from(taskId);
  yield [{ stream: "stdout", timestampNs: 1n, data, attrs: {} }];
}

t.test("an unreadable log is named, and the others appear", async t => {
  const deps: TaskLogDeps = {
    executor: { logs: logOf },
    clock: new VirtualClock(),
    nodeId: "n1",
    sourceOf: taskId => ({ containerId: taskId }),
    runsOf: taskId => [{ taskId, sinceMs: 0 }],
    nameOf: taskId => `web.1.${taskId}`,
  };
  const read = async (follow: boolean, lines: string[]): Promise<void> => {
    const subscription: LogSubscription = {
      id: "s",
      taskIds: ["a", "syslog", "b"],
      options: { stdout: true, stderr: true, follow, tail: -1, sinceMs: 0 },
    };
    for await (const batch of readTaskLogs(subscription, new AbortController().signal, deps)) {
      for (const line of batch) lines.push(`${line.taskId}: ${Buffer.from(line.data)}`);
    }
  };
  const reason = "configured logging driver does not support reading";
  const whole: string[] = [];
  await t.rejects(read(false, whole), { message: `task web.1.syslog: ${reason}` });
  t.strictSame(whole, ["a: a", "b: b"]);
  const followed: string[] = [];
  await read(true, followed);
  t.strictSame(followed.sort(), [
    "a: a",
    "b: b",
    `syslog: swarmd: cannot read this log: ${reason}\n`,
  ]);
});

t.test("tasks that have had one container share its log, and no line comes twice", async t => {
  const seconds = [1, 2, 11, 12, 21, 22, 31];
  const deps: TaskLogDeps = {
    executor: {
      async *logs(_id, { tail, sinceMs }) {
        const last = seconds.slice(tail < 0 ? 0 : seconds.length - tail);
        const records: LogRecords = last
          .filter(second => second * 1000 >= sinceMs)
          .map(second => ({
            stream: "stdout",
            timestampNs: BigInt(second) * 1_000_000_000n,
            data: Buffer.from(String(second)),
            attrs: {},
          }));
        yield* [records.slice(0, 3), [], records.slice(3)];
      },
    },
    clock: new VirtualClock(),
    nodeId: "n1",
    sourceOf: () => ({ containerId: "container" }),
    // The task that has created the container has left the history.
    runsOf: () => ["a", "b", "c"].map((taskId, at) => ({ taskId, sinceMs: (at + 1) * 10_000 })),
    nameOf: taskId => taskId,
  };
  const read = async (taskIds: string[], tail = -1): Promise<string> => {
    const options = { stdout: true, stderr: true, follow: false, tail, sinceMs: 0 };
    const { signal } = new AbortController();
    const lines: string[] = [];
    for await (const batch of readTaskLogs({ id: "s", taskIds, options }, signal, deps))
      for (const line of batch) lines.push(`${line.taskId}${Buffer.from(line.data)}`);
    return lines.join(" ");
  };
  t.equal(await read(["c", "a", "b"]), "a1 a2 a11 a12 b21 b22 c31");
  t.equal(await read(["a", "b", "c"], 2), "b22 c31");
  t.equal(await read(["b"]), "b21 b22");
  t.equal(await read(["a"], 1), "a12");
  t.equal(await read(["a"], 2), "a11 a12");
  t.equal(await read(["a"], 9), "a1 a2 a11 a12");
  t.equal(await read(["a"], 0), "");
  t.equal(await read(["c"], 5), "c31");
});
