import type { FoundVolume } from "../../src/model/node/volume-work.ts";
import { volumesOfSlot } from "../../src/model/volumes/slot-volumes.ts";
import type { TaskWork } from "../../src/worker/core/task-work.ts";

/** The volume that a service keeps, and that is moved. */
export const KEPT_VOLUME = "kept-data";

interface SimVolume {
  /** Its data, as the number of writes that it contains. */
  readonly writes: number;
  readonly changedAtMs: number;
}

/** The volumes on the workers' Engines. They outlive containers and services. */
export class SimVolumes {
  /** By node and name. */
  readonly #nodes = new Map<string, Map<string, SimVolume>>();
  /** The nodes of the tasks that run on the kept volume, by task id. */
  readonly #writers = new Map<string, string>();
  /** All writes to the kept volume, on any node. */
  #writes = 0;

  find(nodeId: string, names: readonly string[]): readonly FoundVolume[] {
    return names.flatMap(name => {
      const volume = this.#on(nodeId).get(name);
      return volume === undefined ? [] : { name, changedAtMs: volume.changedAtMs };
    });
  }

  /** 0 if the volume is empty or missing. */
  writesIn(nodeId: string, name: string): number {
    return this.#on(nodeId).get(name)?.writes ?? 0;
  }

  /** Gives the volume other data. */
  put(nodeId: string, name: string, volume: SimVolume): void {
    this.#on(nodeId).set(name, volume);
  }

  hasWriter(nodeId: string): boolean {
    return [...this.#writers.values()].includes(nodeId);
  }

  /**
   * Mounts the volumes of a new container. Returns an empty string unless a replica gets a new volume
   * without a note while another node has one of that name.
   */
  mount({ assigned }: TaskWork, nowMs: number): string {
    const { task, spec } = assigned;
    const own = this.#on(task.nodeId);
    let fault = "";
    for (const name of volumesOfSlot(spec, task.slot)) {
      const other = [...this.#nodes].find(([, volumes]) => volumes.has(name));
      if (task.stateful === true && !own.has(name) && other !== undefined && !task.volumeNote) {
        fault = `task ${task.id} gets a new volume ${name} on ${task.nodeId}, and ${other[0]} has one`;
      }
      own.set(name, { writes: this.writesIn(task.nodeId, name), changedAtMs: nowMs });
    }
    return fault;
  }

  /**
   * A container writes to the kept volume when it starts, and when it ends. Returns an empty string
   * unless the volume has a writer on another node, or lacks an earlier write.
   */
  write({ assigned }: TaskWork, isRunning: boolean, nowMs: number): string {
    const { task, spec } = assigned;
    if (!volumesOfSlot(spec, task.slot).includes(KEPT_VOLUME)) return "";
    const who = `task ${task.id} of ${task.serviceName} on ${task.nodeId}`;
    const other = [...this.#writers].find(([, nodeId]) => nodeId !== task.nodeId);
    if (other !== undefined) return `${who} runs while task ${other[0]} writes on ${other[1]}`;
    const found = this.writesIn(task.nodeId, KEPT_VOLUME);
    if (found !== this.#writes) return `${who} finds ${found} of ${this.#writes} writes`;
    if (isRunning) this.#writers.set(task.id, task.nodeId);
    else this.#writers.delete(task.id);
    this.#writes += 1;
    this.put(task.nodeId, KEPT_VOLUME, { writes: this.#writes, changedAtMs: nowMs });
    return "";
  }

  #on(nodeId: string): Map<string, SimVolume> {
    const own = this.#nodes.get(nodeId) ?? new Map<string, SimVolume>();
    this.#nodes.set(nodeId, own);
    return own;
  }
}
