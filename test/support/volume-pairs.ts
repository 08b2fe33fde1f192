import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { failureText } from "../../cli/volume/moves.ts";
import { type Clock, timerOf } from "../../src/base/clock.ts";
import { SwarmError } from "../../src/base/errors.ts";
import { RngIdSource } from "../../src/base/ids.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRng } from "../../src/base/rng.ts";
import { runMoves } from "../../src/features/volumes/mover.ts";
import type { MoveView } from "../../src/model/answers/slot-views.ts";
import type { NodeQuestion } from "../../src/model/node/questions.ts";
import { BUCKET_ID } from "../../src/model/state/bucket-rows.ts";
import type { Commit } from "../../src/model/state/change.ts";
import type { SlotVolume, VolumeMove } from "../../src/model/state/volume-rows.ts";
import { whyHeld } from "../../src/model/volumes/holds.ts";
import { homesOf } from "../../src/model/volumes/homes.ts";
import { isUnderWay } from "../../src/model/volumes/moves.ts";
import { slotVolumeId } from "../../src/model/volumes/slot-volumes.ts";
import { movePlanner } from "../../src/orchestrator/core/move-planner.ts";
import { create, never, refused } from "./control-calls.ts";
import { type ControlRig, controlRig, SELF_ID } from "./control-rig.ts";
import { dataSpec } from "./data-cluster.ts";
import { NO_CATALOG } from "./no-bucket.ts";
import { aNode } from "./rows.ts";
import { settle } from "./virtual-run.ts";
import { VolumeNode } from "./volume-nodes.ts";

/** Two operations on one volume at the same time, with the real operations, mover and stages. */

const name = "data";
type Host = "w1" | "w2";

interface Start {
  readonly home: Partial<SlotVolume>;
  readonly other: Partial<SlotVolume>;
  readonly hasService: boolean;
}

/** w1 is the home, with the word `w1`. w2 has a copy, with the word `w2`. */
export const STARTS = {
  "after a move": { home: { lineage: "l" }, other: { lineage: "l" }, hasService: true },
  "with a copy in doubt": {
    home: { trust: "outdated", newerOn: "w2" },
    other: {},
    hasService: true,
  },
  "without a service": { home: {}, other: {}, hasService: false },
} as const satisfies Record<string, Start>;

/** `id` is that of its move, and the word that it brings. */
type Command = (scene: Scene, id: string) => Promise<unknown>;

const onBoth = (verb: string, on: (node: Host) => Command): Record<string, Command> => ({
  [`${verb} w1`]: on("w1"),
  [`${verb} w2`]: on("w2"),
});

export const COMMANDS: Readonly<Record<string, Command>> = {
  move: ({ call, signal }, id) =>
    call("volume.move", { node: "w1", name, to: "w2", id, isPlan: false }, signal),
  cancel: ({ call, signal }) => call("move.cancel", { name }, signal),
  ...onBoth("use", node => ({ call, signal }, id) => {
    return call("volume.use", { node, name, id, force: false }, signal);
  }),
  ...onBoth("import", node => async (scene, id) => {
    const { call, signal } = scene;
    await call("volume.prepareImport", { node, name, id, force: false }, signal);
    await scene.onNode(node, one => one.fill(id, name, id));
    return call("volume.finishImport", { node, name, id, force: false }, signal);
  }),
  ...onBoth("restore", to => ({ call, signal }, id) => {
    const atMs = SNAPSHOTS.find(one => one.id === id)?.atMs ?? null;
    return call("volume.restore", { id, name, to, atMs, force: false, isPlan: false }, signal);
  }),
  ...onBoth("rm", node => async scene => {
    await scene.call("volume.remove", { node, name }, scene.signal);
    if (!scene.removed.has(node)) scene.faults.push(`${node} was not asked to remove its copy`);
  }),
};

const SNAPSHOTS = ["second", "first"].map((id, i) => {
  return { id, atMs: 2 - i, bytes: 1, generation: 0, isLive: false, isForeign: false, writer: 1 };
});

/**
 * What happens at one step of the first command. The second begins then.
 * - `delay`: a node gets the question only when the second command can do nothing more.
 * - `node`: both nodes restart, and the answer is lost.
 * - `leader`: the leader's work and all requests break off, and a new term begins.
 */
export const UPSETS = ["delay", "node", "leader"] as const;

export interface Pairing {
  readonly start: keyof typeof STARTS;
  readonly first: string;
  /** Empty: none. */
  readonly second: string;
  readonly upset: (typeof UPSETS)[number];
  /** Counts the requests to nodes. For `leader` also the commits. */
  readonly step: number;
}

/** Time stands still. Short waits for a repetition end at once, and others never. */
const CLOCK: Clock = {
  nowMs: () => 1_700_000_000_000,
  monoMs: () => 0,
  setTimer: (_, delayMs, fn) => {
    const timer = delayMs <= 1_000 ? setImmediate(fn) : undefined;
    return timerOf(() => clearImmediate(timer));
  },
};

class Scene {
  readonly faults: string[] = [];
  /** The nodes that have removed the volume, with the words that it had. */
  readonly removed = new Map<string, readonly string[]>();
  readonly #pairing: Pairing;
  readonly #rig: ControlRig;
  readonly #nodes: ReadonlyMap<string, VolumeNode>;
  readonly #ids = new RngIdSource(new SeededRng(1));
  /** The source of each copy, by the id of its job. `#deliver` copies the data in its place. */
  readonly #senders = new Map<string, string>();
  /** What nodes are working on. */
  readonly #busy = new Set<Promise<unknown>>();
  readonly #answers = new Map<string, string>();
  #term = new AbortController();
  /** The questions of the preparation do not count. */
  #steps = Number.NEGATIVE_INFINITY;
  #second: Promise<void> | null = null;

  constructor(pairing: Pairing, root: string) {
    this.#pairing = pairing;
    this.#nodes = new Map(["w1", "w2"].map(id => [id, new VolumeNode(join(root, id))]));
    const asker = { ask: this.#ask, progress: () => null, expected: () => null };
    const catalog = { ...NO_CATALOG, list: async () => SNAPSHOTS };
    this.#rig = controlRig({ asker, catalog, clock: CLOCK });
  }

  readonly call: ControlRig["client"]["call"] = (...args) => this.#rig.client.call(...args);

  get signal(): AbortSignal {
    return this.#term.signal;
  }

  /** Returns whether the first command has come to the step. */
  async play(): Promise<boolean> {
    const { store } = this.#rig;
    try {
      await this.#build(STARTS[this.#pairing.start]);
      store.onCommit(commit => this.#onCommit(commit));
      this.#steps = 0;
      this.#lead();
      await this.#command("first");
      await this.#rest();
      await this.#second;
      await this.#rest();
      this.#judge(await this.call("move.list", {}, never));
      return this.#second !== null;
    } finally {
      this.#term.abort();
      for (const node of this.#nodes.values()) await node.stop();
    }
  }

  async #build({ home, other, hasService }: Start): Promise<void> {
    const { store } = this.#rig;
    const spec = { Role: "manager", Availability: "drain" } as const;
    const bucket = { id: BUCKET_ID, address: "/b", credentials: {}, password: "", isPaused: false };
    store.put(
      { op: "patch", table: "nodes", id: SELF_ID, fields: { spec } },
      { op: "create", table: "bucket", row: bucket },
    );
    for (const [id, node] of this.#nodes) {
      const state = id === "w1" ? { releasedTask: null, ...home } : { releasedTask: "", ...other };
      const place = { id: slotVolumeId(id, name), name, nodeId: id, serviceName: "db", slot: 1 };
      store.put(
        { op: "create", table: "nodes", row: aNode({ id }) },
        { op: "create", table: "volumes", row: { ...place, kind: "kept", ...state } },
      );
      node.write(name, id);
    }
    if (hasService) await create(this.#rig, dataSpec("db", { data: "keep", replicas: 0 }));
  }

  #lead(): void {
    const deps = { store: this.#rig.store, clock: CLOCK, ids: this.#ids, logger: silentLogger };
    const sendRound = (): Promise<void> => Promise.reject(new Error("there is no standby"));
    const { signal } = this;
    runMoves({ ...deps, sendRound, carrier: { ask: this.#ask }, nodeId: SELF_ID }, signal).catch(
      (error: unknown) => signal.aborted || this.faults.push(`the mover has died: ${error}`),
    );
  }

  async #command(id: "first" | "second"): Promise<void> {
    const command = COMMANDS[this.#pairing[id]];
    if (command !== undefined) this.#answers.set(id, await refused(command(this, id)));
  }

  /** Waits until all work is done, or waits for the question that is delayed. */
  async #rest(): Promise<void> {
    do {
      await Promise.allSettled([...this.#busy]);
      await settle();
    } while (this.#busy.size > 0);
  }

  readonly #ask = async (
    nodeId: string,
    question: NodeQuestion,
    _: number,
    signal: AbortSignal,
  ) => {
    signal.throwIfAborted();
    if (nodeId === SELF_ID && question.kind === "volume-job") return { state: "unknown" };
    const answer = await this.#deliver(nodeId, question);
    signal.throwIfAborted();
    return answer;
  };

  #deliver(nodeId: string, question: NodeQuestion): Promise<object> {
    if (question.kind === "relay-volume" && question.to.job.action === "receive") {
      const { id, stageId } = question.to.job;
      this.#senders.set(id, question.from.nodeId);
      return this.onNode(question.to.nodeId, node =>
        node.fill(stageId, name, this.#read(question.from.nodeId), id),
      );
    }
    if (question.kind === "volume-job" && this.#senders.get(question.id) === nodeId)
      return Promise.resolve({ state: "done", startedAtMs: 1 });
    return this.onNode(nodeId, node => {
      if (question.kind === "remove-volume") this.#onRemoval(nodeId);
      return node.answer(question);
    });
  }

  async onNode<T>(nodeId: string, work: (node: VolumeNode) => Promise<T>): Promise<T> {
    const node = this.#nodes.get(nodeId);
    if (node === undefined) throw new SwarmError("not_found", `no node ${nodeId}`);
    const { upset } = this.#pairing;
    const isNow = this.#isTheStep();
    if (isNow && upset === "delay") {
      const done = Promise.withResolvers<void>();
      this.#second = Promise.all([this.#command("second"), done.promise]).then(() => undefined);
      await this.#rest();
      done.resolve();
    }
    const answer = await this.#track(work(node));
    if (isNow && upset === "leader") this.#changeLeader();
    if (!isNow || upset !== "node") return answer;
    await this.#track(Promise.all([...this.#nodes.values()].map(one => one.restart())));
    this.#second = this.#command("second");
    throw new SwarmError("unavailable", "the node has restarted");
  }

  #track<T>(work: Promise<T>): Promise<T> {
    this.#busy.add(work);
    return work.finally(() => this.#busy.delete(work));
  }

  #isTheStep(): boolean {
    return this.#steps++ === this.#pairing.step;
  }

  #changeLeader(): void {
    this.#term.abort(new SwarmError("unavailable", "the leader has changed"));
    this.#term = new AbortController();
    this.#lead();
    this.#second = this.#command("second");
  }

  #read(nodeId: string, volume = name): string {
    return this.#nodes.get(nodeId)?.read(volume) ?? "";
  }

  #onRemoval(nodeId: string): void {
    this.removed.set(nodeId, [...(this.removed.get(nodeId) ?? []), this.#read(nodeId)]);
    if (whyHeld(this.#rig.store.view, [name], "removal"))
      this.faults.push("a copy in doubt is removed");
  }

  #onCommit({ events }: Commit): void {
    const { store } = this.#rig;
    for (const event of events) {
      if (event.table !== "moves" || event.after === null) continue;
      const { id, kind, phase, toId } = event.after;
      if (
        kind === "import" &&
        toId === "w2" &&
        phase === "stopping" &&
        whyHeld(store.view, [name], "removal")
      )
        this.faults.push("an import replaces a copy that may be the newest");
      if (phase === "done") this.#checkDone(event.after);
      if (phase !== "stopping") continue;
      queueMicrotask(() => {
        const { changes } = movePlanner.plan(store.view, id, {
          nowMs: CLOCK.nowMs(),
          ids: this.#ids,
        });
        if (changes.length > 0) store.put(...changes);
      });
    }
    if (this.#pairing.upset === "leader" && this.#isTheStep())
      queueMicrotask(() => this.#changeLeader());
  }

  #checkDone({ id, kind, fromId, toId }: VolumeMove): void {
    const word = this.#read(toId);
    const promised = kind === "use" ? word : kind === "move" ? this.#read(fromId) : id;
    if (word === "" || word !== promised) this.faults.push(`the ${kind} is done, with "${word}"`);
  }

  #judge(moves: readonly MoveView[]): void {
    const { view } = this.#rig.store;
    const check = (isSo: boolean, fault: string): unknown => isSo || this.faults.push(fault);
    const nodes = [...this.#nodes.values()];
    const words = nodes.flatMap(node => Object.values(node.words));
    const removed = [...this.removed.values()].flat();
    const { start } = this.#pairing;
    const done = moves.filter(({ phase }) => phase === "done");
    const isOverwritten = start === "after a move" && done.some(({ kind }) => kind === "move");
    const brought = done.filter(({ kind }) => kind === "import" || kind === "restore");
    for (const word of ["w1", ...(isOverwritten ? [] : ["w2"]), ...brought.map(({ id }) => id)])
      check(words.includes(word) || removed.includes(word), `the data "${word}" is lost`);

    const homes = homesOf(view, name).map(({ nodeId }) => nodeId);
    const mayBeGone = !STARTS[start].hasService && removed.length > 0;
    const hasData = homes.length === 1 && homes.every(id => this.#read(id) !== "");
    check(mayBeGone ? homes.length <= 1 : hasData, `the homes are [${homes}], or have no data`);
    check(!view.table("moves").unordered().some(isUnderWay), "a move does not end");

    for (const move of moves) {
      for (const replaced of move.keptAs ?? [])
        check(
          this.#read(move.to, replaced) !== "",
          `${move.to}/${replaced} is named, and has no data`,
        );
      const stages = nodes.flatMap(node => node.stageNames);
      check(!stages.some(one => one.includes(move.id)), `the stage of the ${move.kind} stays`);
      if (move.phase !== "failed") continue;
      check(move.message.startsWith("canceled"), `a move has failed: ${failureText(move)}`);
    }
    for (const [id, answer] of this.#answers) {
      const move = moves.find(one => one.id === id);
      const isUnchanged = move?.phase === "failed" ? / stays /.test(failureText(move)) : !move;
      check(!isUnchanged || !words.includes(id), `the ${id} has changed data, and does not say so`);
      check(!answer.startsWith("4") || !move, `the ${id} has started a move, and says: ${answer}`);
      check(!answer.startsWith("500"), `the ${id} has failed: ${answer}`);
    }
  }
}

/** Returns what has gone wrong. Null if the first command has fewer steps. */
export async function playPair(pairing: Pairing): Promise<readonly string[] | null> {
  // Each stage is synced, which takes long on a disk.
  const root = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "swarmd-pairs-"));
  try {
    const scene = new Scene(pairing, root);
    const isReached = await scene.play();
    return isReached || scene.faults.length > 0 ? scene.faults : null;
  } finally {
    rmSync(root, { recursive: true });
  }
}
