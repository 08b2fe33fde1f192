import { join } from "node:path";
import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import { labUnavailable, must, startLab, swarmd, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { PATIENCE_MS, untilStandby } from "../support/standbys.ts";

/** The home of a volume is lost together with the quorum. The advice of `status` must bring the data back. */

const RECOVERIES: Record<string, (host: LabHost, backup: string) => Promise<unknown>> = {
  forced: host => until("the others are missed", () => must(host, "init", "--force-new-cluster")),
  // The host becomes another node, and the state names a round that is long gone.
  restored: async (host, backup) => {
    await must(host, "leave", "--force");
    await must(host, "restore", backup, "--advertise-addr", host.addr);
  },
};

t.setTimeout(NO_TIMEOUT);

for (const [name, recover] of Object.entries(RECOVERIES)) {
  t.test(`a standby in a ${name} cluster`, { skip: labUnavailable() ?? false }, async t => {
    const lab = await startLab(t, name, { managers: 3, workers: 0 });
    const m1 = lab.host("m1");
    const backup = join(lab.dir, "state");
    await must(
      m1,
      ...["service", "create", "--name", "db", "--no-resolve-image"],
      ...["--label", "swarmd.data=standby", "--mount", "source=data,target=/data", "swarmd/app:1"],
    );
    await untilStandby(lab, m1, "data");
    await must(m1, "backup", backup);
    await must(m1, "exec", "db.1", "sh", "-c", "echo order >/data/log");
    // The round of the backup is removed only after the next one is recorded.
    await untilStandby(lab, m1, "data");
    const { home, standby, other } = await untilStandby(lab, m1, "data");
    await Promise.all([home.poweroff(), other.poweroff()]);

    await recover(standby, backup);
    const isAdvised = async () => {
      const { stdout } = await swarmd(standby, ["status"]);
      return /Next: swarmd (volume use --force .*)/.exec(stdout);
    };
    const [, advice = ""] = await until("status names the command", isAdvised, PATIENCE_MS);
    await must(standby, ...advice.split(" "));
    const read = () => must(standby, "exec", "db.1", "cat", "/data/log");
    t.match(await until("the service runs", read), "order");
  });
}
