import { conditionsOf } from "../../model/state/conditions.ts";
import { hostnameOf } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { type Family, family } from "./exposition.ts";

export function conditionFamily(view: StateView): Family {
  const samples = [...view.table("nodes").all()].flatMap(node =>
    conditionsOf(node).map(condition => ({
      labels: { node: hostnameOf(node), id: node.id, condition },
      value: 1,
    })),
  );
  const help = "1 for each condition that a node has, such as a disk that takes no writes.";
  return family("gauge", "swarmd_node_condition", help, samples);
}
