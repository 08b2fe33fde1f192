import { rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import t from "tap";
import { nodeOf, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { processLabOf } from "./test-lab.ts";

const PROGRAM = resolve(import.meta.dirname, "../../dist/swarmd.js");
t.setTimeout(NO_TIMEOUT);

/** Returns a swarmd whose clock is three hours ahead if it starts while `marker` exists. */
const withWrongClock = (marker: string): string => `import { existsSync } from "node:fs";
const now = Date.now;
if (existsSync(${JSON.stringify(marker)})) Date.now = () => now() + 3 * 3_600_000;
await import((process.argv[1] = ${JSON.stringify(PROGRAM)}));
`;

t.test("after a wrong clock, a returning manager accepts one that joined meanwhile", async t => {
  const marker = join(t.testdirName, "ahead");
  const dir = t.testdir({
    "swarmd.js": withWrongClock(marker),
    "package.json": '{"type":"module"}',
  });
  const lab = await processLabOf(t, "wrong-clock");
  await lab.up({ managers: 4, workers: 0, mode: "bare", swarmdBin: join(dir, "swarmd.js") });
  const [m1, m2, m3, m4] = [lab.host("m1"), lab.host("m2"), lab.host("m3"), lab.host("m4")];
  await m1.swarmd(["init"]);
  const token = (await m1.swarmd(["join-token", "-q", "manager"])).trim();
  const joining = ["join", "--token", token, `${m1.addr}:${m1.clusterPort}`];

  await m1.stop();
  writeFileSync(marker, "");
  await m1.start();
  await until("the state has a time in the future", () =>
    m1.swarmd(["update", "--task-history-limit", "7"]),
  );
  await m1.stop();
  rmSync(marker);
  await m1.start();
  await until("m1 leads", () => nodeOf(m1, "m1"));

  await m2.swarmd(joining);
  await m3.swarmd(joining);
  await m2.stop();
  await m4.swarmd(joining);
  await m1.swarmd(["node", "demote", "m3"]);
  await until("m3 has left the group", async () => !(await nodeOf(m1, "m3")).ManagerStatus);
  await m1.stop();
  await m2.start();

  const known = await until("m2 and m4 elect a leader", () => nodeOf(m2, "m4"));
  t.match(known.ManagerStatus, { Leader: true }, "m2 follows the manager that it did not know");
});
