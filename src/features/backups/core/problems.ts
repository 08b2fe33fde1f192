import { listed } from "../../../base/text.ts";
import { MS_PER_S } from "../../../base/units.ts";
import type { BackupView } from "../../../model/answers/bucket-views.ts";
import type { Problem } from "../../../model/answers/problem.ts";
import {
  BACKUP_LABEL,
  OFF,
  PAUSE_LABEL,
  SKIP_LABEL,
} from "../../../model/service/options/backup.ts";
import { CLUSTER_BACKUP } from "../../../model/state/bucket-rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { bucketOf } from "../../../model/volumes/backups.ts";
import { isDirectory } from "../../../model/volumes/directories.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { nodeOf } from "../../../orchestrator/core/nodes.ts";
import { isLeftOut, sourceNames, unsavedData, volatilePlace } from "./coverage.ts";

/** The problems of backups, and the advice to restore lost volumes, for `swarmd status`. */

const NOTE = {
  kind: "backup",
  level: "note",
  command: "swarmd bucket status",
  link: "#/storage",
} as const;

const NEEDS_NONE =
  `If it needs none, give the service the label ${BACKUP_LABEL}=${OFF}, ` +
  `or name the mount's target in ${SKIP_LABEL}`;

/** Whether the volume's host may return with newer data than the backup: its node has not been removed. */
function mayReturn(view: StateView, name: string): boolean {
  return homesOf(view, name).some(({ nodeId }) => nodeOf(view, nodeId) !== undefined);
}

/**
 * Adds to a problem the advice to restore its lost volumes: those that `isOwn` accepts, that have a
 * backup, and whose host is lost. For several volumes, the command names `host` instead of a volume.
 */
export function withRestore(
  view: StateView,
  problem: Problem,
  backups: readonly BackupView[],
  isOwn: (volume: string) => boolean,
  host: string | null = null,
): Problem {
  const lost = backups
    .filter(({ name, isLost, last }) => isLost && last !== null && isOwn(name))
    .map(({ name }) => name);
  if (lost.length === 0) return problem;
  const target = lost.length > 1 && host ? host : lost[0];
  const command = `swarmd volume restore ${target}`;
  const hasChoice = lost.some(name => mayReturn(view, name));
  // This problem follows from a host that is down. That host has a problem of its own, which gives the
  // advice.
  if (hasChoice && problem.cause === "down") return problem;
  const advice = hasChoice
    ? `bring the host back if you can, because it has the newest data of ${listed(lost)}. ` +
      `If it is permanently lost, run: ${command}`
    : `if the host is permanently lost, restore ${listed(lost)}`;
  const detail = problem.detail === "" ? advice : `${problem.detail}; ${advice}`;
  return { ...problem, detail, command: hasChoice ? problem.command : command };
}

function failures(view: StateView, backups: readonly BackupView[]): readonly Problem[] {
  return backups
    .filter(({ problem }) => problem !== "")
    .map(({ name, service, problem, isLost }) => ({
      key: `backup/${name}`,
      kind: "backup",
      level: "warning",
      text: `The backup of ${name === CLUSTER_BACKUP ? "the cluster" : name} has a problem`,
      detail: isLeftOut(view, name) && !isLost ? `${problem}. ${NEEDS_NONE}` : problem,
      command: "swarmd bucket status",
      link: "#/storage",
      owner: name === CLUSTER_BACKUP || isDirectory(name) ? service : name,
      ...(isLost && { cause: "down" }),
    }));
}

/** Reports lost volumes after `swarmd restore`. Most other problems follow from this one. */
export function unrestoredProblems(
  view: StateView,
  backups: readonly BackupView[],
): readonly Problem[] {
  // Backups stay paused from the restore of a cluster until `swarmd bucket resume`.
  if (bucketOf(view)?.isPaused !== true) return [];
  // Right after a restore, the old nodes are `unknown` and not yet down. So any node that is not ready
  // counts as away.
  const isAway = (name: string): boolean => {
    const homes = homesOf(view, name).map(({ nodeId }) => nodeOf(view, nodeId));
    return homes.length > 0 && homes.every(node => node?.status.state !== "ready");
  };
  const lost = backups
    .filter(({ name, isLost, last }) => last !== null && (isLost || isAway(name)))
    .map(({ name }) => name);
  if (lost.length === 0) return [];
  const text = "The cluster was restored, but its volumes were not";
  const restore = "swarmd bucket restore";
  const hasChoice = lost.some(name => mayReturn(view, name));
  const detail = hasChoice
    ? `if the hosts of ${listed(lost)} still exist, let them connect, because they have newer data than ` +
      `the bucket. If they are permanently lost, join the new hosts, and run: ${restore}`
    : `join the other hosts first, and then restore ${listed(lost)}`;
  const command = hasChoice ? "swarmd node ls" : restore;
  return [
    {
      ...NOTE,
      key: "unrestored",
      level: "urgent",
      text,
      detail,
      command,
      owner: "",
      cause: "down",
    },
  ];
}

export function replacedProblems(view: StateView): readonly Problem[] {
  if (!bucketOf(view)?.replacedAtMs) return [];
  const text = "Another cluster has replaced this one";
  const detail =
    "it was recovered while these hosts were off, so services with kept volumes wait here. Let these hosts " +
    "reach the new manager, or switch them off. To continue with their older data instead, switch the " +
    "other cluster off, and run: swarmd bucket resume --force";
  return [{ ...NOTE, key: "replaced", level: "urgent", text, detail, owner: "" }];
}

/** Warns of pauses above half of their limit. The pause grows with the database, until backups fail. */
function longPauses(backups: readonly BackupView[]): readonly Problem[] {
  return backups.flatMap(
    ({ name, service, last, pauseLimitMs, schedule, problem }): readonly Problem[] => {
      const isWatched = problem === "" && schedule !== OFF && pauseLimitMs > 0;
      if (!isWatched || last === null || last.pauseMs <= pauseLimitMs / 2) return [];
      const text = `The last backup of ${name} paused it for ${(last.pauseMs / MS_PER_S).toFixed(1)} s`;
      const limitS = pauseLimitMs / MS_PER_S;
      const detail = `backups fail at ${limitS} s: raise ${PAUSE_LABEL}, or back up a dump`;
      return [
        {
          ...NOTE,
          key: `backup-pause/${name}`,
          text,
          detail,
          owner: isDirectory(name) ? service : name,
        },
      ];
    },
  );
}

/** Reports the data that gets no backups although a bucket is set, until a label accepts that. */
function unsavedProblems(view: StateView): readonly Problem[] {
  if (bucketOf(view) === undefined) return [];
  // A database in no volume has a problem of its own, which comes first.
  const unsaved = unsavedData(view).filter(
    ({ service, place }) => place !== volatilePlace(service),
  );
  return unsaved.map(({ service, place, reason }) => ({
    ...NOTE,
    key: `backup/${service}/${place}`,
    level: "warning",
    text: `${place} of ${service} has no backup`,
    detail: `${reason}. ${NEEDS_NONE}`,
    command: `swarmd service update --label-add ${BACKUP_LABEL}=${OFF} ${service}`,
    owner: service,
  }));
}

function missingBucket(view: StateView): readonly Problem[] {
  if (bucketOf(view) !== undefined || sourceNames(view).length === 0) return [];
  const command = "swarmd bucket set --help";
  const detail = `no bucket is set: see ${command}`;
  return [
    { ...NOTE, key: "no-bucket", text: "Kept data has no backup", detail, command, owner: "" },
  ];
}

export function backupProblems(
  view: StateView,
  backups: readonly BackupView[],
): readonly Problem[] {
  return [
    ...failures(view, backups),
    ...unsavedProblems(view),
    ...longPauses(backups),
    ...missingBucket(view),
  ];
}
