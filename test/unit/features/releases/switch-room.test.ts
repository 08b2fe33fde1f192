import t from "tap";
import { GIB } from "../../../../src/base/units.ts";
import type { NodeAsker } from "../../../../src/control/ports.ts";
import { lackOfRoom } from "../../../../src/features/releases/ops/switch-room.ts";
import { MemoryStore } from "../../../support/memory-store.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../../support/rows.ts";

/** Hosts have 8 GiB, of which they use `usedGib`, and tasks use 1 GiB each. Other hosts do not answer. */
function roomFor(
  placed: Readonly<Record<string, readonly string[]>>,
  usedGib: Readonly<Record<string, number>>,
  unmeasured = "",
): Promise<string | null> {
  const store = new MemoryStore();
  for (const id of ["n1", "n2"]) store.put({ op: "create", table: "nodes", row: aNode({ id }) });
  for (const [serviceId, nodeIds] of Object.entries(placed)) {
    store.put(...createService(aService({ id: serviceId, spec: { Name: serviceId } })));
    for (const [i, nodeId] of nodeIds.entries()) {
      const row = aTask({ id: serviceId + i, serviceId, nodeId, status: aStatus("running") });
      store.put({ op: "create", table: "tasks", row });
    }
  }
  const { view } = store;
  const asker: NodeAsker = {
    ask: async nodeId => {
      const used = usedGib[nodeId];
      if (used === undefined) throw new Error("no answer");
      const tasks = view.tasksOfNode(nodeId).filter(({ id }) => id !== unmeasured);
      return {
        host: { memoryBytes: used * GIB },
        tasks: tasks.map(({ id }) => ({ taskId: id, memoryBytes: GIB })),
      };
    },
    progress: () => null,
    expected: () => null,
  };
  return lackOfRoom({ view, asker, signal: new AbortController().signal }, ["web", "api", "new"]);
}

t.test("a second copy of all switched tasks must fit on each host, with a margin", async t => {
  const placed = { web: ["n1", "n1", "n2"], api: ["n1"], db: ["n1"] };
  t.equal(await roomFor(placed, { n1: 4, n2: 6 }), null);
  t.equal(
    await roomFor(placed, { n1: 5, n2: 6 }),
    "n1 has 3 GiB of memory available, and old and new tasks side by side need 3.9 GiB more",
  );
  t.match(await roomFor(placed, { n1: 4, n2: 7 }), /^n2 has 1 GiB/);
});

t.test("what a host does not tell counts as no room", async t => {
  const placed = { web: ["n1", "n2"] };
  t.match(await roomFor(placed, { n1: 1 }), /^n2 does not say/);
  t.match(await roomFor(placed, { n1: 1, n2: 1 }, "web0"), /^n1 does not say/);
});

t.test("single tasks need no answer", async t => {
  t.equal(await roomFor({ web: ["n1"], api: ["n1"] }, {}), null);
});
