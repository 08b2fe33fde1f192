import { setMaxListeners } from "node:events";
import { withSignal } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import { withDeadline } from "../../base/deadline.ts";
import { errorMessage, isSwarmError, SwarmError } from "../../base/errors.ts";
import { Semaphore } from "../../base/semaphore.ts";
import {
  type Answerers,
  type NodeQuestion,
  QUESTIONS,
  type Question,
  type QuestionName,
} from "../../model/node/questions.ts";
import type { Answer, Ask } from "../../rpc/gen/swarmd/v1/dispatcher.ts";

/** Answers questions of managers. Throws errors that the manager shows. */
export type AnswerSource = (question: NodeQuestion, signal: AbortSignal) => Promise<object>;

/** Routes each request to its handler. Rejects unknown kinds, which a newer leader may send. */
export function answerBy(answerers: Answerers): AnswerSource {
  return async <K extends QuestionName>(question: Question<K>, signal: AbortSignal) => {
    const kind: K = question.kind;
    if (Object.hasOwn(answerers, kind)) return answerers[kind](question, signal);
    throw new SwarmError("unimplemented", "this release does not support the request");
  };
}

/** Maximum number of concurrent requests. Further requests wait; managers limit how many they send. */
const MAX_AT_ONCE = 16;
/** Time-out of a request, unless its kind has a longer one. */
const LIMIT_MS = 20_000;

/** Answers the requests (`Question`) that managers send over one session, and aborts them when it ends. */
export class Answers {
  readonly #source: AnswerSource;
  readonly #clock: Clock;
  readonly #ended = new AbortController();
  readonly #slots = new Semaphore({ slots: MAX_AT_ONCE });

  constructor(source: AnswerSource, deps: { readonly clock: Clock }) {
    this.#source = source;
    this.#clock = deps.clock;
    // Each question adds a listener, so a large number is not a leak.
    setMaxListeners(0, this.#ended.signal);
  }

  /** Handles one request. Never rejects: an error is returned in the answer. */
  async to({ id, questionJson }: Ask): Promise<Answer> {
    const { signal } = this.#ended;
    try {
      const question = JSON.parse(questionJson) as NodeQuestion;
      const limitMs = Math.max(LIMIT_MS, QUESTIONS[question.kind]?.timeoutMs ?? 0);
      const answer = await this.#slots.use(signal, () =>
        withDeadline(this.#clock, "the answer", limitMs, signal, inner =>
          withSignal(this.#source(question, inner), inner),
        ),
      );
      return { id, answerJson: JSON.stringify(answer), error: "" };
    } catch (error) {
      return refusal(id, error);
    }
  }

  close(): void {
    this.#ended.abort(new SwarmError("canceled", "the session ended"));
  }
}

function refusal(id: string, thrown: unknown): Answer {
  const error = errorMessage(thrown) || "no reason was given";
  const errorCode = isSwarmError(thrown, "resource_exhausted") ? thrown.code : undefined;
  return { id, answerJson: "", error, errorCode };
}

/** For nodes without a data path. */
export const noAnswers: AnswerSource = () => {
  throw new SwarmError("failed_precondition", "overlay networks are off on this node");
};
