import type { Problem } from "../../../../model/answers/problem.ts";
import { hostnameOf, type Node } from "../../../../model/state/rows.ts";
import {
  clusterVersion,
  isSupported,
  nodeVersionText,
  OWN_VERSION,
  runsAtLeast,
} from "../../../../model/state/versions.ts";
import type { StateView } from "../../../../model/state/view.ts";

/** The problem of a connected node whose release differs from that of the others. */
export function versionProblem(view: StateView, node: Node): Problem | null {
  const effect = effectOn(view, node);
  if (effect === null) return null;
  return {
    key: `version/${node.id}`,
    kind: "version",
    text: `Host ${hostnameOf(node)} runs swarmd ${nodeVersionText(node)}`,
    ...effect,
    command: "swarmd upgrade",
    link: `#/hosts/${node.id}`,
    owner: "",
  };
}

function effectOn(view: StateView, node: Node): Pick<Problem, "level" | "detail"> | null {
  if (node.description === null) return null;
  const isCurrent = runsAtLeast(node, OWN_VERSION);
  const cluster = clusterVersion(view);
  if (!isSupported(node)) {
    const cure = isCurrent
      ? `Install swarmd ${OWN_VERSION} there, or upgrade the other hosts`
      : "Upgrade it";
    const effects = "its containers keep running, but it starts no tasks and makes no backups";
    return { level: "warning", detail: `the cluster is ${cluster}: ${effects}. ${cure}` };
  }
  if (isCurrent) return null;
  if (!runsAtLeast(node, cluster)) {
    const effects = "its containers keep running, but it gets no tasks that need the new release";
    return { level: "warning", detail: `it has missed the upgrade to ${cluster}: ${effects}` };
  }
  // A leader of the previous release drops the versions of all nodes, so then none is known to be behind.
  const nodes = view.table("nodes").unordered();
  if (!nodes.some(other => runsAtLeast(other, OWN_VERSION))) return null;
  return { level: "note", detail: `what is new in ${OWN_VERSION} waits for its upgrade` };
}
