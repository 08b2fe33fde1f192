import { scoped, unscoped } from "./stack-names.ts";

/**
 * The fork of a rehearsal has a name within production's, such as `shop_rehearsal-3fa2`. Rights follow names,
 * so whoever may deploy production may rehearse.
 */

export function rehearsalName(production: string, hex: string): string {
  return scoped(production, `rehearsal-${hex}`);
}

export function isRehearsalName(production: string, name: string): boolean {
  const prefix = rehearsalName(production, "");
  return name.startsWith(prefix) && /^[0-9a-f]{1,8}$/.test(name.slice(prefix.length));
}

/** Whether an object has the project's prefix, and does not belong to one of its rehearsals. */
export function isNamedIn(project: string, name: string): boolean {
  const own = unscoped(project, name);
  const [first = "", ...rest] = own.split("_");
  return own !== name && !(rest.length > 0 && isRehearsalName(project, scoped(project, first)));
}
