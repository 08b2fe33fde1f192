import { withSignal } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import type { InfoAnswer } from "./answers.ts";

const TIMEOUT_MS = 20_000;
/** How long the result of `prefetch` stays valid. */
const MAX_AGE_MS = 5_000;
/** How long the result of `renew` stays valid: until the next probe of the host calls it again. */
const RENEWED_AGE_MS = 22_000;

export interface EngineInfoDeps {
  readonly engine: DockerEngine;
  readonly clock: Clock;
}

/**
 * Caches `docker info`. The call is slow, because the Engine runs programs for it, so a node that
 * creates or joins a cluster fetches it once and ahead of time.
 */
export class EngineInfo {
  readonly #deps: EngineInfoDeps;
  #cached: { readonly answer: Promise<InfoAnswer>; readonly untilMs: number } | null = null;

  constructor(deps: EngineInfoDeps) {
    this.#deps = deps;
  }

  prefetch(): void {
    const answer = this.#ask(new AbortController().signal);
    // Ignore a failure here: `read` repeats the request.
    answer.catch(() => undefined);
    this.#cached = { answer, untilMs: this.#deps.clock.monoMs() + MAX_AGE_MS };
  }

  /** Asks the Engine now. */
  renew(): Promise<InfoAnswer> {
    const answer = this.#ask(new AbortController().signal);
    this.#cached = { answer, untilMs: this.#deps.clock.monoMs() + RENEWED_AGE_MS };
    return answer;
  }

  /** Drops the cached result, because the Engine may have been replaced. */
  forget(): void {
    this.#cached = null;
  }

  async read(signal: AbortSignal): Promise<InfoAnswer> {
    if (this.#cached !== null && this.#deps.clock.monoMs() < this.#cached.untilMs) {
      const known = await withSignal(this.#cached.answer, signal).catch(() => null);
      if (known !== null) return known;
    }
    return this.#ask(signal);
  }

  #ask(signal: AbortSignal): Promise<InfoAnswer> {
    return this.#deps.engine.docker(signal, TIMEOUT_MS).info();
  }
}
