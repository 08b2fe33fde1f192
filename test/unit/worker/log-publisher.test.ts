import { EventEmitter, getEventListeners } from "node:events";
import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import type { LogSubscription } from "../../../src/model/node/assignment.ts";
import type { LogMessage } from "../../../src/model/node/logs.ts";
import type { DispatcherClient, LogChunk } from "../../../src/rpc/gen/swarmd/v1/dispatcher.ts";
import { realClock } from "../../../src/system/real.ts";
import { LogPublisher } from "../../../src/worker/session/log-publisher.ts";
import { eventually } from "../../support/eventually.ts";

const LINE: LogMessage = {
  taskId: "t",
  nodeId: "n",
  stream: "stdout",
  timestampNs: 1n,
  data: Buffer.from("line"),
  attrs: {},
};

/** A connection that is full after each message, and has room again a moment later. */
class SlowUpstream extends EventEmitter {
  readonly written: LogChunk[] = [];

  write(chunk: LogChunk): boolean {
    this.written.push(chunk);
    setImmediate(() => this.emit("drain"));
    return false;
  }

  end(): void {
    this.emit("end");
  }
}

t.test("a long log over a slow connection leaves no listeners behind", async t => {
  const upstream = new SlowUpstream();
  const client = { publishLogs: () => upstream } as unknown as DispatcherClient;
  const listeners: number[] = [];
  async function* readLogs(_subscription: LogSubscription, signal: AbortSignal) {
    for (let i = 0; i < 50; i += 1) {
      listeners.push(getEventListeners(signal, "abort").length);
      yield [LINE];
      const isSent = () => upstream.written.length > i && upstream.listenerCount("drain") === 0;
      await eventually(isSent, { what: "the line" });
    }
  }
  const ended = new Promise(resolve => upstream.once("end", resolve));
  const options = { follow: false } as LogSubscription["options"];
  new LogPublisher({ agent: { readLogs }, client, clock: realClock }).start({
    id: "s",
    taskIds: [],
    options,
  });
  await ended;
  t.strictSame(
    upstream.written.map(({ lines }) => lines.map(({ data }) => `${data}`).join()),
    [...Array.from({ length: 50 }, () => "line"), ""],
  );
  t.equal(upstream.written.at(-1)?.done, true);
  t.equal(Math.max(...listeners), listeners[0]);
});

t.test("lines that arrive together share messages of a limited size", async t => {
  const upstream = new SlowUpstream();
  const client = { publishLogs: () => upstream } as unknown as DispatcherClient;
  const data = Buffer.alloc(200_000, "x");
  async function* readLogs() {
    for (let i = 0; i < 100; i += 1) yield [LINE];
    yield Array.from({ length: 7 }, () => ({ ...LINE, data }));
    await eventually(() => upstream.written.length === 3, { what: "the lines so far" });
    yield [LINE];
    throw new SwarmError("data_loss", "damaged");
  }
  const ended = new Promise(resolve => upstream.once("end", resolve));
  const options = { follow: false } as LogSubscription["options"];
  new LogPublisher({ agent: { readLogs }, client, clock: realClock }).start({
    id: "s",
    taskIds: ["t"],
    options,
  });
  await ended;
  t.strictSame(
    upstream.written.map(({ lines }) => lines.length),
    [103, 3, 1, 1, 0],
  );
  t.match(upstream.written.at(-1), { done: true, error: "damaged" });
});
