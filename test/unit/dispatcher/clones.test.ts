import t from "tap";
import { refuseClone } from "../../../src/dispatcher/clones.ts";
import type { NodeDescription } from "../../../src/model/state/rows.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

/** The node's server is the machine "a" at 10.0.0.1. `reached` is null if the question fails. */
function cluster() {
  const clock = new VirtualClock();
  const store = new MemoryStore(clock);
  const on = (machine: string) =>
    ({ ...aNode({ id: "w1" }).description, machine }) as NodeDescription;
  store.put({ op: "create", table: "nodes", row: aNode({ id: "w1", description: on("a") }) });
  const connect = (
    machine: string,
    ip: string,
    state: "ready" | "down",
    reached: boolean | null,
  ) => {
    const status = { state, message: "", addr: "10.0.0.1:2377" };
    store.put({ op: "patch", table: "nodes", id: "w1", fields: { status } });
    const ask = async () =>
      reached === null ? Promise.reject(new Error("no answer")) : { reached };
    return refuseClone(
      { nodeId: "w1", description: on(machine), ip, hasRival: false },
      { self: "m1", store, clock, carrier: { ask }, signal: new AbortController().signal },
    );
  };
  return { connect, clone: () => store.view.table("nodes").get("w1")?.clone };
}

t.test(
  "a clone is refused while the original's daemon is away, and after its host has died",
  async t => {
    const { connect, clone } = cluster();
    await t.rejects(connect("b", "10.0.0.2", "down", true), /a copy of the/);
    t.match(clone(), { ip: "10.0.0.2" });
    await t.rejects(connect("b", "10.0.0.2", "down", false), /a copy of the/);
    await t.resolves(connect("a", "10.0.0.1", "down", true));
  },
);

t.test("a server may get another address, or other hardware", async t => {
  await t.resolves(cluster().connect("a", "10.0.0.2", "ready", true));
  await t.resolves(cluster().connect("b", "10.0.0.1", "ready", true));
});

t.test("another server takes over only when the first is known to be gone", async t => {
  const { connect } = cluster();
  await t.rejects(connect("b", "10.0.0.2", "ready", false), /not known yet/);
  await t.rejects(connect("b", "10.0.0.2", "down", null), /not known yet/);
  await t.resolves(connect("b", "10.0.0.2", "down", false));
});
