import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import type { BucketView } from "../../src/model/answers/bucket-views.ts";
import { clientAddr, DEFAULT_NETWORK } from "../lab/plan.ts";
import { importProgram, programsUnavailable } from "../lab/programs.ts";
import {
  api,
  labUnavailable,
  must,
  outputUntil,
  startLab,
  swarmd,
  tasksOf,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { PGBENCH_SUMS, transactionsIn } from "../support/pgbench.ts";
import { S3_KEYS, S3Server, s3Unavailable } from "../support/s3-server.ts";

/** Real databases are backed up to a real S3 server under load. bucket-drill.test.ts loses hosts. */

/** Backups of each database that are restored and compared. */
const TRIALS = Number(process.env["SWARMD_BACKUP_TRIALS"] ?? 1);
const PGDATA = "/var/lib/postgresql/data";
const PSQL = ["psql", "-U", "postgres", "-At", "-v", "ON_ERROR_STOP=1", "-c"];

/** Each transaction moves an amount between two rows on different pages. */
const SQLITE_LOAD = `cd /data; trap exit TERM
sqlite3 db "PRAGMA journal_mode=WAL; CREATE TABLE IF NOT EXISTS a AS
  SELECT 0 AS n, randomblob(2000) AS pad FROM generate_series(1, 2000)"
while :; do
  for i in $(seq 20); do echo "BEGIN; UPDATE a SET n = n + 1 WHERE rowid = $((RANDOM % 1000 + 1));
    UPDATE a SET n = n - 1 WHERE rowid = $((RANDOM % 1000 + 1001)); COMMIT;"; done
  echo .system sleep 0.02
done | sqlite3 -cmd "PRAGMA wal_autocheckpoint=100" db & wait`;
const SQLITE_SUMS = "PRAGMA integrity_check; SELECT sum(n), sum(abs(n)) > 0 FROM a";

const skip = labUnavailable() ?? programsUnavailable() ?? s3Unavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("backups of databases under load", { skip }, async t => {
  const lab = await startLab(t, "bucket", { managers: 1, workers: 1 });
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  const place = {
    addr: clientAddr(DEFAULT_NETWORK),
    dir: join(lab.dir, "s3"),
    command: lab.clientCommand.bind(lab),
  };
  const [s3] = await Promise.all([
    S3Server.start(place),
    importProgram("postgres", [w1], ["postgres:17"]),
    importProgram("sqlite", [w1], ["sqlite:3"]),
  ]);
  t.teardown(() => s3.stop());
  const recoveryFile = join(lab.dir, "shop.recovery");
  const create = (name: string, ...rest: string[]): Promise<string> =>
    must(
      m1,
      "service",
      "create",
      "--name",
      name,
      "--no-resolve-image",
      "--constraint",
      "node.hostname==w1",
      ...rest,
    );
  const label = (service: string, ...labels: string[]): Promise<string> =>
    must(
      m1,
      "service",
      "update",
      "--detach",
      ...labels.flatMap(one => ["--label-add", one]),
      service,
    );
  const containerOf = async (service: string): Promise<string> =>
    (await untilRunning(m1, service, 1))[0]?.Status.ContainerStatus?.ContainerID ?? "";
  const inDb = async (...command: string[]): Promise<string> =>
    w1.docker(["exec", await containerOf("db"), ...command]);
  const status = (): Promise<BucketView> => api<BucketView>(m1, "GET", "/swarmd/v1/bucket");
  const isPaused = async (id: string): Promise<boolean> =>
    (await w1.docker(["inspect", "-f", "{{.State.Paused}}", id])) === "true\n";

  const keep = ["--label", "swarmd.data=keep", "--label", "swarmd.backup.pause=2m"];
  await Promise.all([
    create(
      ...[
        "db",
        ...keep,
        "--mount",
        `source=db,target=${PGDATA}`,
        "--env",
        "POSTGRES_PASSWORD=example",
      ],
      ...["--mount", "source=dumps,target=/dumps", "--health-cmd", "pg_isready -h 127.0.0.1"],
      ...[
        "--health-interval",
        "2s",
        "--health-retries",
        "20",
        "--label",
        "swarmd.live=tcp://:5432",
      ],
      ...["--env", "PGUSER=postgres", "postgres:17"],
    ),
    create(
      "lite",
      ...keep,
      "--mount",
      "source=lite,target=/data",
      "sqlite:3",
      "sh",
      "-c",
      SQLITE_LOAD,
    ),
    create("cache", "--mount", "source=cache,target=/data,readonly", "swarmd/app:1"),
  ]);
  await inDb("pgbench", "-U", "postgres", "--initialize", "--quiet");
  const load = ["pgbench", "-U", "postgres", "-n", "-c", "2", "-R", "100", "-T", "3600"];
  await w1.docker(["exec", "-d", await containerOf("db"), ...load]);

  // Checkpoints write the pages that make a copy without a pause inconsistent.
  const checkpoints = "while sleep 2; do psql -U postgres -c CHECKPOINT; done";
  await w1.docker(["exec", "-d", await containerOf("db"), "sh", "-c", checkpoints]);

  const set = (address: string, credentials = s3.credentialsFile, file = recoveryFile) =>
    swarmd(m1, [
      "bucket",
      "set",
      address,
      "--credentials-file",
      credentials,
      "--recovery-file",
      file,
    ]);
  await t.test("bucket set", async t => {
    const wrong = join(lab.dir, "wrong.env");
    await writeFile(wrong, `AWS_ACCESS_KEY_ID=${S3_KEYS.id}\nAWS_SECRET_ACCESS_KEY=wrong-secret\n`);
    t.match(await set(s3.address, wrong), { code: 1, stderr: /cannot open the bucket/ });
    t.match(await status(), { address: "" });
    await t.rejects(readFile(recoveryFile), "a refusal leaves no file with a useless password");
    const { stdout, code } = await set(s3.address);
    t.equal(code, 0);
    t.match(stdout, /^db +w1 +@hourly +[\d.]+ ?Mi?B +up to \d+ s$/m);
    t.notMatch(stdout, /cache/, "a volume that is only read needs no backup");
    const other = await set(s3.address, s3.credentialsFile, join(lab.dir, "other.recovery"));
    t.match(other, { code: 1, stderr: /wrong password/ });
    await until("the first backups", async () =>
      (await status()).backups.every(({ last }) => last),
    );
    t.match(await must(m1, "volume", "ls"), /^db +w1 .* ago$/m);
  });

  /** Follows the words of the recovery file, on a host. Returns the folder with the files. */
  const withResticAlone = async (name: string): Promise<string> => {
    const text = await readFile(recoveryFile, "utf8");
    const steps = [...text.matchAll(/^# +\$ (.*)$/gm)].map(([, line]) => line).join("\n");
    const script = steps.replace("FILE", recoveryFile).replace("NAME", name);
    const dir = join(lab.dir, "alone");
    await rm(dir, { recursive: true, force: true });
    await w1.exec(["sh", "-ec", `mkdir ${dir}; cd ${dir}; export XDG_CACHE_HOME=$PWD\n${script}`]);
    return join(dir, "restored/_data");
  };
  const runOn = (
    dir: string,
    target: string,
    image: string,
    ...command: string[]
  ): Promise<string> =>
    w1.docker([
      "run",
      "--rm",
      "--network",
      "none",
      "-v",
      `${dir}:${target}`,
      "--entrypoint",
      "",
      ...image.split(" "),
      ...command,
    ]);

  await t.test(`${TRIALS} backups of each database are whole, with restic alone`, async t => {
    const check = `rm $PGDATA/postmaster.pid; pg_ctl -s -w -l /tmp/log start
      pg_amcheck --install-missing --heapallindexed -t 'pgbench_*' postgres; psql -Atc "$0"`;
    for (let trial = 1; trial <= TRIALS; trial += 1) {
      const before = transactionsIn(await inDb(...PSQL, PGBENCH_SUMS));
      t.match(await must(m1, "volume", "backup", "db"), /^db: backed up .* with a pause of/);
      const dir = await withResticAlone("db");
      const sums = await runOn(
        dir,
        PGDATA,
        "--user postgres postgres:17",
        "sh",
        "-ec",
        check,
        PGBENCH_SUMS,
      );
      t.ok(transactionsIn(sums) >= before, "PostgreSQL has all that it had acknowledged");
      await must(m1, "volume", "backup", "lite");
      const lite = await runOn(
        await withResticAlone("lite"),
        "/data",
        "sqlite:3",
        "sqlite3",
        "/data/db",
        SQLITE_SUMS,
      );
      t.equal(lite, "ok\n0|1\n", "SQLite");
    }
  });

  await t.test("a daemon that is killed during the pause leaves the task running", async t => {
    const id = await containerOf("db");
    const pauses = [
      "docker",
      "events",
      "--since",
      `${Date.now() / 1000}`,
      "--filter",
      "event=pause",
    ];
    const paused = outputUntil(w1, pauses, text => text.includes(id));
    await api(m1, "POST", "/swarmd/v1/bucket/backup?volume=db");
    await paused;
    await w1.kill();
    await until("the end of the pause", async () => !(await isPaused(id)));
    await w1.docker(["pause", id]);
    await w1.start();
    await until("the backup", async () => (await status()).backups.every(({ isBusy }) => !isBusy));
    t.ok(await isPaused(id), "a user's pause lasts, also through a backup");
    await w1.docker(["unpause", id]);
    const health = ["inspect", "-f", "{{.State.Health.Status}}", id];
    await until("a good check", async () => (await w1.docker(health)) === "healthy\n");
    t.strictSame(
      (await tasksOf(m1, "db")).map(({ Status }) => Status.State),
      ["running"],
    );
  });

  await t.test("failures are loud", async t => {
    await label("db", "swarmd.backup.pause=1ms");
    const id = await containerOf("db");
    const events = outputUntil(m1, ["swarmd", "events", "--since", "1m"], text =>
      /backup fail db .*longer pause/.test(text),
    );
    t.match(await swarmd(m1, ["volume", "backup", "db"]), {
      code: 1,
      stderr: /raise .*swarmd.backup.pause.*dump/,
    });
    await events;
    await until("the end of the pause", async () => !(await isPaused(id)));
    t.match(await swarmd(m1, ["bucket", "status"]), { code: 1, stdout: /^db .*longer pause/m });
    t.match(await must(m1, "volume", "ls"), /^db .*problem/m);
    const dump = (database: string): string =>
      `swarmd.backup.before=pg_dump -U postgres ${database} | gzip -1 >/dumps/db.sql.gz`;
    await label("db", "swarmd.backup.pause=none", `swarmd.backup.skip=${PGDATA}`, dump("missing"));
    t.match(await swarmd(m1, ["volume", "backup", "dumps"]), {
      code: 1,
      stderr: /exit code 1: pg_dump: .*"missing" does not exist/,
    });
    await label("db", dump("postgres"));
    await must(m1, "volume", "backup", "dumps");
    t.match(await swarmd(m1, ["bucket", "status"]), { code: 0, stdout: /^db +off/m });
    await inDb(...PSQL, "CREATE DATABASE again");
    const dir = await withResticAlone("dumps");
    await w1.exec([
      "sh",
      "-ec",
      `zcat ${dir}/db.sql.gz | docker exec -i ${id} psql -q -U postgres again`,
    ]);
    t.ok(transactionsIn(await inDb(...PSQL, PGBENCH_SUMS, "again")), "the dump is whole");
  });

  await t.test("a restore keeps the present data", async t => {
    await must(m1, "service", "rm", "db");
    const marker = async (volume: string, script: string): Promise<string> =>
      runOn(volume, "/data", "sqlite:3", "sh", "-c", `cd /data; ${script}`);
    await marker("lite", "echo later >marker");
    t.match(await swarmd(m1, ["volume", "restore", "lite"]), {
      code: 2,
      stdout: /as it was at .* ago/,
    });
    t.match(await swarmd(m1, ["volume", "restore", "lite", "--at", "2h"]), {
      code: 1,
      stderr: /no backup .* from that time/,
    });
    const [, kept = ""] =
      /volume rm w1\/(\S+)/.exec(await must(m1, "volume", "restore", "lite", "--yes")) ?? [];
    await untilRunning(m1, "lite", 1);
    t.equal(await marker("lite", "ls marker db 2>/dev/null; :"), "db\n");
    t.equal(await marker(kept, "cat marker"), "later\n");
    t.match(await must(m1, "volume", "ls"), new RegExp(`^${kept} +w1 .* Left`, "m"));
    await must(m1, "volume", "rm", `w1/${kept}`);
  });

  await t.test(
    "files of a backup can be exported, and the recovery file written again",
    async t => {
      const exported = (...paths: string[]): Promise<string> =>
        m1.exec([
          "bash",
          "-c",
          'set -o pipefail; swarmd volume export lite --at 0s "$@" | tar -t',
          "bash",
          ...paths,
        ]);
      t.equal(await exported("db"), "./\n./db\n");
      await t.rejects(exported("nothing"), /the backup has no file nothing/);
      await t.rejects(exported("../x"), /is not a path below the root/);
      const again = join(lab.dir, "again.recovery");
      await must(m1, "bucket", "recovery-file", again);
      t.equal(await readFile(again, "utf8"), await readFile(recoveryFile, "utf8"));
      t.match(await swarmd(m1, ["bucket", "recovery-file", again]), { code: 2, stderr: /exists/ });
    },
  );

  await t.test("bucket check finds damage", async t => {
    t.match(await must(m1, "bucket", "check"), /^(?:(?:\(cluster\)|lite): .* complete\n){2}$/);
    await lab.asClient([
      "sh",
      "-ec",
      `for f in ${s3.dir}/volumes/lite/data/*/*; do
      dd if=/dev/urandom of=$f bs=1k seek=100 count=1 conv=notrunc; done`,
    ]);
    t.match(await swarmd(m1, ["bucket", "check"]), { code: 1, stderr: /lite: .*restic/ });
    const before = await containerOf("lite");
    t.match(await swarmd(m1, ["volume", "restore", "lite", "--yes"]), {
      code: 1,
      stderr: /lite stays unchanged/,
    });
    t.equal(await containerOf("lite"), before);
  });

  await t.test("a backup that a move overtakes has the data of the new host", async t => {
    await create("notes", ...keep, "--mount", "source=notes,target=/data", "swarmd/app:1");
    await must(m1, "service", "update", "--constraint-rm", "node.hostname==w1", "notes");
    const notes = async () => (await status()).backups.find(({ name }) => name === "notes");
    await until("the first backup", async () => (await notes())?.last);
    const { backup } = await s3.whileStalled(async () => {
      const backup = swarmd(m1, ["volume", "backup", "notes"]);
      await until("the backup has started", async () => (await notes())?.isBusy);
      await must(m1, "volume", "move", "notes", "m1", "--yes");
      const dir = await m1.docker(["volume", "inspect", "-f", "{{.Mountpoint}}", "notes"]);
      await m1.exec(["touch", `${dir.trim()}/later`]);
      return { backup };
    });
    t.match(await backup, { code: 0 });
    const list = "set -o pipefail; swarmd volume export notes --at 0s | tar -t";
    t.equal(await m1.exec(["bash", "-c", list]), "./\n./later\n");
  });

  await t.test("no secret is in a log or an answer, and no copy stays", async t => {
    const [, password = ""] = /PASSWORD='(.+)'/.exec(await readFile(recoveryFile, "utf8")) ?? [];
    const logs = await Promise.all([m1, w1].map(host => readFile(host.logPath, "utf8")));
    const texts = [...logs, JSON.stringify(await status()), await must(m1, "access", "log")].join();
    for (const secret of [password, S3_KEYS.secret]) t.notOk(texts.includes(secret));
    await must(m1, "bucket", "unset");
    await until(
      "the end of the shadow copies",
      async () => !(await w1.docker(["volume", "ls"])).includes("swarmd-st"),
    );
  });
});
