import { fail } from "node:assert/strict";
import t from "tap";
import { RngIdSource } from "../../../../src/base/ids.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { GIB, MIB, MS_PER_MINUTE } from "../../../../src/base/units.ts";
import { leftoversOf } from "../../../../src/features/standby/core/leftovers.ts";
import { poolProblems } from "../../../../src/features/standby/core/problems/pools.ts";
import {
  exitSpaceShortage,
  standbySpaceShortage,
} from "../../../../src/features/standby/core/room-notes.ts";
import { Lease } from "../../../../src/features/standby/lease.ts";
import { Leftovers } from "../../../../src/features/standby/leftovers.ts";
import { Rounds } from "../../../../src/features/standby/rounds.ts";
import { Upkeep } from "../../../../src/features/standby/upkeep.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import { decodePoolUse, type PoolUse } from "../../../../src/model/state/pool-use.ts";
import { interruptingMove } from "../../../../src/model/volumes/moves.ts";
import { exactly } from "../../../support/exactly.ts";
import { DB, Scene } from "../../../support/standby-scene.ts";
import { drive } from "../../../support/virtual-run.ts";

const POOL: PoolUse = {
  file: "/docker/swarmd-pool.img",
  sizeBytes: 3 * GIB,
  roomBytes: 0,
  volumes: [],
  stopped: [],
  largest: [],
};

/** Each volume has 100 MiB, and each disk has 100 MiB free. */
function rig() {
  const scene = new Scene();
  const { store, clock } = scene;
  const jobs: string[] = [];
  const ask = async (nodeId: string, question: NodeQuestion): Promise<object> => {
    if (question.kind === "pool") return { rounds: ["r"], lack: "", epoch: "e", pooled: "all" };
    if (question.kind === "gate") return { ticket: {}, isLimited: false, refusal: "" };
    if (question.kind === "measure-volumes") {
      const size = { bytes: 100 * MIB };
      const volumes = question.names.map(name => ({ name, obstacle: "", size, containers: [] }));
      return { volumes, room: { bytes: 100 * MIB, files: 2 ** 20 } };
    }
    if (question.kind === "volume-job" && question.start)
      jobs.push(`${nodeId} ${question.start.action}`);
    return { state: "done" };
  };
  const deps = {
    store,
    clock,
    raft: { reachable: () => true },
    carrier: { ask },
    ids: new RngIdSource(scene.rng),
    logger: silentLogger,
    nodeId: "n3",
    leaderlessMs: 0,
  };
  const lease = new Lease("s", deps);
  const upkeep = new Upkeep("s", { ...deps, lease, rounds: new Rounds("s", { ...deps, lease }) });
  const leftovers = new Leftovers(deps);
  const { signal } = new AbortController();
  return {
    scene,
    jobs,
    step: () => drive(clock, upkeep.step(signal)),
    tidy: () => drive(clock, upkeep.tidy(signal)),
    sweep: () => drive(clock, leftovers.step(signal)),
    pass: (minutes: number) => clock.advance(minutes * MS_PER_MINUTE),
    report: (nodeId: string, pool: Partial<PoolUse>) =>
      scene.describe(nodeId, {
        pool: decodePoolUse({ ...POOL, ...pool }) ?? fail("the pool is invalid"),
      }),
    moves: () => store.view.table("moves").unordered(),
    problems: () =>
      poolProblems(store.view).map(({ level, text, detail }) => `${level}: ${text}: ${detail}`),
  };
}

t.test("without the label, copies go on until the pool's free space lets the data out", async t => {
  const { scene, step, report, moves, problems } = rig();
  scene.deploy("db", { ...DB, data: "keep" }).rest();
  await step();
  await step();
  t.strictSame(moves(), []);
  t.not(scene.row.copy?.round, "r");
  t.match(
    problems(),
    exactly([/^warning: data no longer needs the pool of n1, .*: node n1 has no room/]),
  );
  report("n1", { roomBytes: GIB });
  await step();
  t.match(moves(), exactly([{ kind: "unpool" }]));
  t.strictSame(problems(), []);
});

t.test("volumes leave if only services without the label have used some for long", async t => {
  const { scene, step, pass, report, moves } = rig();
  report("n1", { roomBytes: GIB });
  scene.remove("db").rest();
  await step();
  await pass(9);
  await step();
  await step();
  t.strictSame(moves(), []);
  await pass(2);
  await step();
  await step();
  t.match(moves(), exactly([{ kind: "unpool" }]));
});

t.test("a volume without a standby leaves the pool, and stops no task elsewhere", async t => {
  const { scene, sweep, pass, report, moves } = rig();
  const { view } = scene.store;
  scene.deploy("other", { volumes: ["old"], host: "==n1" }).rest();
  report("n2", { roomBytes: GIB, volumes: ["data", "old"] });
  t.strictSame(leftoversOf(view), [{ nodeId: "n2", name: "old" }]);
  await sweep();
  t.strictSame(moves(), []);
  await pass(5);
  await sweep();
  const [move] = moves();
  t.match(move, { kind: "unpool", toId: "n2", names: exactly(["old"]) });
  const setPhase = (phase: "stopping" | "failed") =>
    scene.store.put({ op: "patch", table: "moves", id: move?.id ?? "", fields: { phase } });
  setPhase("stopping");
  t.strictSame(
    view.tasksOfNode("n1").flatMap(task => interruptingMove(view, task) ?? []),
    [],
  );
  setPhase("failed");
  await sweep();
  t.equal(moves().length, 1, "a failure is not repeated at once");
});

t.test("a full home gives up the snapshot that its absent standby would need", async t => {
  const { tidy, pass, report, jobs } = rig();
  report("n1", { shortage: "full" });
  await tidy();
  report("n1", { shortage: "low" });
  await pass(3);
  await tidy();
  t.strictSame(jobs, []);
  report("n1", { shortage: "full" });
  await tidy();
  t.strictSame(jobs, ["n1 drop-rounds"]);
});

t.test("a pool that lacks room is a problem that says what fills it", async t => {
  const { report, problems } = rig();
  const largest = [
    { name: "s", isCopy: true, bytes: 2 * GIB },
    { name: "data", isCopy: false, bytes: GIB },
  ];
  report("n1", { largest });
  t.strictSame(problems(), []);
  report("n1", { largest, shortage: "full" });
  report("n2", { largest, stopped: ["s"] });
  report("n3", { stopped: ["s"] });
  t.match(
    problems(),
    exactly([
      /^urgent: The pool of n1 is full: \/docker\/swarmd-pool.img has .*the largest: data \([^,]*\)\. Delete/,
      /^warning: The pool of n2 has no room for the copy of data: .*the largest: the copy of data /,
    ]),
  );
  t.equal(problems().length, 2);
});

t.test("a plan checks the room on the home and on the other hosts", async t => {
  const { scene, report } = rig();
  const { view } = scene.store;
  const free = (id: string, gib: number) =>
    scene.describe(id, {
      disk: { totalBytes: 80 * GIB, freeBytes: gib * GIB, totalInodes: 0, freeInodes: 0 },
    });
  const shortage = () => standbySpaceShortage(view, ["data", "files"], 10 * GIB);
  for (const id of ["n1", "n2", "n3"]) free(id, 9);
  t.match(shortage(), /^the data cannot be copied into the pool: node n1 needs 10 ?GiB/);
  t.match(exitSpaceShortage(view, "n1", 10 * GIB), /out of the pool: node n1 needs/);
  report("n1", { roomBytes: 11 * GIB });
  t.equal(exitSpaceShortage(view, "n1", 10 * GIB), null);
  t.match(shortage(), /^the copy has no room: node n2 needs 20 ?GiB.* node n3 needs/);
  free("n3", 21);
  t.equal(shortage(), null);
});
