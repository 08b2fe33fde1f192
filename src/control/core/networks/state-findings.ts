import type { DoctorFinding } from "../../../model/answers/data-path-status.ts";
import { clashAdvice, clashesOf, clashText } from "../../../model/state/host-networks.ts";
import { meshOf } from "../../../model/state/mesh.ts";
import { hostnameOf } from "../../../model/state/rows.ts";
import { lacksOnlyDaemon } from "../../../model/state/serving.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isIngress } from "../conflicts/references.ts";
import { clusterOf } from "../lookup.ts";
import { meshLaggards } from "./mesh-rotation.ts";

/** What the doctor and `swarmd status` find in the state, without a probe. */

/** A change of keys that takes longer than this is reported. */
const SLOW_ROTATION_MS = 60_000;

/** Overlay networks that overlap with the hosts' networks. */
export function subnetClashes(view: StateView): readonly DoctorFinding[] {
  const networks = [...view.table("networks").all()].map(network => ({
    name: network.spec.Name,
    ingress: isIngress(network),
    subnets: network.subnets,
  }));
  return [...view.table("nodes").all()].flatMap(node =>
    clashesOf(networks, node.description?.networks ?? []).map(clash => ({
      what: "node" as const,
      from: hostnameOf(node) || node.id,
      to: "",
      problem: clashText(clash),
      advice: clashAdvice(clash),
    })),
  );
}

/** Reports a change of keys that some hosts cannot follow. */
export function slowRotation(view: StateView, nowMs: number): readonly DoctorFinding[] {
  const mesh = meshOf(clusterOf(view));
  if (mesh.settled || nowMs - mesh.startedAtMs < SLOW_ROTATION_MS) return [];
  const blocked = {
    problem: `it cannot reach every host with generation ${mesh.generation} of the mesh keys`,
    advice: "allow UDP ports 51820 and 51821 between all hosts: generations alternate between them",
  };
  const daemonDown = {
    problem: "the rotation of keys waits for its daemon, so that its containers stay reachable",
    advice: "start or unlock swarmd there, or remove the node",
  };
  return meshLaggards(view, mesh).map(node => ({
    what: "wireguard",
    from: hostnameOf(node) || node.id,
    to: "",
    ...(lacksOnlyDaemon(node) ? daemonDown : blocked),
  }));
}
