import { MS_PER_MINUTE } from "../../base/units.ts";

/**
 * While a service's only task is being replaced, new connections wait for the new task instead of failing.
 */

/** The longest time for which a connection waits, in the kernel and in the reverse proxy. */
export const CLIENT_WAIT_MS = MS_PER_MINUTE;

/** New connections to these TCP ports of a service wait instead of being refused. */
export interface ClientWait {
  readonly ports: readonly number[];
  /** Epoch ms by the leader's clock. */
  readonly untilMs: number;
}

/** The ports of `wait` on which the task does not listen yet, so that clients still wait there. */
export function closedPorts(
  wait: ClientWait | null | undefined,
  listening: readonly number[] | null | undefined,
): readonly number[] {
  return wait?.ports.filter(port => !listening?.includes(port)) ?? [];
}
