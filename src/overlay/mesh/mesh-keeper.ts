import type { Timer } from "../../base/clock.ts";
import type { AuditFindings } from "../audit-findings.ts";
import { HOST_SCOPE } from "../audit-findings.ts";
import type { MeshFacts } from "../core/plan.ts";
import { RetryingWorker, type RetryingWorkerDeps } from "../retrying-worker.ts";
import type { Mesh } from "./mesh.ts";

/** How often to poll for new handshakes while keys change. */
const QUICK_MS = 500;
/** Number of such polls. After them, only the audits check. */
const MAX_QUICK = 60;

export interface MeshKeeperDeps extends RetryingWorkerDeps {
  readonly mesh: Mesh;
  readonly audits: AuditFindings;
}

/** Maintains the encrypted mesh, and moves routes while its keys change. */
export class MeshKeeper {
  readonly #deps: MeshKeeperDeps;
  readonly #worker: RetryingWorker;
  #timer: Timer | null = null;
  #quickChecks = 0;

  constructor(deps: MeshKeeperDeps) {
    this.#deps = deps;
    this.#worker = new RetryingWorker("encrypted mesh", () => this.#sync(), deps);
  }

  /** Why the mesh is not as it should be; null if it is. */
  get problem(): string | null {
    return this.#worker.problem;
  }

  /** Resolves when the mesh matches the tables at the time of the call. */
  request(): Promise<void> {
    this.#quickChecks = 0;
    return this.#worker.request();
  }

  /** Resolves when everything requested so far is done (true) or has failed (false). */
  tried(): Promise<boolean> {
    return this.#worker.tried();
  }

  /** Facts for users of the mesh; null if there is none, or if it fails. */
  async facts(): Promise<MeshFacts | null> {
    if (this.#deps.mesh.problem !== null) return null;
    await this.#worker.attempt();
    return (await this.tried()) ? this.#deps.mesh.facts : null;
  }

  /**
   * Repairs the mesh, and continues a change of keys. Devices and routes are read only if they
   * `mayDiffer`.
   */
  async audit(mayDiffer: boolean): Promise<void> {
    const { mesh, audits } = this.#deps;
    const wrong = mayDiffer ? await mesh.audit() : null;
    if (wrong !== null) audits.record(HOST_SCOPE, wrong);
    if (wrong !== null || mesh.isMoving) await this.#worker.attempt();
  }

  close(): void {
    this.#timer?.cancel();
  }

  async #sync(): Promise<void> {
    const { mesh, clock, signal } = this.#deps;
    await mesh.sync();
    this.#timer?.cancel();
    const reachesAllWithNewKeys = mesh.lagging.length === 0;
    if (reachesAllWithNewKeys || this.#quickChecks >= MAX_QUICK || signal.aborted) return;
    this.#quickChecks += 1;
    this.#timer = clock.setTimer("mesh", QUICK_MS, () => void this.#worker.request());
  }
}
