import { TaskGroup } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { IdSource } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import { Dispatcher } from "../../dispatcher/dispatcher.ts";
import { nameLeases } from "../../dispatcher/lease-names.ts";
import type { BackupRunDeps } from "../../features/backups/backup-run.ts";
import { Backups } from "../../features/backups/backups.ts";
import { type SuccessionDeps, watchSuccession } from "../../features/backups/succession.ts";
import { CertificateOrders } from "../../features/edge/acme/certificate-orders.ts";
import { checkReachable } from "../../features/edge/acme/reachability.ts";
import { runStartChecks } from "../../features/forks/check.ts";
import { type ForkDeps, runForks } from "../../features/forks/duty.ts";
import { prepareRollbacks } from "../../features/releases/ops/way-back.ts";
import { watchSites } from "../../features/releases/sites/site-watch.ts";
import { Standbys } from "../../features/standby/duty.ts";
import type { StandbyDeps } from "../../features/standby/lease.ts";
import { IncidentWatch } from "../../features/status/incident-watch.ts";
import { Notifier, type NotifyDeps } from "../../features/status/notify/notifier.ts";
import { watchDisks } from "../../features/volumes/disk-stamps.ts";
import { VolumeFinder } from "../../features/volumes/finder.ts";
import { VolumeMarker } from "../../features/volumes/marker.ts";
import { runMoves } from "../../features/volumes/mover.ts";
import { protectVolumes } from "../../features/volumes/protection.ts";
import { followRejoins } from "../../features/volumes/rejoins.ts";
import { relieveDisks } from "../../images/disk-relief.ts";
import { spreadImages } from "../../images/spread.ts";
import { keepMigrating, migrateState } from "../../migrations/migrate-state.ts";
import type { QuestionCarrier } from "../../model/node/ask.ts";
import type { PlanNote, Planner } from "../../model/state/planner.ts";
import type { Cluster, Node } from "../../model/state/rows.ts";
import { runAutoscaler } from "../../orchestrator/autoscaler.ts";
import { PlannerLoop } from "../../orchestrator/loop.ts";
import type { Stalls } from "../../orchestrator/stalls.ts";
import type { RaftNode } from "../../raft/ports.ts";
import { untilState } from "../../state/on-changes.ts";
import type { StateStore } from "../../state/ports.ts";
import { newMeshKey } from "../../tls/mesh-key.ts";
import { MeshRotation } from "./mesh-rotation.ts";
import { watchNetwork } from "./network-watch.ts";
import { type OldSwarmDeps, watchOldSwarm } from "./old-swarm-watch.ts";
import { logNotes } from "./plan-log.ts";
import { RoleManager } from "./role-manager.ts";
import { CertificateAudit, RootRotation } from "./root-rotation.ts";

export interface LeaderDeps extends Pick<NotifyDeps, "managers" | "call"> {
  readonly store: StateStore;
  readonly raft: RaftNode;
  readonly planners: () => readonly Planner[];
  readonly stalls?: Stalls;
  /**
   * A carrier delivers the leader's requests (`Question`) to nodes. This wraps the one for requests about
   * volumes, which by default go straight over the nodes' sessions.
   */
  readonly carrier?: (sessions: QuestionCarrier) => QuestionCarrier;
  readonly cluster: BackupRunDeps["cluster"];
  readonly catalog: BackupRunDeps["catalog"] & SuccessionDeps["catalog"];
  readonly context: ForkDeps["context"];
  readonly engine: OldSwarmDeps["engine"];
  /** Whether to probe the links between hosts. The nodes of simulations have no tunnels. */
  readonly probesNetwork?: true;
  readonly clock: Clock;
  readonly ids: IdSource;
  readonly logger: Logger;
}

/**
 * Starts the work that only the leader does: the dispatcher, the planners and the background loops of all
 * features. `Leadership` creates a new object for each run. `leaderlessMs` is how long this manager knew
 * no leader before its term, and is infinite if it has known none since it started.
 */
export class LeaderDuties {
  readonly #deps: LeaderDeps;
  readonly #nodeId: string;
  readonly #leaderlessMs: number;
  #dispatcher: Dispatcher | null = null;

  constructor(options: Pick<StandbyDeps, "nodeId" | "leaderlessMs">, deps: LeaderDeps) {
    this.#nodeId = options.nodeId;
    this.#leaderlessMs = options.leaderlessMs;
    this.#deps = deps;
  }

  /** Null until this manager has applied the entries of earlier terms, and again after its term. */
  get dispatcher(): Dispatcher | null {
    return this.#dispatcher;
  }

  /** Runs until the signal aborts. Rejects if a part fails during the term. */
  async run(signal: AbortSignal): Promise<void> {
    const { raft, store, clock, ids, logger } = this.#deps;
    // Planning needs everything that earlier leaders committed.
    await raft.readBarrier(signal);
    await untilClusterExists(store, signal);
    const group = new TaskGroup(signal);
    const audit = new CertificateAudit();
    const needsRenewal = (node: Node, cluster: Cluster): boolean =>
      audit.needsRenewal(node, cluster);
    const options = { nodeId: this.#nodeId, isColdStart: !Number.isFinite(this.#leaderlessMs) };
    const dispatcher = new Dispatcher(options, { store, clock, ids, logger, needsRenewal });
    group.start("dispatcher", inner => dispatcher.run(inner));
    // Raft is read-only while this manager's disk refuses writes.
    const fullDisk = raft.readOnly ? { fullNodeId: this.#nodeId } : {};
    group.start("disks", inner =>
      relieveDisks({ store, clock, logger, carrier: dispatcher, ...fullDisk }, inner),
    );
    group.start("image copies", inner =>
      spreadImages({ store, clock, logger, carrier: dispatcher }, inner),
    );
    try {
      // A manager whose disk refuses writes runs only the duties above, which can free space on it.
      if (!raft.readOnly) {
        const succession = { ...this.#deps, leaderlessMs: this.#leaderlessMs };
        // Finds out whether a restored cluster has replaced this one. It must start before the first write.
        group.start("succession", inner => watchSuccession(succession, inner));
        await this.#migrate(group);
        this.#startWriters(group, dispatcher, audit);
      }
      this.#dispatcher = dispatcher;
      await group.ended();
    } finally {
      this.#dispatcher = null;
      await group.close();
    }
  }

  /**
   * Converts the rows of earlier releases before the other duties read them. If that fails, they start
   * anyway, because otherwise nobody would assign tasks.
   */
  async #migrate(group: TaskGroup): Promise<void> {
    await migrateState(this.#deps, group.signal).catch((error: unknown) => {
      if (group.signal.aborted) return;
      const fields = { error: errorMessage(error) };
      this.#deps.logger.warn("the leader begins with a state that is not migrated", fields);
    });
    group.start("migrations", inner => keepMigrating(this.#deps, inner));
  }

  /** Starts the duties that write to the state. */
  #startWriters(group: TaskGroup, dispatcher: Dispatcher, audit: CertificateAudit): void {
    const { raft, store, planners, clock, ids, logger } = this.#deps;
    const options = { nodeId: this.#nodeId };
    const rotation = new RootRotation({ store, clock, ids, logger }, audit);
    const mesh = new MeshRotation({ store, newKey: newMeshKey, clock, logger });
    const onNotes = (planner: string, notes: readonly PlanNote[]): void =>
      logNotes(logger, planner, notes);
    const heardForMs = (nodeId: string): number => dispatcher.heardForMs(nodeId);
    const loop = new PlannerLoop({}, { ...this.#deps, planners: planners(), onNotes, heardForMs });
    const carrier = this.#deps.carrier?.(dispatcher) ?? dispatcher;
    // The dependencies of all duties that work on volumes.
    const volumes = { ...options, carrier, store, clock, ids, logger };
    const certificates = new CertificateOrders({ store, clock, logger, selfCheck: checkReachable });
    const notifier = new Notifier({ ...this.#deps, ...options, carrier: dispatcher });
    const roles = new RoleManager({ store, raft, clock, logger });
    group.start("planners", inner => loop.run(inner));
    group.start("volume search", inner => new VolumeFinder(volumes).run(inner));
    // Finds the volumes of hosts that have joined again.
    group.start("volumes of returning hosts", inner => followRejoins(volumes, inner));
    group.start("marks of volumes", inner => new VolumeMarker(volumes).run(inner));
    // Checks the disks that have kept volumes.
    group.start("stamps of disks", inner => watchDisks(volumes, inner));
    group.start("protection of volumes", inner => protectVolumes(volumes, inner));
    const standbys = new Standbys({ ...volumes, raft, leaderlessMs: this.#leaderlessMs });
    group.start("standbys", inner => standbys.run(inner));
    group.start("moves", inner => runMoves({ ...volumes, sendRound: standbys.sendRound }, inner));
    const { cluster, catalog } = this.#deps;
    const backups = new Backups({ ...volumes, cluster, catalog });
    group.start("backups", inner => backups.run(inner));
    group.start("autoscaler", inner => runAutoscaler({ store, carrier, clock, logger }, inner));
    group.start("root rotation", inner => rotation.run(inner));
    group.start("mesh rotation", inner => mesh.run(inner));
    group.start("certificates", inner => certificates.run(inner));
    group.start("names of containers", inner =>
      nameLeases({ store, clock, logger, carrier: dispatcher }, inner),
    );
    // After a takeover, raises an alarm if the old Docker swarm still gets deployments.
    group.start("old swarm", inner => watchOldSwarm(this.#deps, inner));
    if (this.#deps.probesNetwork) {
      const watch = { store, clock, logger, carrier: dispatcher };
      group.start("network probes", inner => watchNetwork(watch, inner));
    }
    group.start("sites", inner => watchSites({ store, clock, logger, carrier: dispatcher }, inner));
    // Fetches the images and creates the networks that automatic rollbacks need.
    group.start("rollbacks", inner => prepareRollbacks(volumes, inner));
    group.start("forks", inner => runForks({ ...volumes, context: this.#deps.context }, inner));
    const checks = { ...volumes, context: this.#deps.context, logs: dispatcher.logs };
    group.start("start checks", inner => runStartChecks(checks, inner));
    const incidents = new IncidentWatch({
      ...this.#deps,
      ...options,
      carrier: dispatcher,
      leaderlessMs: this.#leaderlessMs,
    });
    group.start("incidents", inner => incidents.run(inner));
    group.start("notifications", inner => notifier.run(inner));
    group.start("roles", inner => roles.run(inner));
  }
}

/** Resolves when the cluster's row exists. `init` writes it right after the first election. */
function untilClusterExists(store: StateStore, signal: AbortSignal): Promise<void> {
  return untilState(store, ["cluster"], () => store.view.table("cluster").size > 0, signal);
}
