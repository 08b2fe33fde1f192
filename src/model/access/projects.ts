import { SwarmError } from "../../base/errors.ts";
import { parseImageReference } from "../text/reference.ts";
import { isAdmin, type Person, ROLES, type Role } from "./person.ts";

/**
 * A project is a name. `shop` owns the objects named `shop` and all that begin with `shop_`, as those of
 * a stack do. The empty project is the whole cluster.
 */
export function owns(project: string, name: string): boolean {
  return project === "" || name === project || name.startsWith(`${project}_`);
}

/** An underscore ends the project in the names of its objects. */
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

/** Whether the rules of access apply to requests of this person; null for a user of the socket. */
export function isLimited(person: Person | null): person is Person {
  return person !== null && !isAdmin(person);
}

/** The greatest role that the person has for an object with this name; null without any. */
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

/** The tags that `swarmd compose` gives, also as the beginning of an image's tag on a node. */
const MADE_BY_COMPOSE = /:swarmd-(?:build|files)(?:$|[.@])/;

/**
 * Whether the person may use an image that no registry has. `shop:2`, `shop_web:2` and `shop/web:2` belong to
 * the project `shop`, if somebody has a right in it. The builds and files of `swarmd compose` always do.
 * Images that belong to no project are for everybody.
 */
export function mayUseImage(person: Person, image: string): boolean {
  const first = ownerNameOf(image);
  const isOfProject =
    MADE_BY_COMPOSE.test(image) || (person.projects ?? []).some(project => owns(project, first));
  return !isOfProject || isAtLeast(roleOn(person, first), "operate");
}

/** The part of an image's name that says to which project it belongs. */
export function ownerNameOf(image: string): string {
  const { path } = parseImageReference(image);
  return path.replace(/^library\//, "").split("/", 1)[0] ?? "";
}

/** A name, perhaps of a task (`web.1`), that is not a part of an image, a path or an address. */
const NAME = /(?<![\w./:@-])[a-zA-Z0-9][\w-]*(?![\w/@-]|:\S|\.[a-zA-Z])/g;

/**
 * A text for users without the names of services that the person may not see. Texts are stored, also by
 * earlier releases, so only the names count, wherever they stand. A word that is such a name goes too.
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
