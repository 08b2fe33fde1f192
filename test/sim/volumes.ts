import type { FoundVolume } from "../../src/model/node/volume-work.ts";
import { volumesOfSlot } from "../../src/model/volumes/slot-volumes.ts";
import type { TaskWork } from "../../src/worker/core/task-work.ts";

/** The volumes on the workers' Engines. They outlive containers and services. */
export class SimVolumes {
  /** By node and name, with the time of the last change. */
  readonly #nodes = new Map<string, Map<string, number>>();

  find(nodeId: string, names: readonly string[]): readonly FoundVolume[] {
    const own = this.#nodes.get(nodeId);
    return names.flatMap(name => {
      const changedAtMs = own?.get(name);
      return changedAtMs === undefined ? [] : { name, changedAtMs };
    });
  }

  /**
   * Mounts the volumes of a new container. Returns an empty string unless a replica gets a new volume
   * without a note while another node has one of that name.
   */
  mount({ assigned }: TaskWork, nowMs: number): string {
    const { task, spec } = assigned;
    if (task.stateful !== true) return "";
    const own = this.#nodes.get(task.nodeId) ?? new Map<string, number>();
    this.#nodes.set(task.nodeId, own);
    let fault = "";
    for (const name of volumesOfSlot(spec, task.slot)) {
      const other = [...this.#nodes].find(([, volumes]) => volumes.has(name));
      if (!own.has(name) && other !== undefined && !task.volumeNote) {
        fault = `task ${task.id} gets a new volume ${name} on ${task.nodeId}, and ${other[0]} has one`;
      }
      own.set(name, nowMs);
    }
    return fault;
  }
}
