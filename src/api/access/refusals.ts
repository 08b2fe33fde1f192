import { SwarmError } from "../../base/errors.ts";
import type { Person } from "../../model/access/person.ts";

/** The error for what only admins of the whole cluster may do. */
export function onlyAdmins({ name }: Person, what: string): SwarmError {
  return new SwarmError(
    "permission_denied",
    `${what} is only allowed for cluster admins, not for ${name}`,
  );
}
