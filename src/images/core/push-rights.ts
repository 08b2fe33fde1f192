import type { Person } from "../../model/access/person.ts";
import { isAtLeast, ownerNameOf, roleOn } from "../../model/access/projects.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { powersOf } from "../../model/service/claims.ts";
import { imagesOf } from "../../model/service/images.ts";
import { givenName, shortDigestOf } from "../../model/service/options/cluster-image.ts";
import { networkOwnerOf } from "../../model/service/options/companion.ts";
import { readService } from "../../model/service/read-service.ts";
import type { StateView } from "../../model/state/view.ts";
import { isOfRegistry, parseImageReference, repositoryOf } from "../../model/text/reference.ts";
import { neededImages } from "./rights.ts";

/** Why a user who is not an admin may not load an image with this name; null if they may. */
export function pushRefusal(view: StateView, person: Person, image: string): string | null {
  if (isOfRegistry(image)) return "its name refers to a registry: push it there";
  // Refuse a digest, and a tag in the form that swarmd gives its own images.
  if (parseImageReference(image).digest !== "" || shortDigestOf(image) !== "") {
    return "it needs a tag of your own";
  }
  const mayDeploy = (name: string): boolean => isAtLeast(roleOn(person, name), "deploy");
  if (!mayDeploy(ownerNameOf(image))) {
    const { project = "PROJECT" } = person.rights.find(({ role }) => role === "deploy") ?? {};
    return `use a name in your project, such as ${project}_web:2 or ${project}/web:2`;
  }
  // Check all tags of the repository, because a user with the role `operate` can make a service run any
  // of them, even a service with host privileges.
  const repository = repositoryOf(image);
  const uses = (spec: ServiceSpec): boolean =>
    imagesOf(readService(spec)).some(used => repositoryOf(used) === repository);
  const isForeign = (spec: ServiceSpec): boolean => {
    const { name, labels } = readService(spec);
    const main = networkOwnerOf(labels);
    // A companion (a sidecar) shares the network of its main service, so that one's privileges count too.
    const mainSpec = main === null ? undefined : view.serviceByName(main)?.spec;
    return !mayDeploy(name) || [spec, mainSpec ?? spec].some(hasHostPrivileges);
  };
  const specs = view
    .table("services")
    .unordered()
    .flatMap(({ spec, previousSpec }) => [spec, previousSpec ?? spec]);
  return specs.some(spec => uses(spec) && isForeign(spec))
    ? "a service of another project, or one with host privileges, uses it: ask an admin"
    : null;
}

function hasHostPrivileges(spec: ServiceSpec): boolean {
  return powersOf(spec).length > 0;
}

/** The images of the cluster whose names the person may push. */
export function ownImages(view: StateView, person: Person): readonly string[] {
  return [...neededImages(view)].filter(
    image => pushRefusal(view, person, givenName(image)) === null,
  );
}
