import type { Labels } from "../../api/service-spec.ts";
import { refusal } from "../../api/validate-errors.ts";
import { stackOf, unscoped } from "../../state/stack-names.ts";
import type { DockerUpdate } from "../docker-settings.ts";
import { perTaskVolume, sharedVolume } from "../local-volumes.ts";
import {
  type CheckedService,
  NO_CLAIMS,
  NO_CONFLICTS,
  OPTION_DEFAULTS,
  oneOf,
  type ServiceOption,
} from "./option.ts";

/** The labels of stateful services, whose replicas each keep their host name, addresses and volumes. */

const STATEFUL_LABEL = "swarmd.stateful";
const START_LABEL = "swarmd.start";

/** The longest label of a DNS name (RFC 1035, 2.3.4). */
const HOSTNAME_MAX_CHARS = 63;

export function isStateful(labels: Labels): boolean {
  return labels[STATEFUL_LABEL] === "true";
}

/** The name of the service in its stack file. */
export function shortName({ name, labels }: Pick<CheckedService, "name" | "labels">): string {
  const stack = stackOf(labels);
  return stack === "" ? name : unscoped(stack, name);
}

/** Why the service cannot be stateful. Null if it can. */
function reasonAgainst(service: CheckedService): string | null {
  const { mode, schedule, update, rollback, replicas, container } = service;
  if (mode !== "replicated") return `the service must be replicated, and its mode is ${mode}`;
  // A "foreign" schedule is in the labels of the tool swarm-cronjob. The cluster may be set to ignore
  // those, so it is no reason to refuse the service.
  const hasOwnSchedule = schedule?.isForeign === false;
  if (hasOwnSchedule) return "the service cannot have a schedule";
  const problem = reasonAgainstUpdate(update) ?? reasonAgainstUpdate(rollback);
  if (problem !== null) return problem;
  // Replicas get the host names `db-1`, `db-2` and so on, so the last one has the longest.
  const hostname = `${shortName(service)}-${replicas}`;
  if (!container.Hostname && hostname.length > HOSTNAME_MAX_CHARS) {
    return `host name ${hostname} has more than ${HOSTNAME_MAX_CHARS} characters: set --hostname`;
  }
  const perTask = perTaskVolume(service);
  if (perTask !== null) return `volume ${perTask} would be another one for each task`;
  const shared = replicas > 1 ? sharedVolume(service) : null;
  if (shared === null) return null;
  return `replicas on one node would share volume ${shared}: name it ${shared}-{{.Task.Slot}}`;
}

function reasonAgainstUpdate({ order, parallelism }: DockerUpdate): string | null {
  if (order === "start-first") return "two tasks of a slot cannot run at once (order start-first)";
  return parallelism === 1 ? null : "its replicas are updated one at a time: set parallelism to 1";
}

export const STATEFUL: ServiceOption<boolean> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: stateful => (stateful ? ["volumes"] : []),
  labels: [
    {
      key: STATEFUL_LABEL,
      ...oneOf("true", "false"),
      effect:
        "Each replica keeps its host name, addresses and volumes, and never runs twice. Default: false.",
    },
  ],
  read: isStateful,
  refuse: service => {
    const why = service.stateful ? reasonAgainst(service) : null;
    if (why !== null) throw refusal(`label ${STATEFUL_LABEL}=true: ${why}`);
  },
  // A change of the label replaces the tasks, because a running container cannot change its identity.
  ofTasks: labels => (isStateful(labels) ? { [STATEFUL_LABEL]: "true" } : {}),
};

export const START_IN_ORDER: ServiceOption<boolean> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: START_LABEL,
      ...oneOf("parallel", "ordered"),
      effect:
        "The replicas of a stateful service start together (parallel, the default), or each waits " +
        "until the one before is ready (ordered).",
    },
  ],
  read: labels => isStateful(labels) && labels[START_LABEL] === "ordered",
  refuse: ({ stateful, labels }) => {
    if (stateful || labels[START_LABEL] === undefined) return;
    throw refusal(`label ${START_LABEL} has no effect without label ${STATEFUL_LABEL}=true`);
  },
};
