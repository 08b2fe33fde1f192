import t from "tap";
import type { MoveView } from "../../src/model/answers/slot-views.ts";
import type { LabHost } from "../lab/lab.ts";
import { importProgram, programsUnavailable } from "../lab/programs.ts";
import {
  api,
  census,
  followersOf,
  labUnavailable,
  leaderOf,
  must,
  nodeOf,
  startLab,
  until,
} from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";

/** A real PostgreSQL moves under load, while source, target and leader die. */

const CLIENTS = 2;
/** A connection to a host without power must end, so that pgbench reports what was acknowledged. */
const CONNECTION =
  "user=postgres password=example connect_timeout=2 tcp_user_timeout=3000 keepalives_idle=1 keepalives_interval=1";
const LOAD = `until [ -e /tmp/stop ]; do pgbench -n -c ${CLIENTS} -R 50 -T 2 "$0" || sleep 0.5; done`;
/** Each transaction adds the same amount to all four tables. */
const SUMS = `SELECT count(*), sum(delta), (SELECT sum(abalance) FROM pgbench_accounts),
  (SELECT sum(tbalance) FROM pgbench_tellers), (SELECT sum(bbalance) FROM pgbench_branches)
  FROM pgbench_history`;
const POLL = { everyMs: 10, timeoutMs: 180_000 };

const skip = labUnavailable() ?? programsUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("PostgreSQL moves there and back", { skip }, async t => {
  const lab = await startLab(t, "moves", { managers: 3, workers: 0 });
  await importProgram("postgres", lab.hosts(), ["postgres:17"]);
  // This host never loses power, and runs the clients.
  const witness = await leaderOf(lab);
  const pair = await followersOf(lab);
  const connection = `host=${witness.addr} ${CONNECTION}`;
  const client = ["run", "--network", "host", "--entrypoint", ""];
  const tool = (...command: string[]) =>
    witness.docker([...client, "--rm", "postgres:17", ...command, connection]);
  await must(
    witness,
    ...[
      "service",
      "create",
      "--name",
      "db",
      "--no-resolve-image",
      "--publish",
      "0.0.0.0:5432:5432",
    ],
    ...["--label", "swarmd.data=keep", "--constraint", `node.hostname!=${witness.name}`],
    ...["--mount", "source=db,target=/var/lib/postgresql/data", "--restart-delay", "0s"],
    ...["--env", "POSTGRES_PASSWORD=example", "--detach", "postgres:17"],
  );
  await until("the tables", () => tool("pgbench", "--initialize", "--quiet").then(() => true));
  await witness.docker([
    ...client,
    "-d",
    "--name",
    "load",
    "postgres:17",
    "sh",
    "-c",
    LOAD,
    connection,
  ]);

  /** The acknowledged transactions of each run of pgbench. */
  const runs = async (): Promise<number[]> =>
    [...(await witness.docker(["logs", "load"])).matchAll(/actually processed: (\d+)/g)].map(
      ([, count]) => Number(count),
    );
  const acknowledged = async () => (await runs()).reduce((sum, count) => sum + count, 0);
  /** Waits until clients write again. Returns the host of the database, and the other one. */
  const working = async (): Promise<readonly [LabHost, LabHost]> => {
    const before = (await runs()).length;
    // The run that ends next may have begun earlier.
    await until("new transactions", async () => (await runs()).slice(before + 1).some(Boolean));
    const hosts = (await census(pair)).map(({ host }) => host);
    t.equal(hosts.length, 1, "there is one writer");
    const [home, other] = pair[0]?.name === hosts[0] ? pair : pair.toReversed();
    if (home === undefined || other === undefined) throw new Error("the lab lacks a host");
    await until(
      "both nodes",
      async () => (await nodeOf(witness, other.name)).Status.State === "ready",
    );
    return [home, other];
  };
  const lastMove = async (asked: LabHost, phases: readonly string[]): Promise<MoveView> =>
    eventually(
      async () => {
        const move = (await api<MoveView[]>(asked, "GET", "/swarmd/v1/moves")).at(-1);
        return phases.includes(move?.phase ?? "") ? move : null;
      },
      { what: `a move is ${phases.join(" or ")}`, ...POLL },
    );
  /** Starts a move, and returns when the database has stopped and the rest is being copied. */
  const halfway = async (to: LabHost): Promise<void> => {
    // A node that has just returned may not answer yet.
    await until("a move", () => must(witness, "volume", "move", "-y", "-d", "db", to.name));
    await lastMove(witness, ["stopped", "done"]);
  };

  for (const party of ["target", "source"]) {
    const [source, target] = await working();
    const victim = party === "source" ? source : target;
    await halfway(target);
    await victim.poweroff();
    const { phase, message } = await lastMove(witness, ["done", "failed"]);
    await victim.poweron();
    const [home] = await working();
    // On a busy machine, the move may have been faster than the loss of power.
    t.equal(home, phase === "done" ? target : source, `without its ${party}: ${phase} ${message}`);
  }

  const [first, second] = await working();
  const leader = await leaderOf(lab);
  await halfway(second);
  await leader.kill();
  await leader.start();
  t.match(await lastMove(witness, ["done", "failed"]), { phase: "done" }, "a new leader ends it");
  t.equal((await working())[0], second);
  await must(witness, "volume", "move", "--yes", "db", first.name);
  t.equal((await working())[0], first, "it moves back, over its old copy");

  await witness.docker(["exec", "load", "touch", "/tmp/stop"]);
  await witness.docker(["wait", "load"]);
  const [rows = 0, ...sums] = (await tool("psql", "-At", "-c", SUMS)).split("|").map(Number);
  t.ok(rows >= (await acknowledged()), `${rows} rows, ${await acknowledged()} acknowledged`);
  t.equal(new Set(sums).size, 1, `the sums are equal: ${sums.join(", ")}`);
  await t.resolves(
    tool("pg_amcheck", "--install-missing", "--heapallindexed"),
    "no page is damaged",
  );
});
