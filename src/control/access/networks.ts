import { isAtLeast, isSharedNetwork, roleOn } from "../../model/access/projects.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { readService } from "../../model/service/read-service.ts";
import { predefinedName } from "../../model/state/predefined-networks.ts";
import type { Network } from "../../model/state/rows.ts";
import { normalizeServiceSpec } from "../../model/validation/service.ts";
import { findNetwork } from "../core/lookup.ts";
import { otherProjects, takesHostName } from "./host-names.ts";
import type { Asked } from "./powers.ts";
import { needsRole, outside, unknown } from "./refusals.ts";

/** Whether users of all projects may attach their services to the network. */
export function isShared({ spec }: Network): boolean {
  return isSharedNetwork({ name: spec.Name, attachable: spec.Attachable === true });
}

/** Refuses to add another project's network. A network that the person cannot see counts as unknown. */
export function checkNetworkAccess(asked: Asked, sent: unknown, present: ServiceSpec = {}): void {
  const { view, person } = asked;
  const aliasesByNetwork = new Map(
    readService(present).networks.map(network => [network.Target, network.Aliases]),
  );
  const service = readService(normalizeServiceSpec(sent));
  for (const { Target, Aliases } of service.networks) {
    if (predefinedName(Target) !== null) continue;
    const network = findNetwork(view, Target);
    const role = roleOn(person, network.spec.Name);
    if (isAtLeast(role, "deploy")) continue;
    // Undefined if the service is not on this network yet.
    const presentAliases = aliasesByNetwork.get(network.id);
    if (presentAliases === undefined && !isShared(network)) {
      throw role === null ? unknown("network", Target) : needsRole(person, "deploy", Target);
    }
    const added = Aliases.filter(alias => presentAliases?.includes(alias) !== true);
    for (const alias of added) checkAlias(asked, network, alias);
    // The host name of a task is a name in the network too.
    const { Hostname = "" } = service.container;
    const isUnchanged =
      presentAliases !== undefined && Hostname === readService(present).container.Hostname;
    if (!isUnchanged && takesHostName(asked, Hostname.toLowerCase())) {
      throw outside(person, `hostname ${Hostname} on network ${network.spec.Name}`);
    }
  }
}

/** Refuses an alias that would take connections from another project's service or site. */
function checkAlias(asked: Asked, { id, spec }: Network, alias: string): void {
  const { view, person } = asked;
  const suffix = `.${spec.Name}`.toLowerCase();
  const withoutTasks = alias.toLowerCase().replace(/^tasks\./, "");
  const name = withoutTasks.endsWith(suffix) ? withoutTasks.slice(0, -suffix.length) : withoutTasks;
  const other = view.serviceByName(name);
  const isOnNetwork = readService(other?.spec).networks.some(({ Target }) => Target === id);
  // Names with another project's prefix are reserved, because that service may be created later.
  const isReserved = otherProjects(person).some(project =>
    name.startsWith(`${project.toLowerCase()}_`),
  );
  const isOfOthers = (isOnNetwork || isReserved) && !isAtLeast(roleOn(person, name), "deploy");
  if (isOfOthers || takesHostName(asked, name)) {
    throw outside(person, `alias ${alias} on network ${spec.Name}`);
  }
}
