import type { Person, Role } from "../../model/access/person.ts";
import { isAtLeast } from "../../model/access/projects.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { forkOf } from "../../model/forks/fork.ts";
import { powersOf } from "../../model/service/claims.ts";
import { networkOwnerOf } from "../../model/service/options/companion.ts";
import type { Fork } from "../../model/state/fork-rows.ts";
import type { Task } from "../../model/state/rows.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";

/**
 * Host privileges ("powers") are options such as a bind mount or an added capability. They can give a
 * container control of its host, so only admins may change a service that has any.
 */

/** The input of every access check: the user who sends the request, and the current state. */
export interface Asked {
  readonly view: StateView;
  readonly nowMs: number;
  readonly person: Person;
}

/** Sealing takes a service's host privileges away, but the fork has what they gave access to. */
export function powersOfFork(fork: Fork | undefined): readonly string[] {
  return fork?.isPrivileged ? [`a copy of privileged services of ${fork.of}`] : [];
}

/**
 * The host privileges of a spec. They include those of its fork, and of a service whose network namespace
 * it shares.
 */
export function powersIn(view: StateView, spec: ServiceSpec): readonly string[] {
  const main = networkOwnerOf(spec.Labels ?? {});
  const other = main === null ? undefined : view.serviceByName(main);
  return [
    ...powersOf(spec),
    ...(other === undefined ? [] : powersOf(other.spec)),
    ...powersOfFork(forkOf(view, spec.Labels)),
  ];
}

/** The host privileges of the task's own spec and of its service's current spec, which may be newer. */
export function powersOfTask(view: StateView, task: Task): readonly string[] {
  const specs = [specOfTask(view, task), view.table("services").get(task.serviceId)];
  return specs.flatMap(row => (row === undefined ? [] : powersIn(view, row.spec)));
}

/** Caps the role at `operate` for a service with host privileges, which only admins may change. */
export function roleWith(powers: readonly string[], role: Role | null): Role | null {
  return powers.length > 0 && isAtLeast(role, "operate") ? "operate" : role;
}
