import t from "tap";
import { planRound } from "../../../src/control/core/networks/links.ts";
import {
  meshLaggards,
  namesOf,
  nextMesh,
} from "../../../src/control/core/networks/mesh-rotation.ts";
import { slowRotation } from "../../../src/control/core/networks/state-findings.ts";
import { NetworkTables } from "../../../src/dispatcher/core/network-tables.ts";
import { FIRST_MESH } from "../../../src/model/state/mesh.ts";
import { MTU_OPTION } from "../../../src/model/state/overlay.ts";
import type { Node, Task } from "../../../src/model/state/rows.ts";
import type { StateView } from "../../../src/model/state/view.ts";
import { largestPacket } from "../../../src/overlay/core/probe.ts";
import { exactly } from "../../support/exactly.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aCluster, aNetwork, aNode, aStatus, aTask } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

/** Tests what counts as in use, for new keys, connections and the probes of links. */

const MESH = nextMesh(FIRST_MESH, "psk", 0);
const DOWN = { state: "down", message: "", addr: "" } as const;
const NETWORKS = {
  sealed: { encrypted: "", [MTU_OPTION]: "1200" },
  small: { [MTU_OPTION]: "1350" },
  usual: {},
};

function on(networkId: keyof typeof NETWORKS): Pick<Task, "networks"> {
  return { networks: [{ networkId, addresses: ["10.0.1.2/24"], aliases: [] }] };
}

/** Two nodes with a task each. n1 has the given fields, and lacks the new key. */
function cluster(node: Partial<Node>, task: Partial<Task> = {}): StateView {
  const store = new MemoryStore(new VirtualClock());
  store.put({ op: "create", table: "cluster", row: aCluster({ mesh: MESH }) });
  for (const [id, Options] of Object.entries(NETWORKS))
    store.put({
      op: "create",
      table: "networks",
      row: aNetwork({ id, spec: { Name: id, Options } }),
    });
  for (const n of [1, 2]) {
    const id = `n${n}`;
    const row = aNode({ id, overlayIndex: n, ...(n === 1 && node) });
    const meshKeys = [{ generation: n, publicKey: id }];
    const overlay = { addr: id, publicKey: id, problem: "", meshKeys, lagging: ["n1"] };
    const description = row.description && {
      ...row.description,
      overlay,
    };
    const own = {
      id,
      nodeId: id,
      status: aStatus("running"),
      ...on("sealed"),
      ...(n === 1 && task),
    };
    store.put(
      { op: "create", table: "nodes", row: { ...row, description } },
      { op: "create", table: "tasks", row: aTask(own) },
    );
  }
  return store.view;
}

t.test("new keys wait for the hosts that carry encrypted traffic", async t => {
  const late = (view: StateView): string => namesOf(meshLaggards(view, MESH)).join();
  const away = { status: DOWN, isHostOn: true };
  t.equal(late(cluster({})), "n1");
  t.equal(late(cluster(away)), "n1", "its daemon is away");
  t.equal(late(cluster({ status: { ...DOWN, state: "unknown" } })), "n1", "after a recovery");
  t.equal(late(cluster({ status: DOWN })), "", "it is off");
  t.equal(late(cluster(away, { desiredState: "shutdown" })), "", "its task was replaced");
  t.equal(late(cluster({}, { status: aStatus("complete") })), "", "its last task has ended");
  t.equal(late(cluster({}, on("usual"))), "", "it has no encrypted network any more");
  t.match(
    slowRotation(cluster(away), 60_000),
    exactly([{ from: "n1", advice: /start or unlock/ }]),
  );
});

t.test("probes have the size of the largest packet in use", async t => {
  const sizes = (task: Partial<Task>, mtu = 1_500): readonly number[] => {
    const { mtus } = planRound(cluster({}, task), 0, []).get("n2") ?? {};
    return [
      largestPacket({ mtu: mtu - 50, overhead: 50 }, mtus?.plain),
      largestPacket({ mtu: mtu - 110, overhead: 110 }, mtus?.sealed),
    ];
  };
  t.strictSame(sizes({}), [142, 1_310], "networks without tasks do not count");
  t.strictSame(sizes(on("small")), [1_400, 1_310]);
  t.strictSame(sizes(on("usual")), [1_500, 1_500]);
  t.strictSame(sizes(on("small"), 1_380), [1_380, 1_310], "the interface limits every network");
});

t.test("a task whose process has exited keeps its route, but is not a backend", async t => {
  const tables = new NetworkTables();
  tables.reset(cluster({}, { status: aStatus("running", { hasExited: true }) }));
  t.match(tables.summaryOf("sealed"), { endpoints: 2, serving: 1 });
});

t.test("a spare task is only a last resort, and not even that once it must stop", async t => {
  const endpointOf = (task: Partial<Task>) => {
    const tables = new NetworkTables();
    tables.reset(cluster({}, task));
    const items = tables.everythingOf("sealed").flatMap(c => ("item" in c ? c.item : []));
    return items.find(({ id }) => id === "sealed/n1");
  };
  t.hasStrict(endpointOf({ isSpare: true }), { serving: false, lastResort: true });
  t.hasStrict(endpointOf({ isSpare: false }), { serving: true, lastResort: undefined });
  t.hasStrict(endpointOf({ isSpare: true, desiredState: "shutdown" }), {
    serving: false,
    lastResort: undefined,
  });
});
