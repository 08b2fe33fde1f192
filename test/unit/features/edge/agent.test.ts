import t from "tap";
import { SwarmError } from "../../../../src/base/errors.ts";
import { withEdge } from "../../../../src/features/edge/host/agent.ts";
import type { AgentPort } from "../../../../src/model/node/assignment.ts";
import { EDGE_ID, type EdgeChange } from "../../../../src/model/state/edge.ts";

t.test("host names are served while the agent of tasks fails", async t => {
  const full = new SwarmError("internal", "no space left on device");
  const agent = { applyAssignments: () => Promise.reject(full) } as Partial<AgentPort> as AgentPort;
  const applied: EdgeChange[] = [];
  const apply = (changes: readonly EdgeChange[]): void => void applied.push(...changes);
  const change: EdgeChange = { action: "remove", kind: "edge", id: EDGE_ID };
  const both = withEdge(agent, { apply, problem: "", siteFaults: {}, lacksHttp2: false });
  await t.rejects(both.applyAssignments([change], false), full);
  t.strictSame(applied, [change]);
});
