import { MS_PER_S } from "../../base/units.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Service } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { homesOf } from "../../model/volumes/homes.ts";
import { hostOf, LEASE_MS, standbyGroups, standbysOf } from "../../model/volumes/standbys.ts";
import { mountedNames } from "../../model/volumes/users.ts";
import { FEW_MANAGERS, hasFewManagers } from "./arming.ts";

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
  const where = row?.copy ? hostOf(view, row.copy.nodeId) : "another node";
  const hasData = row === undefined && names.some(one => homesOf(view, one).length > 0);
  const seconds = LEASE_MS / MS_PER_S;
  const promise = hasFewManagers(view)
    ? `it does not fail over by itself, because ${FEW_MANAGERS}`
    : `fails over by itself, loses at most ${seconds} s. Without a quorum of managers it falls silent`;
  return [
    `${name}: standby on ${where}; ${promise}${hasData ? ". It restarts once for that" : ""}`,
  ];
}
