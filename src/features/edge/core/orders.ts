import { MS_PER_DAY, MS_PER_MINUTE } from "../../../base/units.ts";
import { wantedNames } from "../../../model/service/host-routes.ts";
import { certificateFor } from "../../../model/state/edge.ts";
import type { SiteCertificate } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";

/** Decides when certificates are ordered, renewed and forgotten. */

/** The backoff after failed orders. Authorities allow 5 failures an hour for each name. */
const RETRY_MS = [MS_PER_MINUTE, 10 * MS_PER_MINUTE, 100 * MS_PER_MINUTE, MS_PER_DAY] as const;
/**
 * The backoff around the time at which a certificate expires. It still allows fewer than 5 failures an
 * hour.
 */
const URGENT_RETRY_MS = 20 * MS_PER_MINUTE;
/** The longest backoff, even if the authority asks for more. */
export const PAUSE_MAX_MS = 2 * MS_PER_DAY;
/** Certificates with a shorter life are renewed after half of it, others after two thirds. */
const SHORT_LIFE_MS = 10 * MS_PER_DAY;

export interface OrderPlan {
  /** Names whose certificate is to be ordered or renewed now. Those that wait longest are first. */
  readonly due: readonly string[];
  /** Expired certificates of names that no service has. */
  readonly obsolete: readonly string[];
  /** When the next order is due; null if none is planned. */
  readonly nextMs: number | null;
}

export function planOrders(view: StateView, nowMs: number): OrderPlan {
  const certificates = view.table("certificates");
  const names = wantedNames(view);
  const due: { readonly name: string; readonly atMs: number }[] = [];
  let nextMs: number | null = null;
  for (const name of names) {
    const present = certificateFor(certificates, name);
    if (present?.imported === true) continue;
    const atMs = orderTime(certificates.get(name), nowMs);
    if (atMs <= nowMs) due.push({ name, atMs });
    else nextMs = Math.min(nextMs ?? atMs, atMs);
  }
  // Keeps an unused certificate until it expires: its service may come back, and authorities limit new ones.
  const obsolete = [...certificates.all()]
    .filter(row => !names.has(row.id) && row.imported !== true && row.expiresAtMs <= nowMs)
    .map(({ id }) => id);
  due.sort((a, b) => a.atMs - b.atMs);
  return { due: due.map(({ name }) => name), obsolete, nextMs };
}

/**
 * When to order; 0 means now. No backoff is longer than `PAUSE_MAX_MS`, so a retry further ahead was
 * planned by a leader with a wrong clock, and is due now.
 */
function orderTime(row: SiteCertificate | undefined, nowMs: number): number {
  if (row === undefined) return 0;
  const isRetry = row.failures > 0 || row.certificatePem === "";
  return isRetry && row.orderAtMs > nowMs + PAUSE_MAX_MS ? 0 : row.orderAtMs;
}

export function renewalMs(validity: {
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}): number {
  const lifeMs = validity.notAfterMs - validity.notBeforeMs;
  const share = lifeMs < SHORT_LIFE_MS ? 1 / 2 : 2 / 3;
  return Math.round(validity.notBeforeMs + lifeMs * share);
}

/** When an authority wants a certificate to be renewed. */
export interface RenewalWindow {
  readonly startMs: number;
  readonly endMs: number;
}

/**
 * When to renew within the authority's window. The planned time `presentMs` stays if it is inside.
 * Otherwise `share`, between 0 and 1, chooses the point, which spreads the renewals of many
 * certificates.
 */
export function renewalIn(window: RenewalWindow, presentMs: number, share: number): number {
  const { startMs, endMs } = window;
  if (presentMs >= startMs && presentMs <= endMs) return presentMs;
  return Math.round(startMs + (endMs - startMs) * share);
}

/**
 * The backoff after this many failures in a row, or `askedMs` if the authority asks for longer. It
 * shrinks as the current certificate nears its expiry, which is `leftMs` ahead, and grows again
 * afterwards.
 */
export function retryMs(failures: number, askedMs = 0, leftMs = Number.POSITIVE_INFINITY): number {
  const usualMs = RETRY_MS[Math.min(failures, RETRY_MS.length) - 1] ?? 0;
  const backoffMs = Math.min(usualMs, Math.max(URGENT_RETRY_MS, Math.round(Math.abs(leftMs) / 4)));
  return Math.min(PAUSE_MAX_MS, Math.max(backoffMs, askedMs));
}

/**
 * The backoff after a rate limit with Retry-After. It grows only to `URGENT_RETRY_MS`, as for a certificate
 * that expires now. Under a domain that many users share, the limit allows another certificate every few
 * seconds, but the others compete for it, so one attempt a day would rarely succeed.
 */
export function limitedRetryMs(failures: number, askedMs: number): number {
  return retryMs(failures, askedMs, 0);
}
