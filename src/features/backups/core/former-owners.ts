import type { Person } from "../../../model/access/person.ts";
import { isAtLeast, isLimited, owns } from "../../../model/access/projects.ts";
import type { StateView } from "../../../model/state/view.ts";
import { lastRemoval } from "../../../model/volumes/backups.ts";
import { usersOf } from "../../../model/volumes/users.ts";

/**
 * The time up to which a volume's backups are hidden from this user, or undefined if none are. Rights go
 * by names, and names can be reused. For example, if `shop_db` was removed in March and a key for the
 * project `shop` was made in May, that key must not get the backups from before March.
 */
export function withheldUntil(
  view: StateView,
  person: Person | null,
  name: string,
  nowMs: number,
): number | undefined {
  if (!isLimited(person)) return undefined;
  const names = [
    name,
    ...usersOf(view, name).map(({ service }) => service.spec.Name),
    ...view.volumesNamed(name).map(({ serviceName }) => serviceName),
  ];
  const keys = view
    .table("access")
    .unordered()
    .filter(key => key.name === person.name && key.expiresAtMs > nowMs)
    .filter(({ project }) => names.some(other => owns(project, other)));
  // Prefer keys that can read data: an older view-only key must not unlock old backups for a newer key.
  const reading = keys.filter(({ role }) => isAtLeast(role, "deploy"));
  const deciding = reading.length > 0 ? reading : keys;
  // A key without a project is valid for the whole cluster.
  if (deciding.some(({ project }) => project === "")) return undefined;
  return lastRemoval(view, name, Math.min(...deciding.map(key => key.createdAtMs)));
}
