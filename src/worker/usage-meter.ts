import { withSignal } from "../base/async.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { withDeadline } from "../base/deadline.ts";
import { Semaphore } from "../base/semaphore.ts";
import { NS_PER_MS } from "../base/units.ts";
import type { NodeUsage, Usage } from "../model/node/usage.ts";
import type { TaskStatus } from "../model/state/rows.ts";

/** The container of a running task, and its first process. */
export interface RunningContainer extends Pick<TaskStatus, "containerId" | "pid"> {
  /** The task counts as starting until it listens on one of these ports (core/start-up.ts). */
  readonly awaitedPorts?: readonly string[];
}

/** Processor time since the start, in nanoseconds, and memory at one moment. */
export interface Reading {
  readonly cpuNs: number;
  readonly memoryBytes: number;
}

export interface UsageMeterDeps {
  readonly clock: Clock;
  /** The containers of running tasks, by task. */
  readonly containers: () => ReadonlyMap<string, RunningContainer>;
  /** Null if the container has ended. */
  readonly readContainer: (
    container: RunningContainer,
    signal: AbortSignal,
  ) => Promise<Reading | null>;
  /** The load is averaged since the last sample, unless that sample is older than this. */
  readonly staleMs?: number;
  readonly readHost: () => Promise<Reading>;
  /** Absent: no task counts as starting. Each call walks all sockets of the host. */
  readonly listensOn?: (pid: number, ports: readonly string[]) => Promise<boolean>;
}

interface TaskReading extends Reading {
  readonly isStarting: boolean;
}

interface Sample {
  readonly atMs: number;
  readonly host: Reading;
  readonly tasks: ReadonlyMap<string, TaskReading>;
}

/** Requests within this time get the same cached result. */
const FRESH_MS = 2_000;
/** An older sample tells nothing about the load of this moment. */
const STALE_MS = 30_000;
/** Without a recent sample, two are taken this far apart. */
const FIRST_SPAN_MS = 500;
/** Time limit of one sample. Containers that take longer are left out, because managers wait only 3 s. */
const SAMPLE_LIMIT_MS = 1_000;
const READS_AT_ONCE = 8;

/** Measures the load of this host and of its tasks, on request only, as the difference of two samples. */
export class UsageMeter {
  readonly #deps: UsageMeterDeps;
  readonly #reads = new Semaphore({ slots: READS_AT_ONCE });
  #last: Sample | null = null;
  #answer: Promise<NodeUsage> | null = null;
  #freshUntilMs = 0;

  constructor(deps: UsageMeterDeps) {
    this.#deps = deps;
  }

  read(signal: AbortSignal): Promise<NodeUsage> {
    const { clock } = this.#deps;
    if (this.#answer === null || clock.monoMs() >= this.#freshUntilMs) {
      // While the measurement runs, all callers get its promise.
      this.#freshUntilMs = Number.POSITIVE_INFINITY;
      // The measurement is shared between callers, so no single caller may abort it.
      this.#answer = this.#measure(new AbortController().signal).finally(() => {
        this.#freshUntilMs = clock.monoMs() + FRESH_MS;
      });
    }
    return withSignal(this.#answer, signal);
  }

  /** The memory at this moment, without the wait for a second sample. All `cpus` are 0. */
  async readMemory(signal: AbortSignal): Promise<NodeUsage> {
    const { host, tasks } = await this.#sample(signal, { readsPorts: false });
    const memoryOf = ({ memoryBytes }: Reading): Usage => ({ cpus: 0, memoryBytes });
    return {
      host: memoryOf(host),
      tasks: [...tasks].map(([taskId, reading]) => ({ taskId, ...memoryOf(reading) })),
    };
  }

  async #measure(signal: AbortSignal): Promise<NodeUsage> {
    const { clock } = this.#deps;
    let before = this.#last;
    if (before === null || clock.monoMs() - before.atMs > (this.#deps.staleMs ?? STALE_MS)) {
      before = await this.#sample(signal);
      await sleep(clock, FIRST_SPAN_MS, signal);
    }
    const now = await this.#sample(signal);
    this.#last = now;
    const spanNs = Math.max(1, now.atMs - before.atMs) * NS_PER_MS;
    return {
      host: load(before.host, now.host, spanNs),
      tasks: [...now.tasks].map(([taskId, reading]) => ({
        taskId,
        ...load(before.tasks.get(taskId), reading, spanNs),
        // The load covers the time since the earlier sample, so it includes start-up work if the task was
        // starting then.
        ...((before.tasks.get(taskId) ?? reading).isStarting && { isStarting: true as const }),
      })),
    };
  }

  async #sample(signal: AbortSignal, { readsPorts = true } = {}): Promise<Sample> {
    const { clock, containers, readHost } = this.#deps;
    const atMs = clock.monoMs();
    const host = await readHost();
    const tasks = new Map<string, TaskReading>();
    const what = "reading what containers use";
    await withDeadline(clock, what, SAMPLE_LIMIT_MS, signal, inTime =>
      Promise.all(
        [...containers()].map(async ([taskId, container]) => {
          const asked = readsPorts ? container : { ...container, awaitedPorts: [] };
          const reading = await this.#readContainer(taskId, asked, inTime);
          if (reading !== null) tasks.set(taskId, reading);
        }),
      ),
    );
    return { atMs, host, tasks };
  }

  /**
   * Reads one container. Null on any error, so that the host's load is still reported if the Engine fails.
   */
  async #readContainer(
    taskId: string,
    container: RunningContainer,
    signal: AbortSignal,
  ): Promise<TaskReading | null> {
    const { readContainer, listensOn } = this.#deps;
    const { pid, awaitedPorts: ports = [] } = container;
    const hasStarted = ports.length === 0 || this.#last?.tasks.get(taskId)?.isStarting === false;
    try {
      return await this.#reads.use(signal, async () => {
        const isStarting = !hasStarted && (await listensOn?.(pid, ports)) === false;
        const reading = await readContainer(container, signal);
        return reading && { ...reading, isStarting };
      });
    } catch {
      return null;
    }
  }
}

/** The usage between two readings. Without an earlier reading, the CPU usage is reported as 0. */
function load(before: Reading | undefined, now: Reading, spanNs: number): Usage {
  const usedNs = before === undefined ? 0 : Math.max(0, now.cpuNs - before.cpuNs);
  return { cpus: usedNs / spanNs, memoryBytes: now.memoryBytes };
}
