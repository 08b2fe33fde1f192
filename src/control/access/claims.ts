import type { Role } from "../../model/access/person.ts";
import { isAtLeast, mayUseImage, owns } from "../../model/access/projects.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { forkOf } from "../../model/forks/fork.ts";
import type { Claim, ClaimKind } from "../../model/service/claim.ts";
import { claimsOf, powersOf } from "../../model/service/claims.ts";
import { imagesOf } from "../../model/service/images.ts";
import { readService } from "../../model/service/read-service.ts";
import { findUsersSecret } from "../../model/service/site-users.ts";
import { findDependency } from "../../model/service/start-order.ts";
import { isWildcard } from "../../model/state/edge.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import type { StateView } from "../../model/state/view.ts";
import { COPY_PREFIXES } from "../../model/volumes/directories.ts";
import { servicesOfStack, visibleServices } from "../core/lookup.ts";
import { checkRoutes } from "./host-names.ts";
import { type Asked, powersIn } from "./powers.ts";
import { copyOfAdmins, needsAdmin, outside, volumeOfAdmins, wildcardOfAdmins } from "./refusals.ts";

/**
 * Checks the claims of a service spec: the things outside the service that it refers to by name, such as
 * volumes, secrets, images and host names. A user may claim only what belongs to their projects.
 */

/**
 * Refuses the host privileges and claims that `spec` adds to `present`, unless the user may use them.
 * `minRole` is the role that the user needs in the project of each claim.
 */
export function checkClaims(
  asked: Asked,
  spec: ServiceSpec,
  present: ServiceSpec,
  minRole: Role,
): void {
  const { view, person } = asked;
  const { name } = readService(spec);
  const presentPowers = new Set(powersIn(view, present));
  const powers = powersIn(view, spec).filter(power => !presentPowers.has(power));
  if (powers.length > 0) throw needsAdmin(`service ${name} would get`, powers);
  const presentClaims = new Set(claimsOf(present).map(claim => `${claim.kind} ${claim.name}`));
  const added = claimsOf(spec).filter(claim => !presentClaims.has(`${claim.kind} ${claim.name}`));
  const namesOf = (kind: ClaimKind): readonly string[] =>
    added.filter(claim => claim.kind === kind).map(claim => claim.name);
  const foreign = added.find(claim => !mayClaim(asked, claim, spec, minRole));
  if (foreign !== undefined) {
    const noun = foreign.kind === "dependency" ? "service" : foreign.kind;
    throw outside(person, `${noun} ${foreign.name}`);
  }
  const wildcard = namesOf("host name").find(isWildcard);
  if (wildcard !== undefined) throw wildcardOfAdmins(wildcard);
  checkRoutes(asked, namesOf("host name"), minRole);
  const volumes = namesOf("volume");
  const reserved = volumes.length === 0 ? [] : privilegedVolumes(view);
  const shared = volumes.find(volume => reserved.some(other => mayBeSame(volume, other)));
  if (shared !== undefined) throw volumeOfAdmins(shared);
  const copy = volumes.find(volume => mayBeCopy(volume, name));
  if (copy !== undefined) throw copyOfAdmins(copy);
}

/** Whether the volume may be one of swarmd's own copies, which can have the content of a host's directory. */
function mayBeCopy(volume: string, service: string): boolean {
  const name = volume.replace(/^\{\{\s*\.(?:Service|Task)\.Name\s*\}\}/, service);
  return COPY_PREFIXES.some(prefix =>
    name.includes("{{") ? mayBeSame(name, prefix) : name.startsWith(prefix),
  );
}

/** Whether the claimed name belongs to a project in which the person has at least `minRole`. */
function mayClaim(
  { view, person }: Asked,
  claim: Claim,
  spec: ServiceSpec,
  minRole: Role,
): boolean {
  const { kind, name } = claim;
  const rights = person.rights.filter(({ role }) => isAtLeast(role, minRole));
  const ownsAny = (names: readonly string[]): boolean =>
    rights.some(({ project }) => names.some(other => owns(project, other)));
  switch (kind) {
    // A "power" is a host privilege, such as a bind mount. `checkClaims` checks both kinds itself.
    case "power":
    case "host name":
      return true;
    case "image":
      return mayUseImage(person, name) || isImageOfFork(view, spec, name);
    case "dependency": {
      const found = findDependency(serviceName => view.serviceByName(serviceName), spec, name);
      if (found !== undefined) return ownsAny([found.spec.Name]);
      // The service may be created later in the stack. Its name is stored with the stack's prefix.
      return ownsAny([name]) || stackOf(readService(spec).labels) !== "";
    }
    case "secret of users": {
      const found = findUsersSecret(view, spec, name);
      if (found !== undefined) return ownsAny([found.spec.Name]);
      return ownsAny([name]) || stackOf(readService(spec).labels) !== "";
    }
    default:
      return ownsAny([name]);
  }
}

/** Whether the service's fork runs the image already. A fork has the images of production. */
function isImageOfFork(view: StateView, { Labels }: ServiceSpec, image: string): boolean {
  const fork = forkOf(view, Labels);
  return (
    fork !== undefined &&
    servicesOfStack(view, fork.id).some(({ spec }) => imagesOf(readService(spec)).includes(image))
  );
}

/** The volumes of services with host privileges. Writing to one could give control of the host. */
function privilegedVolumes(view: StateView): readonly string[] {
  return [...visibleServices(view)]
    .filter(({ spec }) => powersOf(spec).length > 0)
    .flatMap(({ spec }) => claimsOf(spec).filter(({ kind }) => kind === "volume"))
    .map(({ name }) => name);
}

/** Whether two volume names may be equal. For templates, only the part before `{{` is compared. */
function mayBeSame(volume: string, other: string): boolean {
  const fixed = (name: string): string => name.split("{{", 1)[0] ?? "";
  return `${volume}${other}`.includes("{{")
    ? fixed(volume).startsWith(fixed(other)) || fixed(other).startsWith(fixed(volume))
    : volume === other;
}
