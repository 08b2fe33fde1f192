import { TaskGroup } from "../../base/async.ts";
import { sleep } from "../../base/clock.ts";
import { waitAtMost } from "../../base/deadline.ts";
import { errorMessage, isSwarmError, toSwarmError } from "../../base/errors.ts";
import { LinkedController } from "../../base/linked-controller.ts";
import { shortened } from "../../base/text.ts";
import { isStale, patchOf } from "../../model/state/change.ts";
import { stopsTasks } from "../../model/volumes/moves.ts";
import { ROUND_MS, standbysOf } from "../../model/volumes/standbys.ts";
import { onChanges } from "../../state/on-changes.ts";
import type { MoverDeps } from "../volumes/open-move.ts";
import { Comparisons } from "./comparisons.ts";
import { whyNotIntended } from "./core/arming.ts";
import { Lapses } from "./core/lapses.ts";
import { missingStandbys, purposeOf } from "./core/purpose.ts";
import { Lease, type StandbyDeps, standbyRow } from "./lease.ts";
import { Leftovers } from "./leftovers.ts";
import { Rounds } from "./rounds.ts";
import { Upkeep } from "./upkeep.ts";

/** The time between two checks of a gate, and so about how long a container's start waits for it. */
const CHECK_MS = 1_000;
/**
 * How often to note whether a standby is armed. That is several times per round, so that the samples do not
 * all hit the same step of a round.
 */
const LAPSE_SAMPLE_MS = ROUND_MS / 5;
const REASON_CHARS = 500;

/** The parts that work on one standby. */
interface Run {
  readonly lease: Lease;
  readonly rounds: Rounds;
  readonly comparisons: Comparisons;
  readonly ended: AbortController;
  isStarted: boolean;
}

/** Work that is repeated for one standby. */
interface Loop {
  /** Completes "cannot …" in the log. */
  readonly what: string;
  readonly everyMs: number;
  /** The interval after work that has succeeded, in place of `everyMs`. */
  readonly intervalAfter?: (tookMs: number) => number;
  /** Resolves to end the wait for the next iteration early. */
  readonly wake?: () => Promise<void>;
  readonly work: () => Promise<void>;
}

/**
 * Runs on the leader. It creates the standbys of volumes and keeps them current (docs/design/standby.md).
 *
 * A *round* sends one snapshot from the volumes' home to the standby. An *armed* standby fails over by
 * itself. So that the old home then no longer answers clients, its *gate* blocks its containers' traffic
 * when the *lease* runs out, which each round renews.
 */
export class Standbys {
  readonly #deps: StandbyDeps;
  readonly #runs = new Map<string, Run>();

  constructor(deps: StandbyDeps) {
    this.#deps = deps;
  }

  /** Sends a round for a move that goes through the standby, and makes sure that the copy is verified. */
  readonly sendRound: MoverDeps["sendRound"] = async ({ standbyId, toId, isLast }, signal) => {
    const { names } = standbyRow(this.#deps, standbyId);
    const { rounds, comparisons } = this.#runOf(standbyId);
    await rounds.send({ toId, names, isLast }, signal);
    await comparisons.require(signal);
  };

  /** Works until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { store, ids } = this.#deps;
    const group = new TaskGroup(signal);
    const step = async (inner: AbortSignal): Promise<null> => {
      const rows = store.view.table("standbys");
      for (const [id, { ended }] of this.#runs) {
        if (rows.get(id) !== undefined) continue;
        ended.abort();
        this.#runs.delete(id);
      }
      for (const { id } of rows.all()) this.#start(id, group);
      for (const missing of missingStandbys(store.view)) {
        const row = {
          id: ids.newId(),
          ...missing,
          copy: null,
          nodeIds: [],
          isArmed: false,
          reason: "",
        };
        await store.submit([{ op: "create", table: "standbys", row }], inner);
      }
      return null;
    };
    const tables = ["standbys", "services", "volumes"] as const;
    const duty = { tables, failure: "cannot create a standby", step };
    group.start("standbys", inner => onChanges(duty, this.#deps, inner));
    group.start("moves", inner => this.#checkAfterMoves(inner));
    group.start("leftovers", inner => new Leftovers(this.#deps).run(inner));
    await group.ended().finally(() => group.close());
  }

  /**
   * Checks the gate as soon as a move has ended. The end disarms the standby, and the stopped tasks
   * should not have to wait for the next regular check.
   */
  #checkAfterMoves(signal: AbortSignal): Promise<void> {
    const { view } = this.#deps.store;
    let stopped: readonly string[] = [];
    const step = async (inner: AbortSignal): Promise<null> => {
      const before = stopped;
      stopped = view
        .table("moves")
        .unordered()
        .filter(stopsTasks)
        .flatMap(({ names }) => names);
      const released = before.filter(name => !stopped.includes(name));
      for (const { id } of standbysOf(view, released)) await this.#runOf(id).lease.check(inner);
      return null;
    };
    return onChanges(
      { tables: ["moves"], failure: "cannot open a gate after a move", step },
      this.#deps,
      signal,
    );
  }

  #runOf(id: string): Run {
    return this.#runs.getOrInsertComputed(id, () => {
      const lease = new Lease(id, this.#deps);
      const rounds = new Rounds(id, { ...this.#deps, lease });
      const comparisons = new Comparisons(id, { ...this.#deps, lease, rounds });
      return { lease, rounds, comparisons, ended: new AbortController(), isStarted: false };
    });
  }

  #start(id: string, group: TaskGroup): void {
    const run = this.#runOf(id);
    if (run.isStarted) return;
    run.isStarted = true;
    const upkeep = new Upkeep(id, { ...this.#deps, ...run });
    const { signal } = new LinkedController(group.signal, run.ended.signal);
    const step = (): Promise<void> =>
      upkeep.step(signal).catch(async (error: unknown) => {
        if (!isTransient(error)) await this.#recordReason(id, errorMessage(error), signal);
        throw error;
      });
    const lapses = new Lapses(LAPSE_SAMPLE_MS, standbyRow(this.#deps, id).hasLapsed === true);
    const loops = [
      {
        what: "check the gate of a standby",
        everyMs: CHECK_MS,
        work: () => run.lease.check(signal),
      },
      {
        what: "update a standby",
        everyMs: ROUND_MS,
        work: step,
        intervalAfter: (tookMs: number) => run.rounds.intervalAfter(tookMs),
        wake: () => run.lease.whenSealed(),
      },
      { what: "clean up after a standby", everyMs: ROUND_MS, work: () => upkeep.tidy(signal) },
      { what: "verify a standby", everyMs: ROUND_MS, work: () => run.comparisons.next(signal) },
      {
        what: "record that a standby is not armed",
        everyMs: LAPSE_SAMPLE_MS,
        work: () => this.#sample(id, lapses, signal),
      },
    ];
    for (const loop of loops) group.start("standby", () => this.#repeat(id, loop, signal));
  }

  /** Repeats a loop's work until the signal aborts. An error is logged once, however often it recurs. */
  async #repeat(
    id: string,
    { what, everyMs, work, wake, intervalAfter = () => everyMs }: Loop,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, clock, logger } = this.#deps;
    for (let lastError: string | undefined; !signal.aborted;) {
      const startMs = clock.monoMs();
      const error = await work().then(() => null, toSwarmError);
      if (signal.aborted) return;
      if (error !== null && error.message !== lastError && !isTransient(error)) {
        const volumes = store.view.table("standbys").get(id)?.names;
        logger.info(`cannot ${what}`, { volumes, error: error.message });
      }
      lastError = error?.message;
      const tookMs = clock.monoMs() - startMs;
      // Retry soon after a failure, before the lease runs out.
      const waitMs = error === null ? intervalAfter(tookMs) - tookMs : everyMs / 4;
      // A `routine` timer may fire early, which saves wake-ups. That suits the regular wait of a frequent
      // check, but not a round or a retry.
      const timing = error === null && everyMs < ROUND_MS ? "routine" : "exact";
      const wait = wake
        ? waitAtMost(clock, Math.max(0, waitMs), wake(), signal)
        : sleep(clock, Math.max(0, waitMs), signal, timing);
      // The wait rejects only if the signal aborts, which ends the loop.
      await wait.catch(() => undefined);
    }
  }

  /**
   * Notes whether the standby is unarmed although it should be armed. If it was so for most of the recent
   * time, the row gets `hasLapsed`, which `swarmd status` reports.
   */
  async #sample(id: string, lapses: Lapses, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    const row = standbyRow(this.#deps, id);
    lapses.add(
      !row.isArmed &&
        whyNotIntended(store.view, row, clock.nowMs()) === null &&
        purposeOf(store.view, row).state === "wanted",
    );
    const { hasLapsed } = lapses;
    if (hasLapsed !== (row.hasLapsed ?? false))
      await this.#runOf(id).lease.write(() => ({ hasLapsed }), signal);
  }

  async #recordReason(id: string, text: string, signal: AbortSignal): Promise<void> {
    const row = standbyRow(this.#deps, id);
    const reason = shortened(text, REASON_CHARS);
    if (row.reason !== reason)
      await this.#deps.store.submit([patchOf("standbys", row, { reason })], signal);
  }
}

/** Whether the error only means that another write or a move came first. */
function isTransient(error: unknown): boolean {
  return isStale(error) || isSwarmError(error, "canceled");
}
