import t from "tap";
import {
  nextToReboot,
  type RebootNode,
  rebootRefusal,
  turnOf,
  turnText,
} from "../../../cli/hosts/core/reboot.ts";
import { handOverOf } from "../../../src/control/core/tasks/hand-over.ts";
import { hostProblems } from "../../../src/features/status/core/problems/hosts.ts";
import { REBOOT_LABEL } from "../../../src/model/state/reboot.ts";
import type { Availability } from "../../../src/model/state/rows.ts";
import { exactly } from "../../support/exactly.ts";
import { PoolCluster } from "../../support/pool-cluster.ts";
import { aStatus } from "../../support/rows.ts";

const TURN = { [REBOOT_LABEL]: "active 1" };

/** Sets the spec of a node as `swarmd host reboot` does. */
function become({ sim }: PoolCluster, id: string, Availability: Availability): void {
  const spec = {
    Role: "worker",
    Availability,
    Labels: Availability === "active" ? {} : TURN,
  } as const;
  sim.store.put({ op: "patch", table: "nodes", id, fields: { spec } });
}

t.test(
  "replacements run before the tasks of a host stop, and tasks with data wait for it",
  async t => {
    for (let seed = 1; seed <= 5; seed += 1) {
      const pool = new PoolCluster(seed, 2);
      const { view } = pool.sim.store;
      pool.put("web", { replicas: 2 });
      pool.put("db", { volume: "data" });
      pool.rest();
      const [home = ""] = pool.nodesOf("db");
      for (const id of ["n1", "n2"]) {
        become(pool, id, "pause");
        t.strictNotSame(handOverOf(view, id).waiting, []);
        let least = 2;
        pool.rest(() => {
          least = Math.min(least, pool.nodesOf("web").length);
        });
        t.equal(least, 2, `seed ${seed}: no replica is missing`);
        t.notOk(pool.nodesOf("web").includes(id));
        t.strictSame(handOverOf(view, id), { waiting: [], fault: "" });
        become(pool, id, "drain");
        pool.rest();
        t.strictSame(pool.nodesOf("db"), id === home ? [] : [home]);
        become(pool, id, "active");
        pool.rest();
        t.strictSame(pool.nodesOf("db"), [home]);
      }
    }
  },
);

t.test("a replica without room elsewhere is not waited for", async t => {
  const pool = new PoolCluster(1, 2);
  pool.put("big", { replicas: 2, cpus: 3 });
  pool.rest();
  become(pool, "n1", "pause");
  pool.rest();
  t.strictSame(handOverOf(pool.sim.store.view, "n1"), { waiting: [], fault: "" });
  become(pool, "n1", "active");
  pool.rest();
  t.strictSame([...pool.nodesOf("big")].sort(), ["n1", "n2"]);
  const pending = pool.sim.store.view
    .tasksOfService("big")
    .filter(
      ({ status, desiredState }) => status.state === "pending" && desiredState !== "shutdown",
    );
  t.strictSame(pending, [], "its replacement is given up");
});

t.test("a replacement that fails stops the reboot, and the old task stays", async t => {
  const pool = new PoolCluster(1, 2);
  const { store } = pool.sim;
  pool.put("web", { replicas: 2 });
  pool.rest();
  become(pool, "n1", "pause");
  pool.sim.settle();
  const heir = store.view.tasksOfNode("n2").find(({ status }) => status.state !== "running");
  store.put({
    op: "taskStatus",
    id: heir?.id ?? "",
    status: aStatus("rejected", { err: "no image" }),
  });
  pool.sim.settle();
  t.match(handOverOf(store.view, "n1").fault, /a replacement failed: .*no image/);
  become(pool, "n1", "active");
  pool.rest();
  t.equal(pool.nodesOf("web").length, 2);
});

t.test(
  "the crash of a replica that left the host at an earlier reboot stops no later one",
  async t => {
    const pool = new PoolCluster(1, 2);
    const { store } = pool.sim;
    pool.put("web");
    pool.rest();
    const [home = ""] = pool.nodesOf("web");
    for (const availability of ["pause", "active", "pause"] as const) {
      become(pool, home, availability);
      pool.rest();
    }
    store.put({
      op: "taskStatus",
      id: pool.tasksOf("web")[0]?.id ?? "",
      status: aStatus("failed"),
    });
    pool.sim.settle();
    t.strictSame(handOverOf(store.view, home), { waiting: [], fault: "" });
  },
);

t.test("a host that an interrupted reboot has left drained is a problem", async t => {
  const pool = new PoolCluster(1, 1);
  const managers = [{ nodeId: "n1", leader: true, voter: true, reachable: true }];
  const problems = () => hostProblems(pool.sim.store.view, { managers, backups: [] }, []);
  become(pool, "n1", "drain");
  t.match(problems(), exactly([{ level: "warning", command: /^swarmd host reboot / }]));
  become(pool, "n1", "active");
  t.strictSame(problems(), []);
});

t.test("a reboot that is continued knows which services did not work before it", async t => {
  const turn = { availability: "active", boot: "1", broken: ["s1", "s2"] };
  t.strictSame(turnOf({ labels: { [REBOOT_LABEL]: turnText(turn) } }), turn);
  t.strictSame(turnOf({ labels: TURN }), { ...turn, broken: [] });
  t.equal(turnOf({ labels: { [REBOOT_LABEL]: "next week" } }), null);
});

t.test("the order of hosts, and the quorum", async t => {
  const host = (
    name: string,
    role: RebootNode["role"],
    fields: Partial<RebootNode> = {},
  ): RebootNode => ({
    id: name,
    name,
    role,
    labels: {},
    isUp: true,
    ...fields,
  });
  const [m1, m2, m3, w1] = [
    host("m1", "leader"),
    host("m2", "manager"),
    host("m3", "manager"),
    host("w1", "worker"),
  ] as const;
  t.equal(nextToReboot([m1, m2, w1]), w1);
  t.equal(nextToReboot([m1, m2]), m2);
  const interrupted = { ...m1, labels: TURN };
  t.equal(nextToReboot([w1, interrupted]), interrupted);
  t.match(rebootRefusal(w1, [interrupted, w1]), /reboot of m1 is not complete/);
  t.equal(rebootRefusal(m1, [m1, m2, m3]), null);
  t.equal(rebootRefusal(w1, [m1, w1]), null);
  t.match(rebootRefusal(m1, [m1, m2]), /lose its quorum.*needs 3 managers/);
  t.match(rebootRefusal(m1, [m1, m2, { ...m3, isUp: false }]), /Start m3 first/);
});
