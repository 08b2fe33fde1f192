import { TaskGroup, withSignal } from "../../base/async.ts";
import { type Clock, sleep } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import { firstOf } from "../../base/first-of.ts";
import type { Logger } from "../../base/logger.ts";
import { askNode, type QuestionCarrier } from "../../model/node/ask.ts";
import type { FoundVolume } from "../../model/node/volume-work.ts";
import { type Change, inParts, isStale, patchOf } from "../../model/state/change.ts";
import type { Task } from "../../model/state/rows.ts";
import type { StateStore } from "../../state/ports.ts";
import {
  awaitsAllAnswers,
  isSeeking,
  settlingMs,
  volumeChanges,
  volumeQuestions,
} from "./core/search.ts";
import type { VolumeAnswer } from "./core/search-answers.ts";
import { searchDelay } from "./core/search-note.ts";

/**
 * A round, which searches for a batch of tasks, starts after this delay: a new service's tasks arrive in
 * several transactions.
 */
const GATHER_MS = 20;
const TASKS_PER_ROUND_MAX = 1_000;
/** The limit of concurrent rounds. With several, a silent node does not delay the tasks that come later. */
const ROUNDS_MAX = 8;
/** A node that has not answered by then is ignored. The time is long enough for an Engine to restart. */
const ANSWER_WAIT_MS = 30_000;
const RETRY_MS = 1_000;
/**
 * After this time, users see which nodes have not answered. Tasks go on without those answers, unless they
 * have *kept* volumes, whose data they must not start without.
 */
const SLOW_MS = 2_000;
/** Tasks whose changes are computed in one turn of the event loop. */
const TASKS_PER_TURN = 50;

export interface VolumeFinderDeps {
  readonly carrier: QuestionCarrier;
  readonly store: StateStore;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Runs on the leader. For all tasks that seek volumes, it asks the nodes which volumes they have, and
 * stores the result. A new leader restarts the search, because the tasks still have `seeksVolumes`.
 */
export class VolumeFinder {
  readonly #deps: VolumeFinderDeps;
  /** Ids of tasks for the next round. */
  readonly #waiting = new Set<string>();
  /** Ids of tasks that are in a running round, or wait for a timer. */
  readonly #sought = new Set<string>();
  #rounds = 0;
  #isGathering = false;

  constructor(deps: VolumeFinderDeps) {
    this.#deps = deps;
  }

  /** Works until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    const group = new TaskGroup(signal);
    const stop = store.onCommit(({ events }) => {
      for (const { table, after } of events) if (table === "tasks") this.#add(after, group);
    });
    try {
      for (const task of store.view.table("tasks").all()) this.#add(task, group);
      await group.ended();
    } finally {
      stop();
      await group.close();
    }
  }

  /**
   * Queues a task that seeks its volumes. If its stack is still being created, it waits for the other
   * services first, because their needs decide where a new volume goes.
   */
  #add(task: Task | null | undefined, group: TaskGroup): void {
    if (!task || !isSeeking(task) || this.#sought.has(task.id)) return;
    const { store, clock } = this.#deps;
    const waitMs = settlingMs(store.view, task, clock.nowMs());
    if (waitMs > 0) {
      group.start("volume search", signal => this.#addLater(task.id, waitMs, group, signal));
      return;
    }
    this.#waiting.add(task.id);
    this.#startRound(group);
  }

  async #addLater(
    id: string,
    waitMs: number,
    group: TaskGroup,
    signal: AbortSignal,
  ): Promise<void> {
    this.#sought.add(id);
    await sleep(this.#deps.clock, waitMs, signal);
    this.#sought.delete(id);
    this.#add(this.#deps.store.view.table("tasks").get(id), group);
  }

  #startRound(group: TaskGroup): void {
    if (this.#waiting.size === 0 || this.#isGathering || this.#rounds === ROUNDS_MAX) return;
    this.#isGathering = true;
    this.#rounds += 1;
    group.start("volume search", signal => this.#round(group, signal));
  }

  async #round(group: TaskGroup, signal: AbortSignal): Promise<void> {
    const { clock, store, logger } = this.#deps;
    await sleep(clock, GATHER_MS, signal);
    const ids = [...this.#waiting].slice(0, TASKS_PER_ROUND_MAX);
    for (const id of ids) {
      this.#waiting.delete(id);
      this.#sought.add(id);
    }
    this.#isGathering = false;
    this.#startRound(group);
    try {
      await this.#search(ids, signal);
    } catch (error) {
      if (signal.aborted) throw error;
      logger.warn("the search for volumes is repeated", { error: errorMessage(error) });
      await sleep(clock, RETRY_MS, signal);
    }
    this.#rounds -= 1;
    for (const id of ids) this.#sought.delete(id);
    // Queue the tasks that still seek: some nodes were not asked, or a row has changed meanwhile.
    for (const id of ids) this.#add(store.view.table("tasks").get(id), group);
    this.#startRound(group);
  }

  /**
   * Asks the nodes, and stores the results. After `SLOW_MS`, tasks without kept volumes continue without
   * the missing answers, and the others keep waiting.
   */
  async #search(ids: readonly string[], signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    const questions = volumeQuestions(store.view, this.#seeking(ids));
    const { index } = store.view;
    const answers = new Map<string, VolumeAnswer>();
    const group = new TaskGroup(signal);
    const all = Promise.withResolvers<void>();
    for (const [nodeId, asked] of questions) {
      group.start("question", async inner => {
        answers.set(nodeId, { asked, index, found: await this.#ask(nodeId, [...asked], inner) });
        if (answers.size === questions.size) all.resolve();
      });
    }
    const slow = Promise.withResolvers<void>();
    const timer = clock.setTimer("slow volume search", SLOW_MS, () => slow.resolve());
    try {
      if (questions.size > 0) await withSignal(firstOf([all.promise, slow.promise]), signal);
      const late = [...questions].filter(([id]) => !answers.has(id));
      await this.#settle(ids, answers, signal);
      if (late.length === 0) return;
      // Go on as if the late nodes had failed to answer, but only for the tasks without kept volumes.
      const silent = late.map(([id, asked]) => [id, { asked, found: null }] as const);
      const impatient = this.#seeking(ids).filter(task => !awaitsAllAnswers(store.view, task));
      await this.#settle(
        impatient.map(({ id }) => id),
        new Map([...silent, ...answers]),
        signal,
      );
      if (!this.#seeking(ids).some(task => awaitsAllAnswers(store.view, task))) return;
      // The other tasks wait until every node has answered or timed out.
      const lateIds = late.map(([id]) => id);
      await this.#explain(ids, searchDelay(store.view, lateIds), signal);
      await withSignal(all.promise, signal);
      await this.#settle(ids, answers, signal);
    } finally {
      timer.cancel();
      await group.close();
    }
  }

  #seeking(ids: readonly string[]): readonly Task[] {
    const tasks = this.#deps.store.view.table("tasks");
    return ids.flatMap(id => tasks.get(id) ?? []).filter(isSeeking);
  }

  /** Returns the volumes that the node has; null if it does not answer in time. */
  async #ask(
    nodeId: string,
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<readonly FoundVolume[] | null> {
    const { carrier, clock, store, logger } = this.#deps;
    const untilMs = clock.monoMs() + ANSWER_WAIT_MS;
    const question = { kind: "find-volumes", names } as const;
    const isReady = (): boolean => store.view.table("nodes").get(nodeId)?.status.state === "ready";
    while (clock.monoMs() < untilMs && isReady()) {
      try {
        return (await askNode(carrier, nodeId, question, signal)).volumes;
      } catch (error) {
        if (signal.aborted) throw error;
        logger.debug("a node did not say which volumes it has", {
          node: nodeId,
          error: errorMessage(error),
        });
      }
      await sleep(clock, RETRY_MS, signal);
    }
    return null;
  }

  /** Stores the results for the tasks whose nodes have answered. */
  async #settle(
    ids: readonly string[],
    answers: ReadonlyMap<string, VolumeAnswer>,
    signal: AbortSignal,
  ): Promise<void> {
    const { view } = this.#deps.store;
    for (let at = 0; at < ids.length; at += TASKS_PER_TURN) {
      const tasks = this.#seeking(ids.slice(at, at + TASKS_PER_TURN));
      await Promise.all(
        tasks.map(task => this.#submit(volumeChanges(view, task, answers), signal)),
      );
    }
  }

  /** Tells users which nodes the tasks wait for. */
  async #explain(ids: readonly string[], err: string, signal: AbortSignal): Promise<void> {
    const timestampMs = this.#deps.clock.nowMs();
    const pending = this.#seeking(ids).filter(({ status }) => status.state === "pending");
    const changes = pending.map(task =>
      patchOf("tasks", task, { status: { ...task.status, timestampMs, err }, obstacle: "move" }),
    );
    await this.#submit(changes, signal);
  }

  /** Submits the changes, and ignores a version conflict: the task is then searched for again. */
  async #submit(changes: readonly Change[], signal: AbortSignal): Promise<void> {
    try {
      for (const part of inParts(changes)) await this.#deps.store.submit(part, signal);
    } catch (error) {
      if (!isStale(error)) throw error;
    }
  }
}
