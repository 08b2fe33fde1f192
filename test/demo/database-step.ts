import { errorMessage } from "../../src/base/errors.ts";
import { MS_PER_S } from "../../src/base/units.ts";
import { eventually } from "../support/eventually.ts";
import { STEP_TIMEOUT_MS, type Stage, seconds } from "./stage.ts";

export const DATABASE_STEP = "database";
const WORKERS = ["w1", "w2"];

/** Pulls the plug of a database's host. Returns the lines of the results. */
export async function loseDatabaseHost(stage: Stage): Promise<readonly string[]> {
  const { lab, board } = stage;
  board.begin(DATABASE_STEP, "Redis gets a standby by one label. Then its host loses power.");
  const m1 = lab.host("m1");
  try {
    await lab.addImage("redis", WORKERS);
    await stage.swarmd(m1, [
      ...["service", "create", "--name", "db", "--label", "swarmd.data=standby"],
      ...["--mount", "source=db,target=/data", "--constraint", "node.role==worker"],
      ...["--no-resolve-image", "redis", "redis-server", "--appendonly", "yes"],
    ]);
  } catch (error) {
    // It needs real hosts, Debian's packages and btrfs.
    board.say(`left out: ${errorMessage(error).split("\n")[0]}`, "result");
    return [];
  }
  const until = <T>(what: string, probe: () => Promise<T>) =>
    eventually(probe, { what, timeoutMs: STEP_TIMEOUT_MS, everyMs: 500 });
  const redis = async (...words: string[]): Promise<number> =>
    Number(await m1.swarmd(["exec", "db.1", "redis-cli", ...words]));
  let [written, firstMs] = [0, 0];
  const [, home = "", standby = ""] = await until("the standby has orders", async () => {
    written = await redis("incr", "orders");
    firstMs ||= performance.now();
    const format = ["--format", "{{.Node}} {{.Standby}}"];
    const line = await m1.swarmd(["volume", "ls", ...format]);
    const armed = /^(\w+) (\w+), (\d+) s behind, verified /m.exec(line);
    // Its first copy may be older than all orders.
    return (Number(armed?.[3]) + 2) * MS_PER_S < performance.now() - firstMs ? armed : null;
  });
  board.say(`${written} orders are on ${home}, and a standby is on ${standby}`, "result");
  const since = performance.now();
  await stage.powerOff(lab.host(home), "the database");
  board.caption = `The leader waits until ${home} can no longer answer, even if it were alive.`;
  await until("the database has failed over", async () =>
    (await m1.swarmd(["volume", "ls", "--format", "{{.Node}} {{.State}}"])).includes(
      `${standby} In use`,
    ),
  );
  const found = await until("the database answers", () => redis("get", "orders"));
  const result = `the database is back on ${standby} after ${seconds(since)}, with ${found} of ${written} orders`;
  board.say(result, "result");
  await stage.powerOn(lab.host(home));
  await stage.pause();
  return [`  ${result}`];
}
