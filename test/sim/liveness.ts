import { readService } from "../../src/model/service/read-service.ts";
import { isScheduled } from "../../src/model/service/schedule-state.ts";
import type { Task } from "../../src/model/state/rows.ts";
import { isWanted } from "../../src/model/state/task-state.ts";
import { isUnderWay } from "../../src/model/volumes/moves.ts";
import { waitText } from "../../src/orchestrator/core/dependency-wait.ts";
import type { Chance } from "./chance.ts";
import type { Clients } from "./clients.ts";
import type { Cluster } from "./cluster.ts";
import type { ManagerHost } from "./host.ts";
import type { SimManager } from "./manager.ts";
import type { Operator } from "./operator.ts";

/** A repaired quorum must work within this time. */
export const CONVERGE_MS = 120_000;
/** Then it must remain stable for this time, without elections and changes of the plan. */
const STABLE_MS = 5_000;
export const CHECK_EVERY_MS = 250;

/**
 * Repairs a quorum of the managers and leaves the others broken: down, paused, with a hung disk, or cut off
 * in one or both directions. The quorum must elect a leader, catch up, answer requests, and bring all
 * services to their wanted state.
 */
export class Liveness {
  readonly #cluster: Cluster;
  readonly #clients: Clients;
  readonly #operator: Operator;
  readonly #chance: Chance;
  #core: readonly ManagerHost[] = [];
  #stableSinceMs = 0;
  #stableTerm = 0;
  #readsDone = false;
  #reading = false;
  #why = "";

  constructor(cluster: Cluster, deps: { readonly clients: Clients; readonly operator: Operator }) {
    this.#cluster = cluster;
    this.#clients = deps.clients;
    this.#operator = deps.operator;
    this.#chance = cluster.chance("nemesis");
  }

  /** The conditions that are not met yet. */
  get why(): string {
    return this.#why;
  }

  /** Returns false if no quorum has its disks. Then the cluster cannot recover. */
  heal(): boolean {
    const { trace, network, world, workers, managers } = this.#cluster;
    const core = this.#drawCore();
    if (core === null) return false;
    this.#core = core;
    trace.note(`healing ${core.map(host => host.name).join(" ")}`);
    network.heal(new Set([0, ...core.map(({ id }) => id), ...workers.map(({ id }) => id)]));
    for (const host of core) {
      host.disk.full = false;
      host.disk.failing = false;
      host.disk.hanging = false;
      host.disk.faults = { syncMs: 1, stallRate: 0, stallMs: 0, errorRate: 0 };
      host.process?.resume();
      host.start();
    }
    for (const worker of workers) {
      worker.executor.setReachable(true);
      worker.start();
    }
    for (const host of managers) if (!core.includes(host)) this.#keepBroken(host);
    this.#stableSinceMs = world.nowMs;
    return true;
  }

  /** The other managers cannot help the quorum, and some of them disturb it. */
  #keepBroken(host: ManagerHost): void {
    const { network, trace, workers } = this.#cluster;
    // It stays connected: nodes and managers must get away from it by themselves.
    if (host.disk.hanging && host.disk.busy > 0) return;
    const how = this.#chance.pick(["silent", "deaf", "mute"] as const);
    if (host.state === "up") trace.note(`${host.name} is ${how} to them`);
    for (const { id } of [...this.#core, ...workers]) {
      if (how !== "deaf") network.cut(host.id, id);
      if (how !== "mute") network.cut(id, host.id);
    }
  }

  /** Chooses random hosts that contain a majority of each membership that any member may use. */
  #drawCore(): readonly ManagerHost[] | null {
    const fit = this.#cluster.managers
      .filter(({ state }) => state === "up" || state === "down")
      // A host whose disk hangs has not found its damage yet, and may still refuse to start.
      .filter(({ damaged, manager }) => !damaged || manager !== null);
    const sets = this.#voterSets();
    const core: ManagerHost[] = [];
    for (const host of this.#chance.shuffle(fit)) {
      if (isQuorum(core, sets)) break;
      if (sets.some(set => set.includes(host.raftId))) core.push(host);
    }
    return isQuorum(core, sets) ? core.sort((a, b) => a.id - b.id) : null;
  }

  /** Returns the present voters, those before the last change, and those after an open change. */
  #voterSets(): readonly (readonly number[])[] {
    const { joining, removing } = this.#operator;
    return this.#cluster.witness.groups.flatMap(({ voters, learners }) => {
      let sets: readonly (readonly number[])[] = [[...voters]];
      for (const id of new Set([...learners, ...joining])) {
        sets = sets.flatMap(set => (set.includes(id) ? [set] : [set, [...set, id]]));
      }
      for (const id of removing) {
        sets = sets.flatMap(set => [set, set.filter(one => one !== id)]);
      }
      return sets;
    });
  }

  /** Returns true if the cluster has worked for a while. */
  check(): boolean {
    this.#why = this.#missing();
    const { nowMs } = this.#cluster.world;
    const term = this.#cluster.leader?.manager?.raft.status().term ?? 0;
    if (this.#why !== "" || term !== this.#stableTerm) {
      this.#stableSinceMs = nowMs;
      this.#stableTerm = term;
      return false;
    }
    if (nowMs - this.#stableSinceMs < STABLE_MS) {
      this.#why = "a while without change";
      return false;
    }
    this.#read();
    if (!this.#readsDone) this.#why = "reads at every manager";
    return this.#readsDone;
  }

  /** Reads all used registers from all managers of the quorum. */
  #read(): void {
    if (this.#reading) return;
    this.#reading = true;
    void this.#clients.readAll(this.#core).then(() => {
      this.#readsDone = true;
    });
  }

  #missing(): string {
    // A host may have been about to stop.
    for (const host of this.#core) host.start();
    const down = this.#core.filter(({ manager }) => manager === null);
    if (down.length > 0) return `${down.map(({ name }) => name).join(" ")} must run`;
    const managers = this.#core.flatMap(({ manager }) => (manager === null ? [] : [manager]));
    const leader = managers.find(({ raft }) => raft.status().role === "leader");
    if (leader === undefined) return "a leader";
    return (
      missingInGroup(managers, leader) ||
      this.#missingInServices(leader) ||
      (leader.dispatcher === null ? "the leader's duties" : "")
    );
  }

  #missingInServices(leader: SimManager): string {
    const { view } = leader.store;
    const move = view.table("moves").unordered().find(isUnderWay);
    if (move !== undefined) return `the end of move ${move.id}, which is ${move.phase}`;
    const running = new Map(
      this.#cluster.workers.map(({ nodeId, executor }) => [nodeId, executor.runningTasks()]),
    );
    for (const service of view.table("services").all()) {
      if (isScheduled(service)) continue;
      const main = readService(service.spec).main;
      const first = main === null ? service : view.serviceByName(main);
      if (first?.startWait) {
        // It may wait for a service that gets no ports.
        if (waitText(view, first, 0) === null) return `${first.spec.Name} waits for nothing`;
        continue;
      }
      const hasTasks = !service.pendingDelete && (main === null || view.serviceByName(main));
      const wanted = hasTasks ? (service.spec.Mode?.Replicated?.Replicas ?? 1) : 0;
      const live = view
        .tasksOfService(service.id)
        .filter(task => isWanted(task.desiredState) && task.status.state === "running");
      const isThere = (id: string, nodeId: string): boolean =>
        running.get(nodeId)?.includes(id) === true;
      const there = live.filter(({ id, nodeId, mainTaskId = id }) => {
        return isThere(id, nodeId) && isThere(mainTaskId, nodeId);
      }).length;
      if (service.pendingDelete) return `${service.spec.Name} must go`;
      if (service.allocated && (live.length !== wanted || there !== wanted)) {
        const tasks = view.tasksOfService(service.id).map(describeTask).join("; ");
        return (
          `${service.spec.Name} has ${live.length} tasks, ${there} containers, of ${wanted}: ` +
          (tasks || JSON.stringify(service))
        );
      }
    }
    const owned = new Set([...view.table("tasks").all()].map(task => task.id));
    for (const [nodeId, tasks] of running) {
      const orphan = tasks.find(task => !owned.has(task));
      if (orphan !== undefined) return `${nodeId} runs ${orphan}, which nobody wants`;
    }
    return "";
  }
}

function describeTask({ id, slot, nodeId, desiredState, status }: Task): string {
  const { state, err } = status;
  return `${id.slice(0, 6)} ${slot} ${nodeId} ${desiredState} ${state} ${err}`.trimEnd();
}

function missingInGroup(managers: readonly SimManager[], leading: SimManager): string {
  const leader = leading.raft.status();
  const { conf, commit, lastIndex, term } = leader;
  if (conf.votersOutgoing.length > 0) return "the end of a joint membership";
  if (commit !== lastIndex) return `commit ${commit} of ${lastIndex}`;
  for (const manager of managers) {
    const { raft, raftId, store } = manager;
    const status = raft.status();
    const member = conf.voters.includes(raftId) || conf.learners.includes(raftId);
    if (!member) continue;
    if (status.term !== term) return `member ${raftId} is in term ${status.term} of ${term}`;
    if (status.applied !== leader.applied || status.applied !== commit) {
      return `member ${raftId} has applied ${status.applied} of ${commit}`;
    }
    if (store.digest() !== leading.store.digest()) return "equal states";
  }
  return "";
}

function isQuorum(hosts: readonly ManagerHost[], sets: readonly (readonly number[])[]): boolean {
  return sets.every(set => {
    const there = hosts.filter(host => set.includes(host.raftId)).length;
    return set.length === 0 || there * 2 > set.length;
  });
}
