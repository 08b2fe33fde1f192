import { deepEqual } from "../../../base/deep-equal.ts";
import type { NamedSpec, ServiceSpec } from "../../../model/api/service-spec.ts";
import type { ConflictKind } from "../../../model/service/conflicts.ts";
import { databaseDirectories } from "../../../model/service/database-servers.ts";
import { taskToJoin } from "../../../model/service/joined-task.ts";
import { conflictsOfOptions } from "../../../model/service/options/all-options.ts";
import { findPortConflict, portConflictMessage } from "../../../model/service/published-ports.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Service } from "../../../model/state/rows.ts";
import { checkNewStack } from "../../../model/state/subprojects.ts";
import type { StateView } from "../../../model/state/view.ts";
import { mayHaveLocalVolumes } from "../../../model/volumes/slot-volumes.ts";
import { rpcError } from "../errors.ts";
import type { Lock } from "../locks.ts";
import { visibleServices } from "../lookup.ts";
import { checkAffinity } from "./affinity.ts";
import { checkNewPorts } from "./cluster-ports.ts";
import { checkFixedAddresses } from "./fixed-addresses.ts";
import { checkServiceSeal } from "./forks.ts";
import { checkHostAccess } from "./host-access.ts";
import { checkHostNames } from "./host-names.ts";
import { checkImagePlatform } from "./image-platform.ts";
import { checkPayloads } from "./payloads.ts";
import { checkReferences } from "./references.ts";
import { checkSecondServers, checkStaysKept } from "./second-servers.ts";
import { checkSharedVolumes, checkSlotVolumes } from "./slot-volumes.ts";
import { checkStandby } from "./standbys.ts";
import { checkStartOrder } from "./start-order.ts";

/** A spec that is about to be written. */
interface Proposal {
  readonly id: string;
  readonly spec: NamedSpec;
  /** The spec before an update. */
  readonly present?: NamedSpec;
  readonly isRollback?: boolean;
}

/** Each throws if the spec conflicts with the cluster. They run in this order. */
const CHECKS: Readonly<Record<ConflictKind, (view: StateView, proposal: Proposal) => void>> = {
  privileged: (view, { spec, present }) => checkHostAccess(view, spec, present),
  platforms: (view, { spec, present }) => checkImagePlatform(view, spec, present),
  "host names": (view, { id, spec, present }) => checkHostNames(view, { id, spec }, present),
  ports: (view, { id, spec, present }) => {
    if (!deepEqual(spec.EndpointSpec, present?.EndpointSpec)) {
      const others = [...visibleServices(view)].filter(other => other.id !== id);
      checkPortsFree(spec, others);
    }
    checkNewPorts(view, spec, present);
  },
  addresses: (view, { id, spec }) => checkFixedAddresses(view, spec, id),
  volumes: (view, { id, spec, present, isRollback }) => {
    if (present && !isRollback) checkStaysKept(view, { id, spec }, present);
    checkSecondServers(view, { id, spec }, present);
    checkSlotVolumes(view, spec, id);
    checkSharedVolumes(view, { id, spec }, present);
  },
  standbys: (view, { id, spec, present }) => checkStandby(view, { id, spec }, present),
  affinity: (view, { id, spec, present }) => checkAffinity(view, { id, spec }, present),
  "start order": (view, { id, spec, isRollback }) => {
    // A rollback does not wait for other services.
    if (!isRollback) checkStartOrder(view, spec, id);
  },
};

/** The kinds of checks that apply to this spec. Each is also a lock, so that rival writes run in turn. */
function conflictKindsOf(spec: ServiceSpec): readonly ConflictKind[] {
  const service = readService(spec);
  const hasPorts = service.ports.length > 0 || service.usesIngress;
  const kinds = new Set(conflictsOfOptions(service));
  if (hasPorts) kinds.add("ports");
  if (mayHaveLocalVolumes(spec) || databaseDirectories(spec).length > 0) kinds.add("volumes");
  return [...kinds];
}

/** The locks that a write of this spec holds while it is checked and committed. */
export function locksOf(spec: ServiceSpec): readonly Lock[] {
  const { secrets, configs, networks } = readService(spec);
  return [
    ...conflictKindsOf(spec),
    ...secrets.map(({ SecretID }): Lock => `secret/${SecretID}`),
    ...configs.map(({ ConfigID }): Lock => `config/${ConfigID}`),
    ...networks.map(({ Target }): Lock => `network/${Target}`),
  ];
}

/** Refuses a spec that conflicts with other objects of the cluster. */
export function checkConflicts(view: StateView, proposal: Proposal): void {
  const { spec, present } = proposal;
  checkNewStack(view, spec.Labels);
  checkReferences(view, spec);
  checkServiceSeal(view, spec, present);
  checkTaskToJoin(view, spec);
  const kinds = new Set<string>(conflictKindsOf(spec));
  for (const [kind, check] of Object.entries(CHECKS)) {
    if (kinds.has(kind)) check(view, proposal);
  }
  checkPayloads(view, spec, present);
}

/** Refuses a one-off job that cannot join the network of its service, so that `run -d` fails too. */
function checkTaskToJoin(view: StateView, spec: ServiceSpec): void {
  const joined = taskToJoin(view, spec);
  if (typeof joined === "string") throw rpcError("failed_precondition", joined);
}

/** Refuses ports that one of the other services publishes. */
export function checkPortsFree(spec: NamedSpec, others: readonly Service[]): void {
  const conflict = findPortConflict(readService(spec).ports, others);
  if (conflict !== null) throw rpcError("invalid_argument", portConflictMessage(conflict));
}
