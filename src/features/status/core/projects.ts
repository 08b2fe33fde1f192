import { compareText } from "../../../base/text.ts";
import { visibleServices } from "../../../control/core/lookup.ts";
import type { ProjectSummary } from "../../../model/answers/project-summary.ts";
import type { VolumeDetails } from "../../../model/answers/slot-views.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { writtenPaths } from "../../../model/service/host-paths.ts";
import { OFF } from "../../../model/service/options/backup.ts";
import { readService } from "../../../model/service/read-service.ts";
import { currentOf, isDown, releasesOf, removedByDown } from "../../../model/state/releases.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { backupOf } from "../../../model/volumes/backups.ts";
import { directoryName } from "../../../model/volumes/directories.ts";
import { allVolumes } from "../../../model/volumes/listing.ts";
import { isBound } from "../../backups/core/coverage.ts";
import { isBackedUp } from "../../backups/core/policy.ts";
import { type DataPlace, protectionOf } from "./protection.ts";

/** The stacks that have services, and the projects that are down, by name. */
export function projectSummaries(view: StateView): readonly ProjectSummary[] {
  const specs = [...visibleServices(view)]
    .map(({ spec }) => spec)
    .filter(spec => stackOf(spec.Labels) !== "" && readService(spec).oneOff === null);
  const deployed = Map.groupBy(specs, spec => stackOf(spec.Labels));
  const down = view.table("releases").unordered().filter(isDown);
  const volumes = latestVolumes(view);
  return [...new Set([...deployed.keys(), ...down.map(({ stack }) => stack)])]
    .sort(compareText)
    .map(name => {
      const releases = releasesOf(view, name);
      const last = releases.at(-1);
      const own = deployed.get(name) ?? removedByDown(view, name);
      const places = [
        ...volumePlaces(view, own, volumes),
        ...own.flatMap(spec => directoryPlaces(view, name, spec)),
      ];
      return {
        name,
        isCompose: own.some(spec => readService(spec).isCompose),
        isDown: !deployed.has(name),
        release: last
          ? { number: last.number, state: last.state, by: last.by, atMs: last.createdAtMs }
          : null,
        current: currentOf(releases)?.number ?? 0,
        data: [...new Set(places.map(place => place.name))],
        protection: protectionOf(places),
      };
    });
}

/** By the name of a service: the volumes that it uses, or gets again when it returns. */
function latestVolumes(view: StateView): ReadonlyMap<string, readonly VolumeDetails[]> {
  const byService = new Map<string, VolumeDetails[]>();
  for (const volume of allVolumes(view, new Map())) {
    const { name, state, isLatest, service, users } = volume;
    const awaitsService = isLatest && view.serviceByName(service) === undefined;
    // The data of a volume that only mounts a path of the host counts as a directory.
    if ((state !== "in use" && !awaitsService) || isBound(view, name)) continue;
    for (const user of new Set([service, ...users])) byService.getOrInsert(user, []).push(volume);
  }
  return byService;
}

function lastBackupMs(view: StateView, name: string): number | null {
  return backupOf(view, name)?.last?.atMs ?? null;
}

function volumePlaces(
  view: StateView,
  specs: readonly NamedSpec[],
  volumes: ReadonlyMap<string, readonly VolumeDetails[]>,
): readonly DataPlace[] {
  return specs.flatMap(spec =>
    (volumes.get(spec.Name) ?? []).map(volume => {
      const { name, users } = volume;
      // The labels of a removed service are only in its release.
      const isExempt =
        users.length > 0 ? !isBackedUp(view, name) : readService(spec).backup.schedule === OFF;
      return { ...volume, isExempt, backedUpAtMs: isExempt ? null : lastBackupMs(view, name) };
    }),
  );
}

function directoryPlaces(view: StateView, stack: string, spec: NamedSpec): readonly DataPlace[] {
  const { backup, isGlobal } = readService(spec);
  if (isGlobal) return [];
  return writtenPaths(spec).map(({ path, target }) => {
    const isExempt = backup.schedule === OFF || backup.skipped.includes(target);
    const saved = isExempt ? undefined : savedDirectory(view, stack, path);
    const backedUpAtMs = saved === undefined ? null : lastBackupMs(view, saved);
    return { name: saved ?? directoryName(stack, path), data: "kept", isExempt, backedUpAtMs };
  });
}

/** The directory whose backups have the path: its own, or one above it. */
function savedDirectory(view: StateView, stack: string, path: string): string | undefined {
  const parts = path.split("/");
  return parts
    .map((_, i) => directoryName(stack, parts.slice(0, i + 1).join("/")))
    .filter(name => lastBackupMs(view, name) !== null)
    .sort((a, b) => (lastBackupMs(view, b) ?? 0) - (lastBackupMs(view, a) ?? 0))[0];
}
