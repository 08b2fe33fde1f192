import { sleep } from "../../src/base/clock.ts";
import { SwarmError } from "../../src/base/errors.ts";
import { Jobs } from "../../src/features/volumes/host/jobs.ts";
import type { Question } from "../../src/model/node/questions.ts";
import type {
  JobReport,
  LocalJob,
  StreamJob,
  VolumeReport,
} from "../../src/model/node/volume-work.ts";
import type { Executor } from "../../src/worker/executor.ts";
import type { Chance } from "./chance.ts";
import type { SimProcess } from "./process.ts";
import type { SimVolumes } from "./volumes.ts";

const SIZE = { bytes: 2 ** 20, files: 10, changedAtMs: 0 };
const ROOM = { bytes: 2 ** 40, files: 2 ** 20 };
/** Some copies take so long that they are repeated while the tasks run. */
const LIVE_COPY_MAX_MS = 12_000;
const JOB_MIN_MS = 50;
const JOB_MAX_MS = 3_000;

export interface VolumeJobsDeps {
  readonly process: SimProcess;
  readonly engine: Pick<Executor, "describe">;
  readonly volumes: SimVolumes;
  readonly chance: Chance;
}

/** The sending end of a copy. */
interface Sender {
  /** The data at the start of the copy. */
  readonly writes: number;
  readonly isConnected: () => boolean;
}

/**
 * A model of src/features/volumes/host/host-volumes.ts for one process of swarmd, with its real queue of jobs.
 * Jobs and stages end with the process.
 */
export class VolumeJobs {
  readonly #nodeId: string;
  readonly #deps: VolumeJobsDeps;
  readonly #jobs: Jobs;
  /** As `stageId/name`: the data of the stages whose last copy is complete. */
  readonly #complete = new Map<string, number>();

  constructor(nodeId: string, deps: VolumeJobsDeps) {
    this.#nodeId = nodeId;
    this.#deps = deps;
    this.#jobs = new Jobs(deps.process.clock);
  }

  measure(names: readonly string[]): VolumeReport {
    const { volumes } = this.#deps;
    const found = volumes.find(this.#nodeId, names).map(({ name }) => {
      const isEmpty = volumes.writesIn(this.#nodeId, name) === 0;
      return { name, obstacle: "", isEmpty, size: SIZE, labels: {}, containers: [] };
    });
    return { volumes: found, room: ROOM, hasRsync: true };
  }

  ask({ id, start }: Question<"volume-job">): Promise<JobReport> {
    if (start !== undefined) {
      const stageId = "stageId" in start ? start.stageId : null;
      const run = (signal: AbortSignal): Promise<void> => this.#work(start, signal);
      this.#jobs.start({ id, stageId, isInterruptible: false, run });
    }
    return this.#jobs.report(id, new AbortController().signal);
  }

  /** `isRelayed` tells whether the tunnel still exists. */
  send(job: StreamJob, isRelayed: () => boolean): Sender {
    const { volumes, process } = this.#deps;
    if (job.action !== "send") throw new SwarmError("unimplemented", "there are no archives");
    if (job.isLast) this.#checkUnused();
    const writes = volumes.writesIn(this.#nodeId, job.name);
    this.#jobs.start({
      id: job.id,
      stageId: null,
      isInterruptible: true,
      run: async () => undefined,
    });
    return { writes, isConnected: () => process.alive && isRelayed() };
  }

  receive(job: StreamJob, sender: Sender): void {
    if (job.action !== "receive") throw new SwarmError("unimplemented", "there are no archives");
    const { id, stageId, name, flushedAtMs } = job;
    const run = async (signal: AbortSignal): Promise<void> => {
      this.#complete.delete(`${stageId}/${name}`);
      await this.#spend(flushedAtMs === null ? JOB_MAX_MS : LIVE_COPY_MAX_MS, signal);
      if (!sender.isConnected()) throw new SwarmError("unavailable", "the tunnel broke");
      if (flushedAtMs === null) this.#complete.set(`${stageId}/${name}`, sender.writes);
    };
    this.#jobs.start({ id, stageId, isInterruptible: true, run });
  }

  async #work(job: LocalJob, signal: AbortSignal): Promise<void> {
    const { volumes, process } = this.#deps;
    await this.#spend(JOB_MAX_MS, signal);
    if (job.action !== "install" && job.action !== "discard") return;
    for (const { name } of job.action === "install" ? job.volumes : []) {
      const writes = this.#complete.get(`${job.stageId}/${name}`);
      if (writes === undefined) throw new SwarmError("failed_precondition", "the new data is gone");
      this.#checkUnused();
      volumes.put(this.#nodeId, name, { writes, changedAtMs: process.clock.nowMs() });
    }
    for (const key of this.#complete.keys()) {
      if (key.startsWith(`${job.stageId}/`)) this.#complete.delete(key);
    }
  }

  /** Each job takes some time, and fails without the Engine. */
  async #spend(maxMs: number, signal: AbortSignal): Promise<void> {
    const { process, chance, engine } = this.#deps;
    await engine.describe(signal);
    await sleep(process.clock, chance.logUniform(JOB_MIN_MS, maxMs), signal);
  }

  #checkUnused(): void {
    if (!this.#deps.volumes.hasWriter(this.#nodeId)) return;
    throw new SwarmError("failed_precondition", "a container uses the volume");
  }
}
