import type { Person, Role } from "../../model/access/person.ts";
import { isAtLeast } from "../../model/access/projects.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { powersOf } from "../../model/service/claims.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Task } from "../../model/state/rows.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";

/** Who asks, and the state at this moment. */
export interface Asked {
  readonly view: StateView;
  readonly nowMs: number;
  readonly person: Person;
}

/** A companion is in the network namespace of its main service. */
export function powersIn(view: StateView, spec: ServiceSpec): readonly string[] {
  const { main } = readService(spec);
  const other = main === null ? undefined : view.serviceByName(main);
  return [...powersOf(spec), ...(other === undefined ? [] : powersOf(other.spec))];
}

/**
 * The powers of the service, and of the spec from which the task was made: an update may still be on
 * its way.
 */
export function powersOfTask(view: StateView, task: Task): readonly string[] {
  const specs = [specOfTask(view, task), view.table("services").get(task.serviceId)];
  return specs.flatMap(row => (row === undefined ? [] : powersIn(view, row.spec)));
}

/**
 * Services with power over their hosts belong to admins. Others only operate them, whatever role they
 * have.
 */
export function roleWith(powers: readonly string[], role: Role | null): Role | null {
  return powers.length > 0 && isAtLeast(role, "operate") ? "operate" : role;
}
