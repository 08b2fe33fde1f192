import { withSignal } from "../base/async.ts";
import type { Clock } from "../base/clock.ts";
import { SwarmError } from "../base/errors.ts";
import type { IdSource } from "../base/ids.ts";
import type { NodeQuestion } from "../model/node/questions.ts";
import type { Answer } from "../rpc/gen/swarmd/v1/dispatcher.ts";
import { decodeAnswer } from "./messages.ts";
import type { NodeSession } from "./node-session.ts";

/** Maximum number of requests that wait for an answer at the same time. */
const MAX_OPEN_QUESTIONS = 2_048;

export interface NodeQuestionsDeps {
  readonly ids: IdSource;
  readonly clock: Clock;
  readonly session: (nodeId: string) => NodeSession | undefined;
}

interface Open {
  readonly nodeId: string;
  readonly answer: PromiseWithResolvers<unknown>;
}

/**
 * Sends *questions*, requests that a node answers once, over the nodes' sessions, and matches the answers.
 */
export class NodeQuestions {
  readonly #deps: NodeQuestionsDeps;
  readonly #open = new Map<string, Open>();

  constructor(deps: NodeQuestionsDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the node's answer. Throws `unavailable` if the node has no session or loses it,
   * `deadline_exceeded` if it does not answer in time, and `failed_precondition` if it cannot
   * answer.
   */
  async ask(
    nodeId: string,
    question: NodeQuestion,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<unknown> {
    const { ids, clock, session } = this.#deps;
    const to = session(nodeId);
    if (to === undefined) throw new SwarmError("unavailable", "the node has no session");
    if (this.#open.size >= MAX_OPEN_QUESTIONS) {
      throw new SwarmError("resource_exhausted", "too many requests to nodes; try again later");
    }
    const id = ids.newId();
    const answer = Promise.withResolvers<unknown>();
    this.#open.set(id, { nodeId, answer });
    const timer = clock.setTimer("question", timeoutMs, () => {
      const text = `the node did not answer within ${timeoutMs} ms`;
      answer.reject(new SwarmError("deadline_exceeded", text));
    });
    try {
      to.send({
        body: { $case: "ask", value: { id, questionJson: JSON.stringify(question) } },
      });
      return await withSignal(answer.promise, signal);
    } finally {
      timer.cancel();
      this.#open.delete(id);
    }
  }

  /** Accepts an answer only from the node that was asked. */
  onAnswer(nodeId: string, answer: Answer): void {
    const open = this.#open.get(answer.id);
    if (open === undefined || open.nodeId !== nodeId) return;
    try {
      open.answer.resolve(decodeAnswer(answer));
    } catch (error) {
      open.answer.reject(error);
    }
  }

  onSessionEnd(nodeId: string): void {
    for (const open of this.#open.values()) {
      if (open.nodeId !== nodeId) continue;
      open.answer.reject(new SwarmError("unavailable", "the node's session ended"));
    }
  }

  close(): void {
    for (const { answer } of this.#open.values()) {
      answer.reject(new SwarmError("unavailable", "the leader changed while nodes were asked"));
    }
  }
}
