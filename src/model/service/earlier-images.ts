import { ownerNameOf, owns } from "../access/projects.ts";
import type { ReleaseFields } from "../state/release-rows.ts";
import { releasesOf } from "../state/releases.ts";
import type { Task } from "../state/rows.ts";
import { stackOf } from "../state/stack-names.ts";
import { hasRun, isTerminal } from "../state/task-state.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import { isClusterImage } from "./options/cluster-image.ts";
import { readService, type ServiceSettings } from "./read-service.ts";

/**
 * Chooses the images whose pages visitors may still have open. A new container of a service with the label
 * `swarmd.assets` gets their files (docs/design/project-files.md).
 */

const IMAGES_MAX = 3;

/** An image that a service has had. */
interface Version {
  readonly image: string;
  readonly hasFailed: boolean;
  /** The number of its release. Absent if none has recorded it. */
  readonly number?: number;
}

/** The service's version in each release, the newest first. */
function versionsIn(releases: readonly ReleaseFields[], name: string): readonly Version[] {
  return releases.toReversed().flatMap(({ number, services, state, failure }) => {
    const spec = services.find(({ Name }) => Name === name);
    // After the failure of another service without a rollback, this one goes on serving.
    const hasFailed = state === "rolled back" || (state === "failed" && failure?.service === name);
    return spec === undefined ? [] : { image: readService(spec).image, hasFailed, number };
  });
}

/**
 * The last three versions with other images than `own`, the newest first. Failed attempts do not displace
 * them. The last attempt among them is added, because it may have served pages before it failed.
 */
function lastVersions(versions: readonly Version[], own: string): readonly Version[] {
  const chosen: Version[] = [];
  const good = new Set<string>();
  for (const version of versions) {
    if (good.size === IMAGES_MAX) break;
    if (version.image === own || good.has(version.image)) continue;
    if (!version.hasFailed) good.add(version.image);
    else if (chosen.some(({ hasFailed }) => hasFailed)) continue;
    chosen.push(version);
  }
  return chosen;
}

/**
 * Whether all who may deploy the service may read the image. An admin may once have given it the image of
 * another project, and access rules protect those that no registry has.
 */
function isReadable(image: string, { name, image: own }: ServiceSettings): boolean {
  if (!isClusterImage(image)) return true;
  const owner = ownerNameOf(image);
  const [project = name] = name.split("_", 1);
  return owns(project, owner) || (isClusterImage(own) && owner === ownerNameOf(own));
}

/** The images from which the task's container gets assets, the newest first. None once it has started. */
export function earlierImagesOf(view: StateView, task: Task): readonly string[] {
  const spec = specOfTask(view, task)?.spec;
  const { assets, image: own } = readService(spec);
  if (!spec || assets.length === 0 || hasRun(task) || isTerminal(task.status.state)) return [];
  const released = versionsIn(releasesOf(view, stackOf(spec.Labels)), spec.Name);
  // `service update` makes no release, so only the service knows the image that it has replaced.
  const { image } = readService(view.table("services").get(task.serviceId)?.previousSpec ?? spec);
  const isReleased = released.some(version => version.image === image);
  const versions = isReleased ? released : [{ image, hasFailed: false }, ...released];
  const images = new Set(lastVersions(versions, own).map(version => version.image));
  return [...images].filter(earlier => isReadable(earlier, readService(spec)));
}

/** The releases that the history must keep, because new containers get the assets of their images. */
export function releasesWithAssets<R extends ReleaseFields>(all: readonly R[]): readonly R[] {
  // A project that is down may come back with the services that it had.
  const specs = all.findLast(({ services }) => services.length > 0)?.services ?? [];
  const versions = specs
    .filter(spec => readService(spec).assets.length > 0)
    .flatMap(spec => lastVersions(versionsIn(all, spec.Name), readService(spec).image));
  return all.filter(release => versions.some(({ number }) => number === release.number));
}
