/**
 * Tracks when each node was last heard. A node's grace is the silence after which it counts as down. Times
 * are monotonic ms. The table exists on the leader only and starts empty in each term. A new leader gives
 * every known node twice the grace, because the node must find it first.
 *
 * The leader asks other nodes whether they reach the host of a silent node. If they do not, the node gets a
 * shorter grace.
 */
export interface LivenessOptions {
  /** A node is down after this silence. */
  readonly graceMs: number;
  /** The same for nodes that a new leader has not heard yet. */
  readonly firstGraceMs: number;
  /** The same for nodes whose daemon restarts. */
  readonly restartGraceMs: number;
  /** The leader asks other nodes after this silence. */
  readonly askMs: number;
  /** A node whose host other nodes do not reach is down after this silence. */
  readonly unreachedGraceMs: number;
  /** If the time since the last check is longer, this process itself was delayed. */
  readonly maxCheckGapMs: number;
}

/**
 * The most silent nodes about which the leader asks others. If more are silent at once, the leader's own
 * link may be broken, so each gets its full grace.
 */
const MAX_ASKED = 3;

interface Heard {
  /** Time of the last message, or since when this leader expects one. */
  readonly atMs: number;
  readonly deadlineMs: number;
  /** The leader has asked other nodes about this silence. */
  readonly isAsked: boolean;
  /** Time of the first message. Absent: there was none since the node was last down. */
  readonly firstAtMs?: number | undefined;
}

export class Liveness {
  readonly #nodes = new Map<string, Heard>();
  #options: LivenessOptions;
  #lastCheckMs: number | null = null;

  constructor(options: LivenessOptions) {
    this.#options = options;
  }

  get options(): LivenessOptions {
    return this.#options;
  }

  /**
   * Sets other times. With a new grace, each node is expected again from now on, because it only now
   * learns how often to send heartbeats.
   */
  setOptions(options: LivenessOptions, monoMs: number): void {
    const isSameGrace = options.graceMs === this.#options.graceMs;
    this.#options = options;
    if (isSameGrace) return;
    const nodeIds = [...this.#nodes.keys()];
    this.#nodes.clear();
    for (const nodeId of nodeIds) this.expect(nodeId, monoMs);
  }

  /** Adds a node that this leader has not heard yet. */
  expect(nodeId: string, monoMs: number): void {
    if (this.#nodes.has(nodeId)) return;
    const deadlineMs = monoMs + this.#options.firstGraceMs;
    this.#nodes.set(nodeId, { atMs: monoMs, deadlineMs, isAsked: false });
  }

  /** Gives a node whose daemon restarts the longer grace. Its containers keep running meanwhile. */
  restarts(nodeId: string, monoMs: number): void {
    const deadlineMs = monoMs + this.#options.restartGraceMs;
    const { firstAtMs } = this.#nodes.get(nodeId) ?? {};
    this.#nodes.set(nodeId, { atMs: monoMs, deadlineMs, isAsked: false, firstAtMs });
  }

  /** Restarts a node's grace. Any message from the node counts. */
  heard(nodeId: string, monoMs: number): void {
    const deadlineMs = monoMs + this.#options.graceMs;
    const { firstAtMs = monoMs } = this.#nodes.get(nodeId) ?? {};
    this.#nodes.set(nodeId, { atMs: monoMs, deadlineMs, isAsked: false, firstAtMs });
  }

  /** The time since the node's first message. 0 before it, and when the node's grace has ended. */
  heardForMs(nodeId: string, monoMs: number): number {
    return monoMs - (this.#nodes.get(nodeId)?.firstAtMs ?? monoMs);
  }

  forget(nodeId: string): void {
    this.#nodes.delete(nodeId);
  }

  /** Nodes whose heartbeats are missing, with the time of their last message. */
  silent(monoMs: number): ReadonlyMap<string, number> {
    const silent = new Map<string, number>();
    for (const [nodeId, { atMs }] of this.#nodes) {
      if (monoMs - atMs >= this.#options.askMs) silent.set(nodeId, atMs);
    }
    return silent;
  }

  /** The time until the first node would count as silent, if no more messages came. 0 if one does already. */
  quietMs(monoMs: number): number {
    let firstMs = Number.POSITIVE_INFINITY;
    for (const { atMs } of this.#nodes.values()) firstMs = Math.min(firstMs, atMs);
    return Math.max(0, firstMs + this.#options.askMs - monoMs);
  }

  /** Selects the silent nodes to ask others about. Each node is returned once per silence. */
  takeUnasked(silent: ReadonlyMap<string, number>): readonly (readonly [string, number])[] {
    if (silent.size > MAX_ASKED) return [];
    return [...silent].filter(([nodeId]) => {
      const node = this.#nodes.get(nodeId);
      if (node === undefined || node.isAsked) return false;
      this.#nodes.set(nodeId, { ...node, isAsked: true });
      return true;
    });
  }

  /**
   * Shortens the grace of a node whose host other nodes do not reach. `atMs` is the start of the silence
   * that they were asked about: if the node has been heard since, nothing changes.
   */
  unreached(nodeId: string, atMs: number, monoMs: number): void {
    const node = this.#nodes.get(nodeId);
    if (node?.atMs !== atMs || this.silent(monoMs).size > MAX_ASKED) return;
    const deadlineMs = Math.min(node.deadlineMs, atMs + this.#options.unreachedGraceMs);
    this.#nodes.set(nodeId, { ...node, deadlineMs });
  }

  /**
   * Returns the nodes whose grace has ended, each once. If this check itself is late, because the
   * process hung or the machine slept, every node gets that time back. Short
   * delays do not count, because many silent nodes keep a leader busy.
   */
  expired(monoMs: number): string[] {
    const gapMs = this.#lastCheckMs === null ? 0 : monoMs - this.#lastCheckMs;
    this.#lastCheckMs = monoMs;
    if (gapMs > this.#options.maxCheckGapMs) {
      for (const [nodeId, { atMs, deadlineMs, firstAtMs }] of this.#nodes) {
        this.#nodes.set(nodeId, {
          firstAtMs: firstAtMs === undefined ? undefined : firstAtMs + gapMs,
          atMs: atMs + gapMs,
          deadlineMs: deadlineMs + gapMs,
          isAsked: false,
        });
      }
      return [];
    }
    const late = [...this.#nodes].filter(([, { deadlineMs }]) => monoMs >= deadlineMs);
    for (const [nodeId] of late) this.#nodes.delete(nodeId);
    return late.map(([nodeId]) => nodeId).sort();
  }
}
