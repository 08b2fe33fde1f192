import { SwarmError } from "../../base/errors.ts";
import type { Person, Role } from "../../model/access/person.ts";
import { roleInCluster } from "../../model/access/projects.ts";

/** The error for a person who needs a higher role. `name` is the object, or `CLUSTER.name`. */
export function needsRole(person: Person, role: Role, name: string): SwarmError {
  const [project = ""] = name.split("_", 1);
  const where = project === "" ? "" : ` --project ${project}`;
  // Keys for one project are often those of CI, which should not get the whole cluster.
  if (name === "" && roleInCluster(person) === null) {
    return refused(
      `${person.name} needs the role ${role} in the whole cluster: ask an admin to do this`,
    );
  }
  return refused(
    `${person.name} needs the role ${role} ` +
      `${name === "" ? "in the whole cluster" : `for ${name}`}: an admin can grant it (swarmd access ` +
      `add ${person.name} --role ${role}${where})`,
  );
}

/** The error for a name outside the person's projects. */
export function outside(person: Person, what: string): SwarmError {
  const names = projectsOf(person).map(project => `${project} or ${project}_…`);
  return refused(
    `${what} is outside the projects of ${person.name}: use the names ${names.join(", ")}`,
  );
}

/** The error for a host name outside the person's projects. */
export function hostOutside(person: Person, host: string): SwarmError {
  const names = projectsOf(person).map(project => `${project.toLowerCase()}.example.com`);
  return refused(
    `host name ${host} is outside the projects of ${person.name}: one part of it must be the project, ` +
      `as in ${names.join(", ")}. An admin can set others (label swarmd.host)`,
  );
}

/** The error for a host name that suits the person's project, and another one too. */
export function hostInUse(host: string): SwarmError {
  return refused(`host name ${host} also belongs to another project: only an admin may do this`);
}

export function wildcardOfAdmins(host: string): SwarmError {
  return refused(
    `host name ${host} is a wildcard, which can take the names of other projects: only a cluster ` +
      "admin may set it",
  );
}

export function volumeOfAdmins(volume: string): SwarmError {
  return refused(
    `volume ${volume} is mounted by a service with host privileges: only a cluster admin may mount ` +
      "it elsewhere",
  );
}

export function copyOfAdmins(volume: string): SwarmError {
  return refused(
    `volume ${volume} may be a copy that swarmd has made of other data: only a cluster admin may ` +
      "mount it. Begin the name with that of your project",
  );
}

function projectsOf({ rights }: Person): readonly string[] {
  return [...new Set(rights.map(({ project }) => project))].filter(Boolean).sort();
}

/** The error for a request that involves host privileges. */
export function needsAdmin(what: string, powers: readonly string[]): SwarmError {
  const text = `${what} host privileges (${[...new Set(powers)].join(", ")})`;
  return refused(`${text}: only a cluster admin may do this`);
}

/** The error for an object that the person may not see. It must not reveal that the object exists. */
export function unknown(noun: string, ref: string): SwarmError {
  return new SwarmError("not_found", `${noun} ${ref} not found`);
}

function refused(text: string): SwarmError {
  return new SwarmError("permission_denied", text);
}
