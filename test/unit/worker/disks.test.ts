import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { MB, MS_PER_MINUTE } from "../../../src/base/units.ts";
import type { KeptLine } from "../../../src/model/node/kept-logs.ts";
import type { Disk } from "../../../src/model/state/disk.ts";
import type { ContainerCreateBody } from "../../../src/worker/core/container-config.ts";
import { lacksLogLimit, withLogLimit } from "../../../src/worker/core/log-limit.ts";
import { KEEP_MS, type StoredLog, surplusOf } from "../../../src/worker/core/log-retention.ts";
import { fullestDisk, steadied } from "../../../src/worker/disk-meter.ts";
import { KeptLogs, type ReadTail } from "../../../src/worker/logs/kept-logs.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const { signal } = new AbortController();

t.test(
  "a disk is reported again after a change of one percent, or when pressure begins",
  async t => {
    const at = (percent: number, freeInodes = 500): Disk => ({
      totalBytes: 1_000,
      freeBytes: 1_000 - 10 * percent,
      totalInodes: 1_000,
      freeInodes,
    });
    t.strictSame(steadied(at(50), at(50.9)), at(50));
    t.strictSame(steadied(at(50), at(51.1)), at(51.1));
    t.strictSame(steadied(at(50), at(50, 480)), at(50, 480));
    t.strictSame(steadied(at(84.9), at(85.1)), at(85.1));
    t.strictSame(steadied(at(85.1), at(84.9)), at(85.1));
    t.strictSame(steadied(at(50), null), at(50));
    const dir = t.testdir();
    t.equal(await fullestDisk([join(dir, "missing")]), null);
    t.ok(((await fullestDisk([join(dir, "missing"), dir]))?.totalBytes ?? 0) > 0);
  },
);

t.test("only a json-file log without a limit gets one", async t => {
  const body = (LogConfig?: object): ContainerCreateBody => ({
    Image: "a",
    Labels: {},
    HostConfig: { LogConfig },
  });
  t.equal(lacksLogLimit(body(), "json-file"), true);
  t.equal(lacksLogLimit(body(), "journald"), false);
  t.equal(lacksLogLimit(body({ Type: "json-file" }), "journald"), true);
  t.equal(lacksLogLimit(body({ Type: "syslog" }), "json-file"), false);
  t.equal(lacksLogLimit(body({ Type: "", Config: { "max-size": "-1" } }), "json-file"), false);
  t.strictSame(withLogLimit(body({ Type: "", Config: { tag: "x" } }), 30 * MB).HostConfig, {
    LogConfig: { Type: "json-file", Config: { "max-size": "10000000", "max-file": "3", tag: "x" } },
  });
});

t.test("the service with the most logs makes room, and its first failure goes last", async t => {
  const log = (service: string, untilMs: number, isFirstFailure = false): StoredLog => {
    const times = { fromMs: 0, untilMs, keptAtMs: untilMs };
    return {
      taskId: `${service}${untilMs}`,
      service,
      slot: 1,
      bytes: MB,
      hasFailed: true,
      isFirstFailure,
      ...times,
    };
  };
  const logs = [
    log("quiet", 0),
    log("loud", 1, true),
    log("loud", 2),
    log("loud", 3),
    log("loud", 4),
  ];
  const removed = (nowMs: number, limit: number) =>
    surplusOf(logs, nowMs, limit).map(one => one.taskId);
  t.strictSame(removed(5, 5 * MB), []);
  t.strictSame(removed(5, 3 * MB), ["loud2", "loud3"]);
  t.strictSame(removed(KEEP_MS + 1, 5 * MB), ["quiet0", "loud1"]);
});

t.test("kept logs", async t => {
  const dir = join(t.testdir(), "logs");
  const clock = new VirtualClock();
  const open = (): KeptLogs =>
    new KeptLogs(dir, { clock, logger: silentLogger, diskBytes: () => undefined });
  let kept = open();
  const logOf = (lines: readonly string[]): ReadTail =>
    async function* (tail) {
      const timestampNs = BigInt(clock.nowMs()) * 1_000_000n;
      for (const line of lines.slice(-tail)) {
        yield [{ stream: "stdout", timestampNs, data: Buffer.from(`${line}\n`), attrs: {} }];
      }
    };
  const keep = (taskId: string, service: string, read: ReadTail) =>
    kept.keep({ taskId, service, slot: 1, hasFailed: true }, read, signal);
  const list = async (service: string) =>
    (await kept.answers["kept-logs"]({ kind: "kept-logs", service }, signal)).logs;
  const read = async (service: string, taskId: string): Promise<Buffer> => {
    let all = Buffer.alloc(0);
    for (;;) {
      const { data } = await kept.answers["kept-log"](
        { kind: "kept-log", service, taskId, offset: all.length },
        signal,
      );
      if (data === "") return all;
      all = Buffer.concat([all, Buffer.from(data, "base64")]);
    }
  };

  await keep("long", "chatty", logOf(Array.from({ length: 50_000 }, (_, i) => `línea ${i}`)));
  const bytes = await read("chatty", "long");
  t.ok(bytes.length > 0.99 * MB && bytes.length <= MB, "the last megabyte");
  t.equal((JSON.parse(bytes.toString().split("\n").at(-2) ?? "") as KeptLine)[2], "línea 49999\n");
  await t.rejects(
    read("other", "long"),
    { code: "not_found" },
    "only under the name of its service",
  );

  for (let run = 0; run < 40; run += 1) {
    clock.advance(5 * MS_PER_MINUTE);
    await keep(`run${run}`, "loop", logOf([`failure ${run}`]));
    if (run === 20) kept = open();
  }
  const last = Array.from({ length: 10 }, (_, i) => `run${30 + i}`);
  const ids = (await list("loop")).map(({ taskId }) => taskId);
  t.strictSame(ids.sort(), ["run0", ...last], "the first failure stays, also across a restart");

  await keep("unread", "syslog", () => {
    throw new SwarmError("unimplemented", "configured logging driver does not support reading");
  });
  t.strictSame(await list("syslog"), []);

  await writeFile(join(dir, "run0.json"), "{");
  kept = open();
  t.equal((await list("loop")).length, 10, "a damaged file loses only its own log");
  clock.advance(KEEP_MS);
  await t.rejects(kept.run(AbortSignal.abort()));
  t.strictSame(await readdir(dir), [], "all expire");
});
