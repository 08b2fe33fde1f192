import {
  clusterVersion,
  type MinorVersion,
  nodeVersionText,
} from "../../../model/state/versions.ts";
import { VIEWERS } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { operation } from "../../operation.ts";

interface Versions {
  readonly cluster: MinorVersion;
  /** By node id. Nodes that have never connected are missing. */
  readonly nodes: Readonly<Record<string, string>>;
}

function getVersions({ view }: OperationContext): Versions {
  const nodes = [...view.table("nodes").all()].filter(({ description }) => description !== null);
  return {
    cluster: clusterVersion(view),
    nodes: Object.fromEntries(nodes.map(node => [node.id, nodeVersionText(node)])),
  };
}

export const NODE_VERSION_OPERATIONS = {
  "versions.get": operation({ kind: "read", access: VIEWERS, run: getVersions }),
};
