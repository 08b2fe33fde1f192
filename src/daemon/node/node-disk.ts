import { join } from "node:path";
import { errorMessage } from "../../base/errors.ts";
import type { AgentPort } from "../../model/node/assignment.ts";
import type { Disk } from "../../model/state/disk.ts";
import type { NodeStandbys } from "../../standby/host/node-standbys.ts";
import { fullestDisk, steadied } from "../../worker/disk-meter.ts";
import { PulledImages, type PulledImagesDeps } from "../../worker/docker/pulled-images.ts";
import { KeptLogs } from "../../worker/logs/kept-logs.ts";
import { workerDirOf } from "../disk/folders.ts";

export interface NodeDiskDeps extends Omit<PulledImagesDeps, "disk"> {
  readonly enginePaths: () => readonly string[];
}

/** Connects the parts that keep a node's disk from filling (docs/disks.md). */
export class NodeDisk {
  readonly pulled: PulledImages;
  readonly keptLogs: KeptLogs;
  readonly #dataDir: string;
  readonly #deps: NodeDiskDeps;
  #reported: Disk | null = null;

  constructor(dataDir: string, deps: NodeDiskDeps) {
    this.#dataDir = dataDir;
    this.#deps = deps;
    const dir = workerDirOf(dataDir);
    const disk = (): Promise<Disk | null> => fullestDisk(deps.enginePaths());
    this.pulled = new PulledImages(join(dir, "pulled-images.json"), { ...deps, disk });
    const diskBytes = (): number | undefined => this.#reported?.totalBytes;
    this.keptLogs = new KeptLogs(join(dir, "logs"), { ...deps, diskBytes });
  }

  /** Adds the disk to the node's description, and what the host lacks for a pool on it. */
  describing(agent: AgentPort, standbys: Pick<NodeStandbys, "describe">): AgentPort {
    return {
      describe: async () => {
        const description = { ...(await agent.describe()), ...(await standbys.describe()) };
        this.#reported = steadied(this.#reported, await this.measure());
        return { ...description, ...(this.#reported && { disk: this.#reported }) };
      },
      applyAssignments: (changes, complete) => agent.applyAssignments(changes, complete),
      programmed: () => agent.programmed(),
      readLogs: (subscription, signal) => agent.readLogs(subscription, signal),
    };
  }

  /** A node without a description gets no session, so a failure only leaves the last figures. */
  measure(): Promise<Disk | null> {
    const { enginePaths, logger } = this.#deps;
    return fullestDisk([this.#dataDir, ...enginePaths()]).catch((error: unknown) => {
      logger.warn("cannot measure the disk", { error: errorMessage(error) });
      return null;
    });
  }
}
