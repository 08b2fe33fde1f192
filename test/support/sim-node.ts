import { silentLogger } from "../../src/base/logger.ts";
import { SeededRng } from "../../src/base/rng.ts";
import type { ContainerSpec } from "../../src/model/api/service-spec.ts";
import type { AssignmentChange } from "../../src/model/node/assignment.ts";
import type { TaskStatus } from "../../src/model/state/rows.ts";
import { Agent } from "../../src/worker/agent.ts";
import { NoNetworks } from "../../src/worker/networks.ts";
import { MemoryLocalStore } from "./memory-local-store.ts";
import { type SimBehaviour, SimExecutor } from "./sim-executor.ts";
import { assign, aTask, type TaskParts } from "./tasks.ts";
import { VirtualClock } from "./virtual-clock.ts";
import { advanceUntil, drive, elapse, settle } from "./virtual-run.ts";

export const DESCRIPTION = {
  hostname: "sim",
  architecture: "x86_64",
  os: "linux",
  resources: { nanoCpus: 2e9, memoryBytes: 1e9, generic: [] },
  engineVersion: "sim",
  engineLabels: {},
  plugins: [],
};

/**
 * A simulated node. Its Engine and its disk survive the agent. The name of an image determines the
 * behaviour of its containers.
 */
export class SimNode {
  readonly clock = new VirtualClock();
  readonly store = new MemoryLocalStore();
  readonly statuses = new Map<string, TaskStatus>();
  readonly history: string[] = [];
  readonly networks = new NoNetworks("a test has none");
  readonly behaviours: Record<string, Partial<SimBehaviour>> = {};
  readonly executor = new SimExecutor(
    {
      description: DESCRIPTION,
      behaviour: work => {
        const image = work.assigned.spec.TaskTemplate?.ContainerSpec?.Image ?? "";
        return this.behaviours[image] ?? {};
      },
    },
    { clock: this.clock },
  );
  agent = this.#newAgent();
  #stop = new AbortController();
  #running: Promise<void> = Promise.resolve();

  #newAgent(): Agent {
    return new Agent(
      { nodeId: "node1", clusterId: "c1", hostname: "h", bootedAtMs: 0 },
      {
        executor: this.executor,
        store: this.store,
        reporter: {
          report: ({ taskId, status }) => {
            this.statuses.set(taskId, status);
            this.history.push(`${taskId} ${status.state}`);
          },
        },
        networks: this.networks,
        clock: this.clock,
        rng: new SeededRng(1),
        logger: silentLogger,
      },
    );
  }

  async start(): Promise<void> {
    this.agent = this.#newAgent();
    this.#stop = new AbortController();
    this.#running = this.agent.run(this.#stop.signal);
    this.#running.catch(() => undefined);
    await settle();
  }

  async stop(): Promise<void> {
    this.#stop.abort(new Error("swarmd ends"));
    await drive(this.clock, this.#running);
  }

  apply(changes: readonly AssignmentChange[], complete = false): Promise<void> {
    return drive(this.clock, this.agent.applyAssignments(changes, complete));
  }

  run(id: string, container: ContainerSpec = {}): Promise<void> {
    return this.apply([assign(aTask({ id, container }))]);
  }

  want(parts: TaskParts): Promise<void> {
    return this.apply([assign(aTask(parts))]);
  }

  async reaches(id: string, state: string): Promise<TaskStatus> {
    await this.until(() => this.statuses.get(id)?.state === state, `${id} is ${state}`);
    return this.statuses.get(id) as TaskStatus;
  }

  until(probe: () => boolean, what: string): Promise<void> {
    return advanceUntil(this.clock, probe, `${what}; history: ${this.history.join(", ")}`);
  }

  calls(name: string): number {
    return this.executor.calls.get(name) ?? 0;
  }

  running(): readonly string[] {
    return this.executor.runningTasks();
  }
}

export async function startedNode(): Promise<SimNode> {
  const node = new SimNode();
  await node.start();
  await elapse(node.clock, 100);
  return node;
}
