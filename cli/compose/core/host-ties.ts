import { isOfTheSystem, isOnAllHosts, locatesData } from "../../../src/model/service/host-paths.ts";
import { isEngineSocket } from "../../../src/model/service/host-power.ts";
import { mainServiceOf } from "../../compose-file/core/companions.ts";
import { dictOf } from "../../compose-file/core/dict.ts";
import {
  type ComposeFile,
  type ComposeService,
  type ServiceVolume,
  serviceOf,
} from "../../compose-file/core/model.ts";
import { boundDirectory } from "../../compose-file/core/project/long-forms.ts";
import type { Differ, ServiceNote } from "./notes.ts";
import { isGlobal, servicesOf, withServices } from "./services.ts";

/** Finds the services that mean "this host". The remaining bind mounts are all of the hosts' paths. */

/** The paths that only one host has with this content. */
export function hostPathsOf(
  file: ComposeFile,
  { volumes = [] }: ComposeService,
): readonly string[] {
  return volumes
    .flatMap(({ type, source = "" }) => {
      if (type === "bind") return [source];
      return (type === "volume" ? boundDirectory(dictOf(file.volumes[source])) : null) ?? [];
    })
    .filter(path => !isOnAllHosts(path));
}

export interface HostTies {
  readonly file: ComposeFile;
  readonly tied: readonly ServiceNote[];
  readonly hostPaths: readonly string[];
}

function usesHostNetwork({ network_mode: mode }: ComposeService): boolean {
  return mode === "host";
}

function reasonOf(file: ComposeFile): (service: ComposeService) => string | null {
  const services = servicesOf(file);
  // A global service with the socket sees the containers of all hosts.
  const [watcher] =
    services.find(
      ([, service]) => !isGlobal(service) && hostPathsOf(file, service).some(isEngineSocket),
    ) ?? [];
  const [listener] =
    services.find(([, service]) => usesHostNetwork(service) && !isGlobal(service)) ?? [];
  return service => {
    const paths = hostPathsOf(file, service);
    if (paths.length > 0) return `mounts ${[...new Set(paths)].join(", ")} of its host`;
    if (usesHostNetwork(service)) return "uses the host's network";
    if (watcher !== undefined) return `runs beside ${watcher}, which mounts Docker's socket`;
    const callsHost = service.extra_hosts?.some(line => line.endsWith(":host-gateway")) === true;
    return callsHost && listener !== undefined ? `reaches ${listener} by host-gateway` : null;
  };
}

/** What a program misses that asks the Engine for the containers of docker compose. */
function noteSockets(file: ComposeFile, differ: Differ): void {
  for (const [name, service] of servicesOf(file)) {
    if (!hostPathsOf(file, service).some(isEngineSocket)) continue;
    differ(
      `service ${name}: Docker's socket shows only the containers of one host, so those of other ` +
        "projects may be missing. They have no com.docker.compose " +
        "labels, and docker run can join only networks with attachable: true",
    );
  }
}

export function hostTies(file: ComposeFile, differ: Differ): HostTies {
  noteSockets(file, differ);
  const reason = reasonOf(file);
  const tied = new Map<string, string>();
  const hostPaths = new Set<string>();
  for (const [name, service] of servicesOf(file)) {
    const main = mainServiceOf(service) ?? name;
    const why = reason(service);
    if (why === null || isGlobal(serviceOf(dictOf(file.services[main])))) continue;
    if (main === name) tied.set(name, why);
    else if (!tied.has(main)) tied.set(main, `runs with ${name}, which ${why}`);
    for (const path of hostPathsOf(file, service)) if (locatesData(path)) hostPaths.add(path);
  }
  // The cluster creates a path with data once. If it is missing later, a disk is not mounted.
  const created = (mount: ServiceVolume): ServiceVolume => {
    const { type, source = "", bind } = mount;
    if (type !== "bind") return mount;
    const isOfProject = hostPaths.has(source) && !isOfTheSystem(source);
    const mayCreate = bind?.create_host_path === true && !isOfProject && !source.endsWith(".sock");
    return {
      ...mount,
      bind: { ...bind, create_host_path: mayCreate || isOnAllHosts(source) },
    };
  };
  return {
    file: withServices(file, service => ({
      ...service,
      volumes: (service.volumes ?? []).map(created),
    })),
    tied: [...tied].map(([service, why]) => ({ service, why })),
    hostPaths: [...hostPaths],
  };
}
