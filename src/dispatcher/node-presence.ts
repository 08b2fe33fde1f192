import { type Clock, sleep, type Timer } from "../base/clock.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { readNodeDescription } from "../model/node/node-report.ts";
import type { Change } from "../model/state/change.ts";
import type { Node, NodeDescription } from "../model/state/rows.ts";
import { lacksOnlyDaemon } from "../model/state/serving.ts";
import type { StateStore } from "../state/ports.ts";
import { heartbeatPeriodMs } from "./core/beat-pace.ts";
import { Liveness, type LivenessOptions } from "./core/liveness.ts";
import { seenFromAfter } from "./core/seen-from.ts";
import { decodeDescription } from "./messages.ts";
import type { NodeConnection } from "./node-session.ts";
import { NodeWrites } from "./node-writes.ts";
import type { Witnesses } from "./witnesses.ts";

/** A node is down after a silence of this many heartbeat periods. */
const GRACE_PERIODS = 2;
/** A restart may take this long on a busy host. */
const RESTART_GRACE_MS = 30_000;
/**
 * After a silence of this many heartbeat periods, the leader asks other nodes whether they reach the host.
 * The *period* is the cluster's setting. Nodes send their heartbeats more often than that, every `beatMs`.
 */
const ASK_PERIODS = 0.5;
/**
 * The leader also waits for this many `beatMs`, so that two heartbeats are missing even in a large cluster,
 * where nodes send fewer.
 */
const ASK_BEATS = 2.2;
/** Time-out of that request, in heartbeat periods. */
const ANSWER_PERIODS = 0.4;
/** Longest time between checks. While all nodes are heard, a check waits until a node could be silent. */
const LONGEST_CHECK_MS = 1_000;
/** Shortest time between checks. */
const LIVENESS_CHECK_MS = 250;
/** A longer time between two checks means that this process hung, which must not count against the nodes. */
const MAX_CHECK_GAP_MS = 2_000;
/** A host whose daemon is silent is probed this often, and counts as off after three failures in a row. */
const HOST_PROBE = { everyMs: 3_000, timeoutMs: 1_000, failures: 3 } as const;

export interface NodePresenceDeps {
  readonly store: StateStore;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Aborts at the end of the term. */
  readonly signal: AbortSignal;
  /** The node was silent for too long: its session must end. */
  readonly onSilent: (nodeId: string) => void;
  readonly witnesses: Pick<Witnesses, "recruit" | "isUnreached" | "isReached">;
  /** Time between two heartbeats of a node. */
  readonly beatMs: () => number;
  /** This manager has known no other leader since it started, as after a power cut of all hosts. */
  readonly isColdStart: boolean;
}

/**
 * Records in each node's row whether it is ready or down. A node is ready when it connects or is heard
 * again. It is down when it leaves or is silent for two heartbeat periods, or for about one if other nodes
 * (the witnesses) do not reach its host either. While only its daemon is silent, `isHostOn` stays true.
 */
export class NodePresence {
  readonly #deps: NodePresenceDeps;
  readonly #liveness: Liveness;
  readonly #writes: NodeWrites;
  /** For each silent node whose host is being probed, whether any probe has succeeded. */
  readonly #hostsOn = new Map<string, boolean>();
  /** After a cold start: the nodes that were ready before it, and have not been heard since. */
  readonly #booting = new Set<string>();
  #timer: Timer | null = null;

  constructor(deps: NodePresenceDeps) {
    this.#deps = deps;
    this.#liveness = new Liveness(livenessOptions(deps));
    this.#writes = new NodeWrites(deps);
  }

  /** Starts the heartbeat time-outs of all nodes. */
  start(): void {
    for (const node of this.#deps.store.view.table("nodes").all()) {
      this.expect(node);
      if (this.#deps.isColdStart && node.status.state === "ready") this.#booting.add(node.id);
      this.#normalizeDescription(node);
      if (lacksOnlyDaemon(node)) this.#watchHost(node.id);
    }
    const check = (): void => {
      this.#check();
      const quietMs = this.#liveness.quietMs(this.#deps.clock.monoMs());
      const delayMs = Math.max(LIVENESS_CHECK_MS, Math.min(quietMs, LONGEST_CHECK_MS));
      const timing = delayMs === LONGEST_CHECK_MS ? "routine" : "exact";
      this.#timer = this.#deps.clock.setTimer("dispatcher-liveness", delayMs, check, timing);
    };
    check();
  }

  /**
   * Normalizes a stored description, even if its node is offline. The first versions of swarmd stored
   * generic resources without a check, and a malformed one stops the scheduler.
   */
  #normalizeDescription({ id, description }: Node): void {
    if (description === null || description.resources.generic.length === 0) return;
    const normalized = readNodeDescription(description);
    if (isSameJson(description, normalized)) return;
    this.#patch(id, { description: normalized }).catch((error: unknown) => {
      const { logger, signal } = this.#deps;
      if (signal.aborted) return;
      logger.warn("could not fix a node's description", { node: id, error: errorMessage(error) });
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Starts the heartbeat time-out of a node, unless the node is down already. */
  expect(node: Node): void {
    if (node.status.state === "down") return;
    const nowMs = this.#deps.clock.monoMs();
    if (node.status.restarts) this.#liveness.restarts(node.id, nowMs);
    else this.#liveness.expect(node.id, nowMs);
  }

  heard(nodeId: string): void {
    this.#booting.delete(nodeId);
    this.#liveness.heard(nodeId, this.#deps.clock.monoMs());
  }

  heardForMs(nodeId: string): number {
    return this.#liveness.heardForMs(nodeId, this.#deps.clock.monoMs());
  }

  forget(nodeId: string): void {
    this.#booting.delete(nodeId);
    this.#liveness.forget(nodeId);
  }

  /** Applies a new heartbeat period or pace. Returns whether the period has changed. */
  paceChanged(): boolean {
    const { graceMs } = this.#liveness.options;
    this.#liveness.setOptions(livenessOptions(this.#deps), this.#deps.clock.monoMs());
    return this.#liveness.options.graceMs !== graceMs;
  }

  /**
   * Records that the node has connected, with its description. If the state has the same data, nothing
   * is written. Even then it resolves only after a quorum has confirmed that this manager leads,
   * because a deposed leader would send an old state. Throws permission_denied if the node is not in
   * this cluster, and invalid_argument for an invalid description.
   */
  async arrived(
    { nodeId, remoteIp }: Pick<NodeConnection, "nodeId" | "remoteIp">,
    descriptionJson: string,
    route: Pick<Node["status"], "addr" | "detour">,
  ): Promise<void> {
    const description = decodeDescription(descriptionJson);
    const node = this.#memberNode(nodeId);
    const status = { state: "ready", message: "", ...route } as const;
    // `seenFrom` lists addresses that the node has connected from. A session with a `detour` comes from
    // the address of the manager that relays it.
    const seenFrom = seenFromAfter(node, description, route.detour ? "" : remoteIp);
    const hasSameAddresses = isSameJson(node.seenFrom ?? [], seenFrom);
    const isUnchanged =
      hasSameAddresses &&
      !this.#writes.isPending(nodeId) &&
      isSameJson(node.description, description) &&
      isSameStatus(node.status, status);
    const fields = {
      description,
      status,
      ...(!hasSameAddresses && { seenFrom }),
      ...this.#troubledUntil(node),
    };
    await this.#writes.submit(nodeId, isUnchanged ? null : nodePatch(nodeId, fields));
    // Throws if the node was removed during the write.
    this.#memberNode(nodeId);
  }

  #memberNode(nodeId: string): Node {
    const node = this.#node(nodeId);
    if (node !== undefined) return node;
    throw new SwarmError("permission_denied", `node ${nodeId} is not part of this cluster`);
  }

  /** Marks a node that was down as ready, because it was heard again. */
  async revive(nodeId: string): Promise<void> {
    const node = this.#node(nodeId);
    if (node === undefined || node.status.state === "ready") return;
    const { downSinceMs: _, mayBeBooting: _booting, ...status } = node.status;
    await this.#patch(nodeId, {
      status: { ...status, state: "ready", message: "" },
      ...this.#troubledUntil(node),
    });
  }

  /** Stores a node's description if it has changed. Throws invalid_argument for an invalid one. */
  async describe(nodeId: string, descriptionJson: string): Promise<void> {
    const description = decodeDescription(descriptionJson);
    const node = this.#node(nodeId);
    if (node === undefined) return;
    if (!this.#writes.isPending(nodeId) && isSameJson(node.description, description)) return;
    await this.#patch(nodeId, { description, ...this.#troubledUntil(node) });
  }

  /**
   * If the node was down or sick before this write, returns a field that records the present time. Errors
   * of sites up to that time are then not blamed on a release.
   */
  #troubledUntil({ status, description }: Node): Pick<Node, "troubledUntilMs"> {
    const isTroubled =
      status.state === "down" || Object.keys(description?.failedProbes ?? {}).length > 0;
    return isTroubled ? { troubledUntilMs: this.#deps.clock.nowMs() } : {};
  }

  /**
   * Records that the node's daemon restarts. It is written to the state, so that the next leader knows
   * too.
   */
  async restarts(nodeId: string): Promise<void> {
    this.#liveness.restarts(nodeId, this.#deps.clock.monoMs());
    const node = this.#node(nodeId);
    if (node?.status.state !== "ready") return;
    await this.#patch(nodeId, { status: { ...node.status, restarts: true } });
  }

  /** The node leaves the cluster. */
  async left(nodeId: string): Promise<void> {
    this.forget(nodeId);
    const node = this.#node(nodeId);
    if (node === undefined) return;
    // A pending write may be about to mark the node as ready.
    if (node.status.state === "down" && !this.#writes.isPending(nodeId)) return;
    await this.#patch(nodeId, { status: this.#down(node, "node left the swarm"), isHostOn: false });
  }

  #node(nodeId: string): Node | undefined {
    return this.#deps.store.view.table("nodes").get(nodeId);
  }

  async #patch(id: string, fields: NodeFields): Promise<void> {
    await this.#writes.submit(id, nodePatch(id, fields));
  }

  #check(): void {
    const nowMs = this.#deps.clock.monoMs();
    const expired = this.#liveness.expired(nowMs);
    this.#askOthers(nowMs);
    for (const nodeId of expired) {
      const node = this.#node(nodeId);
      this.#deps.onSilent(nodeId);
      if (node === undefined || node.status.state === "down") continue;
      this.#deps.logger.warn("node is down", {
        node: nodeId,
        hostname: node.description?.hostname,
      });
      this.#recordSilence(node);
    }
  }

  /** Asks other nodes whether they reach silent ones. While no node is silent, it recruits witnesses. */
  #askOthers(nowMs: number): void {
    const { witnesses, clock } = this.#deps;
    const { askMs, unreachedGraceMs } = this.#liveness.options;
    const timeoutMs = unreachedGraceMs - askMs;
    const silent = this.#liveness.silent(nowMs);
    if (silent.size === 0) void witnesses.recruit(timeoutMs);
    for (const [nodeId, atMs] of this.#liveness.takeUnasked(silent)) {
      void witnesses.isUnreached(nodeId, timeoutMs).then(isUnreached => {
        if (isUnreached) this.#liveness.unreached(nodeId, atMs, clock.monoMs());
        else this.#watchHost(nodeId);
      });
    }
  }

  /** Starts to probe the host of a silent node, unless that is in progress. */
  #watchHost(nodeId: string): void {
    const { logger, signal } = this.#deps;
    if (this.#hostsOn.has(nodeId)) return;
    this.#hostsOn.set(nodeId, false);
    this.#probeHost(nodeId)
      .catch((error: unknown) => {
        if (signal.aborted) return;
        logger.warn("could not record that a host is off", {
          node: nodeId,
          error: errorMessage(error),
        });
      })
      .finally(() => this.#hostsOn.delete(nodeId));
  }

  /** Probes a silent node's host until the node is heard again or the host counts as off. */
  async #probeHost(nodeId: string): Promise<void> {
    const { witnesses, clock, signal } = this.#deps;
    // `heardForMs` is 0 for a node that is down, or that this leader has never heard.
    const isSilent = (): boolean =>
      this.#node(nodeId) !== undefined &&
      (this.#liveness.heardForMs(nodeId, clock.monoMs()) === 0 ||
        this.#liveness.silent(clock.monoMs()).has(nodeId));
    for (let failures = 0; failures < HOST_PROBE.failures;) {
      if (!isSilent()) return;
      const isOn = await witnesses.isReached(nodeId, HOST_PROBE.timeoutMs);
      if (isOn) this.#hostsOn.set(nodeId, true);
      failures = isOn ? 0 : failures + 1;
      await sleep(clock, HOST_PROBE.everyMs, signal);
    }
    // The host is off. A pending write may be about to record it as on.
    if (this.#node(nodeId)?.isHostOn || this.#writes.isPending(nodeId))
      await this.#patch(nodeId, { isHostOn: false });
  }

  #down(node: Node, message: string): Node["status"] {
    const { mayBeBooting: _, ...status } = node.status;
    return {
      ...status,
      ...(this.#booting.has(node.id) && { mayBeBooting: true }),
      state: "down",
      message,
      downSinceMs: this.#deps.clock.nowMs(),
    };
  }

  /** Marks a silent node as down. If the write fails, the node's time-out starts again. */
  #recordSilence(node: Node): void {
    const { id } = node;
    const { logger, clock, signal } = this.#deps;
    const status = this.#down(node, "heartbeat failure");
    this.#patch(id, { status, isHostOn: this.#hostsOn.get(id) === true }).catch(
      (error: unknown) => {
        if (signal.aborted) return;
        logger.warn("could not record a silent node", { node: id, error: errorMessage(error) });
        this.#liveness.expect(id, clock.monoMs());
      },
    );
  }
}

function livenessOptions({ store, beatMs }: NodePresenceDeps): LivenessOptions {
  const periodMs = heartbeatPeriodMs(store.view);
  const graceMs = periodMs * GRACE_PERIODS;
  const askMs = Math.max(periodMs * ASK_PERIODS, beatMs() * ASK_BEATS);
  return {
    graceMs,
    firstGraceMs: graceMs * 2,
    restartGraceMs: Math.max(graceMs * 2, RESTART_GRACE_MS),
    askMs,
    unreachedGraceMs: askMs + periodMs * ANSWER_PERIODS,
    maxCheckGapMs: MAX_CHECK_GAP_MS,
  };
}

interface NodeFields {
  readonly description?: NodeDescription;
  readonly status?: Node["status"];
  readonly isHostOn?: boolean;
  readonly seenFrom?: readonly string[];
}

function isSameJson(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

function isSameStatus(a: Node["status"], b: Node["status"]): boolean {
  return (
    a.state === b.state &&
    a.message === b.message &&
    a.addr === b.addr &&
    a.restarts === b.restarts &&
    isSameJson(a.detour, b.detour)
  );
}

function nodePatch(id: string, fields: NodeFields): Change {
  return { op: "patch", table: "nodes", id, fields };
}
