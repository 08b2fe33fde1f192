import { withDeadline } from "../base/deadline.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import { Semaphore } from "../base/semaphore.ts";
import { listed } from "../base/text.ts";
import { MS_PER_MINUTE } from "../base/units.ts";
import { askAll } from "../model/node/ask.ts";
import { authOf } from "../model/service/edit-spec.ts";
import { readService } from "../model/service/read-service.ts";
import { patchOf } from "../model/state/change.ts";
import { hostnameOf, type Node } from "../model/state/rows.ts";
import type { Standby } from "../model/state/standby-rows.ts";
import { hostOf } from "../model/volumes/standbys.ts";
import { groupOf } from "../model/volumes/users.ts";
import { isGone, nodeOf } from "../orchestrator/core/nodes.ts";
import { isReplaceable } from "../volumes/core/move-plan.ts";
import { NodeJobs } from "../volumes/node-jobs.ts";
import { Places } from "./core/places.ts";
import { type Lease, type StandbyDeps, standbyRow } from "./lease.ts";

/** After so many failed rounds in a row, other nodes are tried first. */
const FAILURES_MAX = 3;
/** A round fails if no byte arrives for so long. */
const STALL_MS = 5 * MS_PER_MINUTE;
/** An error of btrfs, other than a stream that broke or a full disk. */
const REFUSED = /^node \S+ ERROR: (?!.*(stream|pipe|No space))/;
const MEASURE_WAIT_MS = 10_000;

interface Round {
  readonly toId: string;
  readonly names: readonly string[];
  readonly isLast: boolean;
}

/** Sends the snapshots of one standby from its home to another node. It runs on the leader. */
export class Rounds {
  readonly #id: string;
  readonly #deps: StandbyDeps & { readonly lease: Lease };
  readonly #jobs: NodeJobs;
  readonly #alone = new Semaphore({ slots: 1 });
  /** By node id: the failed rounds since the last good one. */
  readonly #failures = new Map<string, number>();
  /** As `nodeId/image`. */
  readonly #pulled = new Set<string>();
  /** btrfs could not apply the changes to this round, so the next one is a whole copy. */
  #badParent = "";

  constructor(id: string, deps: StandbyDeps & { readonly lease: Lease }) {
    this.#id = id;
    this.#deps = deps;
    this.#jobs = new NodeJobs({ ...deps, view: deps.store.view }, { awaitsLostNodes: false });
  }

  /** The regular round, to the best node. */
  async next(names: readonly string[], signal: AbortSignal): Promise<void> {
    const toId = await this.#choose(names, signal);
    try {
      await this.send({ toId, names, isLast: false }, signal);
      this.#failures.delete(toId);
    } catch (error) {
      if (!this.#isLost(this.#row.homeId))
        this.#failures.set(toId, (this.#failures.get(toId) ?? 0) + 1);
      throw error;
    }
  }

  /** Resolves when the round is recorded. */
  send(round: Round, signal: AbortSignal): Promise<void> {
    return this.#alone.use(signal, () =>
      withDeadline(this.#deps.clock, "the copy", STALL_MS, signal, (inner, extend) =>
        this.#send(round, extend, inner),
      ),
    );
  }

  /** Works while no round is under way. */
  between<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    return this.#alone.use(signal, work);
  }

  /** A failover must not wait for a registry. Other images come from the managers. */
  async pullImages(signal: AbortSignal): Promise<void> {
    const { store, carrier } = this.#deps;
    const { copy, names } = this.#row;
    for (const { service } of copy === null ? [] : groupOf(store.view, names, () => false).users) {
      const { image, isClusterImage } = readService(service.spec);
      const [nodeId = "", key] = [copy?.nodeId, `${copy?.nodeId}/${image}`];
      if (isClusterImage || this.#pulled.has(key)) continue;
      const question = { kind: "get-image", image, registryAuth: authOf(service.spec) } as const;
      // The pull goes on after the answer. If it fails, the task tries again and reports it.
      if ((await askAll(carrier, [nodeId], question, signal)).answers.size > 0)
        this.#pulled.add(key);
    }
  }

  get #row(): Standby {
    return standbyRow(this.#deps, this.#id);
  }

  #isLost(nodeId: string): boolean {
    return isGone(nodeOf(this.#deps.store.view, nodeId));
  }

  async #choose(names: readonly string[], signal: AbortSignal): Promise<string> {
    const row = this.#row;
    const places = new Places(this.#deps.store.view, names);
    const turnsOf = ({ id }: Node): number =>
      Math.floor((this.#failures.get(id) ?? 0) / FAILURES_MAX);
    const objections: string[] = [];
    for (const node of places.ranked(row).toSorted((a, b) => turnsOf(a) - turnsOf(b))) {
      const isPresent = node.id === row.copy?.nodeId;
      if (isPresent && places.isAwayBriefly(node.id)) return node.id;
      const objection =
        places.objection(node.id) || (isPresent ? "" : await this.#rivalOn(node, names, signal));
      if (objection === "") return node.id;
      objections.push(objection);
    }
    throw new SwarmError("failed_precondition", listed(objections) || "there is no other node");
  }

  /** `swarmd volume use` could not tell such a volume from the standby's copy. */
  async #rivalOn(node: Node, names: readonly string[], signal: AbortSignal): Promise<string> {
    const { store, carrier } = this.#deps;
    const host = hostnameOf(node) || node.id;
    const question = { kind: "measure-volumes", names, waitMs: 0 } as const;
    const report = (await askAll(carrier, [node.id], question, signal)).answers.get(node.id);
    if (report === undefined) return `node ${host} does not answer`;
    const rival = report.volumes.find(
      one => !isReplaceable(store.view, this.#row.homeId, node.id, one),
    );
    if (rival === undefined) return "";
    return `node ${host} has another volume ${rival.name} (swarmd volume rm ${host}/${rival.name})`;
  }

  async #send(
    { toId, names, isLast }: Round,
    onProgress: () => void,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, clock, ids, lease } = this.#deps;
    const standbyId = this.#id;
    const before = this.#row;
    const { homeId, nodeIds } = before;
    if (toId === homeId) throw new SwarmError("canceled", "the volumes have another home");
    if (!nodeIds.includes(toId))
      await store.submit([patchOf("standbys", before, { nodeIds: [...nodeIds, toId] })], signal);
    const question = { kind: "pool", standbyId, names: [] } as const;
    const { rounds: here } = await this.#jobs.ask(homeId, question, signal);
    const { rounds: there } = await this.#jobs.ask(toId, question, signal);
    const parent = here.find(one => there.includes(one) && one !== this.#badParent) ?? "";
    const bytes = parent === "" ? await this.#bytesOf(homeId, names, signal) : 0;
    const [ticket, atMs] = [await lease.ticket(signal), clock.nowMs()];
    const job = { id: ids.newId(), standbyId, round: ids.newId() };
    const from = {
      nodeId: homeId,
      job: { ...job, action: "send-round", names, parent, isLast },
    } as const;
    const to = { nodeId: toId, job: { ...job, action: "receive-round", bytes } } as const;
    let arrived = 0;
    const watch = async (total: number): Promise<void> => {
      if (this.#isLost(homeId) || this.#isLost(toId))
        throw new SwarmError("unavailable", "a node went down during the copy");
      if (total > arrived) onProgress();
      arrived = Math.max(arrived, total);
    };
    const endOn = await this.#jobs.connect({ from, to }, watch, signal);
    // A failure at one end breaks the other too, and either may have the cause.
    const ends = await Promise.allSettled([endOn(homeId), endOn(toId)]);
    const errors = ends.flatMap(end => (end.status === "rejected" ? errorMessage(end.reason) : []));
    if (errors.some(text => REFUSED.test(text))) this.#badParent = parent;
    if (errors.length > 0)
      throw new SwarmError("failed_precondition", listed([...new Set(errors)]));
    const copy = { nodeId: toId, hostname: hostOf(store.view, toId), round: job.round, atMs };
    await lease.record({ homeId, names, ticket, copy }, signal);
    // Only those that were there before the commit: a later leader may have recorded others by now.
    const drop = { action: "drop-rounds", standbyId } as const;
    if (there.length > 0) await this.#jobs.run(toId, { ...drop, rounds: there }, signal);
    if (parent !== "") await this.#jobs.run(homeId, { ...drop, rounds: [parent] }, signal);
  }

  async #bytesOf(nodeId: string, names: readonly string[], signal: AbortSignal): Promise<number> {
    const question = { kind: "measure-volumes", names, waitMs: MEASURE_WAIT_MS } as const;
    const { volumes } = await this.#jobs.ask(nodeId, question, signal);
    return volumes.reduce((sum, { size }) => sum + (size?.bytes ?? 0), 0);
  }
}
