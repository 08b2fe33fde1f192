import { errorMessage, SwarmError } from "../../base/errors.ts";
import {
  type AnswerTo,
  type NodeQuestion,
  QUESTIONS,
  type Question,
  type QuestionFields,
  type QuestionName,
} from "./questions.ts";

/** Sends the requests of questions.ts to nodes, and decodes their answers. */

/** The transport of requests: the sessions of the nodes, which only the leader has. */
export interface QuestionCarrier {
  /**
   * Returns the answer, not yet decoded. Throws `unavailable`, `deadline_exceeded` or
   * `failed_precondition`.
   */
  ask(
    nodeId: string,
    question: NodeQuestion,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<unknown>;
}

/** The most pages of one answer, so that a faulty node cannot keep the leader reading forever. */
const PAGES_MAX = 100;

/** Sends a request to a node, and returns its decoded answer with all pages. Throws the carrier's errors. */
export async function askNode<K extends QuestionName>(
  carrier: QuestionCarrier,
  nodeId: string,
  question: Question<K>,
  signal: AbortSignal,
  timeoutMs?: number,
): Promise<AnswerTo<K>> {
  const { decode, pages, timeoutMs: usualMs } = QUESTIONS[question.kind as K];
  const askPage = async (fields: QuestionFields<K>): Promise<AnswerTo<K>> => {
    const sent = { ...fields, kind: question.kind } as NodeQuestion;
    const answer = decode(await carrier.ask(nodeId, sent, timeoutMs ?? usualMs, signal), fields);
    if (answer !== null) return answer;
    throw new SwarmError("failed_precondition", "its answer is invalid");
  };
  let last: AnswerTo<K> = await askPage(question);
  let all = last;
  for (let count = 1; count < PAGES_MAX; count += 1) {
    const next = pages?.next(question, last, all) ?? null;
    if (pages === undefined || next === null) return all;
    last = await askPage(next);
    all = pages.join(all, last);
  }
  throw new SwarmError("resource_exhausted", "the node's response is too large");
}

/** Both maps are keyed by node id, in the order in which the nodes were given. */
export interface AllAnswers<K extends QuestionName> {
  readonly answers: ReadonlyMap<string, AnswerTo<K>>;
  /** Why these nodes have not answered. */
  readonly silent: ReadonlyMap<string, string>;
}

/** Asks the nodes at the same time. Rejects only if the signal aborts. */
export async function askAll<K extends QuestionName>(
  carrier: QuestionCarrier,
  nodeIds: readonly string[],
  question: Question<K> | ((nodeId: string) => Question<K>),
  signal: AbortSignal,
  timeoutMs?: number,
): Promise<AllAnswers<K>> {
  const outcomes = await Promise.allSettled(
    nodeIds.map(id => {
      const own = typeof question === "function" ? question(id) : question;
      return askNode<K>(carrier, id, own, signal, timeoutMs);
    }),
  );
  signal.throwIfAborted();
  const answers = new Map<string, AnswerTo<K>>();
  const silent = new Map<string, string>();
  outcomes.forEach((outcome, i) => {
    const id = nodeIds[i] ?? "";
    if (outcome.status === "fulfilled") answers.set(id, outcome.value);
    else silent.set(id, errorMessage(outcome.reason));
  });
  return { answers, silent };
}
