import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import {
  containersOf,
  labUnavailable,
  must,
  startLab,
  swarmd,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** Tests old managers that boot together after a forced new cluster, and do not reach it. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("the old managers learn from the bucket that their data is outdated", { skip }, async t => {
  const lab = await startLab(t, "two", { managers: 3, workers: 0 });
  const [m1, m2, m3] = [lab.host("m1"), lab.host("m2"), lab.host("m3")];
  const kept = [
    "--label",
    "swarmd.data=keep",
    "--mount",
    "src=db,dst=/data",
    "--constraint",
    "node.hostname==m1",
  ];
  await must(m1, "service", "create", "--name", "db", ...kept, "swarmd/web:1");
  const bucket = join(lab.dir, "bucket");
  await mkdir(bucket);
  await must(m1, "bucket", "set", bucket, "--recovery-file", join(lab.dir, "recovery"));
  await must(m1, "volume", "backup", "db");

  await Promise.all([m1.poweroff(), m2.poweroff()]);
  await until("a new cluster is forced", () => must(m3, "init", "--force-new-cluster"));
  await until("the bucket has the recovery", async () =>
    /recovered/.test(await m3.exec(["ls", `${bucket}/writer`])),
  );
  for (const old of [m1, m2]) await lab.partition(old.name, "m3");
  await Promise.all([m1.poweron(), m2.poweron()]);
  const status = async (host = m1) => (await swarmd(host, ["status"])).stdout;
  await until("status says it", async () =>
    /Another cluster has replaced this one/.test(await status()),
  );
  await until("the task waits", async () =>
    /has replaced/.test(await must(m1, "service", "ps", "--no-trunc", "db")),
  );
  await until(
    "no container runs",
    async () => !(await containersOf(m1)).some(({ running }) => running),
  );
  t.notMatch(await status(m3), /has replaced/);
  t.match(await swarmd(m1, ["bucket", "resume"]), { code: 1, stderr: /has replaced/ });

  await m3.poweroff();
  await must(m1, "bucket", "resume", "--force");
  await untilRunning(m1, "db", 1);
  t.notMatch(await status(), /has replaced/, "a user can choose the older data");
});
