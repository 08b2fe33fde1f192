import { listed } from "../../../base/text.ts";
import type { Problem } from "../../../model/answers/problem.ts";
import type { StateView } from "../../../model/state/view.ts";
import { nodeHostname } from "../lookup.ts";

/** Nodes that reach the leader only through another manager. */
export function linkProblems(view: StateView): readonly Problem[] {
  return [...view.table("nodes").all()].flatMap(({ id, status: { state, detour } }) => {
    if (state !== "ready" || detour === undefined) return [];
    const [name, leader, via] = [id, detour.leaderId, detour.viaId].map(one =>
      nodeHostname(view, one),
    );
    const isManager = view
      .table("members")
      .unordered()
      .some(({ nodeId }) => nodeId === id);
    const vote = isManager ? ", but does not vote" : "";
    return {
      key: `link/${id}`,
      kind: "network",
      level: "urgent",
      text: `The link between ${leader} and ${name} is broken`,
      detail:
        `${name} is connected through ${via}, and keeps its tasks${vote}. ` +
        "Check the firewalls and the network of both hosts",
      command: "swarmd network doctor",
      link: `#/hosts/${id}`,
      owner: "",
    };
  });
}

/** What the last probe has found. A host that is down has a problem of its own. */
export function networkProblems(view: StateView): readonly Problem[] {
  const nodes = view.table("nodes");
  const isReady = (id: string): boolean => nodes.get(id)?.status.state === "ready";
  return [...nodes.all()].flatMap(({ id, unreachableFrom = [] }) => {
    const others = unreachableFrom.filter(isReady).map(one => nodeHostname(view, one));
    if (!isReady(id) || others.length === 0) return [];
    return {
      key: `network/${id}`,
      kind: "network",
      level: "urgent",
      text: `Containers on ${nodeHostname(view, id)} cannot be reached from ${listed(others)}`,
      detail: "packets of overlay networks do not arrive. A firewall may drop them",
      command: "swarmd network doctor",
      link: `#/hosts/${id}`,
      owner: "",
    };
  });
}
