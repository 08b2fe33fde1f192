import { sleep } from "../../../src/base/clock.ts";
import { errorMessage, SwarmError, toSwarmError } from "../../../src/base/errors.ts";
import { Catalog } from "../../../src/features/backups/catalog.ts";
import {
  ClusterBackup,
  type ClusterBackupDeps,
} from "../../../src/features/backups/cluster-backup.ts";
import { lastOrderOf } from "../../../src/features/backups/core/receipts.ts";
import { BucketWork } from "../../../src/features/backups/host/bucket-work.ts";
import { watchQuorum } from "../../../src/features/status/notify/quorum-watch.ts";
import { HostVolumes } from "../../../src/features/volumes/host/host-volumes.ts";
import type { Answerers, Question, ReachReport } from "../../../src/model/node/questions.ts";
import type { TunnelTarget } from "../../../src/model/node/tunnel.ts";
import { untilState } from "../../../src/state/on-changes.ts";
import type { ReplicatedStore } from "../../../src/state/store.ts";
import { Agent } from "../../../src/worker/agent.ts";
import { answerBy } from "../../../src/worker/session/answers.ts";
import { SessionClient } from "../../../src/worker/session/client.ts";
import { StatusOutbox } from "../../../src/worker/session/status-outbox.ts";
import { MemoryLocalStore } from "../../support/memory-local-store.ts";
import { NO_HOLD } from "../../support/no-hold.ts";
import { NO_POOL } from "../../support/no-pool.ts";
import { GatedExecutor } from "../gated-executor.ts";
import type { ManagerHost } from "../host.ts";
import type { DaemonParts, Outside, SimManager } from "../manager.ts";
import type { SimProcess } from "../process.ts";
import { SimEngine } from "./engine.ts";
import { engineApi } from "./engine-api.ts";
import { Routes } from "./routes.ts";
import type { Scene } from "./scene.ts";
import { Tunnel } from "./tunnel.ts";
import { Volumes } from "./volumes.ts";

/** A server whose daemon is a manager and runs tasks, wired like src/daemon/node/worker-side.ts. */
export class Machine implements DaemonParts {
  readonly host: ManagerHost;
  readonly name: string;
  readonly volumes: Volumes;
  readonly engine: SimEngine;
  readonly routes: Routes;
  isOn = true;
  lacksImage = (_image: string): boolean => false;
  /** It has a fault, or is being replaced. */
  isClaimed = false;
  readonly #scene: Scene;
  readonly #kernel: SimProcess;
  readonly #store = new MemoryLocalStore();
  #work: HostVolumes | null = null;
  bootedAtMs = 0;

  constructor(host: ManagerHost, scene: Scene) {
    this.host = host;
    this.name = host.name;
    this.#scene = scene;
    this.#kernel = scene.newProcess();
    this.volumes = new Volumes(this.name, this.#kernel.clock);
    this.engine = new SimEngine(this.name, this.volumes, this.#kernel.clock, scene);
    this.routes = new Routes(`10.0.0.${host.id}`);
    host.parts = this;
  }

  get daemon(): SimProcess {
    if (this.host.process === null)
      throw new Error(`the dead daemon of ${this.name} does something`);
    return this.host.process;
  }

  /** Lets the daemon wait for a program. */
  spend(maxMs: number, signal?: AbortSignal): Promise<void> {
    return sleep(this.daemon.clock, this.#scene.chance.logUniform(maxMs / 20, maxMs), signal);
  }

  reaches(other: Machine): boolean {
    return (
      this.isOn && other.isOn && !this.#scene.cluster.network.isCut(this.host.id, other.host.id)
    );
  }

  setClock(skewMs: number): void {
    this.#kernel.skewMs = skewMs;
    this.daemon.skewMs = skewMs;
  }

  powerOff(): void {
    this.isOn = false;
    this.host.crash("power");
    this.engine.crash();
    this.volumes.loseCache();
    this.routes.apply({ changes: [], isComplete: true });
  }

  powerOn(): void {
    this.isOn = true;
    this.bootedAtMs = this.#kernel.clock.nowMs();
    this.engine.setReachable(true);
    this.host.start();
  }

  outside({ view }: ReplicatedStore, { clock }: SimProcess): Outside {
    const { cluster, receiver } = this.#scene;
    // The project has no images of its own, and the simulated restic reads no state.
    const deps = { view, clock } as ClusterBackupDeps;
    return {
      catalog: new Catalog("", clock, () => lastOrderOf(view)),
      cluster: new ClusterBackup({ clusterId: cluster.clusterId, cacheDir: "" }, deps),
      call: receiver,
    };
  }

  start({ process, store, service, control }: SimManager): void {
    const { cluster, chance, receiver } = this.#scene;
    const { nodeId, addr, joined } = this.host;
    const basics = {
      clock: process.clock,
      rng: chance.rng,
      logger: cluster.trace.logger(this.name),
    };
    const engine = engineApi(this.engine, process);
    const paths = { runDir: "", cacheDir: "", engineSocket: `/${this.name}/docker.sock` };
    const bucket = new BucketWork(paths, { ...basics, engine });
    const work = new HostVolumes(
      { ...paths, nodeId },
      {
        ...basics,
        engine,
        bucket,
        pool: NO_POOL,
        volumeHold: NO_HOLD,
        openTunnel: this.#openTunnel.bind(this),
      },
    );
    this.#work = work;
    const outbox = new StatusOutbox();
    const agent = new Agent(
      { nodeId, clusterId: cluster.clusterId, hostname: this.name, bootedAtMs: this.bootedAtMs },
      {
        ...basics,
        executor: new GatedExecutor(this.engine, process),
        store: this.#store,
        reporter: outbox,
        networks: this.routes,
        onChange: () => void session.describeNow(),
      },
    );
    const answerers: Partial<Answerers> = {
      ...work.answers,
      "protect-volumes": async () => ({}),
      ...bucket.answers,
      "compose-containers": async () => ({ containers: [] }),
      "compose-mounts": async () => ({ mounts: [] }),
      "get-image": async ({ image }) => ({ lack: this.lacksImage(image) ? "not found" : "" }),
      "site-answers": (question, signal) => agent.siteAnswers(question, signal),
      "edge-traffic": async () => ({ sites: [] }),
      "refused-lookups": async () => ({ names: [] }),
      usage: async () => {
        if (!this.#scene.knowsMemory) throw new SwarmError("unimplemented", "not simulated");
        return { host: { cpus: 0, memoryBytes: 0 }, tasks: [] };
      },
      reach: question => this.#reach(question, session.wasServedBy(question.addr)),
    };
    const session: SessionClient = new SessionClient(
      { nodeId, addr },
      {
        ...basics,
        agent,
        outbox,
        answer: answerBy(answerers as Answerers),
        dial: to => cluster.dial(this.host, process, to),
        toError: error => toSwarmError(error, "unavailable"),
        managers: () => cluster.managers.map(one => one.addr),
        onManagers: () => undefined,
        onRemoved: () => undefined,
      },
    );
    const { signal } = new AbortController();
    const isKnown = (): boolean => joined || store.view.table("nodes").get(nodeId) !== undefined;
    const quorum = {
      ...basics,
      nodeId,
      store,
      control,
      call: receiver,
      managers: () => service.status().managers,
    };
    Promise.all([
      agent.run(signal),
      watchQuorum(quorum, signal),
      untilState(store, ["nodes"], isKnown, signal).then(() => session.run(signal)),
      session.whenOpen(signal).then(() => work.run(signal)),
    ]).catch((error: unknown) =>
      cluster.witness.fail("no-broken-invariant", `${this.name}: ${errorMessage(error)}`),
    );
  }

  async #reach({ addr, timeoutMs }: Question<"reach">, wasServed: boolean): Promise<ReachReport> {
    const other = this.#scene.machines.find(({ host }) => host.addr === addr);
    const reached = other !== undefined && this.reaches(other);
    if (!reached) await this.daemon.sleep(timeoutMs);
    this.#scene.cluster.reports.add(other?.host.nodeId ?? "", reached);
    return { reached, wasServed };
  }

  async #openTunnel(nodeId: string, target: TunnelTarget, signal: AbortSignal): Promise<Tunnel> {
    const other = this.#scene.machines.find(({ host }) => host.nodeId === nodeId && host.running);
    const work = other === undefined ? null : other.#work;
    if (!other || !work || target.kind !== "volume")
      throw new SwarmError("unavailable", `node ${nodeId} is not connected`);
    const [caller, callee] = [this.daemon, other.daemon];
    const tunnel = new Tunnel(() => caller.alive && callee.alive && this.reaches(other));
    await this.#scene.cluster.network.call(
      { from: this.host.id, to: other.host.id },
      { caller, callee },
      async () => (await work.reach(target.job, signal)).join(tunnel),
    );
    return tunnel;
  }
}
