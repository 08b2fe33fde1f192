import { SwarmError } from "../../base/errors.ts";
import { parseImageReference } from "../text/reference.ts";
import { isAdmin, type Person, ROLES, type Role } from "./person.ts";

/**
 * Whether the project owns the object with this name. `shop` owns `shop` and all names that begin with
 * `shop_`, as in a stack. The empty project is the whole cluster.
 */
export function owns(project: string, name: string): boolean {
  return project === "" || name === project || name.startsWith(`${project}_`);
}

/** A project name has no underscore, because that separates it from the rest of an object's name. */
const PROJECT = /^[A-Za-z0-9][A-Za-z0-9.-]{0,62}$/;

/** Throws invalid_argument. */
export function checkProjectName(project: string): void {
  if (project === "" || PROJECT.test(project)) return;
  throw new SwarmError(
    "invalid_argument",
    `'${project}' is not a valid project name: use up to 63 letters, digits, dots and hyphens` +
      (project.includes("_")
        ? `. An underscore ends the project, so a key for ${project.split("_", 1)[0]} covers it`
        : ""),
  );
}

/** Whether access rules apply to this user. They do not apply to admins, or to users of the socket (null). */
export function isLimited(person: Person | null): person is Person {
  return person !== null && !isAdmin(person);
}

/**
 * The greatest role that the person has for an object with this name; null without any. Each of a person's
 * *rights* grants one role in one project, and a greater role includes the lesser ones.
 */
export function roleOn({ rights }: Person, name: string): Role | null {
  return greatest(rights.filter(({ project }) => owns(project, name)).map(({ role }) => role));
}

/** The greatest role that the person has for the whole cluster; null without any. */
export function roleInCluster({ rights }: Person): Role | null {
  return greatest(rights.filter(({ project }) => project === "").map(({ role }) => role));
}

/** The greatest role that the person has somewhere. */
export function roleAnywhere({ rights }: Person): Role | null {
  return greatest(rights.map(({ role }) => role));
}

export function isAtLeast(role: Role | null, least: Role): boolean {
  return role !== null && ROLES.indexOf(role) >= ROLES.indexOf(least);
}

function greatest(roles: readonly Role[]): Role | null {
  return ROLES.findLast(role => roles.includes(role)) ?? null;
}

/** Matches the tags that `swarmd compose` gives images, also with the suffix that they get on a node. */
const MADE_BY_COMPOSE = /:swarmd-(?:build|files)(?:$|[.@])/;

/**
 * Whether the user may use an image that no registry has. An image of a project needs the role `operate`
 * there, and everybody may use other images. `shop:2`, `shop_web:2` and `shop/web:2` count as images of the
 * project `shop` only if some user has a right in that project, or if `swarmd compose` has made them.
 */
export function mayUseImage(person: Person, image: string): boolean {
  const ownerName = ownerNameOf(image);
  // `projects` lists the projects in which any user has a right, not only this one.
  const isOfProject =
    MADE_BY_COMPOSE.test(image) ||
    (person.projects ?? []).some(project => owns(project, ownerName));
  return !isOfProject || isAtLeast(roleOn(person, ownerName), "operate");
}

/** The part of an image's name that says to which project it belongs. */
export function ownerNameOf(image: string): string {
  const { path } = parseImageReference(image);
  return path.replace(/^library\//, "").split("/", 1)[0] ?? "";
}

/**
 * Matches a word that may name a service: `web` alone or in `web.1`, but not in `web:2`, `/web` or
 * `web.com`.
 */
const NAME = /(?<![\w./:@-])[a-zA-Z0-9][\w-]*(?![\w/@-]|:\S|\.[a-zA-Z])/g;

/**
 * Replaces the names of services that the user may not see with "(hidden)". Messages are stored as
 * plain text, also by earlier releases, so any word that equals such a name is replaced.
 */
export function hideServices(
  person: Person,
  text: string,
  isService: (name: string) => boolean,
): string {
  return text.replace(NAME, name =>
    isService(name) && roleOn(person, name) === null ? "(hidden)" : name,
  );
}

/** Whether everybody may join the network. An underscore means that it belongs to a project. */
export function isSharedNetwork(network: {
  readonly name: string;
  readonly attachable: boolean;
}): boolean {
  return network.attachable && !network.name.includes("_");
}
