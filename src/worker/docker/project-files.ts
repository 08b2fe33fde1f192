import type { VolumeSource } from "../../model/state/rows.ts";
import type { ContainerCreateBody } from "../core/container-config.ts";
import type { TaskWork } from "../core/task-work.ts";

export interface ContainerWithFiles {
  readonly body: ContainerCreateBody;
  /** Warnings about volumes whose files differ from the project's. */
  readonly notes: readonly string[];
}

/** What a new container needs for the label `swarmd.assets`. Images have their names on this node. */
export interface AssetCopy {
  readonly containerId: string;
  readonly image: string;
  /** The newest first. `title` names the image in notes. */
  readonly earlier: readonly { readonly image: string; readonly title: string }[];
  readonly directories: readonly string[];
}

/** Gives tasks the files of their compose project. */
export interface TaskProjectFiles {
  /** Rewrites mounts of project files to types that every Engine supports, and creates their volumes. */
  prepare(
    work: TaskWork,
    body: ContainerCreateBody,
    signal: AbortSignal,
  ): Promise<ContainerWithFiles>;
  /**
   * Fills the task's volumes, and ensures that the sources of its bind mounts exist. Call this before
   * each start, after the previous task has stopped.
   */
  fill(work: TaskWork, signal: AbortSignal): Promise<void>;
  /** Gives an empty volume the files of an image that this node has. */
  copyToVolume(source: VolumeSource, signal: AbortSignal): Promise<void>;
  /** Adds the files of earlier images that a new container lacks. Returns notes about what is left out. */
  copyAssets(copy: AssetCopy, signal: AbortSignal): Promise<readonly string[]>;
  /**
   * Writes the task's changes in copies of volumes back to the volumes. Call this after its container
   * ends.
   */
  finish(taskId: string): Promise<void>;
}
