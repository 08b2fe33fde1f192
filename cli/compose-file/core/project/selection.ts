import { type Dict, dictOf, listOf, textOf } from "../dict.ts";
import { composeError, quoted } from "../errors.ts";
import { isActive } from "../profiles.ts";

/** The services that a service names in `links` and `volumes_from`. It starts after them. */
export function impliedDependencies(service: Dict): readonly string[] {
  return [...listOf(service["links"]), ...listOf(service["volumes_from"])]
    .map(textOf)
    .filter(text => !text.startsWith("container:"))
    .map(text => text.split(":", 1)[0] ?? "");
}

function needs(service: Dict, services: Dict): readonly string[] {
  const containers = [service["network_mode"], ...listOf(service["volumes_from"])].flatMap(
    entry => /^container:([^:]*)/.exec(textOf(entry))?.[1] ?? [],
  );
  const owners = Object.keys(services).filter(name =>
    containers.includes(textOf(dictOf(services[name])["container_name"])),
  );
  const shared = ["network_mode", "ipc", "pid"].flatMap(
    key => /^service:(.*)$/.exec(textOf(service[key]))?.[1] ?? [],
  );
  return [
    ...Object.keys(dictOf(service["depends_on"])),
    ...impliedDependencies(service),
    ...shared,
    ...owners,
  ];
}

export interface Selection {
  /** The services whose profiles are active. Those of named services are. */
  readonly enabled: ReadonlySet<string>;
  /** The named services and their dependencies. Without names, all enabled ones. */
  readonly selected: ReadonlySet<string>;
}

export function selectedServices(
  services: Dict,
  profiles: readonly string[],
  named: readonly string[],
): Selection {
  const names = Object.keys(services);
  const unknown = named.find(name => !names.includes(name));
  if (unknown !== undefined) {
    throw composeError(`no such service: ${quoted(unknown)}. The project has: ${names.join(", ")}`);
  }
  const profilesOf = (name: string): readonly string[] =>
    listOf(dictOf(services[name])["profiles"]).map(textOf);
  const active = [...profiles, ...named.flatMap(profilesOf)];
  const enabled = new Set(names.filter(name => isActive(profilesOf(name), active)));
  if (named.length === 0) return { enabled, selected: enabled };
  const selected = new Set(named);
  for (const name of selected) {
    for (const other of needs(dictOf(services[name]), services))
      if (enabled.has(other)) selected.add(other);
  }
  return { enabled, selected };
}
