import { SwarmError } from "../../base/errors.ts";
import { backupAt, projectBackups } from "../../bucket/core/project-backups.ts";
import type { ListedBackup } from "../../model/answers/bucket-views.ts";
import type {
  AsideVolume,
  BackedUpVolume,
  DataBefore,
  Release,
} from "../../model/state/release-rows.ts";
import { currentOf, releasesOf } from "../../model/state/releases.ts";
import type { StateView } from "../../model/state/view.ts";
import { backupOf } from "../../model/volumes/backups.ts";
import { tornRestoreOf } from "../../model/volumes/project-restores.ts";
import type { OperationContext } from "../context.ts";
import { refusePlainly } from "../core/errors.ts";
import { KEPT_RELEASES } from "../core/releases/history.ts";
import { isWhole } from "../ops/bucket/backup-choice.ts";
import { theBucket } from "../ops/bucket/bucket.ts";
import { historiesOf, theVolumes } from "./backups.ts";

/** Which data, and which release, the restore of a project brings back. */

export type Source = (ListedBackup & { readonly name: string }) | AsideVolume;

export interface Choice extends Pick<DataBefore, "atMs" | "isOneMoment"> {
  readonly sources: readonly Source[];
  /** Absent: the services stay. */
  readonly target?: Release;
  readonly notes: readonly string[];
}

/** For `compose restore`. `atMs`: the last backup until then; null: the newest. */
export async function chooseByTime(
  ctx: OperationContext,
  stack: string,
  atMs: number | null,
): Promise<Choice> {
  const backups = projectBackups(await historiesOf(ctx, theVolumes(ctx.view, stack)));
  const backup = backupAt(backups, atMs);
  const see = "see swarmd compose backup --list";
  if (backup === undefined) {
    const when = atMs === null ? "yet" : "from that time or earlier";
    throw new SwarmError("not_found", `project ${stack} has no backup ${when}: ${see}`);
  }
  for (const one of backup.volumes) {
    if (!(await isWhole(ctx, one)))
      refusePlainly(`that backup of ${one.name} lacks files. Choose another one: ${see}`);
  }
  const later = backups.filter(one => one.atMs > backup.atMs && one.atMs <= (atMs ?? one.atMs));
  const notes = [
    ...(later[0]
      ? [`A later backup is not taken, because it lacks ${later[0].lacks.join(", ")}.`]
      : []),
    ...releaseNotes(releasesOf(ctx.view, stack), backup.release),
  ];
  return { atMs: backup.atMs, isOneMoment: backup.isOneMoment, sources: backup.volumes, notes };
}

/** The number of the release that first had these services. Rollbacks and restores repeat one. */
function originalOf(releases: readonly Release[], number: number): number {
  const { origin, returnsTo } = releases.find(one => one.number === number) ?? {};
  return origin !== "compose up" && returnsTo ? originalOf(releases, returnsTo) : number;
}

function releaseNotes(releases: readonly Release[], ofBackup: number): readonly string[] {
  const current = currentOf(releases)?.number;
  if (current === undefined) return [];
  const stays = `The services stay at release ${current}`;
  if (ofBackup === 0) return [`${stays}. This backup does not say which release it is from.`];
  if (originalOf(releases, ofBackup) === originalOf(releases, current)) return [];
  // The restore is a release too, and may push out the oldest one.
  const staying = releases.slice(1 - KEPT_RELEASES);
  const hasBoth =
    staying.some(({ number }) => number === ofBackup) &&
    staying.some(({ dataBefore }) => dataBefore?.release === ofBackup);
  const both = hasBoth
    ? ` To return to its services too: swarmd compose rollback --data ${ofBackup}`
    : "";
  return [`${stays}, but this backup is from release ${ofBackup}. No job runs again.${both}`];
}

/** For `compose rollback --data`. `to` is a release; 0: the one before the last. */
export async function chooseByRelease(
  ctx: OperationContext,
  stack: string,
  to: number,
): Promise<Choice> {
  theBucket(ctx.view);
  const releases = releasesOf(ctx.view, stack);
  const endsOfTarget = releases.filter(one => one.dataBefore?.release === to);
  // An undo that has failed half-way is repeated with the same data.
  const tornMs = tornRestoreOf(ctx.view, stack)?.atMs;
  const named = endsOfTarget.find(one => one.dataBefore?.atMs === tornMs) ?? endsOfTarget[0];
  const undone = to === 0 ? releases.at(-1) : named;
  const data = undone?.dataBefore;
  const target = releases.find(({ number }) => number === data?.release);
  if (undone === undefined || data === undefined || target === undefined)
    throw new SwarmError("not_found", lackOfData(releases, stack, to));
  const backedUp = data.volumes.filter(one => "atMs" in one);
  for (const one of backedUp) checkUploaded(ctx.view, one);
  const histories = await historiesOf(
    ctx,
    backedUp.map(({ name }) => name),
  );
  const sources = data.volumes.map((one): Source => {
    if (!("atMs" in one)) return one;
    const found = histories.get(one.name)?.find(({ atMs }) => atMs === one.atMs);
    if (found !== undefined) return { ...found, name: one.name };
    return refusePlainly(
      `the backup of ${one.name} before release ${undone.number} is not in the bucket: its upload ` +
        "may have failed. To find an earlier one for swarmd compose restore: swarmd compose backup --list",
    );
  });
  // A second attempt at a release is preceded by the work of the first one.
  const first = releases.find(one => one.dataBefore?.release === target.number);
  const notes =
    first !== undefined && first !== undone && first.failure?.jobs.length
      ? [
          `This data has what the jobs of release ${first.number} did. ` +
            `For the data before that: swarmd compose rollback --data ${target.number}`,
        ]
      : [];
  return { atMs: data.atMs, isOneMoment: data.isOneMoment, sources, target, notes };
}

function checkUploaded(view: StateView, { name, atMs }: BackedUpVolume): void {
  const { run, copy } = backupOf(view, name) ?? {};
  if (!run || copy?.atMs !== atMs) return;
  throw new SwarmError(
    "failed_precondition",
    `the backup of ${name} is still being uploaded: try again`,
    {
      refusal: "backup-running",
    },
  );
}

function lackOfData(releases: readonly Release[], stack: string, to: number): string {
  const last = releases.at(-1);
  if (last === undefined) return `project ${stack} has no releases: swarmd compose up`;
  const what = to === 0 ? `before release ${last.number}` : `at the end of release ${to}`;
  const others = releases.filter(({ number }) =>
    releases.some(one => one.dataBefore?.release === number),
  );
  const ways = [
    ...others
      .slice(-1)
      .map(
        ({ number }) =>
          `an earlier release with its data: swarmd compose rollback --data ${number}`,
      ),
    "only the services: swarmd compose rollback",
    "only the data: swarmd compose restore --at TIME",
  ];
  const isKept = to === 0 || releases.some(({ number }) => number === to);
  const lack = isKept
    ? `the data of ${stack} was not saved ${what}`
    : `the history of ${stack} does not have release ${to}`;
  return [`${lack}. You can return to`, ...ways].join("\n  ");
}
