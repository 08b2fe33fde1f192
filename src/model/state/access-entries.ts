import type { Person, Right } from "../access/person.ts";
import type { AccessEntry } from "./rows.ts";
import type { TableView } from "./view.ts";

/** The last use of a key is stored no more often, so that requests cause few writes. */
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
