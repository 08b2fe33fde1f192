import type { Outcome } from "./history.ts";

/** An answer of the API, or its absence. */
export type Reply =
  | { readonly kind: "answer"; readonly status: number; readonly text: string }
  /** Nothing listens on the socket, so the request was never sent. */
  | { readonly kind: "unreachable"; readonly text: string }
  /** The connection broke or timed out after the request was sent. */
  | { readonly kind: "lost"; readonly text: string };

export interface Verdict {
  readonly outcome: Outcome;
  /** The reason why the API should not give this answer. Null if it is fine. */
  readonly odd: string | null;
}

const FIRST_ERROR = 400;

/** Texts of a 503 that leave the outcome open. */
const UNKNOWN_WORDS = ["is not known", "Check before you retry"];
/** Texts of server errors after which nothing was changed. */
const REFUSED_WORDS = [
  "update out of sequence",
  "does not have a leader",
  "no quorum of managers confirmed",
  "is not a swarm manager",
  "too many",
  "try again later",
  "is shutting down",
];
/** Texts of errors that leave the outcome open. */
const OPEN_WORDS = ["context deadline exceeded", "context canceled"];

/** Returns the conclusion of a client about its write. */
export function judge(reply: Reply): Verdict {
  if (reply.kind === "unreachable") return { outcome: "refused", odd: null };
  if (reply.kind === "lost") return { outcome: "unknown", odd: null };
  const { status, text } = reply;
  if (status < FIRST_ERROR) return { outcome: "acknowledged", odd: null };
  if (has(text, UNKNOWN_WORDS)) return { outcome: "unknown", odd: null };
  if (has(text, OPEN_WORDS)) return { outcome: "unknown", odd: null };
  if (has(text, REFUSED_WORDS)) return { outcome: "refused", odd: null };
  if (status < 500) return { outcome: "refused", odd: null };
  return { outcome: "unknown", odd: `${status} ${text.trim()}` };
}

function has(text: string, words: readonly string[]): boolean {
  return words.some(word => text.includes(word));
}
