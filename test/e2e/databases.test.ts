import { copyFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { importProgram, programsUnavailable } from "../lab/programs.ts";
import {
  census,
  labUnavailable,
  must,
  startLab,
  tasksOf,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** Tests PostgreSQL and Redis on one host, with a migration, a scheduled dump and a companion. */

const SQL = ["psql", "-U", "postgres", "-At", "-c"];
const skip = labUnavailable() ?? programsUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("PostgreSQL and Redis", { skip }, async t => {
  const lab = await startLab(t, "databases", { managers: 1, workers: 0 });
  const m1 = lab.host("m1");
  await importProgram("postgres", [m1], ["postgres:17"]);
  await importProgram("redis", [m1], ["redis:8"]);
  await importProgram("redis-exporter", [m1], ["oliver006/redis_exporter"]);
  const file = join(lab.dir, "shop.yml");
  await copyFile(new URL("databases.yaml", import.meta.url), file);
  const settings = ["env", "PASSWORD=example", "SHOP=swarmd/web:1"];
  const deploy = (): Promise<string> =>
    m1.exec([...settings, "swarmd", "stack", "deploy", "-c", file, "shop"]);
  /** Returns the output of a command in the only container of a service. */
  const inside = async (service: string, ...command: string[]): Promise<string> => {
    const [one] = (await census([m1])).filter(({ name }) => name.startsWith(`shop_${service}.`));
    return (await m1.docker(["exec", one?.id ?? "", ...command])).trim();
  };
  const metrics = (): Promise<string> =>
    inside("shop", "wget", "-q", "-O", "-", "http://cache:9121/metrics");
  const migrations = async (): Promise<string[]> =>
    (await tasksOf(m1, "shop_migrate")).map(({ Status }) => Status.State);

  await must(m1, "node", "update", "--label-add", "dumps=yes", "m1");
  await deploy();
  await untilRunning(m1, "shop_shop", 1);

  await t.test("the application starts after the migration", async t => {
    t.strictSame(await migrations(), ["complete"], "the migration has run once");
    await inside("db", ...SQL, "INSERT INTO orders (item) VALUES ('lamp')");
    t.equal(await inside("cache", "redis-cli", "SET", "basket", "lamp"), "OK");
    await until("metrics of the cache", async () => /^redis_up 1$/m.test(await metrics()));
  });

  await t.test("a dump can be made at any time", async t => {
    await must(m1, "cron", "run", "shop_dump");
    await until("the dump", async () => {
      const [task] = await tasksOf(m1, "shop_dump");
      return task?.Status.State === "complete";
    });
    const list = "pg_restore -l /dumps/*";
    const image = ["--rm", "-v", "shop_dumps:/dumps", "postgres:17"];
    t.match(await m1.docker(["run", ...image, "sh", "-c", list]), /TABLE DATA public orders/);
  });

  await t.test("all data survives a loss of power and another deployment", async t => {
    await m1.poweroff();
    await m1.poweron();
    await deploy();
    const count = until("the order", () => inside("db", ...SQL, "SELECT item FROM orders"));
    t.equal(await count, "lamp");
    t.equal(await until("the basket", () => inside("cache", "redis-cli", "GET", "basket")), "lamp");
    await until("metrics of the cache", async () => /^redis_up 1$/m.test(await metrics()));
    t.strictSame(await migrations(), ["complete"], "the migration was not repeated");
  });
});
