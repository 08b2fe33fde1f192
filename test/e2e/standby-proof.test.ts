import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { poolPathsOf } from "../../src/engine/pool-links.ts";
import type { LabHost } from "../lab/lab.ts";
import {
  labUnavailable,
  leaderOf,
  must,
  startLab,
  swarmd,
  tasksOf,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { PATIENCE_MS, untilStandby } from "../support/standbys.ts";

/** "Fails over by itself" is shown only with evidence. */

/** No registry has it. */
const IMAGE = "127.0.0.1:1/db:1";

/** Empties a file in each round, as a disk can that loses writes. The ioctl keeps the round usable as a parent. */
const TEAR = `for my $round (grep { -d } glob("$ARGV[0]/rounds-*/*")) {
  open(my $dir, "<", $round) or die $!;
  ioctl($dir, 0x4008941a, my $off = pack("Q", 0)) or die $!;
  truncate($_, 0) or die $! for glob("$round/*/_data/first");
  ioctl($dir, 0x4008941a, my $on = pack("Q", 2)) or die $!;
}`;
/** In place of `sync`: it hangs at the flush of the round that has the file. */
const HANG = `#!/bin/sh
if ls "$2"/*/*/_data/second >/dev/null 2>&1; then touch /run/hangs; sleep 600; fi
exec /run/sync "$@"
`;

t.setTimeout(NO_TIMEOUT);
const skip = labUnavailable() ?? false;

t.test("a standby proves that it can take over", { skip }, async t => {
  const lab = await startLab(t, "proof", { managers: 3, workers: 1 });
  const [m1, m3, w1] = [lab.host("m1"), lab.host("m3"), lab.host("w1")];
  const status = async (via = m1): Promise<string> => (await swarmd(via, ["status"])).stdout;
  const untilStatus = (text: string | RegExp, via = m1) =>
    until(`status says ${text}`, async () => (await status(via)).match(text), PATIENCE_MS);
  const inside = async (script: string): Promise<string> => {
    await untilRunning(m1, "db", 1);
    return must(m1, "exec", "db.1", "sh", "-ec", `cd /d; ${script}`);
  };
  const files = () => inside("stat -c '%n %s %a %u' first second l*; md5sum first second");
  const poolOf = (host: LabHost): string => poolPathsOf(host.paths.docker).mount;
  const differences = async (): Promise<number> => {
    const logs = await Promise.all(lab.hosts().map(host => readFile(host.logPath, "utf8")));
    return logs.join().split("a standby's copy is not verified").length - 1;
  };

  for (const host of [m3, w1]) {
    await host.useOwnDisk(5_000);
    await host.docker(["tag", "swarmd/app:1", IMAGE]);
    await until("the node is labeled", () =>
      must(m1, "node", "update", "--label-add=db=1", host.name),
    );
  }
  await leaderOf(lab);
  await must(
    m1,
    ...["service", "create", "--name", "db", "--no-resolve-image", "--init"],
    ...["--label", "swarmd.data=standby", "--constraint", "node.labels.db==1"],
    ...["--mount", "source=data,target=/d", IMAGE],
  );
  await inside("head -c 3000000 /dev/urandom >first; chown 5 first; touch second; ln -s x 'l\nü'");

  await t.test("a copy that a crash has damaged is found before a move relies on it", async t => {
    const { standby } = await untilStandby(lab, m1, "data");
    const before = await files();
    await standby.kill();
    await standby.exec(["perl", "-e", TEAR, poolOf(standby)]);
    await standby.poweroff();
    await standby.poweron();
    await until(
      "the move succeeds",
      () => must(m1, "volume", "move", "--yes", "data"),
      PATIENCE_MS,
    );
    t.equal(await files(), before);
    t.match(await swarmd(m1, ["status"]), {
      code: 1,
      stdout: /failed its verification.*has other names, sizes, modes or owners/s,
    });
    t.match(await must(m1, "volume", "ls"), /s behind.*, verified .* ago/);
  });

  await t.test("a round that a power cut tears is never used", async t => {
    const { standby } = await untilStandby(lab, m1, "data");
    const known = await differences();
    await inside("rm second");
    await untilStandby(lab, m1, "data");
    await untilStandby(lab, m1, "data");
    await writeFile(join(lab.dir, "hang"), HANG, { mode: 0o755 });
    const trap = 'cp /usr/bin/sync /run/sync && mount --bind "$0" /usr/bin/sync';
    await standby.exec(["sh", "-c", trap, join(lab.dir, "hang")]);
    await inside("head -c 3000000 /dev/urandom >new; mv new second");
    await until("the flush hangs", () => standby.exec(["ls", "/run/hangs"]), PATIENCE_MS);
    const cutMs = Date.now();
    await standby.poweroff({ losesCache: true });
    await standby.poweron();
    await untilStandby(lab, m1, "data", one => one.isArmed && (one.verifiedAtMs ?? 0) > cutMs);
    t.equal(await differences(), known, "the comparison after the boot finds equal files");
    const before = await files();
    await must(m1, "volume", "move", "--yes", "data");
    t.equal(await files(), before);
  });

  await t.test("what a snapshot leaves out is named, and backed up", async t => {
    const { home } = await untilStandby(lab, m1, "data");
    const data = `${home.paths.docker}/volumes/data/_data`;
    await home.exec(["btrfs", "subvolume", "create", `${data}/sub`]);
    await inside("echo order >sub/log");
    await untilStatus(/^data cannot fail over.*\n.*lacks data\/sub, which is a btrfs subvolume/m);
    t.match(await swarmd(m1, ["volume", "move", "--yes", "data"]), {
      code: 1,
      stderr: /lacks data\/sub/,
    });
    await mkdir(join(lab.dir, "bucket"));
    const bucket = [join(lab.dir, "bucket"), "--recovery-file", join(lab.dir, "recovery")];
    await m1.swarmd(["bucket", "set", ...bucket], { timeoutMs: PATIENCE_MS });
    await m1.swarmd(["volume", "backup", "data"], { timeoutMs: PATIENCE_MS });
    const read = "swarmd volume export data --at 0s sub/log | tar -xO";
    t.equal(await m1.exec(["sh", "-c", read], { timeoutMs: PATIENCE_MS }), "order\n");
    await home.exec(["btrfs", "subvolume", "delete", `${data}/sub`]);
    await home.exec(["mount", "--mkdir", "-t", "tmpfs", "none", `${data}/a b`]);
    await untilStatus("lacks data/a b, which is a mount of the host");
    await home.exec(["umount", `${data}/a b`]);
  });

  await t.test("without the image nothing is promised, and one of the cluster returns", async t => {
    if ((await untilStandby(lab, m1, "data")).home.name === "w1")
      await must(m1, "volume", "move", "--yes", "data");
    await w1.docker(["container", "prune", "--force"]);
    await w1.docker(["rmi", IMAGE]);
    await untilStatus(`node w1 lacks the image ${IMAGE}`);
    t.notMatch(await status(), "data fails over by itself");
    await m1.docker(["create", "--name", "source", "swarmd/app:1"]);
    await m1.docker(["commit", "source", "own:1"]);
    await must(m1, "service", "update", "--image", "own:1", "db");
    await untilStandby(lab, m1, "data");
    const own = async () => (await w1.docker(["images", "--quiet", "own"])).trim();
    await w1.docker(["rmi", "--force", await own()]);
    t.ok(await until("the worker has fetched it again", own, PATIENCE_MS));
  });

  await t.test("one broken link replaces nothing", async t => {
    await must(m1, "volume", "move", "--yes", "data");
    const leader = await leaderOf(lab);
    const before = (await tasksOf(m1, "db")).length;
    await untilStandby(lab, m1, "data");
    await lab.partition(leader.name, "w1");
    await untilStatus(`The link between ${leader.name} and w1 is broken`, leader);
    const isLongAgo = (
      sinceMs => async () =>
        Date.now() - sinceMs > 45_000
    )(Date.now());
    await until("a failover would have begun", isLongAgo, PATIENCE_MS);
    await lab.unpartition(leader.name, "w1");
    await until("the link works", async () => !(await status()).includes("The link between"));
    t.equal((await tasksOf(m1, "db")).length, before);
    t.equal((await untilStandby(lab, m1, "data")).home.name, "w1");
  });
});
