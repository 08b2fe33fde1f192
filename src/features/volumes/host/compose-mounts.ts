import type { ContainerInfo } from "dockerode";
import type { Clock } from "../../../base/clock.ts";
import { errorMessage, orNull } from "../../../base/errors.ts";
import type { Logger } from "../../../base/logger.ts";
import {
  COMPOSE_MOUNTS_MAX,
  type ComposeMount,
  composeServiceOf,
  DOCKER_COMPOSE_LABEL,
  decodeComposeMount,
} from "../../../model/node/compose-mounts.ts";
import type { AnswerTo, Question } from "../../../model/node/questions.ts";
import { isEngineVolumeName } from "../../../model/service/image-volumes.ts";
import { unscoped } from "../../../model/state/stack-names.ts";
import { ListFile } from "../../../system/files/list-file.ts";
import {
  CLUSTER_LABEL,
  TASK_LABEL,
  TASK_NAME_LABEL,
} from "../../../worker/core/container-config.ts";
import type { Engine } from "./folders.ts";
import { inspectHostPaths } from "./host-paths.ts";

interface ComposeMountsDeps {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Finds where the containers of `docker compose` have their data. It remembers what it has found, because
 * `docker compose down` removes the containers between the plan and the deployment.
 */
export class ComposeMounts {
  readonly #deps: ComposeMountsDeps;
  readonly #seen: ListFile<ComposeMount>;

  constructor(file: string, deps: ComposeMountsDeps) {
    this.#deps = deps;
    this.#seen = new ListFile(file, decodeComposeMount, error =>
      deps.logger.warn("cannot remember the directories of docker compose", {
        error: errorMessage(error),
      }),
    );
  }

  /**
   * Lists the writable mounts of the containers that belong to `project` or mount one of `paths`, and the
   * anonymous volumes of `tasks`. Mounts without data are left out, except for those of tasks.
   */
  async answer(
    { project, paths, tasks }: Question<"compose-mounts">,
    signal: AbortSignal,
  ): Promise<AnswerTo<"compose-mounts">> {
    const present: ComposeMount[] = [];
    const ofTasks: ComposeMount[] = [];
    for (const container of await this.#deps.engine.docker(signal).listContainers({ all: true })) {
      const { Labels, Mounts } = container;
      if (tasks.includes(Labels[TASK_LABEL] ?? ""))
        ofTasks.push(...(await this.#anonymousOf(container, project, signal)));
      // Skip the containers of swarmd.
      if (CLUSTER_LABEL in Labels) continue;
      const isOwn = composeServiceOf(Labels)?.project === project;
      if (isOwn || Mounts.some(({ Source }) => paths.includes(Source)))
        present.push(...(await this.#mountsOf(container, { isOwn }, signal)));
    }
    present.push(...ofTasks);
    const own = present.filter(mount => mount.project === project);
    const services = new Set(own.map(({ service }) => service));
    // A remembered mount stays, unless a container of the same project and service was just found, whose
    // mounts replace it.
    const isOnlyRemembered = (mount: ComposeMount): boolean =>
      mount.project !== project || !services.has(mount.service);
    const remembered = (await this.#seen.read()).filter(
      mount => mount.project === project && isOnlyRemembered(mount),
    );
    if (own.length > 0)
      await this.#seen.change(all =>
        [...all.filter(isOnlyRemembered), ...own].slice(-COMPOSE_MOUNTS_MAX),
      );
    const mounts = [...present, ...remembered.map(mount => ({ ...mount, isRunning: false }))];
    const { filled } = await inspectHostPaths({
      kind: "host-paths",
      paths: mounts.map(mount => mount.source),
      creates: false,
    });
    return {
      mounts: mounts.filter(mount => filled.includes(mount.source) || ofTasks.includes(mount)),
    };
  }

  /**
   * The anonymous volumes of a task's container. Empty volumes count too, because the task still runs.
   * STORED(0.6): see `mayHaveUnkeptVolumes`.
   */
  async #anonymousOf(
    container: ContainerInfo,
    project: string,
    signal: AbortSignal,
  ): Promise<readonly ComposeMount[]> {
    const [service = "", number = ""] = (container.Labels[TASK_NAME_LABEL] ?? "").split(".");
    return (await this.#mountsOf(container, { isOwn: false }, signal))
      .filter(({ volume }) => isEngineVolumeName(volume))
      .map(mount => ({ ...mount, project, service: unscoped(project, service), number }));
  }

  /** The writable mounts. The fields from compose labels stay empty unless the project owns the container. */
  async #mountsOf(
    { Id, Labels }: ContainerInfo,
    { isOwn }: { readonly isOwn: boolean },
    signal: AbortSignal,
  ): Promise<readonly ComposeMount[]> {
    const { engine, clock } = this.#deps;
    const found = await orNull(engine.docker(signal).getContainer(Id).inspect());
    if (found === null) return [];
    const { Running: isRunning, FinishedAt } = found.State;
    const label = (key: string): string =>
      isOwn ? (Labels[`${DOCKER_COMPOSE_LABEL}.${key}`] ?? "") : "";
    return found.Mounts.filter(({ RW, Source }) => RW && Source !== "").map(
      ({ Source, Name = "", Destination }) => ({
        container: found.Name.slice(1),
        project: label("project"),
        service: label("service"),
        number: label("container-number"),
        directory: label("project.working_dir"),
        source: Source,
        volume: Name,
        target: Destination,
        isRunning,
        ranAtMs: isRunning ? clock.nowMs() : Math.max(0, Date.parse(FinishedAt)),
      }),
    );
  }
}
