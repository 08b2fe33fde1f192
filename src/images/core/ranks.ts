import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { imagesOf } from "../../model/service/images.ts";
import { needsItsContainer } from "../../model/service/kept-containers.ts";
import {
  isClusterImage,
  nameOnNode,
  shortDigestOf,
} from "../../model/service/options/cluster-image.ts";
import { isFilesImage } from "../../model/service/options/project-files.ts";
import { readService } from "../../model/service/read-service.ts";
import { runsContinuously } from "../../model/service/role.ts";
import type { Release } from "../../model/state/release-rows.ts";
import {
  currentOf,
  fallbackOf,
  isDown,
  lastTargetOf,
  releasesOf,
} from "../../model/state/releases.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { homesOf } from "../../model/volumes/homes.ts";
import { isUnderWay } from "../../model/volumes/moves.ts";
import { mountedNames } from "../../model/volumes/users.ts";
import { copyNameOf, isCopy, mayHaveCopy, neededAs } from "./registry-copies.ts";
import { arrivingImages, namedImages } from "./rights.ts";

/**
 * Ranks the images of a host, to decide which it removes when it lacks room (docs/design/disks.md).
 * *Current* images are those of services and their live tasks. *Previous* images are those to which a
 * rollback would return. Together they are *essential*: the cluster never removes their last copies.
 */

/** No registry can replace a built image, so it must survive the loss of a manager. */
export const MANAGER_COPIES_MIN = 2;

/** A key that is the same for an image in a spec and for the names that it has on nodes. */
export function keyOf(image: string): string {
  const name = nameOnNode(image);
  // A manager's copy of a registry's image gets the same key as that image.
  if (isCopy(name)) return neededAs(name);
  return mayHaveCopy(name) ? copyNameOf(name) : shortDigestOf(name) || name;
}

function imagesIn(specs: readonly (ServiceSpec | undefined)[]): readonly string[] {
  return specs.flatMap(spec => imagesOf(readService(spec)));
}

function liveImages(view: StateView, tasks: readonly Task[]): readonly string[] {
  // Failed tasks that should run count too: while an update is paused, they are replaced by tasks of their
  // own old version, which need the same image.
  const live = tasks.filter(
    task => task.desiredState === "running" || !isTerminal(task.status.state),
  );
  return imagesIn([...new Set(live.map(task => specOfTask(view, task)?.spec))]);
}

/** The images that restores in progress will need. A restore may take hours, and fills the disk meanwhile. */
function restoredImages(view: StateView): readonly string[] {
  const moves = view.table("moves").unordered().filter(isUnderWay);
  const targets = moves.flatMap(({ project }) =>
    project
      ? releasesOf(view, project.stack).filter(release => release.number === project.returnsTo)
      : [],
  );
  return imagesIn(targets.flatMap(({ services }) => services));
}

function currentImages(view: StateView, services: readonly Service[]): readonly string[] {
  const ofServices = services.flatMap(({ id, spec }) => [
    ...imagesIn([spec]),
    ...liveImages(view, view.tasksOfService(id)),
  ]);
  return [...ofServices, ...restoredImages(view)];
}

/** The releases to which a failed release, or a rollback without a number, can return the stack. */
function rollbackTargets(releases: readonly Release[]): readonly (Release | undefined)[] {
  const current = currentOf(releases);
  // Keep nothing for a project that has long been down, or it could keep a disk full for ever.
  if (isDown(current) && !current?.down?.isRecent) return [];
  const before = releases.filter(({ number }) => number < (current?.number ?? 0));
  return [current, fallbackOf(releases), lastTargetOf(before, current)];
}

function previousImages(view: StateView, services: readonly Service[]): readonly string[] {
  const releases = view.table("releases");
  const stacks = new Set(releases.unordered().map(({ stack }) => stack));
  const targets = [...stacks].flatMap(stack => rollbackTargets(releasesOf(view, stack)));
  return imagesIn([
    ...services.flatMap(({ previousSpec }) => previousSpec ?? []),
    ...targets.flatMap(release => release?.services ?? []),
  ]);
}

/** The essential images as specs name them. Several may have one key. */
export function essentialNames(view: StateView): readonly string[] {
  const services = view.table("services").unordered();
  return [...new Set([...currentImages(view, services), ...previousImages(view, services)])];
}

/** The images of services and of the previous release, by `keyOf`. Their last copies are never removed. */
export function essentialImages(view: StateView): ReadonlyMap<string, string> {
  return new Map(essentialNames(view).map(image => [keyOf(image), image]));
}

/**
 * The essential images that no running container protects from a prune, and that services need for their
 * next start: the files of projects, and the built images that only schedules run. A one-off job has no next
 * start.
 */
export function imagesToArchive(view: StateView): readonly string[] {
  const services = view
    .table("services")
    .unordered()
    .filter(({ spec }) => readService(spec).oneOff === null);
  const specs = services.filter(({ pendingDelete }) => !pendingDelete).map(({ spec }) => spec);
  const running = new Set(imagesIn(specs.filter(runsContinuously)));
  const scheduled = imagesIn(specs.filter(spec => readService(spec).schedule !== null));
  return [
    ...[...new Set([...currentImages(view, services), ...previousImages(view, services)])].filter(
      isFilesImage,
    ),
    ...scheduled.filter(image => isClusterImage(image) && !running.has(image)),
  ];
}

/** The images of the node's tasks, and of services that have their data there or will have. */
function ownImages(view: StateView, nodeId: string): readonly string[] {
  const isHere = (name: string): boolean =>
    homesOf(view, name).some(home => home.nodeId === nodeId);
  const tied = view
    .table("services")
    .unordered()
    .filter(service => [...mountedNames(service).keys()].some(isHere));
  // Some stopped containers are kept, for their next start or for their files. Removing their image would
  // remove them, and they may hold the only copy of a file.
  const kept = view.tasksOfNode(nodeId).filter(task => needsItsContainer(view, task));
  return [
    ...liveImages(view, view.tasksOfNode(nodeId)),
    ...imagesIn(kept.map(task => specOfTask(view, task)?.spec)),
    ...imagesIn(tied.map(({ spec }) => spec)),
    ...arrivingImages(view, nodeId),
    ...restoredImages(view),
  ];
}

/** The images that a node may remove, in the order of these fields. */
export interface Surplus {
  /** Images that no service, schedule or release names. */
  readonly unneeded: readonly string[];
  /** Images of older releases, the oldest first. */
  readonly old: readonly string[];
  /** Essential images, which are removed only if other hosts have them. The previous release's come last. */
  readonly spare: readonly string[];
}

/** Ranks `names`, the images that swarmd has brought to the node. Those that the node needs are left out. */
export function surplusOf(view: StateView, nodeId: string, names: readonly string[]): Surplus {
  const keysOf = (images: Iterable<string>): ReadonlySet<string> => new Set([...images].map(keyOf));
  const own = keysOf(ownImages(view, nodeId));
  const current = keysOf(currentImages(view, view.table("services").unordered()));
  const named = keysOf(namedImages(view));
  const essential = essentialImages(view);
  const releases = view.table("releases").unordered();
  const releasedAtMs = new Map(
    releases
      .toSorted((a, b) => a.createdAtMs - b.createdAtMs)
      .flatMap(release =>
        imagesIn(release.services).map(image => [keyOf(image), release.createdAtMs]),
      ),
  );
  const timeOf = (name: string): number => releasedAtMs.get(keyOf(name)) ?? 0;
  const where = (test: (key: string) => boolean): string[] =>
    names.filter(name => !own.has(keyOf(name)) && test(keyOf(name)));
  return {
    unneeded: where(key => !named.has(key)),
    old: where(key => named.has(key) && !essential.has(key)).sort((a, b) => timeOf(a) - timeOf(b)),
    spare: [
      ...where(key => current.has(key)),
      ...where(key => essential.has(key) && !current.has(key)),
    ],
  };
}
