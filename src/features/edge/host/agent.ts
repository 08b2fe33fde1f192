import type { AgentPort, AssignmentChange } from "../../../model/node/assignment.ts";
import { isEdgeChange } from "../../../model/state/edge.ts";
import type { EdgeProxy } from "./proxy.ts";

/** Adds the edge to the node's agent: its assignments go to the proxy. */
export function withEdge(
  agent: AgentPort,
  proxy: Pick<EdgeProxy, "apply" | "problem" | "siteFaults" | "lacksHttp2">,
): AgentPort {
  return {
    describe: async () => ({
      ...(await agent.describe()),
      edge: proxy.problem,
      siteFaults: proxy.siteFaults,
      ...(proxy.lacksHttp2 && { lacksHttp2: true }),
    }),
    applyAssignments: async (changes, complete) => {
      // The proxy goes first, because the agent may fail, for example if the disk is full.
      proxy.apply(changes.filter(isEdgeChange), complete);
      const others: AssignmentChange[] = changes.filter(change => !isEdgeChange(change));
      await agent.applyAssignments(others, complete);
    },
    programmed: () => agent.programmed(),
    readLogs: (subscription, signal) => agent.readLogs(subscription, signal),
  };
}
