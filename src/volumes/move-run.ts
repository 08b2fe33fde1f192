import { sleep } from "../base/clock.ts";
import { errorMessage, isSwarmError, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { Installation, LocalJob } from "../model/node/volume-work.ts";
import { type Change, isStale, MAX_CHANGES_PER_TRANSACTION } from "../model/state/change.ts";
import type { VolumeMove } from "../model/state/volume-rows.ts";
import { bucketOf } from "../model/volumes/backups.ts";
import { homesOf } from "../model/volumes/homes.ts";
import { isUnderWay } from "../model/volumes/moves.ts";
import { isInDoubt } from "../model/volumes/trust.ts";
import { heldTasks, type MoveStep, patchMove } from "../orchestrator/core/move-planner.ts";
import { resticRepository } from "../recovery/repositories.ts";
import { untilState } from "../state/on-changes.ts";
import type { StateStore } from "../state/ports.ts";
import { asideName } from "./aside-name.ts";
import { announceCopies, commitChanges, forgetChanges, recordAside } from "./core/move-end.ts";
import { isReplaceable } from "./core/move-plan.ts";
import { NodeJobs, type NodeJobsDeps } from "./node-jobs.ts";

export interface MoverDeps extends Omit<NodeJobsDeps, "view"> {
  readonly store: StateStore;
  readonly logger: Logger;
  /** Sends a round of the standby to that node, and records it. `isLast`: no container may be running. */
  readonly sendRound: (
    round: { readonly standbyId: string; readonly toId: string; readonly isLast: boolean },
    signal: AbortSignal,
  ) => Promise<void>;
}

/** A copy that took longer is repeated while the tasks run, so that less is left for their pause. */
const LONG_ROUND_MS = 10_000;
const LIVE_ROUNDS_MAX = 3;
/** A copy breaks when one of the daemons restarts. It goes on where it was. */
const ATTEMPTS_MAX = 3;
const RETRY_MS = 1_000;
/** Together an hour, after which the node removes a stage by itself. */
const DISCARDS_MAX = 120;
const DISCARD_RETRY_MS = 30_000;

/** Takes one move from its present phase to its end (docs/design/volumes.md). */
export class MoveRun {
  readonly #id: string;
  readonly #toId: string;
  readonly #deps: MoverDeps;
  readonly #jobs: NodeJobs;
  #copiedBytes: number;

  constructor(move: VolumeMove, deps: MoverDeps) {
    this.#id = move.id;
    this.#toId = move.toId;
    this.#copiedBytes = move.copiedBytes;
    this.#deps = deps;
    this.#jobs = new NodeJobs({ ...deps, view: deps.store.view });
  }

  /**
   * @param ended - aborts when the move is no longer under way.
   * @param leading - aborts with the term. The next leader then goes on.
   */
  async run(ended: AbortSignal, leading: AbortSignal): Promise<void> {
    const { logger } = this.#deps;
    const signal = AbortSignal.any([ended, leading]);
    try {
      if (this.#move.phase === "copying") {
        if (this.#move.kind === "restore") await this.#download(signal);
        else await this.#copyWhileRunning(signal);
        await this.#stopTasks(signal);
      }
      await this.#until(({ phase }) => phase === "stopped", signal);
      if (this.#move.kind !== "use") await this.#install(signal);
      await this.#commit(signal);
    } catch (error) {
      if (!signal.aborted) await this.#fail(errorMessage(error), signal);
    }
    leading.throwIfAborted();
    const { names, phase, message } = this.#deps.store.view.table("moves").get(this.#id) ?? {};
    logger.info("a move of volumes has ended", { volumes: names, phase, message });
    await this.discardStage(leading);
  }

  /** A stage can be as large as its volumes, and what has failed the move often fails this too. */
  async discardStage(signal: AbortSignal): Promise<void> {
    const { clock, store, logger } = this.#deps;
    for (let attempt = 0; attempt < DISCARDS_MAX; attempt += 1) {
      if (store.view.table("nodes").get(this.#toId) === undefined) return;
      try {
        await this.#jobs.run(this.#toId, { action: "discard", stageId: this.#id }, signal);
        return;
      } catch (error) {
        signal.throwIfAborted();
        if (attempt === 0)
          logger.warn("the node removes the rest of a move later", { error: errorMessage(error) });
      }
      await sleep(clock, DISCARD_RETRY_MS, signal);
    }
  }

  /** Throws if the move has ended, for example because it was canceled. */
  get #move(): VolumeMove {
    const move = this.#deps.store.view.table("moves").get(this.#id);
    if (move !== undefined && isUnderWay(move)) return move;
    throw new SwarmError("canceled", "the move has ended");
  }

  /** The job continues while the leader changes. */
  async #download(signal: AbortSignal): Promise<void> {
    const { names, backups = [] } = this.#move;
    const bucket = bucketOf(this.#deps.store.view);
    if (bucket === undefined) throw new SwarmError("failed_precondition", "no bucket is set");
    const volumes = names.map((name, i) => {
      const { snapshot = "", length } = backups[i] ?? {};
      return { name, repository: resticRepository(bucket, name), snapshot, length };
    });
    const job = { action: "restore", stageId: this.#id, volumes } as const;
    await this.#jobs.run(this.#toId, job, signal, `${this.#id}-restore`);
  }

  async #copyWhileRunning(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    const { fromId, toId, names, flushedAtMs: stored } = this.#move;
    const flush = { action: "flush", names } as const;
    const flushedAtMs = stored ?? (await this.#jobs.run(fromId || toId, flush, signal)).startedAtMs;
    await this.#patch({ flushedAtMs }, signal);
    for (let round = 1; round <= LIVE_ROUNDS_MAX; round += 1) {
      const startMs = clock.monoMs();
      await this.#copy(flushedAtMs, signal);
      if (clock.monoMs() - startMs < LONG_ROUND_MS) break;
    }
  }

  async #stopTasks(signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    // A job that is stopped runs again from its start, which it may not bear.
    const jobOf = (move: VolumeMove): string | undefined =>
      heldTasks(store.view, move).find(task => task.desiredState === "complete")?.serviceName;
    const job = jobOf(this.#move);
    if (job !== undefined)
      await this.#patch({ message: `waits for the end of job ${job}` }, signal);
    await this.#until(move => jobOf(move) === undefined, signal);
    await this.#patch({ phase: "stopping", message: "" }, signal);
  }

  async #copy(flushedAtMs: number | null, signal: AbortSignal): Promise<void> {
    const { clock, store, logger } = this.#deps;
    const onProgress = (bytes: number): Promise<void> => {
      const fields = { copiedBytes: this.#copiedBytes + bytes };
      return store
        .submit([{ op: "patch", table: "moves", id: this.#id, fields }], signal)
        .then(() => undefined);
    };
    const { kind, standbyId, toId, names: all } = this.#move;
    const isLast = flushedAtMs === null;
    if (kind === "pool" || kind === "unpool") return this.#copyLocally(isLast, signal);
    const copyAll = async (names: readonly string[]): Promise<void> => {
      if (standbyId !== undefined) return this.#deps.sendRound({ standbyId, toId, isLast }, signal);
      let sinceMs: number | undefined;
      for (const name of names) {
        const round = { move: this.#move, name, flushedAtMs, sinceMs, onProgress };
        const end = await this.#jobs.copy(round, signal);
        this.#copiedBytes += end.bytes;
        sinceMs = end.sinceMs;
      }
    };
    // The last copies of all volumes are one moment, so they are repeated together.
    for (const names of isLast || standbyId !== undefined ? [all] : all.map(name => [name])) {
      for (let attempt = 1; ; attempt += 1) {
        try {
          await copyAll(names);
          break;
        } catch (error) {
          if (signal.aborted || attempt === ATTEMPTS_MAX) throw error;
          logger.info("the copy of volumes is repeated", {
            volumes: names,
            error: errorMessage(error),
          });
        }
        await sleep(clock, RETRY_MS, signal);
      }
    }
  }

  /** The jobs continue while the leader changes. */
  async #copyLocally(isLast: boolean, signal: AbortSignal): Promise<void> {
    const { kind, names, flushedAtMs = 0 } = this.#move;
    const isPooled = kind === "pool";
    const job = {
      action: "pool",
      stageId: this.#id,
      names,
      isPooled,
      flushedAtMs,
      isLast,
    } as const;
    await this.#jobs.run(this.#toId, job, signal, isLast ? `${this.#id}-install` : undefined);
  }

  /** Gives the volumes on the target their new data, unless an earlier leader has had that done. */
  async #install(signal: AbortSignal): Promise<void> {
    const { kind } = this.#move;
    if (kind === "pool" || kind === "unpool") return this.#copy(null, signal);
    const id = `${this.#id}-install`;
    const { state } = await this.#jobs.ask(this.#toId, { kind: "volume-job", id }, signal);
    const job =
      state === "unknown" ? this.#installJob(await this.#prepareInstall(signal)) : undefined;
    await this.#jobs.run(this.#toId, job, signal, id);
  }

  #installJob(volumes: readonly Installation[]): LocalJob {
    const { id: stageId, standbyId } = this.#move;
    if (standbyId === undefined) return { action: "install", stageId, volumes };
    const copy = this.#deps.store.view.table("standbys").get(standbyId)?.copy;
    if (copy?.nodeId !== this.#toId)
      throw new SwarmError("failed_precondition", "the standby is on another node now");
    const promoted = volumes.map(({ name, keptAs }) => ({
      name,
      as: name,
      ...(keptAs && { keptAs }),
    }));
    return { action: "promote", stageId, standbyId, round: copy.round, volumes: promoted };
  }

  /** Present data that must stay is recorded under its new name before it gets it. */
  async #prepareInstall(signal: AbortSignal): Promise<readonly Installation[]> {
    const { view } = this.#deps.store;
    const { kind, names, backups, standbyId = "", needsEmpty = false } = this.#move;
    if (kind === "move") return this.#copyRest(signal);
    if (kind === "import") return names.map(name => ({ name, labels: {}, needsEmpty }));
    const question = { kind: "measure-volumes", names, waitMs: 0 } as const;
    const { volumes: present } = await this.#jobs.ask(this.#toId, question, signal);
    const homeId = view.table("standbys").get(standbyId)?.homeId ?? "";
    const volumes = names.map((name, i) => {
      const copy = present.find(one => one.name === name && !one.isEmpty);
      const keptAs = backups?.[i]?.keptAs ?? asideName(name, this.#deps.clock.nowMs());
      const isOlder = copy !== undefined && isReplaceable(view, homeId, this.#toId, copy);
      return { name, keptAs, hasData: copy !== undefined, isOlder };
    });
    const kept = volumes.filter(({ hasData, isOlder }) => hasData && !isOlder);
    const records = (): readonly Change[] => [
      ...kept.map(one => recordAside(view, this.#toId, one)),
      patchMove(this.#move, { phase: this.#move.phase }),
    ];
    await this.#write(records, signal);
    return volumes.map(({ name, keptAs, isOlder }) => {
      return { name, labels: {}, needsEmpty, ...(!isOlder && { keptAs }) };
    });
  }

  async #copyRest(signal: AbortSignal): Promise<readonly Installation[]> {
    const { view } = this.#deps.store;
    const { fromId, toId, names } = this.#move;
    const question = { kind: "measure-volumes", names, waitMs: 0 } as const;
    const [source, target] = await Promise.all([
      this.#jobs.ask(fromId, question, signal),
      this.#jobs.ask(toId, question, signal),
    ]);
    // Tasks without a label may have started on other nodes during the copy.
    const isLeft = (name: string): boolean =>
      !homesOf(view, name).some(home => home.nodeId === fromId && !isInDoubt(home));
    const changed =
      names.find(isLeft) ??
      target.volumes.find(copy => !isReplaceable(view, fromId, toId, copy))?.name;
    if (changed !== undefined) {
      throw new SwarmError(
        "failed_precondition",
        `another copy of volume ${changed} was used meanwhile`,
      );
    }
    await this.#copy(null, signal);
    await this.#write(() => announceCopies(view, this.#move), signal);
    return source.volumes.map(({ name, labels }) => ({ name, labels, needsEmpty: false }));
  }

  async #commit(signal: AbortSignal): Promise<void> {
    const { view } = this.#deps.store;
    const marks = (): readonly Change[] =>
      forgetChanges(view, this.#move).slice(0, MAX_CHANGES_PER_TRANSACTION);
    while (marks().length > 0) await this.#write(marks, signal);
    await this.#write(() => commitChanges(view, this.#move), signal);
  }

  /** The tasks wait until this is written, so it is tried as long as this manager leads. */
  async #fail(message: string, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    while (!signal.aborted) {
      try {
        return await this.#patch({ phase: "failed", message }, signal);
      } catch (error) {
        if (isSwarmError(error, "canceled")) return;
        logger.warn("cannot record that a move has failed", { error: errorMessage(error) });
      }
      await sleep(clock, RETRY_MS);
    }
  }

  #patch(fields: MoveStep, signal: AbortSignal): Promise<void> {
    return this.#write(() => [patchMove(this.#move, fields)], signal);
  }

  /** Makes the changes again if one of their rows has changed meanwhile. */
  async #write(changes: () => readonly Change[], signal: AbortSignal): Promise<void> {
    for (;;) {
      try {
        await this.#deps.store.submit(changes(), signal);
        return;
      } catch (error) {
        if (!isStale(error)) throw error;
      }
    }
  }

  /** Also resolves if the move has ended. */
  #until(isSo: (move: VolumeMove) => boolean, signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    const isOver = (): boolean => {
      const move = store.view.table("moves").get(this.#id);
      return move === undefined || !isUnderWay(move) || isSo(move);
    };
    return untilState(store, ["moves", "tasks"], isOver, signal);
  }
}
