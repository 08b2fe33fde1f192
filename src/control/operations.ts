import type { LogMessage, LogRequest } from "../model/node/assignment.ts";
import type { Operation } from "./operation.ts";
import { BUCKET_OPERATIONS } from "./ops/bucket/bucket.ts";
import { RESTORE_OPERATIONS } from "./ops/bucket/volume-restore.ts";
import { ACCESS_OPERATIONS } from "./ops/cluster/access.ts";
import { AUDIT_LOG_OPERATIONS } from "./ops/cluster/audit-log.ts";
import { PRIVILEGED_OPERATIONS } from "./ops/cluster/privileged.ts";
import { SWARM_OPERATIONS } from "./ops/cluster/swarm.ts";
import { EDGE_OPERATIONS } from "./ops/edge/edge.ts";
import { EDGE_MAINTENANCE_OPERATIONS } from "./ops/edge/edge-maintenance.ts";
import { EDGE_REQUEST_OPERATIONS } from "./ops/edge/edge-requests.ts";
import { EDGE_SETTINGS_OPERATIONS } from "./ops/edge/edge-settings.ts";
import { HISTORY_OPERATIONS } from "./ops/monitoring/history.ts";
import { KEPT_LOG_OPERATIONS } from "./ops/monitoring/kept-logs.ts";
import { PROBLEM_OPERATIONS } from "./ops/monitoring/problems.ts";
import { RECEIVER_OPERATIONS } from "./ops/monitoring/receivers.ts";
import { USAGE_OPERATIONS } from "./ops/monitoring/usage.ts";
import { DATA_PATH_OPERATIONS } from "./ops/networks/data-path.ts";
import { LEASE_OPERATIONS } from "./ops/networks/leases.ts";
import { MESH_OPERATIONS } from "./ops/networks/mesh.ts";
import { NETWORK_OPERATIONS } from "./ops/networks/networks.ts";
import { DISK_OPERATIONS } from "./ops/nodes/disks.ts";
import { HAND_OVER_OPERATIONS } from "./ops/nodes/hand-over.ts";
import { NODE_OPERATIONS } from "./ops/nodes/nodes.ts";
import { OBJECT_NAME_OPERATIONS } from "./ops/object-names.ts";
import { SECRET_OPERATIONS } from "./ops/secrets/secrets.ts";
import { VERSION_OPERATIONS } from "./ops/secrets/versions.ts";
import { CRON_OPERATIONS } from "./ops/services/cron.ts";
import { FOREIGN_LABEL_OPERATIONS } from "./ops/services/foreign-labels.ts";
import { IMAGE_OPERATIONS } from "./ops/services/images.ts";
import { REBALANCE_OPERATIONS } from "./ops/services/rebalance.ts";
import { REPORT_OPERATIONS } from "./ops/services/reports.ts";
import { SCALING_OPERATIONS } from "./ops/services/scaling.ts";
import { SERVICE_PORT_OPERATIONS } from "./ops/services/service-ports.ts";
import { SERVICE_OPERATIONS } from "./ops/services/services.ts";
import { TASK_OPERATIONS } from "./ops/services/tasks.ts";
import { VOLUME_DATA_OPERATIONS } from "./ops/volumes/volume-data.ts";
import { MOVE_OPERATIONS } from "./ops/volumes/volume-moves.ts";
import { VOLUME_OPERATIONS } from "./ops/volumes/volumes.ts";
import type { Warn } from "./ports.ts";
import { STACK_OPERATIONS } from "./stacks/operations.ts";

const DECLARED = {
  ...ACCESS_OPERATIONS,
  ...CRON_OPERATIONS,
  ...DATA_PATH_OPERATIONS,
  ...DISK_OPERATIONS,
  ...EDGE_OPERATIONS,
  ...EDGE_MAINTENANCE_OPERATIONS,
  ...EDGE_REQUEST_OPERATIONS,
  ...EDGE_SETTINGS_OPERATIONS,
  ...FOREIGN_LABEL_OPERATIONS,
  ...IMAGE_OPERATIONS,
  ...HAND_OVER_OPERATIONS,
  ...KEPT_LOG_OPERATIONS,
  ...LEASE_OPERATIONS,
  ...MESH_OPERATIONS,
  ...NETWORK_OPERATIONS,
  ...NODE_OPERATIONS,
  ...OBJECT_NAME_OPERATIONS,
  ...PRIVILEGED_OPERATIONS,
  ...PROBLEM_OPERATIONS,
  ...HISTORY_OPERATIONS,
  ...RECEIVER_OPERATIONS,
  ...AUDIT_LOG_OPERATIONS,
  ...SECRET_OPERATIONS,
  ...SERVICE_OPERATIONS,
  ...SERVICE_PORT_OPERATIONS,
  ...STACK_OPERATIONS,
  ...SWARM_OPERATIONS,
  ...TASK_OPERATIONS,
  ...USAGE_OPERATIONS,
  ...VERSION_OPERATIONS,
  ...SCALING_OPERATIONS,
  ...REBALANCE_OPERATIONS,
  ...REPORT_OPERATIONS,
  ...VOLUME_OPERATIONS,
  ...VOLUME_DATA_OPERATIONS,
  ...MOVE_OPERATIONS,
  ...BUCKET_OPERATIONS,
  ...RESTORE_OPERATIONS,
};

type Declared = typeof DECLARED;
export type OperationName = keyof Declared;
export type OperationArgs<K extends OperationName> = Parameters<Declared[K]["run"]>[1];
export type OperationResult<K extends OperationName> = Awaited<ReturnType<Declared[K]["run"]>>;

/** Every operation by its name, which managers of all releases share. */
export const OPERATIONS = DECLARED as {
  readonly [K in OperationName]: Operation<OperationArgs<K>, OperationResult<K>>;
};

/** Checks a name that came from another node. */
export function isOperation(name: string): name is OperationName {
  return Object.hasOwn(OPERATIONS, name);
}

/**
 * The operations of the cluster, from any manager. Errors are SwarmErrors. Errors whose text comes
 * from Docker's control API carry `details.rpc`, the gRPC code name that Docker prints before them.
 */
export interface ControlClient {
  call<K extends OperationName>(
    op: K,
    args: OperationArgs<K>,
    signal: AbortSignal,
    warn?: Warn,
  ): Promise<OperationResult<K>>;
  logs(request: LogRequest, signal: AbortSignal): AsyncIterable<LogMessage>;
}
