import { listed } from "../../base/text.ts";
import { MS_PER_S } from "../../base/units.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Service } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { homesOf } from "../../model/volumes/homes.ts";
import { hostOf, LEASE_MS, standbyGroups, standbysOf } from "../../model/volumes/standbys.ts";
import { mountedNames } from "../../model/volumes/users.ts";
import { FEW_MANAGERS, hasFewManagers } from "./arming.ts";
import { Places } from "./places.ts";

/** What the user must know about the standby of a service that was just written. */
export function standbyNotes(view: StateView, service: Service): readonly string[] {
  const { name, hasStandby } = readService(service.spec);
  const names = [...mountedNames(service).keys()];
  const [row] = standbysOf(view, names);
  if (!hasStandby) {
    if (row === undefined || row.names.some(one => standbyGroups(view).has(one))) return [];
    return [`${name}: its standby is removed, for which it restarts once`];
  }
  if (names.length === 0) return [`${name}: it has no named volume, so it gets no standby`];
  const [home] = names.flatMap(one => homesOf(view, one));
  const restart = row === undefined && home !== undefined ? ". It restarts once for that" : "";
  const places = new Places(view, standbyGroups(view).get(names[0] ?? "") ?? names);
  const others = places.ranked({ homeId: home?.nodeId ?? "", copy: null });
  const objections = others.map(({ id }) => places.objection(id)).filter(text => text !== "");
  // Without a home, one of the suitable nodes will become it.
  if (others.length - objections.length < (home === undefined ? 2 : 1)) {
    const why = listed(objections) || "there is no other node";
    return [`${name}: it has no standby and does not fail over: ${why}${restart}`];
  }
  const stays = row?.copy && places.objection(row.copy.nodeId) === "";
  const where = stays ? hostOf(view, row.copy.nodeId) : "another node";
  const seconds = LEASE_MS / MS_PER_S;
  const promise = hasFewManagers(view)
    ? `it does not fail over by itself, because ${FEW_MANAGERS}`
    : `fails over by itself, loses at most ${seconds} s. Without a quorum of managers it falls silent`;
  return [`${name}: standby on ${where}; ${promise}${restart}`];
}
