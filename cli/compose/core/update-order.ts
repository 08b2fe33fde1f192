import { hasCallers } from "../../../src/model/service/callers.ts";
import { isDatabaseDirectory } from "../../../src/model/service/database-servers.ts";
import { HOST_LABEL } from "../../../src/model/service/options/host-names.ts";
import { CRON_LABEL } from "../../../src/model/service/options/schedule.ts";
import { isStateful } from "../../../src/model/service/options/stateful.ts";
import { mainServiceOf } from "../../compose-file/core/companions.ts";
import type { ComposeFile, ComposeService, ServiceVolume } from "../../compose-file/core/model.ts";
import { hostPathsOf } from "./host-ties.ts";
import type { StopNote } from "./notes.ts";
import { hasReplicas, isDependency, isJob, servicesOf, withServices } from "./services.ts";
import { isSharingWebServer } from "./web-servers.ts";

/**
 * A service that takes requests starts its new task before the old one stops, if the file shows that two
 * of them can run at once. A second database on the same files would destroy them.
 */

export interface OrderDeps {
  /** The image of a service, if the project builds it. */
  builtImage(service: string): string | null;
}

/**
 * A scheduler must not run twice, so dependants and replicas count only beside a health check. Labels of
 * Traefik do not count: the order is stored in the spec, which must stay the same for an unchanged file.
 */
export function takesRequests(name: string, service: ComposeService, file: ComposeFile): boolean {
  const { ports = [], expose = [], healthcheck, deploy } = service;
  const host = deploy?.labels?.[HOST_LABEL];
  const entrances = {
    ports: [...ports, ...expose],
    hostRoutes: host === undefined ? [] : [host],
    traefikRoutes: [],
  };
  if (healthcheck === undefined || healthcheck.disable === true) return hasCallers(entrances);
  const hasDependants = isDependency(file, name);
  const healthCheck = healthcheck.test?.slice(1).join(" ") ?? "";
  return hasCallers(entrances, { healthCheck, hasDependants }) || hasReplicas(service);
}

export function isLongRunning(service: ComposeService): boolean {
  const labels = { ...service.labels, ...service.deploy?.labels };
  return !isJob(service) && labels[CRON_LABEL] === undefined;
}

/** Whether several processes of the same program write to the volume anyway. */
function isShared(
  mount: ServiceVolume,
  name: string,
  service: ComposeService,
  file: ComposeFile,
  deps: OrderDeps,
): boolean {
  if (hasReplicas(service)) return !mount.source?.includes("{{");
  const image = deps.builtImage(name);
  const mountsIt = ({ volumes = [] }: ComposeService): boolean =>
    volumes.some(({ source, read_only }) => source === mount.source && !read_only);
  return (
    image !== null &&
    servicesOf(file).some(
      ([other, otherService]) =>
        other !== name &&
        isLongRunning(otherService) &&
        deps.builtImage(other) === image &&
        mountsIt(otherService),
    )
  );
}

/** Why only one task can run at a time. Null if two can. */
function whyOnlyOneTask(
  name: string,
  service: ComposeService,
  file: ComposeFile,
  deps: OrderDeps,
): string | null {
  const { ports = [], devices = [], gpus = [], networks = {}, volumes = [], deploy = {} } = service;
  if (service.network_mode === "host") return "uses the host's network";
  if (mainServiceOf(service) !== null) return "shares the network of another service";
  if (ports.some(({ mode }) => mode === "host")) return "publishes a port on its host";
  if (
    Object.values(networks).some(
      attachment => attachment?.ipv4_address || attachment?.ipv6_address || attachment?.mac_address,
    )
  ) {
    return "has a fixed address";
  }
  const reserved = deploy.resources?.reservations?.devices ?? [];
  if (devices.length + gpus.length + reserved.length > 0) return "uses a device";
  if (isStateful(deploy.labels ?? {})) return "is stateful";
  if (deploy.placement?.max_replicas_per_node) return "limits its tasks on each host";
  const [path] = hostPathsOf(file, service);
  if (path !== undefined) return `mounts ${path}`;
  if (isSharingWebServer(service)) return null;
  const own = volumes.find(
    mount =>
      mount.type === "volume" && !mount.read_only && !isShared(mount, name, service, file, deps),
  );
  return own === undefined ? null : `writes to a volume at ${own.target}`;
}

/** Whether the project's own program stops first only for volumes, which may well hold just uploads. */
function stopsForVolumes(
  name: string,
  service: ComposeService,
  file: ComposeFile,
  deps: OrderDeps,
): boolean {
  const volumes = (service.volumes ?? []).filter(
    ({ type, target = "" }) => type !== "volume" || isDatabaseDirectory(target),
  );
  return (
    deps.builtImage(name) !== null &&
    whyOnlyOneTask(name, { ...service, volumes }, file, deps) === null
  );
}

export function withUpdateOrders(
  file: ComposeFile,
  deps: OrderDeps,
): { readonly file: ComposeFile; readonly stopping: readonly StopNote[] } {
  const stopping: StopNote[] = [];
  const changed = withServices(file, (service, name) => {
    if (!isLongRunning(service)) return service;
    const { update_config: update, rollback_config: rollback } = service.deploy ?? {};
    let { order } = update ?? {};
    if (order === undefined) {
      // A new task brings new tasks of its companions.
      const companions = servicesOf(file).filter(([, other]) => mainServiceOf(other) === name);
      const [writer] =
        companions.find(([, companion]) =>
          companion.volumes?.some(({ read_only }) => !read_only),
        ) ?? [];
      const why =
        whyOnlyOneTask(name, service, file, deps) ??
        (writer === undefined ? null : `runs with ${writer}, which has data`);
      const isServer = takesRequests(name, service, file);
      if (why !== null && isServer) {
        const isLikely = writer === undefined && stopsForVolumes(name, service, file, deps);
        stopping.push({ service: name, why, ...(isLikely && { mayStartFirst: true }) });
      }
      order = why === null && isServer ? "start-first" : "stop-first";
    }
    const configs = {
      update_config: { ...update, order },
      rollback_config: { order, ...rollback },
    };
    return { ...service, deploy: { ...service.deploy, ...configs } };
  });
  return { file: changed, stopping };
}
