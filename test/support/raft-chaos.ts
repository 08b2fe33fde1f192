import { type Rng, randomInt, SeededRng } from "../../src/base/rng.ts";
import type { Entry, RaftId, RaftRole } from "../../src/raft/core/types.ts";
import { bytes, TestCluster, type TestNode, text } from "./raft-cluster.ts";

const SETTLE_TICKS = 400;

export interface ChaosOptions {
  readonly seed: number;
  readonly steps: number;
  readonly nodes: number;
  /** Whether the run adds, removes, promotes and demotes members. */
  readonly confChanges: boolean;
}

/**
 * A cluster under a random schedule. Each disk write, message and tick is a separate step. Messages
 * are lost, repeated, reordered and cut off. Nodes crash at any point and keep only their disk.
 * After each step, it checks the safety properties of the Raft paper (Figure 3) and throws if one
 * is violated. The seed determines the whole run.
 */
export class ChaosRun {
  readonly cluster: TestCluster;
  readonly #rng: Rng;
  readonly #options: ChaosOptions;
  readonly #leaders = new Map<number, RaftId>();
  readonly #roles = new Map<RaftId, RaftRole>();
  /** By `index/term`: the entry and the term before it, as a node first wrote them. */
  readonly #written = new Map<string, string>();
  /** By index: the entry that a node first applied. */
  readonly committed = new Map<number, Entry>();
  readonly #appliedSeen = new Map<RaftId, number>();
  readonly #terms = new Map<RaftId, number>();
  /** The highest index that any node had applied at the time of the read. */
  readonly #reads = new Map<string, number>();
  readonly #readsSeen = new Map<RaftId, number>();
  /** The rate of faults. Some runs are calm enough for long logs, others never elect a leader. */
  readonly #rage: number;
  #values = 0;
  #steps = 0;
  readsConfirmed = 0;

  constructor(options: ChaosOptions) {
    this.#options = options;
    this.#rng = new SeededRng(options.seed);
    this.#rage = randomInt(this.#rng, 4);
    this.cluster = new TestCluster(options.nodes, {
      seed: options.seed,
      electionTicks: 5,
      maxMessageBytes: 64,
      maxInflightMessages: 3,
      // Without both options, a removed member may disturb the others for ever.
      preVote: options.confChanges || this.#chance(1, 2),
      checkQuorum: options.confChanges || this.#chance(1, 2),
    });
  }

  #chance(of: number, outOf: number): boolean {
    return randomInt(this.#rng, outOf) < of;
  }

  #pick<T>(items: readonly T[]): T {
    const item = items[randomInt(this.#rng, items.length)];
    if (item === undefined) throw new Error("nothing to pick from");
    return item;
  }

  get #nodes(): readonly TestNode[] {
    return [...this.cluster.nodes.values()];
  }

  /** Runs the cluster with faults. */
  run(): void {
    for (; this.#steps < this.#options.steps; this.#steps += 1) {
      this.#step();
      this.#check();
    }
  }

  /** Runs the cluster without further faults. A write must reach all nodes. */
  recover(): void {
    this.cluster.heal();
    for (const node of this.#nodes) {
      for (const { id, state } of node.status.progress) {
        if (state === "snapshot") node.core.reportSnapshot(id, false);
      }
    }
    for (let i = 0; i < SETTLE_TICKS; i += 1) {
      this.cluster.tick();
      this.#check();
      const { leader } = this.cluster;
      // A leader may lose its role and the write, so this tries again.
      if (leader?.values().includes("final")) break;
      leader?.core.propose([bytes("final")]);
    }
    this.cluster.tick(SETTLE_TICKS / 2);
    this.#check();
    const members = this.#memberIds();
    for (const id of members) {
      if (!this.cluster.node(id).values().includes("final")) {
        throw new Error(`member ${id} of ${members} did not recover`);
      }
    }
  }

  #memberIds(): readonly RaftId[] {
    const { conf } = this.cluster.mustLead();
    return [...conf.voters, ...conf.votersOutgoing, ...conf.learners];
  }

  #step(): void {
    const node = this.#pick(this.#nodes);
    const steps: readonly (readonly [weight: number, run: () => void])[] = [
      [120, () => this.#deliver()],
      [60, () => this.cluster.send(node.begin())],
      [60, () => this.#persist(node)],
      [40, () => node.core.tick()],
      [20, () => this.#propose(node)],
      [5, () => this.#read(node)],
      [this.#rage, () => node.crash()],
      [2, () => node.compact(randomInt(this.#rng, 4))],
      [this.#rage, () => this.#partition()],
      [3, () => this.cluster.heal()],
      [1, () => node.core.transferLeadership(this.#pick(this.#nodes).id)],
      [1, () => node.core.reportUnreachable(this.#pick(this.#nodes).id)],
      [1, () => node.core.reportSnapshot(this.#pick(this.#nodes).id, this.#chance(1, 2))],
      [this.#options.confChanges ? 3 : 0, () => this.#changeMembers(node)],
    ];
    let draw = randomInt(
      this.#rng,
      steps.reduce((sum, [weight]) => sum + weight, 0),
    );
    for (const [weight, run] of steps) {
      draw -= weight;
      if (draw < 0) {
        run();
        return;
      }
    }
  }

  /** Takes a random message. It may get lost or arrive twice. */
  #deliver(): void {
    const { messages } = this.cluster;
    if (messages.length === 0) return;
    const at = this.#chance(3, 4) ? 0 : randomInt(this.#rng, messages.length);
    const message = messages[at];
    if (message === undefined) return;
    if (!this.#chance(this.#rage, 50)) messages.splice(at, 1);
    if (!this.#chance(this.#rage, 50)) this.cluster.deliver(message);
  }

  #persist(node: TestNode): void {
    const messages = node.persist(index => this.#stateAt(index));
    // A crash between the write and the answers.
    if (this.#chance(1, 100)) node.crash();
    else this.cluster.send(messages);
  }

  #stateAt(index: number): readonly Entry[] {
    const entries: Entry[] = [];
    for (let at = 1; at <= index; at += 1) {
      const entry = this.committed.get(at);
      if (entry === undefined) throw new Error(`a snapshot has ${at}, which nobody applied`);
      entries.push(entry);
    }
    return entries;
  }

  #propose(node: TestNode): void {
    const result = node.core.propose([bytes(`v${this.#values}`)]);
    if (result.ok) this.#values += 1;
  }

  #read(node: TestNode): void {
    const context = `read ${this.#steps}`;
    this.#reads.set(context, Math.max(0, ...this.committed.keys()));
    node.core.readIndex(context);
  }

  #partition(): void {
    const side = new Set(this.#nodes.filter(() => this.#chance(1, 2)).map(({ id }) => id));
    const oneWay = this.#chance(1, 3);
    this.cluster.partition((from, to) =>
      oneWay ? side.has(from) && !side.has(to) : side.has(from) !== side.has(to),
    );
  }

  #changeMembers(node: TestNode): void {
    const context = new Uint8Array();
    if (node.conf.votersOutgoing.length > 0) {
      node.core.proposeConfChange({ transition: "auto", changes: [], context });
      return;
    }
    const count = this.#chance(1, 2) ? 1 : 2;
    const changes = Array.from({ length: count }, () => ({
      op: this.#pick(["add-voter", "add-voter", "add-learner", "remove"] as const),
      id: this.#pick(this.#nodes).id,
    }));
    const transition = this.#pick(["auto", "joint-implicit", "joint-explicit"] as const);
    node.core.proposeConfChange({ transition, changes, context });
  }

  #check(): void {
    for (const node of this.#nodes) {
      this.#checkElection(node);
      this.#checkDisk(node);
      this.#checkApplied(node);
      this.#checkReads(node);
    }
  }

  /**
   * Election safety: each term has at most one leader. Leader completeness: the leader has all
   * committed entries.
   */
  #checkElection(node: TestNode): void {
    const { role, term } = node.status;
    const before = this.#roles.get(node.id);
    this.#roles.set(node.id, role);
    if (role !== "leader" || before === "leader") return;
    const other = this.#leaders.get(term) ?? node.id;
    if (other !== node.id) throw new Error(`term ${term} has leaders ${other} and ${node.id}`);
    this.#leaders.set(term, node.id);
    for (const [index, entry] of this.committed) {
      if (entry.term < term && !hasOnDisk(node, entry)) {
        throw new Error(`leader ${node.id} of term ${term} lacks committed entry ${index}`);
      }
    }
  }

  /**
   * Log matching: entries with the same index and term are equal and have the same predecessor.
   * Terms never decrease.
   */
  #checkDisk(node: TestNode): void {
    const { hardState, snapshot, entries } = node.disk;
    if (hardState.term < (this.#terms.get(node.id) ?? 0)) throw new Error("a term went back");
    this.#terms.set(node.id, hardState.term);
    let previous = snapshot?.term ?? 0;
    for (const { index, term, data } of entries.slice(-8)) {
      const known = entries.find(entry => entry.index === index - 1);
      if (known !== undefined) previous = known.term;
      else if (index - 1 !== (snapshot?.index ?? 0)) throw new Error(`a gap before ${index}`);
      const what = `${previous}:${text(data)}`;
      const first = this.#written.get(`${index}/${term}`) ?? what;
      if (first !== what) throw new Error(`${index}/${term} is both ${first} and ${what}`);
      this.#written.set(`${index}/${term}`, what);
    }
  }

  /**
   * State machine safety: all nodes apply the same entries. A majority has each committed entry on
   * disk.
   */
  #checkApplied(node: TestNode): void {
    const { applied } = node;
    const seen = Math.min(this.#appliedSeen.get(node.id) ?? 0, applied.length);
    applied.slice(seen).forEach((entry, i) => {
      if (entry.index !== seen + i + 1) throw new Error(`${node.id} applied out of order`);
      const first = this.committed.get(entry.index);
      if (first === undefined) this.#commit(entry);
      else if (first.term !== entry.term || text(first.data) !== text(entry.data)) {
        throw new Error(`entry ${entry.index} was applied in two versions`);
      }
    });
    this.#appliedSeen.set(node.id, applied.length);
  }

  #commit(entry: Entry): void {
    this.committed.set(entry.index, entry);
    if (this.#options.confChanges) return;
    const holders = this.#nodes.filter(node => hasOnDisk(node, entry)).length;
    if (holders * 2 <= this.#nodes.length) {
      throw new Error(`entry ${entry.index} was applied with ${holders} copies`);
    }
  }

  /** A read sees all entries that any node had applied when the read began. */
  #checkReads(node: TestNode): void {
    const { reads } = node;
    for (const { index, context } of reads.slice(this.#readsSeen.get(node.id) ?? 0)) {
      const least = this.#reads.get(context) ?? 0;
      if (index < least) throw new Error(`${context} is at ${index}, before ${least}`);
      this.readsConfirmed += 1;
    }
    this.#readsSeen.set(node.id, reads.length);
  }
}

function hasOnDisk({ disk }: TestNode, { index, term }: Entry): boolean {
  if (index <= (disk.snapshot?.index ?? 0)) return true;
  return disk.entries.some(entry => entry.index === index && entry.term === term);
}
