import type Docker from "dockerode";
import { type Clock, sleep } from "../../../base/clock.ts";
import { deepEqual } from "../../../base/deep-equal.ts";
import { errorMessage, orNull } from "../../../base/errors.ts";
import type { Logger } from "../../../base/logger.ts";
import { MS_PER_MINUTE } from "../../../base/units.ts";
import type { AssignedTask } from "../../../model/node/assignment.ts";
import {
  type ComposeContainer,
  composeServiceOf,
  DOCKER_COMPOSE_LABEL,
} from "../../../model/node/compose-mounts.ts";
import type { Answerers } from "../../../model/node/questions.ts";
import { scoped } from "../../../model/state/stack-names.ts";
import {
  type OldContainer,
  retiredName,
  STRAYS_MAX,
} from "../../../model/state/stray-containers.ts";
import { movedContainers } from "../../../model/volumes/predecessors.ts";
import { CLUSTER_LABEL } from "../../../worker/core/container-config.ts";
import type { Engine } from "./folders.ts";

export interface OldContainersDeps {
  readonly engine: Engine;
  readonly tasks: () => readonly AssignedTask[];
  /** Called when `harmful` has changed. */
  readonly onChange: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Finds the containers of `docker compose` on this host, and *retires* those that the leader names: they
 * lose their restart policy and their name, and keep everything else.
 */
export class OldContainers {
  readonly #deps: OldContainersDeps;
  #harmful: readonly OldContainer[] = [];

  readonly answers: Answerers<"compose-containers" | "retire-containers"> = {
    "compose-containers": async ({ project }, signal) => {
      const docker = this.#deps.engine.docker(signal);
      const own = (await listed(docker)).filter(old => old.project === project);
      return { containers: await examined(docker, own) };
    },
    "retire-containers": async ({ ids }, signal) => {
      const docker = this.#deps.engine.docker(signal);
      for (const old of (await listed(docker)).filter(({ id }) => ids.includes(id))) {
        const container = docker.getContainer(old.id);
        await container.update({ RestartPolicy: { Name: "no" } });
        if (retiredName(old) !== old.name) await container.rename({ name: retiredName(old) });
      }
      this.#report(this.#harmful.filter(({ id }) => !ids.includes(id)));
      return {};
    },
  };

  constructor(deps: OldContainersDeps) {
    this.#deps = deps;
  }

  /** The containers that do harm if their projects have moved to swarmd, as of the last minute. */
  get harmful(): readonly OldContainer[] {
    return this.#harmful;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    for (;;) {
      try {
        this.#report(await this.#findHarmful(signal));
      } catch (error) {
        signal.throwIfAborted();
        logger.info("cannot list the containers of docker compose", { error: errorMessage(error) });
      }
      await sleep(clock, MS_PER_MINUTE, signal, "routine");
    }
  }

  async #findHarmful(signal: AbortSignal): Promise<readonly OldContainer[]> {
    const docker = this.#deps.engine.docker(signal);
    const tasks = this.#deps.tasks();
    const specs = tasks.map(({ spec }) => spec);
    const moved = await examined(docker, movedContainers(await listed(docker), specs));
    const harmOf = (old: ComposeContainer): OldContainer["harm"] | null => {
      if (old.isRunning) return "runs";
      if (old.startsByItself) return "starts by itself";
      return tasks.some(({ containerName }) => containerName === old.name) ? "has the name" : null;
    };
    return moved.flatMap(old => {
      const harm = harmOf(old);
      const service = scoped(old.project, old.service);
      return harm === null ? [] : { id: old.id, name: old.name, service, harm };
    });
  }

  #report(harmful: readonly OldContainer[]): void {
    const next = harmful.slice(0, STRAYS_MAX);
    if (deepEqual(next, this.#harmful)) return;
    this.#harmful = next;
    this.#deps.onChange();
  }
}

/** The containers with the labels of a service of docker compose. Only `examined` sets `startsByItself`. */
async function listed(docker: Docker): Promise<readonly ComposeContainer[]> {
  const filters = { label: [`${DOCKER_COMPOSE_LABEL}.oneoff=False`] };
  const items = await docker.listContainers({ all: true, filters });
  return items.flatMap(({ Id, Names, Labels, State, Mounts }) => {
    const service = composeServiceOf(Labels);
    // Other names are links, such as /web/db.
    const name = Names.find(path => path.lastIndexOf("/") === 0)?.slice(1);
    const isUsable = State !== "dead" && State !== "removing";
    if (service === null || name === undefined || !isUsable || CLUSTER_LABEL in Labels) return [];
    return {
      ...service,
      id: Id,
      name,
      directory: Labels[`${DOCKER_COMPOSE_LABEL}.project.working_dir`] ?? "",
      isRunning: State !== "created" && State !== "exited",
      startsByItself: false,
      mounts: Mounts.filter(({ RW }) => RW).map(({ Source, Name = "", Destination }) => ({
        source: Source,
        volume: Name,
        target: Destination,
      })),
    };
  });
}

/** Leaves out the containers that have their labels only from an image. */
async function examined(
  docker: Docker,
  containers: readonly ComposeContainer[],
): Promise<readonly ComposeContainer[]> {
  const result: ComposeContainer[] = [];
  for (const old of containers) {
    const found = await orNull(docker.getContainer(old.id).inspect());
    if (found === null) continue;
    const image = await orNull(docker.getImage(found.Image).inspect());
    if (composeServiceOf(found.Config.Labels, image?.Config?.Labels ?? {}) === null) continue;
    // At its own start, the Engine respects a user's stop only under the policy `unless-stopped`.
    const policy = found.HostConfig.RestartPolicy?.Name;
    const hasFailed = found.State.ExitCode !== 0;
    const startsByItself = policy === "always" || (policy === "on-failure" && hasFailed);
    result.push({ ...old, startsByItself });
  }
  return result;
}
