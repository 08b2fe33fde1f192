import t from "tap";
import { Agency } from "../lab/agency.ts";
import { labUnavailable, startLab, swarmd } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { s3Unavailable } from "../support/s3-server.ts";

t.setTimeout(NO_TIMEOUT);

const skip = labUnavailable() ?? s3Unavailable() ?? false;

t.test(
  "one command restores the volumes of a lost host",
  { skip, timeout: NO_TIMEOUT },
  async t => {
    const lab = await startLab(t, "lost-host", { managers: 1, workers: 1 });
    const agency = new Agency(lab);
    t.teardown(() => agency.close());
    const restore = (...flags: string[]) =>
      swarmd(agency.manager, ["volume", "restore", "w1", ...flags], { timeoutMs: 300_000 });
    await agency.open();
    await agency.run("node", "update", "--availability", "pause", "m1");
    await Promise.all([
      agency.deploy(1),
      agency.deploy(2),
      agency.deploy(3, { "swarmd.backup": "off" }),
    ]);
    await agency.run("node", "update", "--availability", "active", "m1");
    const marks = await agency.marks(["p1_data", "p2_data"]);
    await agency.run("bucket", "backup");
    t.match(await restore("--yes"), { code: 1, stderr: /w1 is not down/ });

    const status = await agency.lose(lab.host("w1"));
    t.equal(status.match(/Next:/g)?.length, 1, status);
    t.match((await swarmd(agency.manager, ["status", "--json"])).stdout, /p3_store has 0 of 1/);
    t.not((await restore()).code, 0);
    t.equal(
      (await agency.volumesOn(lab.host("w1"))).length,
      3,
      "nothing happens without an answer",
    );
    const first = await restore("--yes");
    t.comment(first.stdout + first.stderr);
    t.match(first, {
      code: 1,
      stdout: /p1_data +backup .* ago/,
      stderr: /p3_data is not restored: .*never had a backup/,
    });
    t.same(await agency.marks(["p1_data", "p2_data"]), marks);
    t.notMatch(
      (await restore("--yes")).stdout,
      /p[12]_data/,
      "a repetition leaves restored volumes alone",
    );
  },
);
