import t from "tap";
import { randomInt } from "../../../../src/base/rng.ts";
import { BUCKET_ID } from "../../../../src/model/state/bucket-rows.ts";
import { homesOf } from "../../../../src/model/volumes/homes.ts";
import { interruptingMove, moveOf } from "../../../../src/model/volumes/moves.ts";
import { volumesOfTask } from "../../../../src/model/volumes/slot-volumes.ts";
import { interruptedTasks, patchMove } from "../../../../src/orchestrator/core/move-planner.ts";
import { DataCluster, type DataForm } from "../../../support/data-cluster.ts";

/** No task of a kept volume starts without its data, and no two nodes write it, whatever happens. */

const SEEDS = 24;
const STEPS = 150;
const NODES = ["n1", "n2", "n3", "n4"] as const;
/** `db` keeps `data`, which ties the others to its node. */
const SERVICES: Readonly<Record<string, DataForm>> = {
  app: { data: "keep", volumes: ["data", "uploads"] },
  dump: { isJob: true },
  reader: { order: "start-first" },
  worker: { graceS: 1_800 },
};

function run(seed: number): string {
  const sim = new DataCluster(NODES.length, seed);
  const { view } = sim.store;
  const pick = <T>(of: readonly T[]): T => of[randomInt(sim.rng, of.length)] as T;
  const db: DataForm = { data: seed % 2 === 0 ? "keep" : "stateful" };
  /** By volume: the node with all that was written to it. */
  const truth = new Map<string, string>();
  const moves = new Set<string>();
  const names = ["data", "uploads"];
  const bucket = {
    id: BUCKET_ID,
    address: "/mnt",
    credentials: {},
    password: "p",
    isPaused: false,
  };
  sim.store.put({ op: "create", table: "bucket", row: bucket });
  /** While another cluster has replaced this one: the tasks from before. */
  let earlier: ReadonlySet<string> | null = null;
  const setReplaced = (isReplaced: boolean): void => {
    earlier = isReplaced ? new Set([...view.table("tasks").all()].map(({ id }) => id)) : null;
    sim.store.put({
      op: "patch",
      table: "bucket",
      id: BUCKET_ID,
      fields: { replacedAtMs: isReplaced ? 1 : null },
    });
  };
  const actions = [
    () => sim.failOne(),
    () => sim.changeLeader(pick([-60_000, 0, 60_000])),
    () => sim.setNode(pick(NODES), pick(["ready", "down"]), pick(["active", "drain", "pause"])),
    () => sim.setNode(pick(NODES), "ready", "active"),
    () => sim.deploy("db", { ...db, image: pick(["app:1", "app:2"]), replicas: pick([0, 1, 1]) }),
    () => {
      const [name, form] = pick(Object.entries(SERVICES));
      if (pick([true, false, false, false])) sim.remove(name);
      else
        sim.deploy(name, { ...form, image: pick(["app:1", "app:2"]), replicas: pick([0, 1, 3]) });
    },
    () => {
      const [fromId = "", toId] = [homesOf(view, "data")[0]?.nodeId, pick(NODES)];
      if (fromId === "" || fromId === toId || moveOf(view, "data")) return;
      const homed = names.filter(name => homesOf(view, name)[0]?.nodeId === fromId);
      const id = sim.hold({ kind: "move", names: homed, fromId, toId });
      sim.store.put({
        op: "patch",
        table: "moves",
        id,
        fields: { phase: "copying", waitsFor: "workers" },
      });
      moves.add(id);
    },
    () => setReplaced(pick([true, false, false, false])),
  ];
  const check = (): string => {
    for (const id of moves) {
      const move = view.table("moves").get(id);
      if (move?.phase === "copying") {
        const held = interruptedTasks(view, move).filter(task => interruptingMove(view, task));
        const other = held.find(({ serviceName }) => serviceName !== "worker");
        if (other) return `${other.serviceName} stops while the worker finishes`;
        if (held.length === 0)
          sim.store.put(patchMove(move, { phase: "stopping", waitsFor: null }));
      }
      if (!sim.finish(id)) continue;
      const { names: moved = [], toId = "" } = view.table("moves").get(id) ?? {};
      for (const name of moved) truth.set(name, toId);
    }
    for (const task of sim.containers.values()) {
      if (earlier?.has(task.id) === false)
        return `${task.serviceName} has started on replaced data`;
      for (const name of volumesOfTask(view, task)) {
        const node = truth.get(name) ?? task.nodeId;
        truth.set(name, node);
        if (node !== task.nodeId)
          return `${task.serviceName} runs on ${task.nodeId}, ${name} is on ${node}`;
      }
    }
    return "";
  };
  sim.deploy("db", db);
  sim.isInterrupted = true;
  for (let step = 0; step < STEPS; step += 1) {
    pick(actions)();
    sim.clock.advance(pick([100, 3_000, 20_000]));
    sim.settle();
    sim.step(0.6);
    const fault = check();
    if (fault !== "") return `step ${step}: ${fault}`;
  }
  for (const node of NODES) sim.setNode(node, "ready", "active");
  setReplaced(false);
  sim.deploy("db", { ...db, image: "app:3" }).rest();
  const fault = check() || (sim.rest() && check());
  const where = sim.where("db");
  return fault || check() || (where.split(":")[0] === truth.get("data") ? "" : `db: ${where}`);
}

t.test("kept volumes, with random failures, changes and moves", async t => {
  const faults = Array.from({ length: SEEDS }, (_, seed) => `${seed}: ${run(seed)}`);
  t.strictSame(
    faults.filter(text => !text.endsWith(": ")),
    [],
  );
});
