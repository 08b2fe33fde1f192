import { setMaxListeners } from "node:events";
import type { Clock } from "../../src/base/clock.ts";
import { errorMessage, SwarmError, toSwarmError } from "../../src/base/errors.ts";
import type { Logger } from "../../src/base/logger.ts";
import { SeededRng } from "../../src/base/rng.ts";
import type { NodeQuestion } from "../../src/model/node/questions.ts";
import type { DispatcherClient } from "../../src/rpc/gen/swarmd/v1/dispatcher.ts";
import { Agent } from "../../src/worker/agent.ts";
import type { TaskWork } from "../../src/worker/core/task-work.ts";
import { NoNetworks } from "../../src/worker/networks.ts";
import { SessionClient } from "../../src/worker/session/client.ts";
import { ATTEMPT_MS } from "../../src/worker/session/reach.ts";
import { StatusOutbox } from "../../src/worker/session/status-outbox.ts";
import { MemoryLocalStore } from "../support/memory-local-store.ts";
import { SimExecutor } from "../support/sim-executor.ts";
import type { Chance } from "./chance.ts";
import { GatedExecutor } from "./gated-executor.ts";
import type { HostId } from "./network.ts";
import { SimProcess } from "./process.ts";
import { VolumeJobs } from "./volume-jobs.ts";
import type { SimVolumes } from "./volumes.ts";
import type { Witness } from "./witness.ts";
import type { World } from "./world.ts";

const CPUS = 4e9;
const MEMORY_BYTES = 8 * 2 ** 30;
const QUICK_STOP_MS = 100;
const SLOW_STOP_MS = 8_000;
/** Programs in this image need long to stop. */
const SLOW_IMAGE = "app:3";

export interface WorkerHostOptions {
  readonly id: HostId;
  readonly clusterId: string;
  readonly seed: number;
}

export interface WorkerHostDeps {
  readonly world: World;
  readonly witness: Witness;
  readonly logger: Logger;
  readonly volumes: SimVolumes;
  readonly jobTimes: Chance;
  readonly managers: () => readonly string[];
  readonly reaches: (worker: WorkerHost, addr: string) => boolean;
  readonly dial: (worker: WorkerHost, process: SimProcess, addr: string) => DispatcherClient;
}

/** The machine of a worker: an Engine that continues without swarmd, and swarmd's agent. */
export class WorkerHost {
  readonly id: HostId;
  readonly nodeId: string;
  readonly addr: string;
  readonly executor: SimExecutor;
  /** Null while swarmd does not run. */
  volumeJobs: VolumeJobs | null = null;
  readonly #options: WorkerHostOptions;
  readonly #deps: WorkerHostDeps;
  readonly #store = new MemoryLocalStore();
  #process: SimProcess | null = null;
  #starts = 0;

  constructor(options: WorkerHostOptions, deps: WorkerHostDeps) {
    this.id = options.id;
    this.nodeId = `worker-${options.id}`;
    this.addr = `10.0.1.${options.id}:2377`;
    this.#options = options;
    this.#deps = deps;
    const description = {
      hostname: this.nodeId,
      architecture: "x86_64",
      os: "linux",
      resources: { nanoCpus: CPUS, memoryBytes: MEMORY_BYTES, generic: [] },
      engineVersion: "20.10.24",
      engineLabels: {},
      plugins: [],
    };
    const engine = new SimProcess({ name: "engine", skewMs: 0, rate: 1 }, deps.world);
    this.executor = new SimExecutor(
      {
        description,
        behaviour: work => ({ pullMs: 200, stopMs: stopMs(work) }),
        onCreated: work => {
          const fault = deps.volumes.mount(work, engine.clock.nowMs());
          if (fault !== "") deps.witness.fail("no-silent-empty-start", fault);
        },
        onRunning: (work, isRunning) => {
          const fault = deps.volumes.write(work, isRunning, engine.clock.nowMs());
          if (fault !== "") deps.witness.fail("kept-data-is-whole", fault);
        },
      },
      { clock: engine.clock },
    );
  }

  get up(): boolean {
    return this.#process !== null;
  }

  start(): void {
    if (this.#process !== null) return;
    this.#starts += 1;
    const { world, logger, managers, dial, witness, volumes, jobTimes } = this.#deps;
    const process = new SimProcess({ name: this.nodeId, skewMs: 0, rate: 1 }, world);
    this.#process = process;
    const { clock } = process;
    const rng = new SeededRng(this.#options.seed * 100 + this.#starts);
    const outbox = new StatusOutbox();
    const executor = new GatedExecutor(this.executor, process);
    const { nodeId } = this;
    const { clusterId } = this.#options;
    const jobs = new VolumeJobs(nodeId, { process, engine: executor, volumes, chance: jobTimes });
    this.volumeJobs = jobs;
    const networks = new NoNetworks("a simulated host has none");
    const onChange = (): void => void session.describeNow();
    const agent = new Agent(
      { nodeId, clusterId, hostname: nodeId, bootedAtMs: 0 },
      { executor, store: this.#store, reporter: outbox, networks, clock, rng, logger, onChange },
    );
    const session = new SessionClient(
      { nodeId, addr: this.addr },
      {
        agent,
        outbox,
        answer: question => this.#answer(question, process, jobs),
        dial: addr => dial(this, process, addr),
        toError: error => toSwarmError(error, "unavailable"),
        managers,
        onManagers: () => undefined,
        onRemoved: () => undefined,
        clock,
        rng,
        logger,
      },
    );
    const { signal } = new AbortController();
    setMaxListeners(0, signal);
    const died = (error: unknown): void => {
      witness.fail("no-broken-invariant", `${nodeId}: ${errorMessage(error)}`);
    };
    agent.run(signal).catch(died);
    session.run(signal).catch(died);
  }

  async #answer(question: NodeQuestion, process: SimProcess, jobs: VolumeJobs): Promise<object> {
    if (question.kind === "find-volumes") {
      return { volumes: this.#deps.volumes.find(this.nodeId, question.names) };
    }
    if (question.kind === "get-image") return { lack: "" };
    if (question.kind === "mark-volumes" || question.kind === "protect-volumes") return {};
    if (question.kind === "stamp-disk") return { stampMs: question.nextMs };
    if (question.kind === "measure-volumes") return jobs.measure(question.names);
    if (question.kind === "volume-job") return jobs.ask(question);
    if (question.kind !== "reach") throw new SwarmError("unimplemented", "there is no data path");
    for (let leftMs = question.timeoutMs; leftMs > 0; leftMs -= ATTEMPT_MS) {
      if (this.#deps.reaches(this, question.addr)) return { reached: true };
      await process.sleep(ATTEMPT_MS);
    }
    return { reached: false };
  }

  /** Kills swarmd. Its containers continue. */
  kill(): void {
    this.#process?.kill();
    this.#process = null;
    this.volumeJobs = null;
  }

  get clock(): Clock | null {
    return this.#process?.clock ?? null;
  }
}

function stopMs({ assigned }: TaskWork): number {
  const image = assigned.spec.TaskTemplate?.ContainerSpec?.Image;
  return image === SLOW_IMAGE ? SLOW_STOP_MS : QUICK_STOP_MS;
}
