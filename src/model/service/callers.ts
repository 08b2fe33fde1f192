import type { Task } from "../state/rows.ts";

/** The ports and routes by which a service can be reached. The result of `readService` has these fields. */
export interface Entrances {
  readonly ports: readonly unknown[];
  readonly hostRoutes: readonly unknown[];
  readonly traefikRoutes: readonly unknown[];
  readonly forkRoutes: readonly unknown[];
}

/**
 * Further evidence that a service has callers. It is weaker than a port, because a one-time step can have
 * it too: other services depend on a migration, for example. So each caller passes only the evidence that
 * is reliable for its decision.
 */
export interface CallerSigns {
  readonly hasDependants?: boolean;
  readonly keepsData?: boolean;
  /** Tasks of the service. They count as evidence if one was last seen listening on a port. */
  readonly tasks?: readonly Task[];
}

/** Whether visitors or other services call a service. */
export function hasCallers(
  { ports, hostRoutes, traefikRoutes, forkRoutes }: Entrances,
  { hasDependants = false, keepsData = false, tasks = [] }: CallerSigns = {},
): boolean {
  return (
    ports.length + hostRoutes.length + traefikRoutes.length + forkRoutes.length > 0 ||
    hasDependants ||
    keepsData ||
    tasks.some(({ status }) => status.listening !== undefined)
  );
}
