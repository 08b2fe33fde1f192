import { addTo } from "../../../base/lookups.ts";
import { ordersFor } from "../../../images/core/orders.ts";
import { imagesNeededBy, neededNames } from "../../../images/core/rights.ts";
import { orderImage } from "../../../images/spread.ts";
import { isLimited, mayUseImage } from "../../../model/access/projects.ts";
import type { ClusterImageView } from "../../../model/answers/cluster-image-view.ts";
import type { StackRequest } from "../../../model/answers/stack-request.ts";
import {
  givenName,
  isClusterImage,
  nameOnNode,
} from "../../../model/service/options/cluster-image.ts";
import type { StateView } from "../../../model/state/view.ts";
import { normalizeServiceSpec } from "../../../model/validation/service.ts";
import { sees } from "../../access/sight.ts";
import { CLUSTER } from "../../access/subjects.ts";
import { askerOf, askNodes, type OperationContext } from "../../context.ts";
import { nodeHostname } from "../../core/lookup.ts";
import { operation } from "../../operation.ts";

/** Longer than usual, because nodes read the configuration of their images. */
const IMAGES_TIMEOUT_MS = 15_000;

async function listImages(
  ctx: OperationContext,
  { prune }: { readonly prune: boolean },
): Promise<readonly ClusterImageView[]> {
  const { view } = ctx;
  // With `keep`, each node removes all other cluster images, and answers with those that it removed.
  const question = { kind: "images", ...(prune && { keep: [...neededNames(view)] }) } as const;
  const answers = await askNodes(ctx, view.table("nodes").all(), question);
  const services = servicesByImage(view);
  // Without a prune, also list needed images that no node has.
  const found = new Map<string, string[]>(
    prune ? [] : [...services.keys()].map(name => [name, []]),
  );
  for (const [id, { images }] of answers) {
    for (const name of images) addTo(found, name, nodeHostname(view, id));
  }
  const viewOf = ([name, at]: readonly [string, readonly string[]]): ClusterImageView => {
    return { name, nodes: [...at].sort(), services: services.get(name) ?? [] };
  };
  return [...found].map(viewOf).sort((a, b) => (a.name < b.name ? -1 : 1));
}

function servicesByImage(view: StateView): ReadonlyMap<string, readonly string[]> {
  const services = new Map<string, string[]>();
  for (const service of view.table("services").all()) {
    const names = new Set([...imagesNeededBy(view, service)].map(nameOnNode));
    for (const name of names) addTo(services, name, service.spec.Name);
  }
  return services;
}

/** Has the managers pull a stack's images. Returns those that one still lacks after some seconds. */
async function fetchImages(
  ctx: OperationContext,
  { Services = [], RegistryAuth = {} }: StackRequest,
): Promise<
  readonly {
    readonly host: string;
    readonly image: string;
    readonly reason: string;
    readonly isComing: boolean;
  }[]
> {
  const { view, person, signal } = ctx;
  const all = Services.map(normalizeServiceSpec)
    .flatMap(spec => ordersFor(view, spec, RegistryAuth[spec.Name] ?? ""))
    .filter(
      ({ image }) => !isLimited(person) || !isClusterImage(image) || mayUseImage(person, image),
    );
  const orders = new Map(all.map(order => [`${order.nodeId} ${order.image}`, order]));
  const statuses = [...orders.values()].map(async order => {
    const { lack: reason, isPulling = false } = await orderImage(askerOf(ctx), order, signal);
    return {
      host: nodeHostname(view, order.nodeId),
      image: givenName(order.image),
      reason,
      isComing: isPulling,
    };
  });
  return (await Promise.all(statuses)).filter(({ reason }) => reason !== "");
}

/** The VOLUME paths of an image that was loaded on hosts by hand. Null if no host that answers has it. */
async function volumesOnHosts(
  ctx: OperationContext,
  { image }: { readonly image: string },
): Promise<{ readonly volumes: readonly string[] | null }> {
  const question = { kind: "image-volumes", image } as const;
  const answers = await askNodes(ctx, ctx.view.table("nodes").all(), question);
  const found = [...answers.values()].map(({ volumes }) => volumes).filter(paths => paths !== null);
  return { volumes: found.length === 0 ? null : [...new Set(found.flat())].sort() };
}

export const IMAGE_OPERATIONS = {
  "image.volumes": operation({
    kind: "leader",
    timeoutMs: IMAGES_TIMEOUT_MS,
    access: { role: "admin", on: () => [CLUSTER] },
    run: volumesOnHosts,
  }),
  "image.fetch": operation({
    kind: "leader",
    timeoutMs: IMAGES_TIMEOUT_MS,
    access: { role: "deploy", on: () => [] },
    run: fetchImages,
  }),
  /** The images that no registry has, on all nodes. `prune` removes and returns unneeded ones. */
  "image.list": operation({
    kind: "leader",
    timeoutMs: IMAGES_TIMEOUT_MS,
    access: {
      role: ({ prune }) => (prune ? "admin" : "view"),
      on: (_asked, { prune }) => (prune ? [CLUSTER] : []),
      show: (asked, images) =>
        images
          .map(image => ({ ...image, services: image.services.filter(name => sees(asked, name)) }))
          .filter(({ services }) => services.length > 0),
    },
    run: listImages,
  }),
};
