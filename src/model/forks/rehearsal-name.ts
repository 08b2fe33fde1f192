import { scoped } from "../state/stack-names.ts";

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
