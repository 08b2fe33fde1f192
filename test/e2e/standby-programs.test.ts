import { join } from "node:path";
import t from "tap";
import { LEASE_MS } from "../../src/model/volumes/standbys.ts";
import { clientAddr, DEFAULT_NETWORK } from "../lab/plan.ts";
import { importProgram, type Program, programsUnavailable } from "../lab/programs.ts";
import { labUnavailable, must, startLab, untilRunning } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { S3Server, s3Unavailable } from "../support/s3-server.ts";
import {
  missingIn,
  NumberedWriter,
  PATIENCE_MS,
  spanOf,
  untilStandby,
} from "../support/standbys.ts";

/** Real programs fail over under load, when their host loses power and its page cache. */

interface Store {
  readonly image: Program;
  readonly port: number;
  readonly target: string;
  readonly command: readonly string[];
  /** Shell commands. `write` runs on another host, and finds the cluster in `$host`. */
  readonly write: string;
  /** Prints the records, and fails unless the program's own check passes. */
  readonly read: string;
}

/** The power cut itself takes some time. */
const CUT_MS = 5_000;
const MARIADB =
  "--no-defaults --datadir=/data/db --user=root --innodb-log-file-size=8M --innodb-buffer-pool-size=16M";

/** A web server whose only page runs the command for the record `$n`. */
function cgi(command: string): readonly string[] {
  const page = `#!/bin/sh\nn=$QUERY_STRING\n${command} && printf '\\r\\nok'`;
  const script = `mkdir -p /w/cgi-bin; printf %s "$0" >/w/cgi-bin/put; chmod +x /w/cgi-bin/put; exec httpd -f -h /w -p $1`;
  return ["sh", "-c", script, page];
}
const put = (port: number): string => `wget -qO- "http://$host:${port}/cgi-bin/put?$n" | grep ok`;

const STORES: Readonly<Record<string, Store>> = {
  postgres: {
    image: "postgres",
    port: 5432,
    target: "/var/lib/postgresql/data",
    command: [],
    write: `env PGPASSWORD=x psql -h $host -U postgres -c "CREATE TABLE IF NOT EXISTS r (n int PRIMARY KEY, pad text); INSERT INTO r VALUES ($n, repeat(md5('$n'), 50))"`,
    read: `pg_amcheck -U postgres --install-missing --heapallindexed postgres >&2 && psql -U postgres -Atc "SELECT n FROM r"`,
  },
  mariadb: {
    image: "mariadb",
    port: 3306,
    target: "/data",
    command: [
      "sh",
      "-ec",
      `mkdir -p /run/mysqld; [ -d /data/db ] || mariadb-install-db ${MARIADB} --force; exec mariadbd ${MARIADB} --skip-grant-tables --skip-name-resolve`,
    ],
    write: `mariadb -h $host test -e "CREATE TABLE IF NOT EXISTS r (n int PRIMARY KEY); INSERT INTO r VALUES ($n)"`,
    read: `mariadb -N test -e "CHECK TABLE r EXTENDED" | grep -w OK >&2 && mariadb -N test -e "SELECT n FROM r"`,
  },
  redis: {
    image: "redis",
    port: 6379,
    target: "/data",
    command: ["redis-server", "--protected-mode", "no", "--appendonly", "yes"],
    write: "redis-cli -h $host sadd r $n | grep -x 1",
    read: "redis-check-aof /data/appendonlydir/*.manifest >&2 && redis-cli smembers r",
  },
  sqlite: {
    image: "sqlite",
    port: 8001,
    target: "/data",
    command: [
      ...cgi(
        `sqlite3 /data/db "PRAGMA journal_mode=WAL; CREATE TABLE IF NOT EXISTS r (n int PRIMARY KEY); INSERT INTO r VALUES ($n)" >/dev/null`,
      ),
      "8001",
    ],
    write: put(8001),
    read: `sqlite3 /data/db "PRAGMA integrity_check" | grep -x ok >&2 && sqlite3 /data/db "SELECT n FROM r"`,
  },
  uploads: {
    image: "sqlite",
    port: 8002,
    target: "/data",
    command: [
      ...cgi("seq $n 20000 >/data/.new && sync /data/.new && mv /data/.new /data/$n && sync /data"),
      "8002",
    ],
    write: put(8002),
    read: "cd /data; for n in *; do seq $n 20000 | cmp - $n >&2 || exit; echo $n; done",
  },
};

const skip = labUnavailable() ?? programsUnavailable() ?? s3Unavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("five programs fail over", { skip }, async t => {
  const lab = await startLab(t, "standby-programs", { managers: 3, workers: 1 });
  // The home is a worker, so its rounds pass through a manager's tunnel.
  const [home, standby, other] = [lab.host("w1"), lab.host("m2"), lab.host("m3")];
  await home.useOwnDisk(4_000);
  const stores = Object.entries(STORES);
  for (const image of new Set(stores.map(([, store]) => store.image)))
    await importProgram(image, [home, standby, other], [image]);
  for (const { name } of [lab.host("m1"), standby, other])
    await must(other, "node", "update", "--availability", "pause", name);
  const writers = new Map<string, NumberedWriter>();
  for (const [name, { image, port, target, command, write }] of stores) {
    await must(
      other,
      ...[
        "service",
        "create",
        "--name",
        name,
        "--no-resolve-image",
        "--publish",
        `0.0.0.0:${port}:${port}`,
      ],
      ...["--label", "swarmd.data=standby", "--mount", `source=${name},target=${target}`],
      ...["--init", "--env", "POSTGRES_PASSWORD=x", image, ...command],
    );
    writers.set(
      name,
      await NumberedWriter.start(other, { image, write: `host=${other.addr}; timeout 5 ${write}` }),
    );
  }
  await must(other, "node", "update", "--availability", "active", standby.name);
  const read = async (name: string): Promise<string> => {
    const [task] = await untilRunning(other, name, 1);
    const id = task?.Status.ContainerStatus?.ContainerID ?? "";
    return standby.docker(["exec", id, "sh", "-c", STORES[name]?.read ?? ""], {
      timeoutMs: PATIENCE_MS,
    });
  };

  for (const writer of writers.values()) await writer.next();
  await Promise.all(stores.map(([name]) => untilStandby(lab, other, name)));
  await home.poweroff({ losesCache: true });
  // An answer may have been on its way.
  const cutMs = Date.now() + 5_000;
  for (const [name, writer] of writers) {
    await writer.next(cutMs);
    await writer.stop();
    const writes = await writer.acknowledged();
    const lost = missingIn(await read(name), writes);
    t.ok(
      lost.length < writes.filter(({ atMs }) => atMs < cutMs).length,
      `${name} has earlier records`,
    );
    t.ok(
      lost.every(({ atMs }) => atMs < cutMs && atMs > cutMs - 5_000 - LEASE_MS - CUT_MS),
      `${name} has lost ${spanOf(lost)} ms of writes`,
    );
  }

  await t.test("a backup reads a snapshot, and a restore enters the pool at once", async t => {
    const command = lab.clientCommand.bind(lab);
    const s3 = await S3Server.start({
      addr: clientAddr(DEFAULT_NETWORK),
      dir: join(lab.dir, "s3"),
      command,
    });
    t.teardown(() => s3.stop());
    await must(other, "node", "update", "--availability", "active", other.name);
    const files = [
      "--credentials-file",
      s3.credentialsFile,
      "--recovery-file",
      join(lab.dir, "recovery"),
    ];
    const set = await other.swarmd(["bucket", "set", s3.address, ...files], {
      timeoutMs: PATIENCE_MS,
    });
    t.match(set, /^postgres .* none +none$/m, "neither a copy nor a pause is announced");
    await other.swarmd(["volume", "backup", "postgres"], { timeoutMs: PATIENCE_MS });
    const events = ["events", "--since", "10m", "--until", "0s", "--filter", "event=pause"];
    t.equal(await standby.docker(events), "", "no container was paused");
    const before = await read("postgres");
    await other.swarmd(["volume", "restore", "--yes", "postgres"], { timeoutMs: PATIENCE_MS });
    await untilStandby(lab, other, "postgres", () => true);
    t.equal(await read("postgres"), before);
    t.notMatch(await must(other, "volume", "moves"), /\bpool\b/, "no second restart was needed");
  });
});
