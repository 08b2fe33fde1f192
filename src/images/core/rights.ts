import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { earlierImagesOf } from "../../model/service/earlier-images.ts";
import { imagesOf } from "../../model/service/images.ts";
import {
  givenName,
  isClusterImage,
  nameOnNode,
} from "../../model/service/options/cluster-image.ts";
import { readService } from "../../model/service/read-service.ts";
import { allRemovedByDown } from "../../model/state/releases.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { isUnderWay } from "../../model/volumes/moves.ts";
import { imagesToTakeOver } from "../../model/volumes/standbys.ts";
import { copyNameOf, mayHaveCopy } from "./registry-copies.ts";

/**
 * Decides which *images of the cluster* are needed, and which nodes may have them. These are the images
 * that no registry has, because they were built on a manager or pushed to it. Specs name them with a
 * digest of their content (content.ts), and nodes get them from managers.
 */

/** The images without a registry that tasks of this spec run or mount. */
export function clusterImagesOf(spec: ServiceSpec | undefined): readonly string[] {
  return imagesOf(readService(spec)).filter(isClusterImage);
}

export function isMember(view: StateView, nodeId: string): boolean {
  return [...view.table("members").all()].some(member => member.nodeId === nodeId);
}

/** Whether managers may give the image to the node: for its tasks, for data that it gets, or as a manager. */
export function mayTake(view: StateView, image: string, nodeId: string): boolean {
  if (isMember(view, nodeId)) return true;
  // Without a digest, a name does not identify an image.
  if (!image.includes("@")) return false;
  // The node may ask for the image of its spec, or for a manager's copy of that image from a registry.
  const isWantedImage = (own: string): boolean =>
    own === image || (mayHaveCopy(own) && copyNameOf(own) === givenName(image));
  const needsImage = (task: Task): boolean =>
    imagesOf(readService(specOfTask(view, task)?.spec)).some(isWantedImage) ||
    earlierImagesOf(view, task).some(isWantedImage) ||
    (task.volumeSources ?? []).some(source => isWantedImage(source.image));
  if (view.tasksOfNode(nodeId).some(needsImage)) return true;
  return arrivingImages(view, nodeId).some(isWantedImage);
}

/** The images of the services whose data is moving to the node, or has its standby there. */
export function arrivingImages(view: StateView, nodeId: string): readonly string[] {
  const arriving = [
    ...view
      .table("standbys")
      .unordered()
      .filter(({ nodeIds }) => nodeIds.includes(nodeId)),
    ...view
      .table("moves")
      .unordered()
      .filter(move => move.toId === nodeId && isUnderWay(move)),
  ];
  return arriving.flatMap(({ names }) => [...imagesToTakeOver(view, names).keys()]);
}

/**
 * The images of the cluster that a service needs: its own, the one to which it can roll back, and those of
 * tasks that a paused update has not reached. If such a task fails, its replacement has the same old
 * version.
 */
export function imagesNeededBy(view: StateView, service: Service): ReadonlySet<string> {
  const { id, spec, previousSpec, pendingDelete } = service;
  if (pendingDelete) return new Set();
  const images = new Set([spec, previousSpec ?? spec].flatMap(clusterImagesOf));
  for (const { specVersion, spec: earlier } of view.specsOfService(id)) {
    const others = clusterImagesOf(earlier).filter(image => !images.has(image));
    if (others.length === 0) continue;
    const runs = (task: Task): boolean =>
      task.specVersion === specVersion && isWanted(task.desiredState);
    if (view.tasksOfService(id).some(runs)) for (const image of others) images.add(image);
  }
  return images;
}

/** The images of the cluster that any service needs, and those of all stored releases. */
export function neededImages(view: StateView): ReadonlySet<string> {
  const services = view.table("services").unordered();
  const released = view
    .table("releases")
    .unordered()
    .flatMap(release => release.services);
  return new Set([
    ...services.flatMap(service => [...imagesNeededBy(view, service)]),
    ...released.flatMap(spec => imagesOf(readService(spec))).filter(isClusterImage),
  ]);
}

/** All images that a service, a schedule or a rollback may need, also those of registries. */
export function namedImages(view: StateView): ReadonlySet<string> {
  const services = view.table("services").unordered();
  const specs = services.flatMap(({ id, spec, previousSpec }) => [
    ...[spec, previousSpec ?? spec],
    ...view.specsOfService(id).map(version => version.spec),
  ]);
  const released = view
    .table("releases")
    .unordered()
    .flatMap(release => release.services);
  return new Set([...specs, ...released].flatMap(spec => imagesOf(readService(spec))));
}

/**
 * The names under which nodes keep needed images: those of the images of the cluster, and those of the
 * managers' copies of images from registries.
 */
export function neededNames(view: StateView): ReadonlySet<string> {
  const copies = [...namedImages(view)].filter(mayHaveCopy).map(copyNameOf);
  return new Set([...[...neededImages(view)].map(nameOnNode), ...copies]);
}

/**
 * Chooses between the two digests of an image (content.ts). A digest that a service already has is
 * kept, so that an unchanged image restarts nothing.
 * STORED(0.2): its services have the literal digest.
 */
export function chooseDigest(
  view: StateView,
  name: string,
  content: string,
  literal: string,
): string {
  if (content === literal) return content;
  const needed = neededImages(view);
  const stored = [content, literal].find(digest => needed.has(`${name}@${digest}`));
  return stored ?? content;
}

function imagesRunBy(services: readonly Pick<Service, "spec">[], name: string): readonly string[] {
  return services
    .flatMap(({ spec }) => clusterImagesOf(spec))
    .filter(image => givenName(image) === name);
}

/** The image of the cluster that services run by this name. Null unless there is exactly one. */
export function imageInUse(view: StateView, name: string): string | null {
  const images = imagesRunBy(view.table("services").unordered(), name);
  return new Set(images).size === 1 ? (images[0] ?? null) : null;
}

/**
 * The image whose layers a new image of this name may share, so that an upload can leave them out. Services
 * that are not jobs come first, because a rollback leaves a job with another image than theirs. Services
 * that `compose down` has removed come last.
 */
export function baseInUse(view: StateView, name: string): string | null {
  const services = view.table("services").unordered();
  const running = services.filter(({ spec }) => !readService(spec).isJob);
  const down = allRemovedByDown(view).map(spec => ({ spec }));
  return imagesRunBy([...running, ...services, ...down], name)[0] ?? null;
}
