import { listed } from "../../../base/text.ts";
import { MS_PER_S } from "../../../base/units.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Service } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { gateEscape } from "../../../model/volumes/gate-script.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { hostOf, LEASE_MS, standbyGroups, standbysOf } from "../../../model/volumes/standbys.ts";
import { groupOf, mountedNames } from "../../../model/volumes/users.ts";
import { whyNotIntended } from "./arming.ts";
import { Places } from "./places.ts";

/** The lines that a deployment prints about the standby of a service that it creates or updates. */
export function standbyNotes(view: StateView, service: Service, nowMs: number): readonly string[] {
  const { name, hasStandby } = readService(service.spec);
  const names = [...mountedNames(service).keys()];
  const [row] = standbysOf(view, names);
  if (!hasStandby) {
    const bypass = whyGateBypassed(service);
    const isUsedByService = (group: readonly string[]): boolean =>
      groupOf(view, group, () => false).users.some(user => user.service.id === service.id);
    // A service that asks for no standby may still mount a volume of another service's standby.
    const shared = bypass && [...standbyGroups(view).values()].find(isUsedByService);
    if (shared)
      return [
        `${name}: while it runs, ${listed(shared)} cannot fail over by itself, because ${bypass}`,
      ];
    if (row === undefined) return [];
    const isWantedByOthers = row.names.some(volume => standbyGroups(view).has(volume));
    if (isWantedByOthers) return [];
    return [`${name}: its standby is removed, for which it restarts once`];
  }
  if (names.length === 0) return [`${name}: it has no named volume, so it gets no standby`];
  const [home] = names.flatMap(volume => homesOf(view, volume));
  // Volumes that exist already must be copied into their node's pool, which needs a restart.
  const restart = row === undefined && home !== undefined ? ". It restarts once for that" : "";
  const group = standbyGroups(view).get(names[0] ?? "") ?? names;
  const places = new Places(view, group);
  const others = places.ranked({ homeId: home?.nodeId ?? "", copy: null });
  const objections = others.map(({ id }) => places.objection(id)).filter(text => text !== null);
  // Without a home, two suitable nodes are needed, because one will become the home.
  if (others.length - objections.length < (home === undefined ? 2 : 1)) {
    const why = listed(objections) || "there is no other node";
    return [`${name}: it has no standby and does not fail over: ${why}${restart}`];
  }
  const stays = row?.copy && places.objection(row.copy.nodeId) === null;
  const where = stays ? hostOf(view, row.copy.nodeId) : "another node";
  const bypasses = groupOf(view, group, () => false).users.map(user =>
    whyGateBypassed(user.service),
  );
  const blocker = bypasses.find(why => why !== null) ?? whyNotIntended(view, row, nowMs);
  const outlook =
    blocker === null
      ? `once that is armed, it fails over and loses at most ${LEASE_MS / MS_PER_S} s. ` +
        "Without a quorum of managers it stops answering"
      : `it does not fail over by itself, because ${blocker}`;
  return [`${name}: standby on ${where}; ${outlook}${restart}`];
}

/** Why a gate (the firewall that makes a failover safe) cannot block the service's tasks. Null if it can. */
function whyGateBypassed({ spec }: Service): string | null {
  const { name, networks, container, hostOptions } = readService(spec);
  const why = gateEscape({
    networks: networks.map(({ Target }) => Target),
    isPrivileged: hostOptions.Privileged === true,
    capabilities: container.CapabilityAdd ?? [],
  });
  return why && `${name} ${why}`;
}
