import type { RowMeta } from "./row-meta.ts";

export const MESSAGE_FORMATS = ["slack", "discord", "ntfy", "json"] as const;
export type MessageFormat = (typeof MESSAGE_FORMATS)[number];

/** A problem that was successfully sent to a receiver. */
export interface ToldProblem {
  readonly key: string;
  readonly kind: string;
  readonly text: string;
  readonly owner: string;
  /** The severity that the receiver was last told (`gradeOf`). */
  readonly grade: number;
}

/** The problems whose keys are not in `known`. */
export function unknownTo<T extends Pick<ToldProblem, "key">>(
  known: readonly ToldProblem[],
  problems: readonly T[],
): readonly T[] {
  const keys = new Set(known.map(({ key }) => key));
  return problems.filter(({ key }) => !keys.has(key));
}

export interface DeliveryFailure {
  readonly sinceMs: number;
  /** The error. It never contains the URL. */
  readonly message: string;
}

/** Where notifications go (docs/operate/monitoring.md). The id is its name. */
export interface Receiver extends RowMeta {
  /** Both URLs are secrets: they never leave the managers. One of them may be empty. */
  readonly url: string;
  readonly heartbeatUrl: string;
  readonly format: MessageFormat;
  /** Empty: the whole cluster. */
  readonly project: string;
  /**
   * The problems that were sent and have not ended, so that a new leader neither repeats nor forgets
   * them.
   */
  readonly told: readonly ToldProblem[];
  /** When it last accepted a message. 0: never. */
  readonly sentAtMs: number;
  readonly failure: DeliveryFailure | null;
  readonly heartbeatFailure: DeliveryFailure | null;
  /** A user waits for the result of a test. */
  readonly isTestRequested: boolean;
}
