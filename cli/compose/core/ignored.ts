import { isSecurityOption, isSharedNamespace } from "../../compose-file/core/container-options.ts";
import {
  byText,
  type Dict,
  dictOf,
  listOf,
  textOf,
  without,
} from "../../compose-file/core/dict.ts";
import { firstOfRange } from "../../compose-file/core/project/load.ts";
import { silentlyUnused } from "../../compose-file/core/properties.ts";
import { ignoredBuildKeys } from "./build.ts";
import type { Project } from "./project.ts";
import { shownPath } from "./project-paths.ts";

/** Names all that `docker compose` would do, and the cluster does not. */

/** The translation honours these keys, or `docker compose up` does nothing with them either. */
const SETTLED = [
  "attach",
  "develop",
  "platform",
  "ports.app_protocol",
  "ports.name",
  "post_start",
  "pre_stop",
  "profiles",
  "pull_policy",
  "volumes_from",
];
/** The loader knows these keys, but services have no such options. */
const UNSUPPORTED = ["cgroupns_mode", "domainname", "external_links", "mac_address", "userns_mode"];

function ignoredKeys(service: Dict): readonly string[] {
  const all = [
    ...silentlyUnused({ services: { service } }).filter(key => !SETTLED.includes(key)),
    ...UNSUPPORTED.filter(key => service[key]),
    ...["ipc", "pid"].filter(key => isSharedNamespace(service[key])),
    ...listOf(service["security_opt"])
      .filter(option => !isSecurityOption(option))
      .map(option => `security_opt ${textOf(option)}`),
    ...ignoredBuildKeys(dictOf(service["build"])).map(key => `build.${key}`),
  ];
  return [...new Set(all)].sort(byText);
}

function ofService(service: Dict): readonly string[] {
  const keys = ignoredKeys(service);
  const ranges = listOf(service["ports"]).flatMap(port => {
    const first = firstOfRange(port);
    return first === null
      ? []
      : [`publishes port ${first}, the first of ${textOf(dictOf(port)["published"])}`];
  });
  return [...(keys.length > 0 ? [`ignoring ${keys.join(", ")}`] : []), ...ranges];
}

/** The project's paths become volumes and images, which need no options of bind mounts. */
function withHostMounts(service: Dict, project: Project): Dict {
  const isLocal = (mount: unknown): boolean =>
    shownPath(project, textOf(dictOf(mount)["source"])) !== null;
  return { ...service, volumes: listOf(service["volumes"]).filter(mount => !isLocal(mount)) };
}

/** What each `up` of these services warns of, because they may not work as they do with docker compose. */
export function serviceWarnings({ resolved, selected }: Project): readonly string[] {
  const services = Object.entries(dictOf(resolved["services"])).map(
    ([name, service]) => [name, dictOf(service)] as const,
  );
  return services
    .filter(([name]) => selected.has(name))
    .flatMap(([name, service]) => {
      const { container_name: container } = service;
      const [first = name] =
        services.find(([, other]) => container && other["container_name"] === container) ?? [];
      return first === name
        ? []
        : `${first} and ${name} have the same container_name, so that name leads to both`;
    });
}

export function ignoredIn(project: Project): readonly string[] {
  const { resolved } = project;
  const others = [...new Set(silentlyUnused(without(resolved, ["services"])))];
  return [
    ...Object.entries(dictOf(resolved["services"])).flatMap(([name, service]) =>
      ofService(withHostMounts(dictOf(service), project)).map(line => `service ${name}: ${line}`),
    ),
    ...(others.length > 0 ? [`ignoring ${others.join(", ")}`] : []),
  ];
}
