import { commitChanges, forgetChanges } from "../../src/features/volumes/core/move-end.ts";
import { possibleRejoins, rejoinChanges } from "../../src/features/volumes/core/rejoin.ts";
import type { Mount, NamedSpec } from "../../src/model/api/service-spec.ts";
import type { Change } from "../../src/model/state/change.ts";
import { type Task, taskError } from "../../src/model/state/rows.ts";
import { isTerminal, isWanted } from "../../src/model/state/task-state.ts";
import type { MoveFields } from "../../src/model/state/volume-rows.ts";
import { allVolumes } from "../../src/model/volumes/listing.ts";
import { newPlanners } from "../../src/orchestrator/core/planners.ts";
import { releaseChanges } from "../../src/orchestrator/core/slot-release.ts";
import { newDueTimesReader } from "../../src/orchestrator/due-times.ts";
import { imageOfNewGroup } from "../../src/recovery/core/new-group.ts";
import { aCluster } from "./rows.ts";
import { SimCluster } from "./sim-cluster.ts";

export interface DataForm {
  readonly data?: "keep" | "standby" | "disposable" | "stateful";
  readonly volumes?: readonly string[];
  /** Without a label, a service that only reads its volumes does not keep them. */
  readonly isReader?: true;
  readonly replicas?: number;
  /** A constraint on the host name, such as `==n1`. */
  readonly host?: string;
  readonly cpus?: number;
  readonly image?: string;
  readonly order?: "start-first";
  readonly restart?: "none";
  readonly isJob?: true;
  readonly isGlobal?: true;
  readonly graceS?: number;
  readonly companionOf?: string;
  readonly labels?: Readonly<Record<string, string>>;
}

export function dataSpec(Name: string, form: DataForm = {}): NamedSpec {
  const { data, volumes = ["data"], replicas = 1, host, cpus = 0, image = "app:1" } = form;
  const Mounts = volumes.map(
    (Source): Mount => ({
      Type: "volume",
      Source,
      Target: `/${Source}`,
      ...(form.isReader && { ReadOnly: true }),
    }),
  );
  const job = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };
  return {
    Name,
    Labels: {
      ...(data === "stateful" ? { "swarmd.stateful": "true" } : data && { "swarmd.data": data }),
      ...(form.companionOf && { "swarmd.with": form.companionOf }),
      ...form.labels,
    },
    Mode: form.isJob
      ? job
      : form.isGlobal
        ? { Global: {} }
        : { Replicated: { Replicas: replicas } },
    UpdateConfig: { Parallelism: 1, Order: form.order ?? "stop-first", FailureAction: "continue" },
    TaskTemplate: {
      ContainerSpec: {
        Image: image,
        Mounts,
        ...(form.graceS && { StopGracePeriod: form.graceS * 1e9 }),
      },
      Placement: { Constraints: host === undefined ? [] : [`node.hostname${host}`] },
      Resources: { Reservations: { NanoCPUs: cpus * 1e9 } },
      RestartPolicy: { Condition: form.restart ?? "any" },
    },
  };
}

/** Above the ids of the saved rows. */
const RESTORED_IDS = 1_000;

/** A `SimCluster` with all planners of the leader, for tests of where tasks find their data. */
export class DataCluster extends SimCluster {
  #ids = 0;

  /** @param saved - the rows of an earlier cluster. */
  constructor(nodes = 3, seed = 1, saved?: readonly Change[]) {
    super(seed, () => newPlanners(newDueTimesReader()));
    this.addNodes(nodes);
    this.store.put(...(saved ?? [{ op: "create", table: "cluster", row: aCluster() }]));
    if (saved !== undefined) this.#ids = RESTORED_IDS;
  }

  /** The rows with which a cluster begins that is restored from a backup of this moment. */
  saved(): readonly Change[] {
    const { view } = this.store;
    const founder = { raftId: 1, nodeId: "", addr: "" };
    const group = { index: view.index, nowMs: this.clock.nowMs(), founder, isRestored: true };
    return imageOfNewGroup(view, group).tables.flatMap(([table, rows]) => {
      return table === "members"
        ? []
        : rows.map(row => ({ op: "create", table, row: row as object }) as Change);
    });
  }

  #idOf(name: string): string {
    return this.store.view.serviceByName(name)?.id ?? "";
  }

  /** Creates the service, or updates it. */
  deploy(name: string, form: DataForm = {}): this {
    this.#ids += 1;
    if (this.#idOf(name) === "") this.addService(`s${this.#ids}`, dataSpec(name, form));
    else this.updateService(this.#idOf(name), dataSpec(name, form));
    return this;
  }

  remove(name: string): this {
    this.removeService(this.#idOf(name));
    return this;
  }

  /** Lets everything happen that can. */
  rest(): this {
    for (let i = 0; i < 12; i += 1) {
      this.clock.advance(10_000);
      for (const rejoin of possibleRejoins(this.store.view)) {
        const isThere = this.volumes.get(rejoin.node.id)?.has(rejoin.volume.name);
        if (isThere) this.store.put(...rejoinChanges(this.store.view, rejoin));
      }
      this.settle();
      this.step(1);
    }
    this.settle();
    return this;
  }

  wanted(name: string): readonly Task[] {
    const tasks = this.store.view.tasksOfService(this.#idOf(name));
    return tasks.filter(task => isWanted(task.desiredState) && !isTerminal(task.status.state));
  }

  /** After a rest: the nodes where the service runs, each with its note, or why its tasks wait. */
  where(name: string): string {
    const tasks = this.rest().wanted(name);
    const texts = tasks.map(task => [this.containers.has(task.id) && task.nodeId, taskError(task)]);
    return texts
      .map(parts => parts.filter(Boolean).join(": "))
      .sort()
      .join(" | ");
  }

  /** The volumes as `swarmd volume ls --all` has them. */
  listing(): readonly string[] {
    const all = allVolumes(this.rest().store.view, new Map());
    return all.map(({ hostname, name, state }) => `${hostname}/${name} ${state}`).sort();
  }

  release(name: string, slot = 1): this {
    const service = this.store.view.serviceByName(name);
    const changes = service && releaseChanges(this.store.view, service, slot, this.clock.nowMs());
    if (changes?.length) this.store.put(...changes);
    return this;
  }

  /** Stops the tasks of the volumes, as a move does after its first copy. Returns the id of the move. */
  hold(fields: Pick<MoveFields, "kind" | "names" | "fromId" | "toId">): string {
    this.#ids += 1;
    const rest = { id: `move${this.#ids}`, bytes: 0, copiedBytes: 0, message: "" };
    this.store.put({
      op: "create",
      table: "moves",
      row: { ...fields, ...rest, phase: "stopping" },
    });
    return rest.id;
  }

  /** Does the rest of a move, if its tasks have stopped. */
  finish(id: string): boolean {
    const { view } = this.store;
    const move = view.table("moves").get(id);
    if (move?.phase !== "stopped") return false;
    const target = this.volumes.get(move.toId) ?? new Map<string, number>();
    this.volumes.set(move.toId, target);
    for (const name of move.kind === "move" ? move.names : []) target.set(name, this.clock.nowMs());
    const put = (changes: readonly Change[]) => changes.length > 0 && this.store.put(...changes);
    put(forgetChanges(view, move));
    put(commitChanges(view, move));
    return true;
  }

  move(names: readonly string[], fromId: string, toId: string): this {
    const id = this.hold({ kind: fromId === "" ? "use" : "move", names, fromId, toId });
    if (!this.rest().finish(id)) throw new Error("the tasks of the move have not stopped");
    return this;
  }
}
