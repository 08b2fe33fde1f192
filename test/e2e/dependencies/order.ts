import type { Test } from "tap";
import type { Lab } from "../../lab/lab.ts";
import {
  census,
  containersOf,
  followersOf,
  leaderOf,
  must,
  swarmd,
  tasksOf,
  until,
  untilRunning,
} from "../../support/e2e.ts";

/** Tests that services of a stack start after their dependencies and end before them. */

const shell = (...lines: readonly string[]): string =>
  JSON.stringify(["sh", "-c", lines.join("\n").replaceAll("$", "$$$$")]);

/** A database that becomes healthy when the test says so. */
const DB = shell(
  "trap exit TERM",
  "while :; do echo hello | nc -l -p 80; done &",
  "while :; do sleep 1; done",
);
/** Asks the database during its own end. */
const WEB = shell(
  "end() {",
  "  sleep 2",
  "  address=$(nslookup db. | awk '/^Address/ { last = $NF } END { print last }')",
  "  nc $address 80 </dev/null >>/log/told",
  "  exit",
  "}",
  "trap end TERM",
  "while :; do sleep 1; done",
);
const FILE = `
services:
  web:
    image: busybox
    command: ${WEB}
    stop_grace_period: 60s
    volumes: ["log:/log"]
    depends_on: {migrate: {condition: service_completed_successfully}}
  migrate:
    image: swarmd/app:done
    depends_on: {db: {condition: service_healthy}}
  db:
    image: busybox
    command: ${DB}
    healthcheck: {test: "test -e /tmp/up", interval: 1s, retries: 1000}
volumes: {log: {}}
`;

export async function testOrder(t: Test, lab: Lab): Promise<void> {
  const leader = await leaderOf(lab);
  const [host = leader] = await followersOf(lab);
  const deploy = async (): Promise<void> => {
    const args = ["stack", "deploy", "--resolve-image", "never", "-c", "-", "shop"];
    const { code, stderr } = await swarmd(host, args, { input: FILE });
    t.equal(code, 0, stderr);
  };
  await t.test(
    "a step waits until the database is healthy, also after a change of the leader",
    async t => {
      await deploy();
      for (const [service, reason] of [
        ["shop_migrate", "waits for shop_db to be healthy"],
        ["shop_web", "waits for shop_migrate to complete"],
      ] as const) {
        await until(reason, async () =>
          (await tasksOf(host, service)).some(({ Status }) => Status.Err === reason),
        );
      }
      const db = await until("the database's container", async () =>
        (await census(lab.hosts())).find(({ name }) => name.startsWith("shop_db")),
      );
      await leader.kill();
      await leader.start();
      await lab.host(db.host).docker(["exec", db.id, "touch", "/tmp/up"]);
      await untilRunning(host, "shop_web", 1);
      const all = (await Promise.all(lab.hosts().map(containersOf))).flat();
      const startOf = (name: string): number =>
        Date.parse(all.find(container => container.name.includes(name))?.startedAt ?? "");
      t.ok(startOf("shop_db") < startOf("shop_migrate"), "the step starts after the database");
      t.ok(startOf("shop_migrate") < startOf("shop_web"), "web starts after the step");
    },
  );

  await t.test("an unchanged step is not repeated", async t => {
    const [before] = await tasksOf(host, "shop_migrate");
    await deploy();
    t.strictSame(
      (await tasksOf(host, "shop_migrate")).map(({ ID }) => ID),
      [before?.ID],
    );
  });

  await t.test("the database ends last", async t => {
    const web = (await census(lab.hosts())).find(({ name }) => name.startsWith("shop_web"));
    await must(host, "stack", "rm", "--detach=false", "shop");
    const told = await lab
      .host(web?.host ?? "")
      .docker(["run", "--rm", "-v", "shop_log:/log", "busybox", "cat", "/log/told"]);
    t.equal(told, "hello\n");
  });
}
