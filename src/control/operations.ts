import type { LogRequest } from "../model/node/assignment.ts";
import type { LogBatch } from "../model/node/logs.ts";
import type { ArgsOf, NameIn, OperationTable, ResultOf } from "./operation.ts";
import { ACCESS_OPERATIONS } from "./ops/cluster/access.ts";
import { AUDIT_LOG_OPERATIONS } from "./ops/cluster/audit-log.ts";
import { PRIVILEGED_OPERATIONS } from "./ops/cluster/privileged.ts";
import { SWARM_OPERATIONS } from "./ops/cluster/swarm.ts";
import { ADMISSION_OPERATIONS } from "./ops/networks/admission.ts";
import { DATA_PATH_OPERATIONS } from "./ops/networks/data-path.ts";
import { LEASE_OPERATIONS } from "./ops/networks/leases.ts";
import { MESH_OPERATIONS } from "./ops/networks/mesh.ts";
import { NETWORK_OPERATIONS } from "./ops/networks/networks.ts";
import { DISK_OPERATIONS } from "./ops/nodes/disks.ts";
import { HAND_OVER_OPERATIONS } from "./ops/nodes/hand-over.ts";
import { NODE_OPERATIONS } from "./ops/nodes/nodes.ts";
import { NODE_VERSION_OPERATIONS } from "./ops/nodes/versions.ts";
import { VOLUME_HOST_OPERATIONS } from "./ops/nodes/volume-hosts.ts";
import { OBJECT_NAME_OPERATIONS } from "./ops/object-names.ts";
import { SECRET_OPERATIONS } from "./ops/secrets/secrets.ts";
import { VERSION_OPERATIONS } from "./ops/secrets/versions.ts";
import { CRON_OPERATIONS } from "./ops/services/cron.ts";
import { FOREIGN_LABEL_OPERATIONS } from "./ops/services/foreign-labels.ts";
import { IMAGE_OPERATIONS } from "./ops/services/images.ts";
import { KEPT_LOG_OPERATIONS } from "./ops/services/kept-logs.ts";
import { REBALANCE_OPERATIONS } from "./ops/services/rebalance.ts";
import { REPORT_OPERATIONS } from "./ops/services/reports.ts";
import { SCALING_OPERATIONS } from "./ops/services/scaling.ts";
import { SERVICE_PORT_OPERATIONS } from "./ops/services/service-ports.ts";
import { SERVICE_OPERATIONS } from "./ops/services/services.ts";
import { TASK_OPERATIONS } from "./ops/services/tasks.ts";
import type { Warn } from "./ports.ts";

/** The operations of swarm mode, of images and of access. The daemon adds those of the features. */
export const CORE_OPERATIONS = {
  ...ACCESS_OPERATIONS,
  ...CRON_OPERATIONS,
  ...DATA_PATH_OPERATIONS,
  ...DISK_OPERATIONS,
  ...NODE_VERSION_OPERATIONS,
  ...FOREIGN_LABEL_OPERATIONS,
  ...IMAGE_OPERATIONS,
  ...HAND_OVER_OPERATIONS,
  ...KEPT_LOG_OPERATIONS,
  ...LEASE_OPERATIONS,
  ...MESH_OPERATIONS,
  ...ADMISSION_OPERATIONS,
  ...NETWORK_OPERATIONS,
  ...NODE_OPERATIONS,
  ...OBJECT_NAME_OPERATIONS,
  ...PRIVILEGED_OPERATIONS,
  ...AUDIT_LOG_OPERATIONS,
  ...SECRET_OPERATIONS,
  ...SERVICE_OPERATIONS,
  ...SERVICE_PORT_OPERATIONS,
  ...SWARM_OPERATIONS,
  ...TASK_OPERATIONS,
  ...VERSION_OPERATIONS,
  ...VOLUME_HOST_OPERATIONS,
  ...SCALING_OPERATIONS,
  ...REBALANCE_OPERATIONS,
  ...REPORT_OPERATIONS,
};

export type CoreOperations = typeof CORE_OPERATIONS;

/**
 * The operations of the cluster, from any manager. Errors are SwarmErrors. Errors whose text comes
 * from Docker's control API carry `details.rpc`, the gRPC code name that Docker prints before them.
 */
export interface ControlClient<Ops extends OperationTable = CoreOperations> {
  call<K extends NameIn<Ops>>(
    op: K,
    args: ArgsOf<Ops[K]>,
    signal: AbortSignal,
    warn?: Warn,
  ): Promise<ResultOf<Ops[K]>>;
  logs(request: LogRequest, signal: AbortSignal): AsyncIterable<LogBatch>;
}
