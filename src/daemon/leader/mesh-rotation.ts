import {
  hasEncryptedNetwork,
  meshLaggards,
  namesOf,
  nextMesh,
  nodesWithoutRotation,
  untilRotation,
} from "../../control/core/networks/mesh-rotation.ts";
import { type MeshState, meshOf } from "../../model/state/mesh.ts";
import type { Cluster } from "../../model/state/rows.ts";
import { type Duty, type DutyDeps, onChanges } from "../../state/on-changes.ts";

/**
 * Poll interval during a rotation. The end of a task can complete a rotation, but the table of tasks
 * changes too often to be watched.
 */
const RECHECK_MS = 5_000;

export interface MeshRotationDeps extends DutyDeps {
  readonly newKey: () => string;
}

/**
 * Rotates the keys of the WireGuard mesh. Runs on the leader. It starts a new generation of keys when
 * the current one is old, and retires the previous generation once all nodes use the new keys.
 */
export class MeshRotation {
  readonly #deps: MeshRotationDeps;

  constructor(deps: MeshRotationDeps) {
    this.#deps = deps;
  }

  run(signal: AbortSignal): Promise<void> {
    const duty: Duty = {
      tables: ["nodes", "cluster", "networks"],
      failure: "cannot rotate the mesh keys",
      step: () => this.#step(signal),
    };
    return onChanges(duty, this.#deps, signal);
  }

  /** Returns the milliseconds until the next step; null to wait for a change. */
  async #step(signal: AbortSignal): Promise<number | null> {
    const { store, clock, newKey, logger } = this.#deps;
    const [cluster] = store.view.table("cluster").all();
    if (cluster === undefined) return null;
    const mesh = meshOf(cluster);
    const { generation } = mesh;
    // A rotation is in progress. It ends when no node lags behind with the previous keys.
    if (!mesh.settled) {
      if (meshLaggards(store.view, mesh).length > 0) return RECHECK_MS;
      await this.#write(cluster, { ...mesh, settled: true }, signal);
      logger.info("every host uses the new keys of the mesh", { generation });
      return 0;
    }
    if (!hasEncryptedNetwork(store.view)) return null;
    const dueMs = untilRotation(mesh, clock.nowMs());
    if (dueMs > 0) return dueMs;
    const old = namesOf(nodesWithoutRotation(store.view));
    if (old.length > 0) {
      logger.info("the mesh keeps its keys until nodes of an older version are upgraded", { old });
      return null;
    }
    await this.#write(cluster, nextMesh(mesh, newKey(), clock.nowMs()), signal);
    logger.info("rotating the mesh keys", { generation: generation + 1 });
    return 0;
  }

  async #write(cluster: Cluster, mesh: MeshState, signal: AbortSignal): Promise<void> {
    const { id, version: ifVersion } = cluster;
    const change = { op: "patch", table: "cluster", id, fields: { mesh }, ifVersion } as const;
    await this.#deps.store.submit([change], signal);
  }
}
