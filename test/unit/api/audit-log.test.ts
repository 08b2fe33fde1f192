import { appendFile, chmod, readdir, rm, stat, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t, { type Test } from "tap";
import { AuditLog } from "../../../src/api/audit/audit-log.ts";
import { type LogFields, silentLogger } from "../../../src/base/logger.ts";
import { joinPages, type LoggedRequest } from "../../../src/model/access/audit-log.ts";
import { exactly } from "../../support/exactly.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const DAY_MS = 86_400_000;
const ALL = { sinceMs: 0, person: "", project: "" };
const { signal } = new AbortController();

function request(object: string, more: Partial<LoggedRequest> = {}): Omit<LoggedRequest, "time"> {
  return { method: "DELETE", route: "/services/{ref}", object, status: 200, ...more };
}

function world(
  t: Test,
  options: { readonly maxBytes?: number; readonly maxFileBytes?: number } = {},
) {
  const dataDir = t.testdir();
  const clock = new VirtualClock(Date.now());
  const told: [string, LogFields | undefined][] = [];
  const tell = (message: string, fields?: LogFields): void => void told.push([message, fields]);
  const logger = { ...silentLogger, info: tell, error: tell };
  const log = new AuditLog({ dataDir, ...options }, { clock, logger });
  const dir = join(dataDir, "requests");
  const objects = async (filter = {}): Promise<readonly string[]> => {
    const { requests } = await log.read({ ...ALL, ...filter }, signal);
    return requests.map(({ object }) => object);
  };
  return { log, dir, clock, told, objects, files: () => readdir(dir) };
}

t.test("requests are found by time, person and project", async t => {
  const { log, dir, clock, objects } = world(t);
  t.strictSame(await objects(), [], "before the first one");
  const beganMs = clock.nowMs();
  log.add(request("shop", { person: "ann", address: "10.0.0.9" }));
  log.add(request("shop_web"));
  clock.advance(1_000);
  log.add(request("shop_web.1.x", { person: "ann" }));
  log.add(request("shopping", { person: "bob" }));
  t.strictSame(await objects(), ["shop", "shop_web", "shop_web.1.x", "shopping"]);
  t.strictSame(await objects({ project: "shop" }), ["shop", "shop_web", "shop_web.1.x"]);
  t.strictSame(await objects({ person: "ann" }), ["shop", "shop_web.1.x"]);
  const [file = ""] = await readdir(dir);
  // Some file systems count in whole seconds.
  await utimes(join(dir, file), beganMs / 1_000, beganMs / 1_000);
  t.strictSame(await objects({ sinceMs: beganMs + 1 }), ["shop_web.1.x", "shopping"]);
  t.equal((await stat(join(dir, file))).mode & 0o777, 0o600);
  t.equal((await stat(dir)).mode & 0o777, 0o700);
  await appendFile(join(dir, file), '{"time":"2026-');
  t.equal((await objects()).length, 4, "a part of a line does not count");
});

t.test("a project has its tasks, but no objects of a project with a longer name", async t => {
  const { log, objects } = world(t);
  const id = "a1".repeat(12).padEnd(25, "z");
  const ofShop = [`shop.1.${id}`, `shop.${id}.${id}`];
  const ofOther = ["shop.eu", "shop.eu_data", "shop.eu_tls.key"];
  for (const object of [...ofShop, ...ofOther]) log.add(request(object));
  log.add({ ...request("shop.1"), route: "/swarmd/v1/replicas/{ref}/release" });
  t.strictSame(await objects({ project: "shop" }), [...ofShop, "shop.1"]);
  t.strictSame(await objects({ project: "shop.eu" }), ofOther);
});

t.test("old files go after 30 days, and the oldest ones above the limit of size", async t => {
  const { log, dir, clock, objects, files } = world(t, { maxBytes: 500, maxFileBytes: 200 });
  for (let i = 0; i < 10; i += 1) {
    clock.advance(1_000);
    log.add(request(`s${i}`));
    await log.flushed();
  }
  const kept = await objects();
  t.ok(kept.length < 10 && kept.at(-1) === "s9", `${kept}`);
  for (const name of await files()) t.ok((await stat(join(dir, name))).size <= 200);
  const [oldest = ""] = await files();
  const past = (clock.nowMs() - 31 * DAY_MS) / 1_000;
  await utimes(join(dir, oldest), past, past);
  clock.advance(DAY_MS);
  log.add(request("next day"));
  await log.flushed();
  t.notOk((await files()).includes(oldest));
});

t.test("a long name does not fill the log", async t => {
  const { log, dir, files } = world(t);
  log.add(request("x".repeat(60_000)));
  await log.flushed();
  const [file = ""] = await files();
  t.ok((await stat(join(dir, file))).size < 1_000);
});

t.test("a folder that cannot be written loses lines, and says so once", async t => {
  const { log, dir, told, objects } = world(t);
  await writeFile(dir, "in the way");
  for (const name of ["a", "b"]) {
    log.add(request(name));
    await log.flushed();
  }
  t.match(told, exactly([exactly(["cannot write the audit log", { error: /EEXIST|ENOTDIR/ }])]));
  t.equal(told.length, 1);
  await rm(dir);
  log.add(request("c"));
  await log.flushed();
  t.strictSame(told.at(-1), ["the audit log is written again", { missing: 2 }]);
  t.strictSame(await objects(), ["c"]);
  await rm(dir, { recursive: true });
  log.add(request("d"));
  await log.flushed();
  log.add(request("e"));
  t.strictSame(await objects(), ["e"], "the folder was removed");
  await chmod(dir, 0o700);
});

t.test("pages of several managers are in order, and complete up to their end", async t => {
  const at = (time: string): LoggedRequest => ({ time, ...request(time) });
  const first = { requests: [at("1"), at("3")], until: "3" };
  const second = { requests: [at("2"), at("3"), at("5")], until: null };
  const times = (limit?: number): unknown => {
    const { requests, until } = joinPages([first, second], limit);
    return [requests.map(({ time }) => time).join(""), until];
  };
  t.strictSame(times(), ["1233", "3"], "the first manager may have something at 4");
  t.strictSame(times(3), ["1233", "3"], "requests at the same time stay together");
  t.strictSame(times(1), ["1", "1"]);
  t.strictSame(joinPages([second]).until, null);
});
