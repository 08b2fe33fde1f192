import { Backoff } from "../base/backoff.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { type ErrorCode, SwarmError, toSwarmError } from "../base/errors.ts";
import type { Rng } from "../base/rng.ts";

const RETRY = { baseMs: 100, maxMs: 2_000 };
/** Limit of managers that are asked in one round. */
const MAX_HOPS = 8;

export interface LeaderCallOptions {
  /** The first managers to ask, in this order. The leader need not be among them. */
  readonly addrs: readonly string[];
  readonly signal: AbortSignal;
  /** Rounds are retried with backoff for this long. 0 means a single round. */
  readonly timeoutMs: number;
  /** Whether the call may be repeated if its result is unknown. Default: false. */
  readonly idempotent?: boolean;
}

/**
 * Makes a call on the leader. In each round it tries the managers in turn, and follows the address in
 * `not_leader` answers. After a temporary failure, such as an election or a rate limit, it starts a new
 * round.
 */
export async function callLeader<T>(
  call: (addr: string) => Promise<T>,
  options: LeaderCallOptions,
  deps: { readonly clock: Clock; readonly rng: Rng },
): Promise<T> {
  const endMs = deps.clock.monoMs() + options.timeoutMs;
  const backoff = new Backoff(RETRY, deps.rng);
  for (;;) {
    options.signal.throwIfAborted();
    const outcome = await tryManagers(call, options);
    if (outcome.ok) return outcome.value;
    const delayMs = backoff.nextMs();
    if (!isWorthRepeating(outcome.error, options) || deps.clock.monoMs() + delayMs > endMs) {
      throw outcome.error;
    }
    await sleep(deps.clock, delayMs, options.signal);
  }
}

type CallResult<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: SwarmError };

async function tryManagers<T>(
  call: (addr: string) => Promise<T>,
  options: LeaderCallOptions,
): Promise<CallResult<T>> {
  const waiting = [...options.addrs];
  const tried = new Set<string>();
  let error = new SwarmError("unavailable", "no manager's address is known");
  while (tried.size < MAX_HOPS) {
    const addr = waiting.shift();
    if (addr === undefined) break;
    if (tried.has(addr)) continue;
    tried.add(addr);
    try {
      return { ok: true, value: await call(addr) };
    } catch (thrown) {
      error = toSwarmError(thrown);
      if (!isWorthRepeating(error, options)) break;
      const leader = error.details["leader"];
      if (typeof leader === "string" && leader !== "") waiting.unshift(leader);
    }
  }
  return { ok: false, error };
}

/** Errors that prove that the server did nothing. */
const REFUSALS: readonly ErrorCode[] = ["not_leader", "unavailable", "resource_exhausted"];
/** Errors after which the server may have carried out the call. */
const UNKNOWN: readonly ErrorCode[] = ["unknown_outcome", "deadline_exceeded"];

function isWorthRepeating(error: SwarmError, options: LeaderCallOptions): boolean {
  const isIdempotent = options.idempotent ?? false;
  return REFUSALS.includes(error.code) || (isIdempotent && UNKNOWN.includes(error.code));
}
