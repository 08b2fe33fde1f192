import type { Labels } from "../../api/service-spec.ts";
import { refusal } from "../../api/validate-errors.ts";
import { isDnsName } from "../../api/validate-names.ts";
import { scoped, stackOf, unscoped } from "../../state/stack-names.ts";
import { RUN_LABEL } from "./one-off.ts";
import { type CheckedService, labelsWith, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

/**
 * Companions: services whose tasks accompany those of a main service. Each task of the main service
 * has one companion task on its node, in its network namespace. The label names the main service.
 */
export const WITH_LABEL = "swarmd.with";

/**
 * The full name of the main service; null for a service that is not a companion. A *one-off job*, such as
 * that of `compose run`, is no companion even with the label: it runs once, in the network namespace of one
 * task.
 */
export function mainNameOf(labels: Labels): string | null {
  return labels[RUN_LABEL] === undefined ? networkOwnerOf(labels) : null;
}

/** The full name of the service whose network a one-off job joins. Null for other services. */
export function joinedNameOf(labels: Labels): string | null {
  return labels[RUN_LABEL] === undefined ? null : networkOwnerOf(labels);
}

/**
 * The full name of the service whose network namespace a companion or one-off job shares. In the stack
 * `shop`, the label may say `web` for `shop_web`.
 */
export function networkOwnerOf(labels: Labels): string | null {
  const name = labels[WITH_LABEL];
  const stack = stackOf(labels);
  if (name === undefined || stack === "") return name ?? null;
  return scoped(stack, unscoped(stack, name));
}

/** Settings that a companion shares with its main task, so that it cannot have its own. */
const SHARED: readonly {
  readonly what: string;
  readonly isIn: (service: CheckedService) => boolean;
}[] = [
  { what: "networks", isIn: ({ networks }) => networks.length > 0 },
  { what: "published ports", isIn: ({ ports }) => ports.length > 0 },
  { what: "identity", isIn: ({ stateful }) => stateful },
  { what: "host name", isIn: ({ container }) => (container.Hostname ?? "") !== "" },
  { what: "extra hosts", isIn: ({ container }) => (container.Hosts ?? []).length > 0 },
  {
    what: "DNS settings",
    isIn: ({ container }) =>
      Object.values(container.DNSConfig ?? {}).some(list => (list?.length ?? 0) > 0),
  },
  {
    what: "placement",
    isIn: ({ placement: { constraintTexts, spread, maxReplicas } }) =>
      constraintTexts.length + spread.length + maxReplicas > 0,
  },
];

/** Refuses what a companion cannot have. */
function refuse(service: CheckedService): void {
  const { labels, name, schedule, isJob } = service;
  const main = networkOwnerOf(labels);
  if (main === null) return;
  // A "foreign" schedule is in the labels of the tool swarm-cronjob. The cluster may be set to ignore
  // those, so it is no reason to refuse the service.
  const hasOwnSchedule = schedule?.isForeign === false;
  if (hasOwnSchedule || (isJob && joinedNameOf(labels) === null)) {
    throw refusal(
      `service ${name} runs as a job, and label ${WITH_LABEL} needs a long-running service`,
    );
  }
  const shared = SHARED.find(({ isIn }) => isIn(service));
  if (shared === undefined) return;
  throw refusal(
    `service ${name} runs with service ${main} and shares its ${shared.what}: ` +
      `set them on service ${main} only`,
  );
}

export const COMPANION: ServiceOption<string | null> = {
  ...OPTION_DEFAULTS,
  claims: (_main, labels) => {
    const name = networkOwnerOf(labels);
    return name === null ? [] : [{ kind: "service", name }];
  },
  conflicts: main => (main === null ? [] : ["start order"]),
  labels: [
    {
      key: WITH_LABEL,
      allowed: "the name of a service",
      effect:
        "Runs one task of this service beside each task of that service, on the same node and in " +
        "the same network namespace (a sidecar).",
      accepts: isDnsName,
    },
  ],
  read: mainNameOf,
  refuse,
  // A change of the main service replaces the companion's tasks.
  ofTasks: labels => labelsWith(labels, key => key === WITH_LABEL),
};
