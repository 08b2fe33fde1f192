import type { Person, Right } from "../access/person.ts";
import { isAtLeast } from "../access/projects.ts";
import type { AccessEntry } from "./rows.ts";
import type { TableView } from "./view.ts";

/** Reads the table `access`, which has an entry for each key that a user has for the API. */

/** A key's last use is stored at most this often, so that requests cause few writes. */
export const USE_STEP_MS = 3_600_000;

/** The rights of a person: those of all entries with the name that have not expired. */
export function rightsOf(
  entries: TableView<AccessEntry>,
  name: string,
  nowMs: number,
): readonly Right[] {
  return [...entries.all()]
    .filter(entry => entry.name === name && entry.expiresAtMs > nowMs)
    .map(({ role, project }) => ({ role, project }));
}

/** Whether a new key makes the renewal of an earlier one unnecessary. */
export function replaces(later: Right & { readonly name: string }, earlier: AccessEntry): boolean {
  return (
    later.name === earlier.name &&
    later.project === earlier.project &&
    isAtLeast(later.role, earlier.role)
  );
}

/** The command for a new key with the same right and address. */
export function renewalCommand({ name, role, project, subprojects, address }: AccessEntry): string {
  // Quotes the address if needed: a shell would read the brackets of an IPv6 address as a pattern.
  const word = /^[\w.:-]*$/.test(address) ? address : `'${address.replaceAll("'", "'\\''")}'`;
  const projectFlag =
    project === "" ? "" : ` --project ${project}${subprojects ? " --subprojects" : ""}`;
  const addressFlag = address === "" ? "" : ` --address ${word}`;
  return `swarmd access add ${name} --role ${role}${projectFlag}${addressFlag} > ~/${name}.tar`;
}

/** The person to whom a key belongs; null without a valid entry for it. */
export function personOf(
  entries: TableView<AccessEntry>,
  key: string,
  nowMs: number,
): Person | null {
  const entry = entries.get(key);
  if (entry === undefined || entry.expiresAtMs <= nowMs) return null;
  const projects = new Set([...entries.all()].map(({ project }) => project).filter(Boolean));
  return {
    name: entry.name,
    rights: rightsOf(entries, entry.name, nowMs),
    projects: [...projects],
  };
}
