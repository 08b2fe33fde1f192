import { backoffMs } from "../../../base/backoff.ts";
import type { Clock } from "../../../base/clock.ts";
import { withDeadline } from "../../../base/deadline.ts";
import { errorMessage } from "../../../base/errors.ts";
import { shortened } from "../../../base/text.ts";
import { MS_PER_HOUR, MS_PER_MINUTE, MS_PER_S } from "../../../base/units.ts";
import { exchange } from "../../edge/acme/exchange.ts";
import type { WebhookRequest } from "./core/messages.ts";

const TIMEOUT_MS = 10_000;
const RETRY = { baseMs: 10 * MS_PER_S, maxMs: 10 * MS_PER_MINUTE } as const;
const RETRY_AFTER_MAX_MS = MS_PER_HOUR;
const ERROR_CHARS_MAX = 200;

/** Sends one request. Rejects if there is no response. */
export type CallWebhook = (
  request: WebhookRequest,
  signal: AbortSignal,
) => Promise<{ readonly status: number; readonly retryAfter: string }>;

/**
 * Sends the request without following redirects. A user and password in the URL become basic
 * authentication.
 */
export const callWebhook: CallWebhook = async ({ method, url, headers, body }, signal) => {
  const options = { method, headers: { ...headers, "User-Agent": "swarmd" }, signal };
  const answer = await exchange(url, options, body);
  return { status: answer.status, retryAfter: answer.headers["retry-after"] ?? "" };
};

export interface Refusal {
  /** The error, without the body of the response, which may repeat the URL. */
  readonly message: string;
  /** The delay from the Retry-After header; 0 for none. */
  readonly retryAfterMs: number;
}

/** Returns null if the receiver has accepted the request. Rejects only if the signal aborts. */
export async function deliver(
  request: WebhookRequest,
  { call, clock }: { readonly call: CallWebhook; readonly clock: Clock },
  signal: AbortSignal,
): Promise<Refusal | null> {
  try {
    const { status, retryAfter } = await withDeadline(
      clock,
      "the request",
      TIMEOUT_MS,
      signal,
      inner => call(request, inner),
    );
    if (status >= 200 && status < 300) return null;
    // Slack, Discord and ntfy send seconds with status 429. Others may send a date.
    const askedMs = Number(retryAfter) * MS_PER_S || Date.parse(retryAfter) - clock.nowMs() || 0;
    return {
      message: `HTTP status ${status}`,
      retryAfterMs: Math.min(askedMs, RETRY_AFTER_MAX_MS),
    };
  } catch (error) {
    signal.throwIfAborted();
    // For a host with several addresses, Node.js wraps the errors. Report the first.
    const reason: unknown = error instanceof AggregateError ? error.errors[0] : error;
    return { message: shortened(errorMessage(reason), ERROR_CHARS_MAX), retryAfterMs: 0 };
  }
}

/** The backoff of one receiver after failed requests. */
export class Retries {
  #failures = 0;
  #dueMs = Number.NEGATIVE_INFINITY;

  isDue(nowMs: number): boolean {
    return nowMs >= this.#dueMs;
  }

  record(refusal: Refusal | null, nowMs: number): void {
    const pauseMs =
      refusal === null ? 0 : Math.max(refusal.retryAfterMs, backoffMs(RETRY, this.#failures));
    this.#dueMs = nowMs + pauseMs;
    this.#failures = refusal === null ? 0 : this.#failures + 1;
  }
}
