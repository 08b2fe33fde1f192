import t, { type Test } from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { watchNetwork } from "../../../src/daemon/leader/network-watch.ts";
import { networkProblems } from "../../../src/features/status/core/problems/network.ts";
import type { LinkProbe } from "../../../src/model/node/data-path.ts";
import { nodesUnder } from "../../../src/model/state/conditions.ts";
import type { NodeDescription } from "../../../src/model/state/rows.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aCluster, aNetwork, aNode } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { elapse } from "../../support/virtual-run.ts";

/** Hosts n1, n2, … whose links pass packets of up to `passes(from, to)` bytes. */
function watched(t: Test, hosts: number) {
  const clock = new VirtualClock();
  const store = new MemoryStore(clock);
  const indexes = Array.from({ length: hosts }, (_, i) => i + 1);
  store.put({ op: "create", table: "cluster", row: aCluster() });
  store.put({ op: "create", table: "networks", row: aNetwork({ id: "net" }) });
  for (const overlayIndex of indexes) {
    const node = aNode({ id: `n${overlayIndex}`, overlayIndex });
    const overlay = { addr: "10.0.0.1", publicKey: "", problem: "" };
    const description = { ...node.description, overlay } as NodeDescription;
    store.put({ op: "create", table: "nodes", row: { ...node, description } });
  }
  const scene = {
    passes: (_from: number, _to: number): number => 1500,
    silent: "",
    probes: 0,
    pass: (seconds: number) => elapse(clock, seconds * 1_000),
    problems: () => networkProblems(store.view, []).map(({ text }) => text),
    avoided: () => [...nodesUnder(store.view, "avoid")],
  };
  const ask = async (id: string, question: unknown) => {
    if (id === scene.silent) throw new Error("no answer");
    const [own, { targets }] = [Number(id.slice(1)), question as LinkProbe];
    scene.probes += targets.length;
    // The acknowledgement must come back.
    const plain = targets.map(index => ({
      index,
      reachedBytes: scene.passes(index, own) && scene.passes(own, index),
    }));
    const heard = { plain: indexes.filter(from => scene.passes(from, own) > 0), sealed: [] };
    return { probe: { triedBytes: 1500, plain, sealed: null }, heard };
  };
  const term = new AbortController();
  const running = watchNetwork(
    { store, clock, logger: silentLogger, carrier: { ask } },
    term.signal,
  );
  t.teardown(() => Promise.allSettled([running, term.abort()]));
  return scene;
}

t.test("a small MTU of one host is one problem, until it is fixed", async t => {
  const scene = watched(t, 4);
  scene.passes = (from, to) => ([from, to].includes(2) ? 1400 : 1500);
  await scene.pass(30);
  t.strictSame(scene.problems(), ["Large packets are lost between n2 and n1; n3; n4"]);
  t.strictSame(scene.avoided(), ["n2"]);
  scene.passes = () => 1500;
  await scene.pass(20);
  t.strictSame([scene.problems(), scene.avoided()], [[], []]);
});

t.test("one broken link is named in its direction, and neither end is avoided", async t => {
  const scene = watched(t, 3);
  scene.passes = (from, to) => (from === 1 && to === 2 ? 0 : 1500);
  await scene.pass(30);
  t.strictSame(scene.problems(), ["Containers on n2 cannot be reached from n1"]);
  t.strictSame(scene.avoided(), []);
});

t.test("neither a short loss nor a daemon that does not answer is a broken link", async t => {
  const scene = watched(t, 3);
  scene.passes = (_, to) => (to === 2 ? 0 : 1500);
  await scene.pass(24);
  t.strictSame(scene.problems(), []);
  scene.silent = "n2";
  await scene.pass(120);
  t.strictSame(scene.problems(), []);
});

t.test("a round costs each host four probes, and every link has its turn", async t => {
  const scene = watched(t, 40);
  scene.passes = (from, to) => (from === 1 && to === 27 ? 0 : 1500);
  await scene.pass(20);
  t.equal(scene.probes, 4 * 40);
  await scene.pass(220);
  t.strictSame(scene.problems(), ["Containers on n27 cannot be reached from n1"]);
});
