import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SwarmError } from "../../src/base/errors.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { HostVolumes, type PoolWorker } from "../../src/features/volumes/host/host-volumes.ts";
import { Stages } from "../../src/features/volumes/host/stages.ts";
import type { RestoreJob } from "../../src/model/node/backup-work.ts";
import type { NodeQuestion } from "../../src/model/node/questions.ts";
import type { JobReport, LocalJob, VolumeReport } from "../../src/model/node/volume-work.ts";
import { realClock } from "../../src/system/real.ts";
import { never } from "./control-calls.ts";
import { FolderEngine } from "./folder-engine.ts";
import { NO_HOLD } from "./no-hold.ts";
import { NO_POOL } from "./no-pool.ts";

const ROOM = { bytes: 2 ** 40, files: 2 ** 20 };
const SIZE = { bytes: 1, files: 1, changedAtMs: 1 };
const unused = (): Promise<never> => Promise.reject(new Error("this node runs no programs"));

/**
 * The real jobs, stages and removals of a node, on real folders. The data of a volume is one word in one
 * file. In place of rsync, tar and restic, a restore writes the id of its snapshot.
 */
export class VolumeNode {
  readonly disk: FolderEngine;
  readonly stages: Stages;
  readonly #pool: PoolWorker;
  #daemon: { host: HostVolumes; stop: AbortController; ended: Promise<unknown> };
  #jobs = 0;

  constructor(root: string, pool = NO_POOL) {
    this.disk = new FolderEngine(root);
    this.stages = new Stages(this.disk.engine);
    this.#pool = pool;
    this.#daemon = this.#start();
  }

  #start() {
    const restore = async ({ stageId, volumes }: RestoreJob): Promise<void> => {
      for (const { name, snapshot } of volumes)
        writeFileSync(join(await this.stages.open(stageId, name, never), "word"), snapshot);
    };
    const host = new HostVolumes(
      { nodeId: "", runDir: "" },
      {
        engine: this.disk.engine,
        bucket: {
          restore,
          backUp: unused,
          copyToStages: unused,
          download: unused,
          maintain: unused,
        },
        pool: this.#pool,
        volumeHold: NO_HOLD,
        openTunnel: unused,
        clock: realClock,
        logger: silentLogger,
      },
    );
    const stop = new AbortController();
    return { host, stop, ended: Promise.allSettled([host.run(stop.signal)]) };
  }

  /** Waits for the jobs that run, and for the clean-up at the daemon's start. */
  async stop(): Promise<void> {
    this.#daemon.stop.abort();
    await this.#daemon.ended;
  }

  /** Twice, so that the clean-up of a start has ended before the next job comes. */
  async restart(): Promise<void> {
    for (let i = 0; i < 2; i += 1) {
      await this.stop();
      this.#daemon = this.#start();
    }
  }

  write(name: string, word: string): void {
    writeFileSync(join(this.disk.folder(name), "word"), word);
  }

  /** Empty if the volume is empty or missing. */
  read(name: string): string {
    const dir = this.disk.volumes.get(name)?.Mountpoint;
    if (dir === undefined || readdirSync(dir).length === 0) return "";
    return readFileSync(join(dir, "word"), "utf8");
  }

  /** By name, without the stages. */
  get words(): Record<string, string> {
    const names = [...this.disk.volumes.keys()].filter(name => !this.stageNames.includes(name));
    return Object.fromEntries(names.map(name => [name, this.read(name)]));
  }

  get stageNames(): readonly string[] {
    return [...this.disk.volumes.keys()].filter(name => name.startsWith("swarmd-stage-"));
  }

  async run(start: LocalJob, id = `job${this.#jobs++}`): Promise<JobReport> {
    const question = { kind: "volume-job", id, start } as const;
    const report = await this.#daemon.host.answers["volume-job"](question, never);
    return report.state === "running" ? this.run(start, id) : report;
  }

  /** Leaves a complete stage with this word. */
  fill(stageId: string, name: string, snapshot: string, id?: string): Promise<JobReport> {
    const repository = { bucket: "", path: "", credentials: {}, password: "" };
    return this.run({ action: "restore", stageId, volumes: [{ name, repository, snapshot }] }, id);
  }

  async answer(question: NodeQuestion): Promise<object> {
    const { answers } = this.#daemon.host;
    switch (question.kind) {
      case "measure-volumes":
        return this.#measure(question.names);
      case "remove-volume":
        return answers[question.kind](question, never);
      case "keep-stages":
        return answers[question.kind](question, never);
      case "volume-job":
        if (question.start?.action === "flush") return { state: "done", startedAtMs: 1 };
        return answers[question.kind](question, never);
      default:
        throw new SwarmError("unimplemented", `the node does not know ${question.kind}`);
    }
  }

  #measure(names: readonly string[]): VolumeReport {
    const volumes = names
      .filter(name => this.disk.volumes.has(name))
      .map(name => {
        const isEmpty = this.read(name) === "";
        return { name, obstacle: "", isEmpty, size: SIZE, labels: {}, containers: [] };
      });
    return { volumes, room: ROOM, hasRsync: true };
  }
}
