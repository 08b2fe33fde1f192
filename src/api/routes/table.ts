import { ACCESS_ROUTES } from "./access.ts";
import { BACKUP_ROUTES } from "./backup.ts";
import { CONTAINER_ROUTES } from "./containers.ts";
import { CRON_ROUTES } from "./cron.ts";
import { DATA_PATH_ROUTES } from "./data-path.ts";
import { DISK_ROUTES } from "./disks.ts";
import { EVENT_ROUTES } from "./events.ts";
import { FROM_SWARM_ROUTES } from "./from-swarm.ts";
import { HAND_OVER_ROUTES } from "./hand-over.ts";
import { IMAGE_ROUTES } from "./images.ts";
import { KEPT_LOG_ROUTES } from "./kept-logs.ts";
import { LEASE_ROUTES } from "./leases.ts";
import { LOCAL_VOLUME_ROUTES } from "./local-volumes.ts";
import { LOG_ROUTES } from "./logs.ts";
import { NETWORK_ROUTES } from "./networks.ts";
import { NODE_ROUTES } from "./nodes.ts";
import { PLAN_ROUTES } from "./plan.ts";
import { POOL_ROUTES } from "./pool.ts";
import { PRIVILEGED_ROUTES } from "./privileged.ts";
import { REQUEST_ROUTES } from "./requests.ts";
import { SECRET_ROUTES } from "./secrets.ts";
import { SERVICE_ROUTES } from "./services.ts";
import { SWARM_ROUTES } from "./swarm.ts";
import { SYSTEM_ROUTES } from "./system.ts";
import { TASK_ROUTES } from "./tasks.ts";
import { VERSION_ROUTES } from "./versions.ts";
import { WATCH_ROUTES } from "./watch.ts";

/** The routes of swarm mode, of images and of access. The daemon adds those of the features. */
export const CORE_ROUTES = [
  ...SYSTEM_ROUTES,
  ...SWARM_ROUTES,
  ...NODE_ROUTES,
  ...HAND_OVER_ROUTES,
  ...SERVICE_ROUTES,
  ...PLAN_ROUTES,
  ...FROM_SWARM_ROUTES,
  ...CRON_ROUTES,
  ...PRIVILEGED_ROUTES,
  ...TASK_ROUTES,
  ...SECRET_ROUTES,
  ...NETWORK_ROUTES,
  ...DATA_PATH_ROUTES,
  ...LEASE_ROUTES,
  ...LOG_ROUTES,
  ...KEPT_LOG_ROUTES,
  ...EVENT_ROUTES,
  ...WATCH_ROUTES,
  ...REQUEST_ROUTES,
  ...POOL_ROUTES,
  ...DISK_ROUTES,
  ...VERSION_ROUTES,
  ...ACCESS_ROUTES,
  ...BACKUP_ROUTES,
  ...CONTAINER_ROUTES,
  ...LOCAL_VOLUME_ROUTES,
  ...IMAGE_ROUTES,
] as const;
