import { sleep } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import { needsAttention } from "../../model/answers/problem.ts";
import { askAll, type QuestionCarrier } from "../../model/node/ask.ts";
import {
  decodeIncident,
  INCIDENTS_PAGE,
  type Incident,
  type Occurrence,
} from "../../model/node/incidents.ts";
import type { Question } from "../../model/node/questions.ts";
import type { DutyDeps } from "../../state/on-changes.ts";
import { askTraffic } from "../edge/core/site-traffic.ts";
import type { ManagerHealth } from "./core/problems/hosts.ts";
import { noteEvent, ofProblem } from "./core/state-incidents.ts";
import { IncidentJournal } from "./history/core/incident-journal.ts";
import { latestRecords } from "./history/core/incident-views.ts";
import { findProblems } from "./problems.ts";

const ROUND_MS = 10_000;
/**
 * While the state does not change, problems rarely do. They are then searched only once in this many
 * rounds.
 */
const QUIET_ROUNDS = 6;
/** The most records that wait for a manager that is away. */
const WAITING_MAX = 1_000;

export interface IncidentWatchDeps extends DutyDeps {
  readonly nodeId: string;
  /** How long the cluster had no leader before this one. Infinite if that is not known. */
  readonly leaderlessMs: number;
  readonly managers: () => readonly ManagerHealth[];
  readonly carrier: QuestionCarrier;
}

/**
 * Finds the *incidents* of the cluster, which are events with a start and an end, such as a problem or a
 * release. It sends them to each manager to store in its history. Runs on the leader.
 */
export class IncidentWatch {
  readonly #deps: IncidentWatchDeps;
  readonly #journal: IncidentJournal;
  #problems: readonly Occurrence[] = [];
  /** The records that each manager has not stored yet, by node id. */
  #waiting = new Map<string, readonly Incident[]>();

  constructor(deps: IncidentWatchDeps) {
    this.#deps = deps;
    this.#journal = new IncidentJournal(deps.nodeId);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { store, clock, logger } = this.#deps;
    const warn = (error: unknown): void => {
      if (!signal.aborted) logger.warn("cannot record an incident", { error: errorMessage(error) });
    };
    this.#noteElection();
    using subscriptions = new DisposableStack();
    subscriptions.defer(
      store.onCommit(({ events }) => {
        try {
          for (const event of events) noteEvent(this.#journal, event, store.view, clock.nowMs());
        } catch (error) {
          warn(error);
        }
      }),
    );
    let seenIndex = 0;
    for (let round = 0; ; round += 1) {
      await sleep(clock, ROUND_MS, signal, "routine");
      const isDue = seenIndex !== store.view.index || round % QUIET_ROUNDS === 0;
      seenIndex = store.view.index;
      if (isDue) await this.#findProblems(signal).catch(warn);
      this.#noteProblems();
      await this.#send(signal);
    }
  }

  /** Records the time without a leader before this one, unless it was short. Nobody could record it then. */
  #noteElection(): void {
    const { leaderlessMs, clock } = this.#deps;
    if (leaderlessMs < ROUND_MS || !Number.isFinite(leaderlessMs)) return;
    const period = { sinceMs: clock.nowMs() - leaderlessMs, untilMs: clock.nowMs() };
    this.#journal.see(
      {
        topic: "quorum",
        kind: "problem",
        text: "There is no leader",
        detail: "",
        owner: "",
        amount: 1,
      },
      period,
    );
  }

  async #findProblems(signal: AbortSignal): Promise<void> {
    const { store, clock, carrier, managers } = this.#deps;
    const traffic = await askTraffic(store.view, carrier, signal);
    const problems = findProblems(
      store.view,
      { nowMs: clock.nowMs(), managers: managers() },
      traffic,
    ).filter(needsAttention);
    this.#problems = problems.map(ofProblem);
  }

  /** Tells the journal that the last problems found still exist. One that is no longer among them ends. */
  #noteProblems(): void {
    const nowMs = this.#deps.clock.nowMs();
    for (const problem of this.#problems) {
      this.#journal.see(problem, { sinceMs: nowMs, untilMs: nowMs }, ROUND_MS / 2);
    }
  }

  async #send(signal: AbortSignal): Promise<void> {
    const { clock, carrier, managers } = this.#deps;
    // Decoding applies the checks and limits that the receiving managers apply.
    const newRecords = this.#journal
      .take(clock.nowMs())
      .flatMap(incident => decodeIncident(incident) ?? []);
    const waitingFor = (id: string): readonly Incident[] => this.#waiting.get(id) ?? [];
    this.#waiting = new Map(
      managers().map(({ nodeId }) => [
        nodeId,
        latestRecords([...waitingFor(nodeId), ...newRecords]).slice(-WAITING_MAX),
      ]),
    );
    const ids = [...this.#waiting.keys()].filter(id => waitingFor(id).length > 0);
    const questionFor = (id: string): Question<"keep-incidents"> => ({
      kind: "keep-incidents",
      incidents: waitingFor(id).slice(0, INCIDENTS_PAGE),
    });
    const { answers } = await askAll(carrier, ids, questionFor, signal);
    for (const id of answers.keys()) this.#waiting.set(id, waitingFor(id).slice(INCIDENTS_PAGE));
  }
}
