import { errorMessage, SwarmError } from "../../../base/errors.ts";
import { MS_PER_S } from "../../../base/units.ts";
import type { OperationContext } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { releaseCode } from "../../../model/service/code.ts";
import type { UnsentCopy } from "../../../model/state/bucket-rows.ts";
import type { DataHistory, OtherCode } from "../../../model/state/data-history.ts";
import { lossBeginsAt, otherCodeText } from "../../../model/state/data-history.ts";
import type {
  BackedUpVolume,
  DataBefore,
  Release,
  ReplacedVolume,
} from "../../../model/state/release-rows.ts";
import { currentOf, isDown, releasesOf, savedData } from "../../../model/state/releases.ts";
import type { StateView } from "../../../model/state/view.ts";
import { composeCommand, undoCommand } from "../../../model/text/compose-commands.ts";
import { duration } from "../../../model/text/durations.ts";
import { backupOf } from "../../../model/volumes/backups.ts";
import { directoriesWrittenBy } from "../../../model/volumes/directories.ts";
import { usersOf } from "../../../model/volumes/users.ts";
import type { Chosen, Listed } from "../../backups/core/choice.ts";
import { backupAt, isNamedBy, preferred, warningsAbout } from "../../backups/core/choice.ts";
import { PROJECT_VOLUMES_MAX } from "../../backups/core/coverage.ts";
import { isBackedUp } from "../../backups/core/policy.ts";
import { projectBackups, recordOf } from "../../backups/core/project-backups.ts";
import { dataHistory, ownServices } from "../../backups/core/project-record.ts";
import { restorableOf } from "../../backups/core/projects.ts";
import { awaitUploads, backupsOf, isWhole } from "../../backups/ops/backup-choice.ts";
import { theBucket } from "../../backups/ops/bucket.ts";
import {
  changedRelease,
  obviousPoint,
  offeredPoints,
  pointsWithCode,
  type SavePoint,
  undoTarget,
} from "../core/undo-choice.ts";
import { historiesOf, requireProjectVolumes } from "./backups.ts";
import { keptVolumesOf } from "./data-places.ts";
import { noServicesText } from "./down.ts";

/**
 * Chooses which data, and which release, the restore of a project brings back. `compose restore` chooses
 * by time, and `compose rollback --data` by release. A *save point* is the data that was saved just before
 * new code ran (core/undo-choice.ts). If several choices are reasonable, the user gets a list of commands.
 */

/** The copy of a backup that is still on its node, because the bucket does not have it yet. */
export type LocalSource = UnsentCopy & { readonly name: string };

/**
 * Where the data of one volume comes from: a backup in the bucket, data that an earlier restore has set
 * aside, or the local copy of a backup.
 */
export type Source = Chosen | ReplacedVolume | LocalSource;

export interface Choice extends Pick<DataBefore, "atMs" | "isOneMoment"> {
  readonly sources: readonly Source[];
  /** The release to return to. Absent if the services are unchanged. */
  readonly target?: Release;
  readonly history: DataHistory | undefined;
  readonly notes: readonly string[];
  /**
   * Set if another choice is equally reasonable. The message lists the choices, and the user must repeat
   * the command with the time of one of them.
   */
  readonly question?: string;
}

/** One entry in the list of choices that the user gets. */
interface Offer {
  /** The release to return to. Absent if the services are unchanged. */
  readonly release?: number;
  readonly atMs: number;
  readonly what: string;
  readonly history?: DataHistory | undefined;
  readonly others?: readonly OtherCode[] | undefined;
}

function offerLines(
  { view, nowMs }: OperationContext,
  stack: string,
  offer: Offer,
): readonly string[] {
  const { release, atMs, what, others = [] } = offer;
  const sinceMs = lossBeginsAt(offer, dataHistory(view, stack, nowMs));
  const kept = others.length > 0 ? `, and keeps what ${otherCodeText(others)} did to the data` : "";
  return [
    `  ${what}: discards the writes of the last ${duration(nowMs - sinceMs)}${kept}`,
    `    ${undoCommand(stack, release, atMs)}`,
  ];
}

/**
 * Chooses the data for `compose restore`: the last backup until `atMs`, or with null the newest.
 *
 * @param only - the volumes and directories to restore, if not all.
 */
export async function chooseByTime(
  ctx: OperationContext,
  stack: string,
  atMs: number | null,
  only?: readonly string[],
): Promise<Choice> {
  const names = only ?? requireProjectVolumes(ctx.view, stack);
  await awaitUploads(ctx, names, atMs);
  const histories = await historiesOf(ctx, names);
  const backups = projectBackups(histories);
  const backup = backupAt(backups, atMs);
  if (backup === undefined) throw noBackup(stack, atMs);
  const warnings =
    atMs !== null
      ? []
      : backup.volumes.flatMap(volume => warningsAbout(volume, histories.get(volume.name) ?? []));
  // A newer backup within the requested time that was passed over because it lacks volumes.
  const later = backups.find(
    other =>
      other.lacks.length > 0 && other.atMs > backup.atMs && other.atMs <= (atMs ?? other.atMs),
  );
  const notes = [
    ...warnings.map(({ text }) => `Warning: ${text}.`),
    ...(later
      ? [
          `A later backup is not taken, because it lacks ${later.lacks.join(", ")}. ` +
            `To take it all the same: ${undoCommand(stack, undefined, later.atMs)}`,
        ]
      : []),
    ...releaseNotes(releasesOf(ctx.view, stack), backup),
  ];
  const choice = { ...(await fromBucket(ctx, stack, backup)), notes };
  const { text, rival } = warnings.find(entry => entry.rival !== undefined) ?? {};
  // A `rival` is an earlier backup that may be better, because data seems to have been lost after it.
  const earlier = rival && backupAt(backups, rival.atMs + 1);
  if (earlier === undefined) return choice;
  const lines = [
    `${text}. Choose one:`,
    ...offerLines(ctx, stack, { atMs: backup.atMs, what: "the newest backup" }),
    ...offerLines(ctx, stack, { atMs: earlier.atMs, what: "the last one before that loss" }),
  ];
  return { ...choice, question: lines.join("\n") };
}

/**
 * The last backup until `atMs`, or with null the newest, and a release with its code if one is kept. If the
 * backup does not know its code, that is the release that was current when it began.
 */
export async function chooseWithRelease(
  ctx: OperationContext,
  stack: string,
  atMs: number | null,
): Promise<{ readonly backup: Listed; readonly release: Release | undefined }> {
  const { view } = ctx;
  const releases = releasesOf(view, stack);
  const present = requireProjectVolumes(view, stack);
  const former = releases
    .flatMap(release => formerSources(view, release))
    .filter(name => backupOf(view, name)?.last);
  const histories = await historiesOf(ctx, [...new Set([...present, ...former])]);
  const backup = backupAt(projectBackups(histories), atMs);
  if (backup === undefined) throw noBackup(stack, atMs);
  await checkWhole(ctx, stack, backup);
  const isKnown = backupCode(releases, backup) !== undefined;
  const release = (isKnown ? releaseOfBackup : numberedRelease)(releases, backup);
  return { backup, release };
}

function noBackup(stack: string, atMs: number | null): SwarmError {
  const when = atMs === null ? "yet" : "from that time or earlier";
  return new SwarmError("not_found", `project ${stack} has no backup ${when}: ${seeList(stack)}`);
}

function seeList(stack: string): string {
  return `see ${composeCommand(stack, "backup --list")}`;
}

async function checkWhole(ctx: OperationContext, stack: string, backup: Listed): Promise<void> {
  for (const volume of backup.volumes) {
    if (!(await isWhole(ctx, volume)))
      refusePlainly(
        `that backup of ${volume.name} lacks files. Choose another one: ${seeList(stack)}`,
      );
  }
}

async function fromBucket(ctx: OperationContext, stack: string, backup: Listed): Promise<Choice> {
  const { atMs, isOneMoment, volumes } = backup;
  await checkWhole(ctx, stack, backup);
  return { atMs, isOneMoment, sources: volumes, history: recordOf(volumes)?.history, notes: [] };
}

/** The fingerprint of the code that ran at the time of the backup. Undefined if it is unknown. */
function backupCode(releases: readonly Release[], backup: Listed): string | undefined {
  const record = recordOf(backup.volumes);
  if (record !== undefined) return record.history?.code;
  // STORED(0.5): backups of that release have only a release number.
  const release = numberedRelease(releases, backup);
  return release && releaseCode(releases, release);
}

/** The release that the backup names, unless the numbers have begun again since, after `compose down`. */
function numberedRelease(releases: readonly Release[], backup: Listed): Release | undefined {
  return releases.find(
    ({ number, createdAtMs }) => number === backup.release && createdAtMs <= backup.atMs,
  );
}

/** The backup's own release, or else the last one with the same code. */
function releaseOfBackup(releases: readonly Release[], backup: Listed): Release | undefined {
  const code = backupCode(releases, backup);
  const alike = releases.filter(release => releaseCode(releases, release) === code);
  return alike.find(({ number }) => number === backup.release) ?? alike.at(-1);
}

/** Warns if the backup was made while other code ran than the services have now. */
function releaseNotes(releases: readonly Release[], backup: Listed): readonly string[] {
  const current = currentOf(releases);
  const code = backupCode(releases, backup);
  if (current === undefined || code === releaseCode(releases, current)) return [];
  const stays = `The services stay at release ${current.number}`;
  if (backup.release === 0) return [`${stays}. This backup does not say which release it is from.`];
  if (code === undefined) return [`${stays}, but this backup may be from other code.`];
  const own = releaseOfBackup(releases, backup);
  const both = own
    ? ` To return to its services too: ${undoCommand(own.stack, own.number, backup.atMs)}`
    : "";
  return [`${stays}, but this backup is from release ${backup.release}.${both}`];
}

/**
 * Chooses the data for `compose rollback --data`. Without `atMs`, it takes the obvious save point, or
 * throws an error that lists the choices.
 *
 * @param to - a release number. 0 means the release before the last.
 * @param isLastMeant - the user wants to undo exactly the last release, whatever had run before it.
 */
export async function chooseByRelease(
  ctx: OperationContext,
  stack: string,
  to: number,
  atMs: number | null,
  isLastMeant: boolean,
): Promise<Choice> {
  // Throws if no bucket is set.
  theBucket(ctx.view);
  const releases = releasesOf(ctx.view, stack);
  if (isDown(releases.at(-1)))
    refusePlainly(`project ${stack} is down. Start it first: ${composeCommand(stack, "rollback")}`);
  const target = undoTarget(releases, to);
  if (target?.services.length === 0) refusePlainly(noServicesText(target));
  if (atMs === null || target === undefined) {
    const changed = to === 0 ? changedRelease(releases, ownServices(ctx.view, stack)) : undefined;
    const point = changed ? undefined : obviousPoint(releases, to, isLastMeant);
    if (point !== undefined) return fromPoint(ctx, point, target ?? point.target);
    throw await listChoices(ctx, stack, to, changed);
  }
  const points = pointsWithCode(releases, target).map(other => ({
    ...other,
    atMs: Math.floor(other.data.atMs),
  }));
  const [point] = preferred(points, atMs);
  // If `atMs` is exactly the time of a save point, the bucket is not read: the data may still be on its
  // nodes. Otherwise the newer of the last save point and the last backup until `atMs` is taken.
  const backup =
    point && isNamedBy(atMs, point.atMs)
      ? undefined
      : backupAt(await backupsWithCode(ctx, target), atMs);
  if (backup !== undefined && backup.atMs > (point?.atMs ?? 0))
    return { ...(await fromBucket(ctx, stack, backup)), target };
  if (point !== undefined) return fromPoint(ctx, point, target);
  const problem = `release ${target.number} of ${stack} has no backup from that time or earlier`;
  throw new SwarmError("not_found", `${problem}: ${seeList(stack)}`);
}

/** The release's volumes that no service mounts any more, and its directories that have backups. */
function formerSources(view: StateView, { services }: Release): readonly string[] {
  const volumes = services.flatMap(keptVolumesOf).filter(name => usersOf(view, name).length === 0);
  const directories = services
    .flatMap(directoriesWrittenBy)
    .filter(name => backupOf(view, name)?.last && isBackedUp(view, name));
  return [...volumes, ...directories];
}

/** The project's backups from the target's code, including volumes that only the target mounts. */
async function backupsWithCode(ctx: OperationContext, target: Release): Promise<readonly Listed[]> {
  const { view } = ctx;
  const releases = releasesOf(view, target.stack);
  const names = [...new Set([...restorableOf(view, target.stack), ...formerSources(view, target)])];
  if (names.length > PROJECT_VOLUMES_MAX) return [];
  const code = releaseCode(releases, target);
  return projectBackups(await historiesOf(ctx, names)).filter(
    backup => backupCode(releases, backup) === code,
  );
}

async function fromPoint(
  ctx: OperationContext,
  { data, precedes, others }: SavePoint,
  target: Release,
): Promise<Choice> {
  const sourceOf = async (volume: BackedUpVolume): Promise<Source> => {
    const { name, atMs } = volume;
    const { unsent, run, copy } = backupOf(ctx.view, name) ?? {};
    if (unsent?.atMs === atMs) return { ...unsent, name };
    // A copy that its node does not hold can be restored only from the bucket.
    if (run && copy?.atMs === atMs) throw stillUploading(name);
    const found = (await backupsOf(ctx, name)).find(backup => backup.atMs === atMs);
    if (found !== undefined) return { ...found, name };
    return refusePlainly(
      `the backup of ${name} before ${otherCodeText([precedes])} is not in the bucket, and its host has ` +
        "lost the copy. For the backup before that: " +
        undoCommand(target.stack, target.number, data.atMs - MS_PER_S),
    );
  };
  // A volume with `atMs` was backed up. The others were set aside by a restore, and are their own source.
  const sources = await Promise.all(
    data.volumes.map(volume => ("atMs" in volume ? sourceOf(volume) : volume)),
  );
  const { atMs, isOneMoment, history } = data;
  const notes =
    others.length > 0 ? furtherBack(releasesOf(ctx.view, target.stack), target, atMs) : [];
  return { atMs, isOneMoment, sources, target, history, notes };
}

/**
 * A note that points to an earlier save point, on whose data no other code has run. If a migration has
 * failed half-way, the backup before its retry has data that is already damaged.
 */
function furtherBack(
  releases: readonly Release[],
  target: Release,
  atMs: number,
): readonly string[] {
  const point = pointsWithCode(releases, target).findLast(
    ({ data, others }) => others.length === 0 && data.atMs < atMs,
  );
  if (point === undefined) return [];
  const command = undoCommand(target.stack, point.target.number, point.data.atMs);
  return [
    `To go back to before ${otherCodeText([point.precedes])}, and discard more writes: ${command}`,
  ];
}

export function stillUploading(name: string): SwarmError {
  const text = `the backup of ${name} is still being uploaded: try again`;
  return new SwarmError("failed_precondition", text, { refusal: "backup-running" });
}

/**
 * The error that lists the user's choices, if no save point is the obvious one. `changed` is the release
 * whose code another client has replaced since, if that has happened.
 */
async function listChoices(
  ctx: OperationContext,
  stack: string,
  to: number,
  changed: Release | undefined,
): Promise<SwarmError> {
  const releases = releasesOf(ctx.view, stack);
  const last = releases.at(-1);
  const target = undoTarget(releases, to);
  if (last === undefined)
    return new SwarmError(
      "not_found",
      `project ${stack} has no releases: ${composeCommand(stack, "up")}`,
    );
  const points = offeredPoints(releases, to).map(({ data, precedes, others }): Offer => {
    const what = `release ${data.release} as it was before ${otherCodeText([precedes])}`;
    return { ...data, what, others };
  });
  // A backup is offered only if it is better than each save point in some way: it is newer, or other code
  // (such as a failed release) has run on the data of the save point and not on that of the backup.
  const backups = (target ? await backupOffers(ctx, target) : []).filter(({ atMs, others }) =>
    points.every(point => point.atMs < atMs || (point.others?.length && !others?.length)),
  );
  const newer = changed ? await backupOffers(ctx, changed) : [];
  const offers = [...newer, ...backups, ...points].flatMap(offer => offerLines(ctx, stack, offer));
  const isSaved =
    to === 0 ? savedData(last).length > 0 : target && pointsWithCode(releases, target).length > 0;
  if (isSaved) {
    const question = `it is not clear which data ${stack} should get, so nothing was changed. Choose one:`;
    const onlyCode = changed
      ? [
          `  only the code that another client has deployed after release ${changed.number}: keeps all data`,
          `    ${composeCommand(stack, "rollback")}`,
        ]
      : [];
    return new SwarmError("failed_precondition", [question, ...onlyCode, ...offers].join("\n"));
  }
  const when = to === 0 ? `before release ${last.number}` : `at the end of release ${to}`;
  const problem =
    to === 0 || target
      ? `the data of ${stack} was not saved ${when}`
      : `the history of ${stack} does not have release ${to}`;
  const lines = [
    `${problem}. You can return to`,
    ...offers,
    `  only the services: ${composeCommand(stack, "rollback")}`,
    `  only the data: ${composeCommand(stack, "restore --at TIME")}`,
  ];
  return new SwarmError("not_found", lines.join("\n"));
}

/** Offers the target's last backup, and its last backup that no other code has touched. */
async function backupOffers(ctx: OperationContext, target: Release): Promise<readonly Offer[]> {
  const backups = await backupsWithCode(ctx, target).catch((error: unknown) => {
    ctx.signal.throwIfAborted();
    ctx.warn(`the bucket may have further choices: ${errorMessage(error)}`);
    return [];
  });
  const offers = backups
    .filter(({ lacks }) => lacks.length === 0)
    .map(({ atMs, volumes }) => ({
      release: target.number,
      atMs,
      what: `release ${target.number} with one of its backups`,
      history: recordOf(volumes)?.history,
      others: recordOf(volumes)?.history?.others,
    }));
  const untouched = offers.find(({ others }) => others?.length === 0);
  return offers.filter((offer, i) => i === 0 || offer === untouched);
}
