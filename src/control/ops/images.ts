import { addTo } from "../../base/group-by.ts";
import { neededNames } from "../../images/core/rights.ts";
import type { ClusterImageView } from "../../model/answers/cluster-image-view.ts";
import { isClusterImage, nameOnNode } from "../../model/service/options/cluster-image.ts";
import { readService } from "../../model/service/read-service.ts";
import type { StateView } from "../../model/state/view.ts";
import { askNodes, type OperationContext } from "../context.ts";
import { hostOf } from "../core/lookup.ts";
import type { OperationArgs, OperationResult } from "../operations.ts";

export async function listImages(
  ctx: OperationContext,
  { prune }: OperationArgs<"image.list">,
): Promise<OperationResult<"image.list">> {
  const { view } = ctx;
  const question = { kind: "images", ...(prune && { keep: [...neededNames(view)] }) } as const;
  const answers = await askNodes(ctx, view.table("nodes").all(), question);
  const services = servicesByImage(view);
  // Without a prune, those that no node has are listed too.
  const found = new Map<string, string[]>(
    prune ? [] : [...services.keys()].map(name => [name, []]),
  );
  for (const [id, { images }] of answers) {
    for (const name of images) addTo(found, name, hostOf(view, id));
  }
  const viewOf = ([name, at]: readonly [string, readonly string[]]): ClusterImageView => {
    return { name, nodes: [...at].sort(), services: services.get(name) ?? [] };
  };
  return [...found].map(viewOf).sort((a, b) => (a.name < b.name ? -1 : 1));
}

function servicesByImage(view: StateView): ReadonlyMap<string, readonly string[]> {
  const services = new Map<string, string[]>();
  for (const { spec, previousSpec, pendingDelete } of view.table("services").all()) {
    if (pendingDelete) continue;
    const specs = [spec, previousSpec ?? spec];
    const images = specs.map(one => readService(one).image).filter(isClusterImage);
    for (const name of new Set(images.map(nameOnNode))) {
      services.set(name, [...(services.get(name) ?? []), spec.Name ?? ""]);
    }
  }
  return services;
}
