import { listed } from "../../../base/text.ts";
import { databaseServices, secondServers } from "../../../control/core/conflicts/second-servers.ts";
import { visibleServices } from "../../../control/core/lookup.ts";
import type { Problem } from "../../../model/answers/problem.ts";
import {
  hasVolatileDatabase,
  unmountedDirectory,
} from "../../../model/service/database-servers.ts";
import { hasMounts } from "../../../model/service/local-volumes.ts";
import { DATA_LABEL } from "../../../model/service/options/data.ts";
import { readService } from "../../../model/service/read-service.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { SlotVolume } from "../../../model/state/volume-rows.ts";
import { duration } from "../../../model/text/durations.ts";
import { type Hold, type HoldKind, holdsOfKind, holdText } from "../../../model/volumes/holds.ts";
import { hostOfVolume, recordOn, tasksMounting } from "../../../model/volumes/homes.ts";
import { claimedVolumes, otherClaimant } from "../../../model/volumes/owners.ts";
import { standbysOf } from "../../../model/volumes/standbys.ts";
import { hostOfNewer, isOldEntry } from "../../../model/volumes/trust.ts";
import { isKept, namesOfSlot, usersOf } from "../../../model/volumes/users.ts";
import { isUp } from "../../../orchestrator/core/nodes.ts";

/**
 * The problems of volumes, for `swarmd status`. Most come from a *hold*: a volume is on hold while it may
 * have the wrong data, until the nodes' answers or a user settle that (docs/design/volumes.md).
 */

function homesOnHold(
  view: StateView,
  kind: HoldKind,
): readonly { readonly home: SlotVolume; readonly hold: Hold }[] {
  const names = new Set([...view.table("volumes").all()].map(({ name }) => name));
  return [...names].flatMap(name =>
    holdsOfKind(view, name, kind).flatMap(hold => {
      const home = recordOn(view, hold.nodeId ?? "", name);
      return home === undefined ? [] : { home, hold };
    }),
  );
}

/**
 * Services that may have outdated data after an older cluster state was restored. One problem per
 * service.
 */
export function oldCopyProblems(view: StateView): readonly Problem[] {
  const problems = new Map<string, Problem>();
  for (const { home, hold } of homesOnHold(view, "restored-state")) {
    // A hold without a remedy only waits for the answers of nodes.
    if (hold.remedy === null) continue;
    for (const { service } of usersOf(view, home.name)) {
      const { name: owner, isGlobal } = readService(service.spec);
      if (isGlobal || problems.has(service.id)) continue;
      const newer = hostOfNewer(view, home);
      const choice =
        newer === null ? "swarmd volume ls --all" : `swarmd volume use ${newer}/${home.name}`;
      const runs = tasksMounting(view, home.nodeId, [home.name]).some(task => {
        return task.serviceId === service.id && isUp(view, task);
      });
      problems.set(service.id, {
        key: `old-copy/${service.id}`,
        kind: "data",
        level: "urgent",
        text: runs
          ? `${owner} may run on an old copy of its data`
          : `${owner} waits, because it would start on an old copy of its data`,
        detail: holdText(hold),
        command: isOldEntry(view, home) ? "swarmd node ls" : choice,
        link: "#/storage",
        owner,
      });
    }
  }
  return [...problems.values()];
}

/**
 * One problem for each host whose disk went back in time, as when the server was reset to a snapshot. Its
 * advice names only the first affected volume, and the next one after that is settled. Volumes whose
 * standby has the newer data are left out, because the standby's problem offers a failover.
 */
export function olderDiskProblems(view: StateView): readonly Problem[] {
  const held = [...homesOnHold(view, "behind-backup"), ...homesOnHold(view, "older-disk")].filter(
    ({ home }) => !standbysOf(view, [home.name]).some(standby => standby.isHomeEmpty),
  );
  return [...Map.groupBy(held, ({ home }) => home.nodeId)].flatMap(
    ([nodeId, all]): Problem | [] => {
      if (all[0] === undefined) return [];
      const { home, hold } = all[0];
      const { name } = home;
      const host = hostOfVolume(view, home);
      const hasNewerBackup = hold.kind === "behind-backup";
      const choice = hasNewerBackup
        ? `The last backup of ${name} is newer than that disk, but lacks what was written since the host ` +
          `returned. It gets no further backups until you choose: ${hold.remedy}`
        : `swarmd has no newer backup of ${name}. Confirm the older data to end this warning`;
      return {
        key: `older-disk/${nodeId}`,
        kind: "data",
        level: hasNewerBackup ? "urgent" : "warning",
        text: `The disk of ${host} has gone back in time by up to ${duration(home.wentBack?.byMs ?? 0)}`,
        detail: `later writes are missing in ${listed(all.map(volume => volume.home.name))}. ${choice}`,
        command: hasNewerBackup
          ? `swarmd volume backup --list ${name}`
          : `swarmd volume use ${host}/${name}`,
        link: "#/storage",
        owner: "",
      };
    },
  );
}

/**
 * Reports two database servers on one directory, and two projects that own one volume. A new deployment is
 * refused for these, but existing services may have them.
 */
export function sharedDataProblems(view: StateView): readonly Problem[] {
  const databases = databaseServices(view);
  return [...visibleServices(view)].flatMap((service): Problem | [] => {
    const { id, spec } = service;
    if (!hasMounts(spec) || readService(spec).isJob) return [];
    const owner = spec.Name;
    const base = {
      key: `shared-data/${id}`,
      kind: "data",
      command: `swarmd service inspect --pretty ${owner}`,
      link: "#/storage",
      owner,
    } as const;
    const [second] = secondServers(view, service, databases);
    if (second !== undefined) {
      const text = `${owner} can run a second database server on ${second.place}, ${second.how}`;
      return { ...base, level: "urgent", text, detail: `That destroys data. ${second.remedy}` };
    }
    for (const name of readService(spec).isCompose ? claimedVolumes(spec) : []) {
      const other = otherClaimant(view, stackOf(spec.Labels), name);
      if (other === undefined) continue;
      const text = `${owner} shares volume ${name} with ${other.spec.Name}, of another project`;
      return {
        ...base,
        level: "warning",
        text,
        detail: "If that is intended, declare the volume as external in one of the two files",
      };
    }
    return [];
  });
}

/** Databases whose data directory is in no volume. Backups of their other volumes do not contain it. */
export function unmountedDataProblems(view: StateView): readonly Problem[] {
  return [...visibleServices(view)].flatMap(({ id, spec }): Problem | [] => {
    const directory = unmountedDirectory(spec);
    // A kept volume shows that the database is meant to last. Without one, it may be for tests.
    const isMissed =
      directory !== undefined && namesOfSlot({ id, spec }, 1).some(name => isKept(view, name));
    if (!isMissed && !hasVolatileDatabase(spec)) return [];
    const consent = `. If that is intended, give the service the label ${DATA_LABEL}=disposable`;
    return {
      key: `unmounted-data/${id}`,
      kind: "data",
      level: isMissed ? "urgent" : "warning",
      text: `${spec.Name} loses its database with each restart`,
      detail:
        `no volume is mounted at ${directory ?? "its data directory"}: ` +
        `dump the database, and then mount one there${isMissed ? "" : consent}`,
      command: `swarmd service inspect --pretty ${spec.Name}`,
      link: "#/storage",
      owner: spec.Name,
    };
  });
}
