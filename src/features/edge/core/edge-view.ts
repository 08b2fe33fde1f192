import { visibleServices } from "../../../control/core/lookup.ts";
import { edgeNodes, Sites } from "../../../control/core/services/sites.ts";
import type { EdgeView } from "../../../model/answers/edge-view.ts";
import { whyNoTraefik } from "../../../model/service/host-routes.ts";
import { readService } from "../../../model/service/read-service.ts";
import { EDGE_ID, frontOf } from "../../../model/state/edge.ts";
import type { StateView } from "../../../model/state/view.ts";

export function edgeView(view: StateView, nowMs: number): EdgeView {
  const edge = view.table("edge").get(EDGE_ID);
  return {
    isOn: edge !== undefined,
    authority: edge?.authority ?? "",
    email: edge?.email ?? "",
    constraints: edge?.constraints ?? [],
    front: frontOf(view),
    sites: new Sites(view, nowMs).all(),
    nodes: edgeNodes(view),
    traefikNote: hasTraefikLabels(view) ? (whyNoTraefik(view) ?? "") : "",
  };
}

function hasTraefikLabels(view: StateView): boolean {
  return [...visibleServices(view)].some(({ spec }) => readService(spec).traefikRoutes.length > 0);
}
