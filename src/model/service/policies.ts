import type { DockerSettings } from "./docker-settings.ts";
import type { OptionValues } from "./options/all-options.ts";

/**
 * The ways in which a service of a compose project differs from one of swarm mode. Planners and nodes ask
 * for the policy that they apply, and never for `isCompose`. All are part of `readService`.
 */
export interface Policies {
  /** A replica starts again in the container that it had (kept-containers.ts). */
  readonly keepsContainer: boolean;
  /** An unhealthy container keeps running, and the leader judges whether it fails an update. */
  readonly keepsUnhealthy: boolean;
  /** The node runs the health check of a starting container itself, to learn sooner that it passes. */
  readonly checksHealthEarly: boolean;
  /** A task that is not healthy gets connections while its service has no healthy one. */
  readonly servesUnhealthy: boolean;
  /** The values of variables are Go templates. */
  readonly expandsTemplates: boolean;
  /** A container may change the secrets and configs whose content is written in its compose file. */
  readonly ownsInlineFiles: boolean;
  /** In a container, the aliases of its service lead to that container. */
  readonly resolvesOwnName: boolean;
  /** Each start waits for the dependencies, and not only the first one of a version. */
  readonly awaitsAtEachStart: boolean;
  /** As a dependency that is optional, the service gets one attempt to start. */
  readonly getsOneAttempt: boolean;
  /** The service is created, changed and rolled back with the others of its project, in one transaction. */
  readonly changesWithProject: boolean;
  /** Its old tasks may stay until the new ones have answered as well as they do (docs/design/switch.md). */
  readonly provesSuccessors: boolean;
  /** Its new volumes go where those of its project are, and the project's images may fill them. */
  readonly sharesProjectData: boolean;
  /** Only an exit of the program ends a replica that has no restarts, and no fault of its host does. */
  readonly outlivesHosts: boolean;
  /** An early exit with 0 need not fail an update: the service may run once, or ask for a restart. */
  readonly mayFinish: boolean;
  /** A new restart policy applies to the tasks that exist, and replaces none. */
  readonly takesNewRestartPolicy: boolean;
  /** A drain lets the job finish. Not a job of `compose run`, which may be an open shell. */
  readonly finishesInDrain: boolean;
  /** Managers remember its image for the time after its removal, as a host does after `compose down`. */
  readonly remembersImage: boolean;
}

export function policiesOf(
  { isJob }: DockerSettings,
  { isCompose, schedule, oneOff, main }: OptionValues,
): Policies {
  const isDeclared = isCompose && oneOff === null;
  return {
    keepsContainer: isCompose && !isJob && schedule === null,
    keepsUnhealthy: isCompose,
    checksHealthEarly: isCompose,
    servesUnhealthy: isCompose,
    expandsTemplates: !isCompose,
    ownsInlineFiles: isCompose,
    resolvesOwnName: isCompose,
    awaitsAtEachStart: isCompose,
    getsOneAttempt: isCompose && !isJob,
    changesWithProject: isCompose,
    provesSuccessors: isCompose && !isJob && main === null,
    sharesProjectData: isCompose,
    outlivesHosts: isCompose && !isJob,
    mayFinish: isCompose,
    takesNewRestartPolicy: isCompose,
    finishesInDrain: isDeclared && isJob && schedule === null,
    remembersImage: isDeclared,
  };
}
