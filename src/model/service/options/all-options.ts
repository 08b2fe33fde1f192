import type { Labels } from "../../api/service-spec.ts";
import type { Claim } from "../claim.ts";
import type { ConflictKind } from "../conflicts.ts";
import type { DockerSettings } from "../docker-settings.ts";
import { AFFINITY } from "./affinity.ts";
import { ASSETS } from "./assets.ts";
import { BACKUP } from "./backup.ts";
import { CHECKS } from "./checks.ts";
import { CLUSTER_IMAGE_OPTION } from "./cluster-image.ts";
import { COMPANION } from "./companion.ts";
import { COMPOSE } from "./compose.ts";
import { CONTAINER_OPTIONS } from "./container-options.ts";
import { DATA } from "./data.ts";
import { EXPOSED_PORTS } from "./exposed-ports.ts";
import { FAILOVER } from "./failover.ts";
import { FIXED_ADDRESSES } from "./fixed-addresses.ts";
import { FORK, FORK_SITES } from "./fork.ts";
import { HOOKS } from "./hooks.ts";
import { HOST_CHECK } from "./host-check.ts";
import { HOST_GUARD } from "./host-guard.ts";
import { HOST_NAMES, HOST_PROTOCOL } from "./host-names.ts";
import { INTERNAL } from "./internal.ts";
import { LEFT_DATA } from "./left-data.ts";
import { ONE_OFF } from "./one-off.ts";
import type { Novelty, ServiceOption } from "./option.ts";
import { PRE_START } from "./pre-start.ts";
import { PUBLISH_ADDRESSES } from "./publish-address.ts";
import { RESTART_BACKOFF } from "./restart-backoff.ts";
import { SCALE } from "./scale.ts";
import { SCHEDULE } from "./schedule.ts";
import { STANDBY } from "./standby.ts";
import { START_ORDER } from "./start-order.ts";
import { START_IN_ORDER, STATEFUL } from "./stateful.ts";
import { STRATEGY } from "./strategy.ts";
import { TRAEFIK_LABELS } from "./traefik-labels.ts";
import { UPDATE_CANARY } from "./update-canary.ts";
import { UPDATE_DEADLINE } from "./update-deadline.ts";

/**
 * The options that swarmd adds to Docker's services, mostly as `swarmd.*` labels. Each key is the field in
 * which `readService` returns the option's value. A new option needs no other registration.
 */
const OPTIONS = {
  startsAfter: START_ORDER,
  strategy: STRATEGY,
  affinity: AFFINITY,
  scale: SCALE,
  publishAddresses: PUBLISH_ADDRESSES,
  isInternal: INTERNAL,
  forkOf: FORK,
  forkRoutes: FORK_SITES,
  hostRoutes: HOST_NAMES,
  hostProtocol: HOST_PROTOCOL,
  hostCheck: HOST_CHECK,
  assets: ASSETS,
  failoverAfterMs: FAILOVER,
  hostGuard: HOST_GUARD,
  traefikRoutes: TRAEFIK_LABELS,
  fixedAddresses: FIXED_ADDRESSES,
  stateful: STATEFUL,
  startsInOrder: START_IN_ORDER,
  data: DATA,
  leftData: LEFT_DATA,
  hasStandby: STANDBY,
  backup: BACKUP,
  schedule: SCHEDULE,
  restartBackoffMs: RESTART_BACKOFF,
  updateDeadlineMs: UPDATE_DEADLINE,
  updateCanaryMs: UPDATE_CANARY,
  checks: CHECKS,
  isCompose: COMPOSE,
  hooks: HOOKS,
  preStartOf: PRE_START,
  exposedPorts: EXPOSED_PORTS,
  oneOff: ONE_OFF,
  hostOptions: CONTAINER_OPTIONS,
  main: COMPANION,
  isClusterImage: CLUSTER_IMAGE_OPTION,
};

export type OptionValues = {
  readonly [K in keyof typeof OPTIONS]: ReturnType<(typeof OPTIONS)[K]["read"]>;
};

export const ALL_OPTIONS: readonly ServiceOption<unknown>[] = Object.values(OPTIONS);

const ENTRIES: readonly [string, ServiceOption<unknown>][] = Object.entries(OPTIONS);

export function readOptions(service: DockerSettings): OptionValues {
  const { labels } = service;
  const values: Record<string, unknown> = {};
  // Object.fromEntries takes twice as long, and a cluster may get a thousand services at once.
  for (const [name, { read }] of ENTRIES) values[name] = read(labels, service);
  return values as OptionValues;
}

/**
 * The *claims* of a service's options: the resources and privileges that they use outside its containers,
 * such as a host name or a device. They decide which users may deploy the service.
 */
export function claimsOfOptions(values: OptionValues, labels: Labels): readonly Claim[] {
  const known: Readonly<Record<string, unknown>> = { ...values };
  return ENTRIES.flatMap(([name, option]) => option.claims(known[name], labels));
}

/** The kinds of conflict that a service's options can have with other services, as over a host name. */
export function conflictsOfOptions(values: OptionValues): readonly ConflictKind[] {
  const known: Readonly<Record<string, unknown>> = values;
  return ENTRIES.flatMap(([name, option]) => option.conflicts(known[name]));
}

/** What a service with these values uses that the previous release does not know. */
export function noveltiesOf(values: OptionValues): readonly Novelty<unknown>[] {
  const known: Readonly<Record<string, unknown>> = values;
  return ENTRIES.flatMap(([name, { novelty }]) => (novelty?.isUsed(known[name]) ? [novelty] : []));
}
