import { PassThrough } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import t from "tap";
import { ApiClient } from "../../../cli/client.ts";
import type { CliContext } from "../../../cli/context.ts";
import { LogOutput } from "../../../cli/service/log-output.ts";
import { printSource } from "../../../cli/service/logs.ts";
import { FakeEngine } from "../../support/fake-engine.ts";

/** A context whose writes are noted as byte strings. */
function noting(writes: string[], socket = "/none"): CliContext {
  const streams = { stdout: new PassThrough({ highWaterMark: 1_000 }), stderr: new PassThrough() };
  const raw = (bytes: Buffer, stream: "stdout" | "stderr"): void => {
    writes.push(`${stream} ${bytes.toString("latin1")}`);
    streams[stream].write(bytes);
  };
  const client = () => new ApiClient(`unix://${socket}`);
  return { raw, streams, client, signal: new AbortController().signal } as unknown as CliContext;
}

function frame(stream: number, taskId: string, text: string): Buffer {
  const details = `com.docker.swarm.node.id=n,com.docker.swarm.task.id=${taskId},k=%C3%A4`;
  const data = Buffer.from(`TIME ${taskId && details} ${text}`, "latin1");
  return Buffer.concat([Buffer.of(stream, 0, 0, 0, 0, 0, 0, data.length), data]);
}

t.test("lines keep their bytes and their order, and share writes", async t => {
  const daemon = new FakeEngine();
  const log = [
    frame(1, "a", "\xff\xc3"),
    frame(1, "gone", "left out\n"),
    frame(1, "", "this one too\n"),
    frame(1, "long", "two\n"),
    frame(2, "a", "three\n"),
    frame(1, "", "\n"),
  ];
  daemon.on("GET /services/web/logs", (_request, response) => {
    response.end(Buffer.concat(log));
  });
  await daemon.start();
  t.teardown(() => daemon.close());
  const writes: string[] = [];
  const names = { resolve: false, taskIds: false, trunc: false, withoutTasks: new Set(["gone"]) };
  await printSource(
    noting(writes, daemon.socketPath),
    { path: "/services/web", isTerminal: false },
    { ...names, tail: "all", timestamps: true, details: true },
  );
  t.strictSame(writes, [
    "stdout TIME a@n    | k=\xc3\xa4 \xff\xc3TIME long@n    | k=\xc3\xa4 two\n",
    "stderr TIME a@n       | k=\xc3\xa4 three\n",
    "stdout TIME a@n       | k=\xc3\xa4 \n",
  ]);
});

t.test("the output waits for a slow reader", async t => {
  const context = noting([]);
  const output = new LogOutput(context, {});
  output.add("x".repeat(10_000), false);
  const flushed = output.flush().then(() => "flushed");
  t.equal(await Promise.race([flushed, nextTurn("waits")]), "waits");
  (context.streams.stdout as PassThrough).resume();
  t.equal(await flushed, "flushed");
});
