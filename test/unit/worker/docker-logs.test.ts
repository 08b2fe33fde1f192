import t from "tap";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { realClock } from "../../../src/system/real.ts";
import {
  LogDecoder,
  type LogRecords,
  parseTimestampNs,
} from "../../../src/worker/core/log-frames.ts";
import { readContainerLogs } from "../../../src/worker/docker/container-logs.ts";
import type { LogReadOptions } from "../../../src/worker/executor.ts";
import { FakeEngine } from "../../support/fake-engine.ts";

interface Line {
  readonly stream: "stdout" | "stderr";
  readonly text: string;
  readonly at: number;
}

const OPTIONS: LogReadOptions = {
  stdout: true,
  stderr: true,
  follow: false,
  tail: -1,
  sinceMs: 0,
};

function frame({ stream, text, at }: Line): Buffer {
  const stamp = `2026-01-01T00:00:00.${String(at).padStart(9, "0")}Z`;
  const data = Buffer.from(`${stamp}  ${text}\n`);
  const header = Buffer.alloc(8);
  header.writeUInt8(stream === "stdout" ? 1 : 2, 0);
  header.writeUInt32BE(data.length, 4);
  return Buffer.concat([header, data]);
}

/** Reads like the Engine: first the last lines, then the streams. */
function answerLike(lines: readonly Line[], asked: string[]): FakeEngine {
  const engine = new FakeEngine();
  engine.on("GET /containers/c/logs", (request, response) => {
    const { searchParams: query } = new URL(request.url ?? "", "http://d");
    const said = query.get("tail") ?? "all";
    asked.push(said);
    const sinceNs = Number((query.get("since") ?? "0.0").split(".")[1]);
    const tail = said === "all" ? lines.length : Number(said);
    response.writeHead(200);
    for (const line of lines.slice(Math.max(0, lines.length - tail))) {
      if (line.at >= sinceNs && query.get(line.stream) === "true") response.write(frame(line));
    }
    response.end();
  });
  return engine;
}

t.test("the last lines belong to the requested streams", async t => {
  const lines: Line[] = [];
  for (let at = 0; at < 200; at++) {
    lines.push({ stream: at % 50 === 0 ? "stdout" : "stderr", text: `l${at}`, at });
  }
  const { signal } = new AbortController();
  const asked: string[] = [];
  const fake = answerLike(lines, asked);
  await fake.start();
  t.teardown(() => fake.close());
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock: realClock });
  const read = async (options: Partial<LogReadOptions>): Promise<string[]> => {
    const texts: string[] = [];
    const source = { containerId: "c", tty: false };
    const all = { ...OPTIONS, ...options };
    for await (const records of readContainerLogs(engine, source, all, signal)) {
      texts.push(...records.map(({ data }) => new TextDecoder().decode(data).trim()));
    }
    return texts;
  };
  t.strictSame(await read({ stderr: false, tail: 1 }), ["l150"]);
  t.strictSame(
    asked.splice(0),
    ["1", "8", "64", "all"],
    "until enough lines are found, each request reads more of the log",
  );
  t.strictSame(await read({ stderr: false, tail: 3 }), ["l50", "l100", "l150"]);
  t.strictSame(await read({ stderr: false, tail: 9 }), ["l0", "l50", "l100", "l150"]);
  t.strictSame(await read({ stdout: false, tail: 2 }), ["l198", "l199"]);
  t.strictSame(await read({ stderr: false, tail: 0 }), []);
  asked.splice(0);
  t.strictSame(await read({ tail: 2 }), ["l198", "l199"]);
  t.strictSame(asked, ["2"], "with both streams, one request is enough");
});

t.test("a long log arrives in batches, between which other work runs", async t => {
  const LINES = 5_000;
  const lines = Array.from({ length: LINES }, (_, at): Line => {
    return { stream: "stdout", text: "x".repeat(100), at };
  });
  const fake = answerLike(lines, []);
  await fake.start();
  t.teardown(() => fake.close());
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock: realClock });
  const { signal } = new AbortController();
  const source = { containerId: "c", tty: false };
  const batches: LogRecords[] = [];
  let hasHadTurn = true;
  for await (const records of readContainerLogs(engine, source, OPTIONS, signal)) {
    if (records.length === 0) continue;
    if (!hasHadTurn) t.fail("two batches in one turn of the event loop");
    batches.push(records);
    hasHadTurn = false;
    setImmediate(() => {
      hasHadTurn = true;
    });
  }
  t.strictSame(
    batches.flat().map(({ timestampNs }) => Number(timestampNs % 1_000_000n)),
    lines.map(({ at }) => at),
  );
  t.ok(batches.length < LINES / 20, `${batches.length} batches`);
  t.ok(batches.every(({ length }) => length < LINES / 4));
});

t.test("a log that the Engine breaks off is an error", async t => {
  const fake = new FakeEngine();
  fake.on("GET /containers/c/logs", (_request, response) => {
    response.write(frame({ stream: "stdout", text: "one", at: 1 }), () => response.destroy());
  });
  await fake.start();
  t.teardown(() => fake.close());
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock: realClock });
  const { signal } = new AbortController();
  const log = readContainerLogs(engine, { containerId: "c", tty: false }, OPTIONS, signal);
  await t.rejects(Array.fromAsync(log), { code: "unavailable" });
});

t.test("each line has its own time and attributes", async t => {
  const stamps = [
    "2026-01-01T00:00:00.999999999Z",
    "2026-01-01T00:00:01.000000001Z",
    "2027-01-01T00:00:01.000000001Z",
    "2027-01-01T00:00:01.00000000xZ",
    "2027-01-01T00:00:0x.000000001Z",
  ];
  const log = stamps.map((stamp, i) => `${stamp} a=${i >> 1} text\n`).join("");
  const records = new LogDecoder({ tty: true }).push(Buffer.from(log));
  t.strictSame(
    records.map(({ timestampNs }) => timestampNs),
    stamps.map(stamp => parseTimestampNs(stamp) ?? 0n),
  );
  t.strictSame(
    records.map(({ attrs }) => attrs),
    [{ a: "0" }, { a: "0" }, { a: "1" }, {}, {}],
  );
});

const PART = 16_384;

/** What an Engine sends for these messages of a terminal. */
function terminal(texts: readonly string[]): Buffer {
  return Buffer.from(
    texts.map((text, i) => `2026-01-01T00:00:00.00000000${i}Z a=b ${text}`).join(""),
  );
}

/** Decodes a stream that arrives in chunks of this size. */
function decode(stream: Buffer, chunkBytes: number): string[] {
  const decoder = new LogDecoder({ tty: true });
  const got = [];
  for (let at = 0; at < stream.length; at += chunkBytes) {
    got.push(...decoder.push(stream.subarray(at, at + chunkBytes)));
  }
  got.push(...decoder.end());
  return got.map(({ data, timestampNs }) => `${timestampNs % 10n} ${Buffer.from(data)}`);
}

t.test("long lines of a terminal arrive in parts, each with a time", async t => {
  const long = `{"text":"${"x".repeat(2 * PART)}"}\n`;
  const parts = [long.slice(0, PART), long.slice(PART, 2 * PART), long.slice(2 * PART)];
  const messages = ["short\n", ...parts, "\n", "2026-01-01T00:00:00.000000000Z as text\n", "end"];
  const expected = messages.map((text, i) => `${i} ${text}`);
  for (const chunkBytes of [1_000, PART, 1_000_000]) {
    t.strictSame(
      decode(terminal(messages), chunkBytes),
      expected,
      `the log is read in pieces of ${chunkBytes} bytes`,
    );
  }
});

t.test("a progress bar of a terminal never ends its line", async t => {
  const bar = "\r[####    ]".repeat(PART).slice(0, PART);
  const decoder = new LogDecoder({ tty: true });
  let count = 0;
  for (let i = 0; i < 300; i += 1) count += decoder.push(terminal([bar])).length;
  t.equal(count, 299, "a part is complete when the next one begins");
  t.equal(decoder.end().length, 1);
});

t.test("the Engine's own error is not output of the program", async t => {
  const text = "Error grabbing logs: unexpected EOF\n";
  const error = {
    code: "data_loss",
    message: "the Docker Engine cannot read it: unexpected EOF",
  };
  const header = Buffer.from([3, 0, 0, 0, 0, 0, 0, text.length]);
  const line = { stream: "stdout", text: "one", at: 1 } as const;
  const plain = new LogDecoder({ tty: false });
  t.equal(plain.push(Buffer.concat([frame(line), header, Buffer.from(text)])).length, 1);
  t.throws(() => plain.end(), error);
  const tty = new LogDecoder({ tty: true });
  t.equal(tty.push(Buffer.concat([terminal(["one\n", text]), Buffer.from(text)])).length, 2);
  t.throws(() => tty.end(), error);
});
