import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import type { RunResult } from "../lab/run.ts";
import { labUnavailable, must, startLab } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";

/** Tests the directories of a host in docs/data/backups.md. */

const PATIENT = { timeoutMs: 240_000 };
const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test(
  "the directories of a host are backed up and restored with their project",
  { skip },
  async t => {
    const lab = await startLab(t, "host-directories", { managers: 1, workers: 0 });
    const m1 = lab.host("m1");
    const [project, srv] = [join(lab.dir, "shop"), join(lab.dir, "srv")];
    for (const dir of [project, srv, join(lab.dir, "bucket")]) await mkdir(dir);
    const sh = (script: string): Promise<string> =>
      m1.exec(["env", "-C", srv, "sh", "-ec", script]);
    const run = async (line: string): Promise<RunResult> => {
      const result = await m1.tryExec(
        ["env", "-C", project, "swarmd", ...line.split(" ")],
        PATIENT,
      );
      t.comment(`swarmd ${line}: ${result.code}\n${result.stdout}${result.stderr}`);
      return result;
    };
    const swarmd = async (line: string): Promise<string> => {
      const { code, stdout, stderr } = await run(line);
      if (code !== 0) throw new Error(`swarmd ${line}: ${code}: ${stdout}${stderr}`);
      return stdout + stderr;
    };
    const box = "image: busybox, pull_policy: never, init: true, restart: always";
    const edit = (version: number, webMounts: string): Promise<void> =>
      writeFile(
        join(project, "compose.yaml"),
        `services:
  db: { ${box}, command: sleep ${version}d, volumes: ["${srv}/link:/db", "${srv}/link/wal:/wal", "logs:/logs"] }
  web: { ${box}, command: sleep 1d, volumes: ["uploads:/uploads", "${srv}/pipe:/pipe", ${webMounts}] }
volumes:
  logs: {}
  uploads: { driver_opts: { type: none, o: bind, device: "${srv}/uploads" } }
`,
      );
    const write = (word: string): Promise<string> =>
      sh(`for file in disk/rows disk/wal/log uploads/photo; do echo ${word} >$file; done`);
    const read = async (): Promise<string> =>
      (await swarmd("compose exec -T db cat /db/rows /wal/log")) +
      (await swarmd("compose exec -T web cat /uploads/photo"));

    await sh(`mkdir disk uploads; mount -t tmpfs -o size=1g disk disk; mkdir disk/wal; ln -s disk link
    chown 70:70 disk; mkfifo pipe; touch file`);
    await swarmd(`bucket set ${lab.dir}/bucket --recovery-file ${lab.dir}/recovery`);
    await edit(1, `"${srv}/file:/file"`);
    await swarmd("compose up");
    await write("one");

    await t.test("a path without a backup is a problem, but stops no release", async t => {
      const backup = await run("compose backup");
      t.match(backup, {
        code: 1,
        stdout: /srv\/link: backed up.*\n.*srv\/uploads: backed up.*\nshop_logs: backed up/,
      });
      t.match(backup.stderr, /srv\/file has no backup: .* is a single file/);
      t.notMatch(backup.stdout + backup.stderr, /is backed up|pipe/);
      t.match(await run("status"), { code: 1, stdout: /srv\/file/ });
      await edit(2, `"${srv}/file:/file:ro", "/etc/localtime:/etc/localtime"`);
      t.match(await swarmd("compose up"), /Saved the data of/);
      t.match(await swarmd("compose backup"), /shop is backed up/);
      t.notMatch((await run("status")).stdout, /backup/);
      t.notMatch(await swarmd("bucket status"), /pipe|wal|shop_uploads/);
    });

    await t.test("a restore keeps the replaced content, and can be undone", async t => {
      await write("two");
      await sh("touch disk/new; ln uploads/photo outside");
      const said = await swarmd("compose restore --yes");
      t.match(said, /shop is restored\.\n.*\nThe replaced data stays .* m1\/swarmd-dir-shop-/);
      t.equal(await read(), "one\none\none\n");
      t.equal(
        await sh("ls disk; stat -c %u disk; cat outside; mountpoint -q disk"),
        "rows\nwal\n70\ntwo\n",
      );
      await swarmd("compose rollback --data --yes");
      t.equal(await read(), "two\ntwo\ntwo\n");
    });

    await t.test("another writer is paused with the project, and prevents a restore", async t => {
      await m1.exec([
        "docker",
        "run",
        "-d",
        "--name=other",
        `-v=${srv}/disk:/d`,
        "busybox",
        "sleep",
        "1d",
      ]);
      await swarmd("compose backup");
      const events = ["docker", "events", "--since=0", "--until=0s", "--filter=container=other"];
      t.match(await m1.exec(events), / pause .*\n.* unpause /);
      t.match(await run("compose restore --yes"), { code: 1, stderr: /container other uses/ });
      await m1.exec(["docker", "rm", "-f", "other"]);
    });

    await t.test("a new server gets the directories", async t => {
      await swarmd("bucket backup");
      await must(m1, "leave", "--force");
      await eventually(async () => (await m1.exec(["docker", "ps", "-aq"])) === "", {
        what: "the containers are gone",
      });
      await sh("docker volume rm $(docker volume ls -q); rm -r uploads disk/*");
      await swarmd(`restore ${lab.dir}/recovery --advertise-addr ${m1.addr}`);
      await swarmd("bucket restore --yes");
      t.equal(await read(), "two\ntwo\ntwo\n");
    });

    await swarmd("compose down --volumes");
    t.equal(await sh("cat disk/rows uploads/photo"), "two\ntwo\n", "down leaves the directories");
  },
);
