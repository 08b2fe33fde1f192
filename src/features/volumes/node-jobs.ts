import { type Clock, sleep } from "../../base/clock.ts";
import { errorMessage, isSwarmError, SwarmError } from "../../base/errors.ts";
import type { IdSource } from "../../base/ids.ts";
import { askAll, askNode, type QuestionCarrier } from "../../model/node/ask.ts";
import type { AnswerTo, Question, QuestionName } from "../../model/node/questions.ts";
import {
  type JobOnNode,
  type JobReport,
  type LeftOut,
  LeftOutError,
  type LocalJob,
} from "../../model/node/volume-work.ts";
import { WITH_FILE_LIST } from "../../model/previous-release/requests.ts";
import { hostnameOf } from "../../model/state/rows.ts";
import { isSupported, runsAtLeast, runsOlder } from "../../model/state/versions.ts";
import type { StateView } from "../../model/state/view.ts";
import type { VolumeMove } from "../../model/state/volume-rows.ts";
import { isGone, nodeOf } from "../../orchestrator/core/nodes.ts";
import { pooledStageOf } from "./core/pooled-stage.ts";

const RESTARTED = "its daemon has restarted";
const RETRY_MS = 250;
/**
 * How many polls may find a job unknown. The *relay*, the manager that connects two nodes for a copy,
 * answers slightly before the job at the far end of its tunnel has started.
 */
const START_POLLS = 4;
/** How long a request is retried. Within this time a node reconnects or is marked as down. */
const RECONNECT_WAIT_MS = 60_000;

export interface NodeJobsDeps {
  readonly carrier: QuestionCarrier;
  readonly view: StateView;
  readonly clock: Clock;
  readonly ids: IdSource;
  /** The leader's own node. */
  readonly nodeId: string;
}

/** One pass of rsync over one volume. */
export interface Round {
  readonly move: VolumeMove;
  readonly name: string;
  /** When the source was flushed. Null in the last round, in which no task runs. */
  readonly flushedAtMs: number | null;
  /** In the last round: when the copy of the move's first volume began, on the source's clock. */
  readonly sinceMs: number | undefined;
  readonly onProgress: (bytes: number) => Promise<void>;
}

/** Runs jobs on nodes for the leader, and waits for their end. Errors name the node. */
export class NodeJobs {
  readonly #deps: NodeJobsDeps;
  readonly #awaitsLostNodes: boolean;

  /** Pass `awaitsLostNodes: false` for work that can go to another node instead of waiting for a lost one. */
  constructor(deps: NodeJobsDeps, { awaitsLostNodes = true } = {}) {
    this.#deps = deps;
    this.#awaitsLostNodes = awaitsLostNodes;
  }

  /** Sends a request to a node, and retries while the node is reconnecting. It must be safe to repeat. */
  async ask<K extends QuestionName>(
    nodeId: string,
    question: Question<K>,
    signal: AbortSignal,
  ): Promise<AnswerTo<K>> {
    const { carrier, clock, view } = this.#deps;
    const untilMs = clock.monoMs() + RECONNECT_WAIT_MS;
    for (;;) {
      try {
        // A node of a distant release would ignore parts of a job, such as the name for data that it
        // replaces. It counts as reconnecting, because it may have just been upgraded.
        if (!isSupported(nodeOf(view, nodeId) ?? { description: null }))
          throw new SwarmError("unavailable", runsOlder("it"));
        return await askNode(carrier, nodeId, question, signal);
      } catch (error) {
        signal.throwIfAborted();
        const isTransient =
          isSwarmError(error, "unavailable") || isSwarmError(error, "deadline_exceeded");
        const isGivenUp = !this.#awaitsLostNodes && isGone(nodeOf(view, nodeId));
        if (!isTransient || isGivenUp || clock.monoMs() >= untilMs)
          throw this.#failure(nodeId, errorMessage(error));
      }
      await sleep(clock, RETRY_MS, signal);
    }
  }

  /** Starts a job, unless the node already knows its id, and waits for its end. */
  async run(
    nodeId: string,
    start: LocalJob,
    signal: AbortSignal,
    id = this.#deps.ids.newId(),
  ): Promise<JobReport> {
    for (;;) {
      const report = await this.ask(nodeId, { kind: "volume-job", id, start }, signal);
      if (report.state === "done") return report;
      if (report.state !== "running")
        throw this.#failure(nodeId, report.error || RESTARTED, report.isDisturbed, report.leftOut);
    }
  }

  /** Runs a job and waits for its end. `prepare` builds the order whenever the node does not know the job. */
  async runOnce(
    nodeId: string,
    id: string,
    prepare: () => Promise<LocalJob>,
    signal: AbortSignal,
  ): Promise<void> {
    let order: { readonly start?: LocalJob } = {};
    for (;;) {
      const { state, error } = await this.ask(nodeId, { kind: "volume-job", id, ...order }, signal);
      if (state === "done") return;
      if (state === "failed") throw this.#failure(nodeId, error);
      order = state === "unknown" ? { start: await prepare() } : {};
    }
  }

  /** Copies one volume. Returns the number of bytes sent, and `sinceMs` for the move's next volume. */
  async copy(
    { move, name, flushedAtMs, sinceMs, onProgress }: Round,
    signal: AbortSignal,
  ): Promise<{ readonly bytes: number; readonly sinceMs: number | undefined }> {
    const { ids, view } = this.#deps;
    const usesJournal = [move.fromId, move.toId].every(id => {
      const node = view.table("nodes").get(id);
      return node !== undefined && runsAtLeast(node, "0.9");
    });
    const job = { id: ids.newId(), name, usesJournal, ...WITH_FILE_LIST };
    const isLast = flushedAtMs === null;
    // In the last round, the source proves that no container has used any of these volumes since `sinceMs`.
    const unused = { names: move.names, ...(sinceMs !== undefined && { sinceMs }) };
    const from = {
      nodeId: move.fromId,
      job: { ...job, action: "send", ...(isLast ? { isLast, unused } : { isLast }) },
    } as const;
    const pooled = pooledStageOf(view, move, name);
    const to = {
      nodeId: move.toId,
      job: { ...job, action: "receive", stageId: move.id, flushedAtMs, pooled },
    } as const;
    const endOn = await this.connect({ from, to }, onProgress, signal);
    const { bytes } = await endOn(move.toId);
    // After the last round, wait for the source's result too: only it knows whether a container has run
    // meanwhile.
    if (!isLast) return { bytes, sinceMs };
    const { startedAtMs } = await endOn(move.fromId);
    return { bytes, sinceMs: sinceMs ?? startedAtMs };
  }

  /** Starts two jobs with one id at the ends of a tunnel. Returns a function that awaits one node's job. */
  async connect(
    { from, to }: { readonly from: JobOnNode; readonly to: JobOnNode },
    onProgress: Round["onProgress"],
    signal: AbortSignal,
  ): Promise<(nodeId: string) => Promise<JobReport>> {
    const { carrier, view, clock, nodeId: leader } = this.#deps;
    // Make sure that both nodes and the relay are connected, because the relay request cannot be retried.
    // `probe` only asks for the job's state, and starts nothing.
    const probe = { kind: "volume-job", id: from.job.id } as const;
    for (const nodeId of [from.nodeId, to.nodeId]) await this.ask(nodeId, probe, signal);
    const relayId = await this.#relayOf({ fromId: from.nodeId, toId: to.nodeId }, probe, signal);
    await askNode(carrier, relayId, { kind: "relay-volume", from, to }, signal);
    return async nodeId => {
      for (let poll = 0; ; poll += 1) {
        const report = await this.ask(nodeId, probe, signal);
        const { state, error, bytes } = report;
        if (state === "done") return report;
        if (state === "unknown" && poll < START_POLLS)
          await sleep(clock, RETRY_MS * (poll + 1), signal);
        else if (state !== "running") throw this.#failure(nodeId, error || RESTARTED);
        // Check the relay's status, because the connections of a host that has lost power just stay silent.
        if (relayId !== leader && view.table("nodes").get(relayId)?.status.state === "down") {
          throw this.#failure(relayId, "it passed on the data, and is down");
        }
        await onProgress(bytes);
      }
    };
  }

  /**
   * Chooses the manager that relays the data: one of the two nodes if possible, or else a manager that
   * answers at once, since tasks may be waiting. The leader is the last choice, because it is the
   * busiest.
   */
  async #relayOf(
    { fromId, toId }: Pick<VolumeMove, "fromId" | "toId">,
    probe: Question<"volume-job">,
    signal: AbortSignal,
  ): Promise<string> {
    const { carrier, view, nodeId: leader } = this.#deps;
    const managers = view
      .table("members")
      .unordered()
      .map(({ nodeId }) => nodeId);
    const party = [toId, fromId].find(id => managers.includes(id));
    if (party !== undefined) return party;
    const others = managers
      .filter(id => id !== leader && view.table("nodes").get(id)?.status.state === "ready")
      .sort();
    for (const id of others) {
      const { answers } = await askAll(carrier, [id], probe, signal);
      if (answers.has(id)) return id;
    }
    await this.ask(leader, probe, signal);
    return leader;
  }

  #failure(nodeId: string, reason: string, isDisturbed = false, leftOut?: LeftOut): SwarmError {
    const node = this.#deps.view.table("nodes").get(nodeId);
    const text = `node ${(node && hostnameOf(node)) || nodeId}: ${reason}`;
    if (leftOut) return new LeftOutError(leftOut.names, text, leftOut.hasData);
    return new SwarmError("failed_precondition", text, { isDisturbed });
  }
}
