import t from "tap";
import { type Held, startHeld } from "../../../cli/from-swarm/held-services.ts";
import type { Takeover } from "../../../cli/from-swarm/takeover.ts";
import type { ApiNode, ApiService } from "../../../cli/types.ts";

/** Returns the node of each slot after the start. Node `a` is lost, and a new slot gets the first active node. */
async function placesAfter(mayMove: boolean, nodes: readonly string[]): Promise<readonly string[]> {
  const availability = new Map([
    ["b", "active"],
    ["c", "active"],
  ]);
  const places: string[] = [];
  const Version = { Index: 1 };
  const engine = {
    get: async (path: string) => {
      const [, kind, ID = ""] = path.split("/");
      if (kind === "nodes") return { ID, Version, Spec: { Availability: availability.get(ID) } };
      if (kind === "services") return { Version, Spec: { Mode: { Replicated: {} } } };
      const running = { DesiredState: "running", Status: { State: "running" } };
      return places.map((NodeID, i) => ({ ...running, Slot: i + 1, NodeID }));
    },
    post: async (path: string, spec: ApiNode["Spec"] & ApiService["Spec"]) => {
      const [, kind, id = ""] = path.split("/");
      if (kind === "nodes") availability.set(id, spec.Availability);
      const [first = ""] = [...availability].find(([, state]) => state === "active") ?? [];
      while (places.length < (spec.Mode?.Replicated?.Replicas ?? 0)) places.push(first);
    },
  };
  const takeover = {
    hosts: [{ swarm: { ControlAvailable: true }, engine }],
    context: { nowMs: () => 0, interrupt: AbortSignal.abort() },
  } as unknown as Takeover;
  const hold = { replicas: nodes.length, running: 0, nodes, isOrdered: true, pins: [] };
  const held: Held = { ...hold, id: "shards", name: "shards", isGlobal: false, mayMove };
  await startHeld(takeover, [held], [...availability.keys()]);
  return places;
}

t.test("on the way back, only the replica of a lost host starts without its data", async t => {
  t.strictSame(await placesAfter(false, ["c", "b"]), ["c", "b"]);
  t.strictSame(await placesAfter(false, ["c", "a", "b"]), ["c"], "the later slots wait with it");
  t.strictSame(await placesAfter(true, ["c", "a", "b"]), ["c", "b", "b"], "with --allow-empty");
  t.strictSame(await placesAfter(true, ["a", "c", "b"]), ["b", "c", "b"]);
});
