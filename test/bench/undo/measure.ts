import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { MS_PER_S } from "../../../src/base/units.ts";
import type { ProjectData } from "../../../src/model/answers/project-data.ts";
import type { MoveView } from "../../../src/model/answers/slot-views.ts";
import type { Lab, LabHost } from "../../lab/lab.ts";
import { publishProgram } from "../../lab/programs.ts";
import { eventually } from "../../support/eventually.ts";
import { untilStandby } from "../../support/standbys.ts";
import { CREATE_ORDERS, writeUndoShop } from "../../support/undo-shop.ts";
import { call } from "../cluster/api.ts";

/** Measures the undo of a release with its data. All times are in seconds. */

const WAIT = { timeoutMs: 1_800_000, everyMs: 50 };
const DROP = "DROP TABLE orders";
const BEFORE_UNDO = /^v2-\d+ ERROR: +relation "orders" does not exist/;
/** Without it, a dropped packet would count as down until TCP repeats it. */
const CONNECT_LIMIT_S = "0.2";

export interface UndoOptions {
  readonly mb: number;
  readonly rounds: number;
  /** The program of docker compose. Null: no comparison. */
  readonly peer: string | null;
}

/** By the name of a figure. */
export type Figures = Map<string, number[]>;

/** Rows of 1 kB that are stored in place, and compress by half. */
export function filling(mb: number): readonly string[] {
  const text = "(SELECT string_agg(md5(n || '.' || i), '') FROM generate_series(1, 30) i)";
  // A short log keeps the volume at the size of the table. An unlogged table would be empty after a restore.
  return [
    "ALTER SYSTEM SET max_wal_size = '80MB'",
    "SELECT pg_reload_conf()",
    `CREATE TABLE ballast WITH (autovacuum_enabled = off) AS SELECT n, ${text}
      FROM generate_series(1, ${mb * 1_000}) n`,
    "CHECKPOINT",
  ].flatMap(statement => ["-c", statement]);
}

export async function measureUndo(lab: Lab, { mb, rounds, peer }: UndoOptions): Promise<Figures> {
  const figures: Figures = new Map();
  const record = (name: string, ms: number): void => {
    figures.set(name, [...(figures.get(name) ?? []), ms / MS_PER_S]);
  };
  const timed = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    const startMs = performance.now();
    await work();
    record(name, performance.now() - startMs);
  };
  const [m3, laptop] = [lab.host("m3"), lab.host("w1")];
  const dir = join(lab.dir, "undo");
  const edit = (version: string, sql: string): Promise<void> =>
    writeUndoShop(dir, { version, sql, data: "standby" });
  const compose = (...args: string[]) =>
    m3.exec(["env", "-C", dir, "swarmd", "compose", ...args], WAIT);
  const byHand = (script: string): Promise<string> => {
    const env = `export RESTIC_REPOSITORY=${lab.dir}/by-hand RESTIC_PASSWORD=hand XDG_CACHE_HOME=${lab.dir}/cache
      export DOCKER_HOST=unix://${laptop.dockerSocketPath}; volumes=${laptop.paths.docker}/volumes; cd ${dir}`;
    return laptop.exec(["sh", "-ec", `${env}; compose() { ${peer} "$@"; }; ${script}`], WAIT);
  };
  const visit = async ({ addr }: LabHost): Promise<string> => {
    const url = `http://${addr}:8080/cgi-bin/order?rows`;
    return (await lab.asClient(["curl", "-s", "--connect-timeout", CONNECT_LIMIT_S, url])).stdout;
  };
  const untilServed = (host: LabHost, version = "v1"): Promise<boolean> => {
    const ask = async (): Promise<boolean> => (await visit(host)).startsWith(`${version} 1\n`);
    return eventually(ask, { what: "the old code serves the old rows", ...WAIT });
  };
  /** The site is down from the start of the last request that reached the new code and its database. */
  const watchUndo = async (
    side: string,
    host: LabHost,
    undo: () => Promise<unknown>,
  ): Promise<void> => {
    await eventually(async () => BEFORE_UNDO.test(await visit(host)), {
      what: "the new code serves",
      ...WAIT,
    });
    const startMs = performance.now();
    let upMs = startMs;
    const isUndone = async (): Promise<boolean> => {
      const askedMs = performance.now();
      const answer = await visit(host);
      if (BEFORE_UNDO.test(answer)) upMs = askedMs;
      return answer.startsWith("v1 1\n");
    };
    const watch = async (): Promise<void> => {
      await eventually(isUndone, { what: "the old code serves the old rows", ...WAIT });
      record(`${side}, until the site answers`, performance.now() - startMs);
      record(`${side}, the site is down`, performance.now() - upMs);
    };
    await Promise.all([undo(), watch()]);
  };
  const untilIdle = async (): Promise<void> => {
    const isIdle = async (): Promise<boolean> => {
      const { volumes } = await call<ProjectData>(
        m3.socketPath,
        "GET",
        "/swarmd/v1/stacks/shop/data",
      );
      return volumes.every(({ state }) => state === "ended");
    };
    await eventually(isIdle, { what: "the end of the upload", ...WAIT, everyMs: 500 });
  };
  const untilUnpooled = async (): Promise<void> => {
    const isOut = async (): Promise<boolean> => {
      const moves = await call<MoveView[]>(m3.socketPath, "GET", "/swarmd/v1/moves");
      return moves.some(one => one.kind === "unpool" && one.phase === "done");
    };
    await eventually(isOut, { what: "the database has left the pool", ...WAIT, everyMs: 500 });
    await untilServed(m3, "kept");
  };
  const untilCopied = async (): Promise<void> => {
    await call(m3.socketPath, "POST", "/swarmd/v1/stacks/shop/backups");
    const isCopied = async (): Promise<boolean> => {
      const { volumes } = await call<ProjectData>(
        m3.socketPath,
        "GET",
        "/swarmd/v1/stacks/shop/data",
      );
      return volumes.every(({ state, copy }) => state !== "waiting" && copy !== null);
    };
    await eventually(isCopied, { what: "the local copies", ...WAIT });
  };

  await publishProgram("postgres", lab.host("m1"), "postgres:15");
  const first = `${CREATE_ORDERS}; INSERT INTO orders VALUES (1) ON CONFLICT DO NOTHING`;
  await edit("v1", first);
  await compose("up");
  await compose("exec", "-T", "db", "psql", "-U", "postgres", ...filling(mb));
  await mkdir(join(lab.dir, "bucket"));
  await m3.swarmd(
    ["bucket", "set", join(lab.dir, "bucket"), "--recovery-file", join(lab.dir, "recovery")],
    WAIT,
  );
  if (peer !== null) {
    await byHand("compose up -d");
    await untilServed(laptop);
    await byHand(`compose exec -T db psql -U postgres "${filling(mb).join('" "')}"; compose stop; restic -q init
      (cd $volumes; restic -q backup shop_db/_data shop_uploads/_data)`);
  }
  for (let round = 0; round < rounds; round += 1) {
    await untilStandby(lab, m3, "shop_db", () => true);
    // The backup that follows a restore must not run during a measurement.
    await compose("backup");
    await timed("the backup before a release", untilCopied);
    await untilIdle();
    await edit(`v2-${round}`, DROP);
    await compose("up");
    await untilIdle();
    await watchUndo("swarmd", m3, () =>
      timed("swarmd compose rollback --data, until it exits", () =>
        compose("rollback", "--data", "--yes"),
      ),
    );
    await compose("backup");
    if (peer === null) continue;
    // The copy to the standby must not slow down the other side.
    await untilStandby(lab, m3, "shop_db", () => true);
    await byHand("compose up -d");
    await edit("v1", first);
    // Like swarmd, it keeps the present data, and fetches the old one while the site runs.
    await watchUndo("restic and docker compose by hand", laptop, () =>
      byHand(`restic -q restore latest --target $volumes/../new; sync -f $volumes; compose down
        for name in shop_db shop_uploads; do
          mv $volumes/$name/_data $volumes/$name/old; mv $volumes/../new/$name/_data $volumes/$name/
        done; compose up -d`),
    );
    await byHand("compose stop; rm -r $volumes/*/old $volumes/../new");
  }
  await writeUndoShop(dir, { version: "kept", sql: first, data: "keep" });
  await compose("up");
  await untilUnpooled();
  // As after any scheduled backup, the host then has a shadow copy.
  await compose("backup");
  for (let round = 0; round < rounds; round += 1) {
    const order = `INSERT INTO orders VALUES (${round + 2}); CHECKPOINT`;
    await compose("exec", "-T", "db", "psql", "-U", "postgres", "-c", order);
    await timed("the backup before a release, without a standby", untilCopied);
    await untilIdle();
  }
  const size = "SELECT pg_table_size('ballast') / 1e6";
  const leftMb = Number(await compose("exec", "-T", "db", "psql", "-U", "postgres", "-Atc", size));
  if (!(leftMb >= 0.9 * mb)) throw new Error(`only ${leftMb} of ${mb} MB were measured`);
  return figures;
}
