import { join } from "node:path";
import { errorMessage } from "../../base/errors.ts";
import type { ProjectFiles } from "../../features/project-files/host/project-files.ts";
import type { NodeStandbys } from "../../features/standby/host/node-standbys.ts";
import type { NodeImages } from "../../images/node-images.ts";
import { ImageRemover, type ImageRemoverDeps } from "../../images/remover.ts";
import type { AgentPort } from "../../model/node/assignment.ts";
import { FILES_TAG } from "../../model/service/options/project-files.ts";
import { type Disk, lacksRoom } from "../../model/state/disk.ts";
import type { DiskHolder } from "../../model/state/disk-holders.ts";
import { fullestDisk, steadied } from "../../worker/disk-meter.ts";
import { KeptLogs } from "../../worker/logs/kept-logs.ts";
import { workerDirOf } from "../disk/folders.ts";
import { DiskSurvey } from "./disk-survey.ts";

export interface NodeDiskDeps
  extends Pick<ImageRemoverDeps, "engine" | "removalOf" | "clock" | "logger"> {
  readonly images: NodeImages;
  readonly projectFiles: Pick<ProjectFiles, "sweep">;
  /** Sends the node's description to the leader. */
  readonly onChange: () => void;
  readonly enginePaths: () => readonly string[];
}

/** Connects the parts that keep a node's disk from filling (docs/operate/disks.md). */
export class NodeDisk {
  readonly remover: ImageRemover;
  readonly keptLogs: KeptLogs;
  readonly #survey: DiskSurvey;
  readonly #dataDir: string;
  readonly #deps: NodeDiskDeps;
  /**
   * The disk usage in the node's description. Small changes leave it as it is (`steadied`), because each
   * new description is a write to the cluster's state.
   */
  #reported: Disk | null = null;

  constructor(dataDir: string, deps: NodeDiskDeps) {
    this.#dataDir = dataDir;
    this.#deps = deps;
    this.#survey = new DiskSurvey({ ...deps, files: deps.images.files });
    const dir = workerDirOf(dataDir);
    const onRemoved = async (name: string, signal: AbortSignal): Promise<void> => {
      // An image with this tag holds the files of a project, whose unpacked copy can now go too.
      if (name.includes(`:${FILES_TAG}`)) await deps.projectFiles.sweep(signal);
      // Report the exact usage after a removal, however small the change. While the last report is even
      // slightly above the limit, the leader has this node fetch no spare images.
      this.#reported = (await this.measure()) ?? this.#reported;
      deps.onChange();
    };
    this.remover = new ImageRemover({ ...deps, ...deps.images, onRemoved });
    const diskBytes = (): number | undefined => this.#reported?.totalBytes;
    this.keptLogs = new KeptLogs(join(dir, "logs"), { ...deps, diskBytes });
  }

  /** Wraps the agent, and adds disk usage and the facts about standbys to the node's description. */
  describing(agent: AgentPort, standbys: Pick<NodeStandbys, "describe">): AgentPort {
    return {
      describe: async () => {
        const description = { ...(await agent.describe()), ...(await standbys.describe()) };
        this.#reported = steadied(this.#reported, await this.measure());
        const diskHolders = await this.#holders();
        // `roomRequest` is above 0 while an image waits for disk space, and changes with each such image.
        const { request: roomRequest } = this.#deps.images.room;
        return {
          ...description,
          ...(this.#reported && { disk: this.#reported }),
          ...(diskHolders.length > 0 && { diskHolders }),
          ...(roomRequest > 0 && { roomRequest }),
        };
      },
      applyAssignments: (changes, complete) => agent.applyAssignments(changes, complete),
      programmed: () => agent.programmed(),
      readLogs: (subscription, signal) => agent.readLogs(subscription, signal),
    };
  }

  /**
   * What uses the disk's space. The survey asks the Engine, so it runs only if one of the Engine's disks
   * is short of space.
   */
  async #holders(): Promise<readonly DiskHolder[]> {
    const isEngineDiskShort = lacksRoom(
      (await this.measure(this.#deps.enginePaths())) ?? undefined,
    );
    return this.#survey.holdersOf(isEngineDiskShort ? this.#reported : null);
  }

  /**
   * Measures the fullest of the disks at `paths`. Returns null on failure instead of throwing, because
   * a node without a description gets no session.
   */
  measure(
    paths: readonly string[] = [this.#dataDir, ...this.#deps.enginePaths()],
  ): Promise<Disk | null> {
    const { logger } = this.#deps;
    return fullestDisk(paths).catch((error: unknown) => {
      logger.warn("cannot measure the disk", { error: errorMessage(error) });
      return null;
    });
  }
}
