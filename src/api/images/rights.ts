import { SwarmError } from "../../base/errors.ts";
import { IN_REGISTRY } from "../../images/offers.ts";
import type { Person } from "../../model/access/person.ts";
import { isAtLeast, roleAnywhere, roleOn } from "../../model/access/projects.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { imagesOf } from "../../model/service/images.ts";
import { givenName, isClusterImage } from "../../model/service/options/cluster-image.ts";
import { readService } from "../../model/service/read-service.ts";
import { repositoryOf } from "../../model/text/reference.ts";
import { normalizeServiceSpec } from "../../model/validation/service.ts";
import type { Exchange } from "../exchange.ts";
import { managerOf } from "../node-state.ts";
import { askOnlyRegistry, askRegistry, mayOffer } from "./distribution.ts";

/**
 * Checks which images a limited user may run or push. A limited user is a remote user who is not an admin
 * of the whole cluster. A "cluster image" is in no registry: the managers store it.
 */

/**
 * Refuses a limited user's service unless the registry lets that user pull its images. A node runs its
 * local copy of an image even if the registry refuses it, so another project's private image would
 * otherwise start without credentials. Images that the service has in `present` are accepted.
 *
 * @param auth - the credentials that the service gets, as in X-Registry-Auth.
 * @param siblings - the services of its project. Their exact images pass too, as for `compose run`.
 */
export async function checkImages(
  exchange: Exchange,
  sent: object,
  present: ServiceSpec,
  auth: string,
  siblings: readonly ServiceSpec[] = [],
): Promise<void> {
  const { limited } = exchange;
  // A user without `deploy` is refused by the cluster anyway.
  if (limited === null || !isAtLeast(roleAnywhere(limited), "deploy")) return;
  const presentRepositories = new Set(imagesOf(readService(present)).map(repositoryOf));
  const siblingImages = siblings
    .filter(({ Name = "" }) => isAtLeast(roleOn(limited, Name), "deploy"))
    .flatMap(spec => imagesOf(readService(spec)));
  for (const image of imagesOf(readService(normalizeServiceSpec(sent)))) {
    // The leader decides about images that no registry has.
    if (isClusterImage(image)) continue;
    const isInUse = presentRepositories.has(repositoryOf(image)) || siblingImages.includes(image);
    if (isInUse) continue;
    const { status } = await askRegistry(exchange, image, auth);
    if (status === 200) continue;
    throw new SwarmError(
      "permission_denied",
      `the registry does not confirm that ${limited.name} may use image ${image}: check its name, ` +
        "and send your credentials with --with-registry-auth. If it is not in a registry, push it " +
        "first: swarmd image push",
    );
  }
}

/**
 * Throws permission_denied unless the person may push an image with this name. Names that a registry has
 * are refused: tasks would run the pushed image whenever the registry does not answer.
 */
export async function checkPush(exchange: Exchange, person: Person, image: string): Promise<void> {
  const reason =
    (await managerOf(exchange.deps).images.pushRefusal(person, image, exchange.signal)) ??
    ((await askOnlyRegistry(exchange, image)).status === 200 ? IN_REGISTRY : null);
  if (reason === null) return;
  throw new SwarmError("permission_denied", `${person.name} may not push ${image}: ${reason}`);
}

/** Throws permission_denied if a limited user names a cluster image with another image's digest. */
export async function checkDigest(exchange: Exchange, image: string): Promise<void> {
  const { limited, deps, signal } = exchange;
  if (limited === null || (await managerOf(deps).images.isGenuine(image, signal))) return;
  throw new SwarmError(
    "permission_denied",
    `this manager has no image ${givenName(image)} with that digest: send it first (swarmd image push)`,
  );
}

/** Runs `checkDigest` for all images of a service. The leader refuses the names of other projects. */
export async function checkDigests(exchange: Exchange, sent: object): Promise<void> {
  const { limited } = exchange;
  if (limited === null || !isAtLeast(roleAnywhere(limited), "operate")) return;
  for (const image of imagesOf(readService(normalizeServiceSpec(sent)))) {
    if (isClusterImage(image) && mayOffer(exchange, image)) await checkDigest(exchange, image);
  }
}
