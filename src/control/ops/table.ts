import type { OperationContext } from "../context.ts";
import type { OperationArgs, OperationName, OperationResult } from "../operations.ts";
import { addAccess, listAccess, noteUse, removeAccess } from "./access.ts";
import { listCronJobs, runCronJob, suspendCronJob } from "./cron.ts";
import { doctor, networkStatus } from "./data-path.ts";
import { getEdge, importCertificate, retryCertificate } from "./edge.ts";
import { readEdgeRequests } from "./edge-requests.ts";
import { startEdge, stopEdge } from "./edge-settings.ts";
import { understandLabels } from "./foreign-labels.ts";
import { listImages } from "./images.ts";
import { listLeases, releaseLease } from "./leases.ts";
import { getMesh, rotateMesh } from "./mesh.ts";
import { createNetwork, getNetwork, listNetworks, removeNetwork } from "./networks.ts";
import {
  connectNode,
  getNode,
  listManagers,
  listNodes,
  planNode,
  removeNode,
  updateNode,
} from "./nodes.ts";
import { nameObject } from "./object-names.ts";
import { allowPrivileged, getPrivileged } from "./privileged.ts";
import { listRequests } from "./request-log.ts";
import {
  createConfig,
  createSecret,
  getConfig,
  getSecret,
  listConfigs,
  listSecrets,
  removeConfig,
  removeSecret,
  updateConfig,
  updateSecret,
} from "./secrets.ts";
import { changePorts } from "./service-ports.ts";
import {
  createService,
  getService,
  listServices,
  planService,
  removeService,
  updateService,
} from "./services.ts";
import { getSwarm, systemInfo, systemStatus, updateSwarm } from "./swarm.ts";
import { getTask, listTasks, taskContainer } from "./tasks.ts";
import { readUsage } from "./usage.ts";
import { getTie, listVolumes, releaseSlot, removeVolume } from "./volumes.ts";

type Handler<K extends OperationName> = (
  ctx: OperationContext,
  args: OperationArgs<K>,
) => OperationResult<K> | Promise<OperationResult<K>>;

export const OPERATION_HANDLERS: { readonly [K in OperationName]: Handler<K> } = {
  "service.list": listServices,
  "service.get": getService,
  "service.create": createService,
  "service.update": updateService,
  "service.ports": changePorts,
  "service.remove": removeService,
  "service.plan": planService,
  "task.list": listTasks,
  "task.get": getTask,
  "task.container": taskContainer,
  "node.list": listNodes,
  "node.get": getNode,
  "node.connect": connectNode,
  "manager.list": listManagers,
  "node.plan": planNode,
  "node.update": updateNode,
  "node.remove": removeNode,
  "swarm.get": getSwarm,
  "swarm.update": updateSwarm,
  "secret.list": listSecrets,
  "secret.get": getSecret,
  "secret.create": createSecret,
  "secret.update": updateSecret,
  "secret.remove": removeSecret,
  "config.list": listConfigs,
  "config.get": getConfig,
  "config.create": createConfig,
  "config.update": updateConfig,
  "config.remove": removeConfig,
  "network.list": listNetworks,
  "network.get": getNetwork,
  "network.create": createNetwork,
  "network.remove": removeNetwork,
  "lease.list": listLeases,
  "lease.release": releaseLease,
  "mesh.get": getMesh,
  "mesh.rotate": rotateMesh,
  "cron.list": listCronJobs,
  "cron.run": runCronJob,
  "cron.suspend": suspendCronJob,
  "labels.understand": understandLabels,
  "edge.get": getEdge,
  "edge.on": startEdge,
  "edge.off": stopEdge,
  "edge.retry": retryCertificate,
  "edge.requests": readEdgeRequests,
  "edge.import": importCertificate,
  "image.list": listImages,
  "volume.list": listVolumes,
  "volume.remove": removeVolume,
  "slot.get": getTie,
  "slot.release": releaseSlot,
  "privileged.get": getPrivileged,
  "privileged.allow": allowPrivileged,
  "network.status": networkStatus,
  "network.doctor": doctor,
  "system.info": systemInfo,
  "system.status": systemStatus,
  "usage.get": readUsage,
  "object.name": nameObject,
  "access.log": listRequests,
  "access.self": ({ person }) => person,
  "access.add": addAccess,
  "access.list": listAccess,
  "access.remove": removeAccess,
  "access.used": noteUse,
};
