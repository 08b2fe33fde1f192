import { EMPTY_PLAN, type Planner } from "../../model/state/planner.ts";
import { isAtLeast, nodesHoldingBack, OWN_VERSION } from "../../model/state/versions.ts";

const KEYS = ["cluster"];

/** Raises the cluster's version to the leader's own, once no node holds it back. */
export const versionPlanner: Planner = {
  name: "version",
  keysOf: ({ table }, view) =>
    (table === "nodes" || table === "members") && !isAtLeast(view, OWN_VERSION) ? KEYS : [],
  allKeys: () => KEYS,
  plan(view) {
    const [cluster] = view.table("cluster").all();
    if (cluster === undefined || isAtLeast(view, OWN_VERSION)) return EMPTY_PLAN;
    if (nodesHoldingBack(view, OWN_VERSION).length > 0) return EMPTY_PLAN;
    const fields = { clusterVersion: OWN_VERSION };
    return { ...EMPTY_PLAN, changes: [{ op: "patch", table: "cluster", id: cluster.id, fields }] };
  },
};
