import { needsAdmin } from "../../../control/access/refusals.ts";
import { checkReturn } from "../../../control/access/services.ts";
import { againIfStale, type OperationContext } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { nodeHostname, servicesOfStack } from "../../../control/core/lookup.ts";
import { requireImages } from "../../../control/needed-images.ts";
import type { None } from "../../../control/views.ts";
import { needsOfRestore } from "../../../images/core/needs.ts";
import { isLimited } from "../../../model/access/projects.ts";
import type { ProjectRestoreView } from "../../../model/answers/project-data.ts";
import { isStoppedOnNodes } from "../../../model/service/stopping.ts";
import type { Change } from "../../../model/state/change.ts";
import { patchOf } from "../../../model/state/change.ts";
import { lossBeginsAt, withGap } from "../../../model/state/data-history.ts";
import type { Provenance, Release } from "../../../model/state/release-rows.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import { occupiesNode } from "../../../model/state/serving.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { MoveFields } from "../../../model/state/volume-rows.ts";
import { composeCommand } from "../../../model/text/compose-commands.ts";
import { backupOf } from "../../../model/volumes/backups.ts";
import { isDirectory, readDirectory } from "../../../model/volumes/directories.ts";
import { isUnderWay } from "../../../model/volumes/moves.ts";
import {
  acceptPartialRestore,
  partialRestoreOf,
  restoreMovesOf,
} from "../../../model/volumes/project-restores.ts";
import { isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { isNamedBy } from "../../backups/core/choice.ts";
import { dataHistory } from "../../backups/core/project-record.ts";
import { volumesOfProject } from "../../backups/core/projects.ts";
import { theBucket } from "../../backups/ops/bucket.ts";
import { lostDirectories } from "../../backups/ops/lost-directories.ts";
import { fenced } from "../../volumes/core/guard.ts";
import { checkHostsAreOff } from "../../volumes/ops/silent-hosts.ts";
import { switchChanges } from "../../volumes/ops/volume-data.ts";
import { changeLines, type Step, specsToRestore } from "../core/steps.ts";
import { undoInEffect } from "../core/undo-choice.ts";
import { stepsWithData } from "../core/undo-steps.ts";
import { idsFrom } from "../derived-ids.ts";
import { checkedChanges, checkNotRestoring } from "./apply-steps.ts";
import { reserveImages } from "./lost-images.ts";
import { provenanceFields } from "./provenance.ts";
import type { Source } from "./restore-choice.ts";
import { type Choice, chooseByRelease, chooseByTime, stillUploading } from "./restore-choice.ts";
import { describeRestore } from "./restore-notes.ts";
import { type Part, partsFor, volumesOf } from "./restore-parts.ts";

/** Checks the restore of a project, and starts a move for each of its nodes (docs/design/undo.md). */

export interface ProjectRestoreArgs extends Pick<Provenance, "user"> {
  readonly name: string;
  /** Random. The moves get their ids from it. */
  readonly id: string;
  /** The release that the services return to; 0 means the one before the last. Null leaves them unchanged. */
  readonly to: number | null;
  /** Restores the last data until this time. Null means the obvious choice, if there is one. */
  readonly atMs: number | null;
  /** `lastRelease` of the plan to which the user has agreed, or the release to undo. 0: any. */
  readonly lastRelease: number;
  /** Restores even if a node that is down may still run tasks of the project. */
  readonly force: boolean;
  /** Like `force`, but only if no other node can reach that host. It overrides `force`. */
  readonly ifOff?: boolean;
  readonly interruptsJobs: boolean;
  readonly isPlan: boolean;
  /** For `bucket restore`: restores only the directories that a restored cluster lacks. */
  readonly isForLostDirectories?: boolean;
}

/** Plans or starts `compose restore` (`to` is null), or an undo, which also returns to an earlier release. */
export async function restoreProject(
  ctx: OperationContext,
  args: ProjectRestoreArgs,
): Promise<ProjectRestoreView> {
  const { view } = ctx;
  const { name: stack, to, isPlan } = args;
  const lastRelease = args.lastRelease || (releasesOf(view, stack).at(-1)?.number ?? 0);
  checkNoNewRelease(view, stack, lastRelease);
  if (to === null) checkNotDeploying(view, stack);
  const lastUndo = partialRestoreOf(view, stack)
    ? undefined
    : undoInEffect(releasesOf(view, stack), dataHistory(view, stack, ctx.nowMs));
  // The user may repeat an undo that is already done. Check that before choosing the data: the undo has
  // added a release, so its target may have dropped out of the limited list of releases.
  const isSameData = args.atMs === null || isNamedBy(args.atMs, lastUndo?.restored?.atMs ?? 0);
  if (lastUndo?.returnsTo === to && isSameData) return repeatedUndo(lastUndo, lastRelease);
  const isLastMeant = args.lastRelease > 0;
  const choice = await (to === null
    ? chooseByTime(ctx, stack, args.atMs, await chosenNames(ctx, args))
    : chooseByRelease(ctx, stack, to, args.atMs, isLastMeant));
  if (to !== null && lastUndo?.restored?.atMs === choice.atMs)
    return repeatedUndo(lastUndo, lastRelease);
  checkRightToDirectories(ctx, stack, choice);
  if (choice.question !== undefined && !args.isForLostDirectories && !isPlan)
    refusePlainly(choice.question);
  if (choice.target) await reserveImages(ctx, choice.target);
  const steps = await checkedSteps(ctx, args, choice);
  const present = servicesOfStack(view, stack).map(({ spec }) => spec);
  const specs = choice.target ? specsToRestore(view, choice.target) : present;
  const placed = specs.filter(spec => !isStoppedOnNodes(view.serviceByName(spec.Name) ?? { spec }));
  if (!isPlan) await requireImages(ctx, needsOfRestore(view, placed), "refuse");
  const description = describeRestore(ctx, stack, choice, steps);
  const locks = choice.sources.flatMap(volumesOf).map(name => `volume/${name}` as const);
  return ctx.exclusive([`stack/${stack}`, "volumes", ...locks], async () => {
    const parts = await partsFor(ctx, stack, choice.sources, specs);
    const silentHosts = silentHostsOf(view, stack);
    const acceptsSilentHosts = args.force || args.ifOff || isPlan;
    if (silentHosts.length > 0 && !acceptsSilentHosts)
      refusePlainly(`node ${silentHosts[0]} is down and may still run services of ${stack}`);
    if (!isPlan) {
      if (args.ifOff) await checkHostsAreOff(ctx, silentHosts);
      await againIfStale(() => {
        checkNoNewRelease(view, stack, lastRelease);
        for (const source of choice.sources) checkStillLocal(view, source);
        return ctx.submit(startChanges(ctx, args, choice, parts));
      });
    }
    const volumes = parts.flatMap(({ node, sources }) =>
      sources.map(source => {
        const atMs = "atMs" in source ? source.atMs : choice.atMs;
        return { name: source.name, host: nodeHostname(view, node.id), bytes: source.bytes, atMs };
      }),
    );
    return {
      id: isPlan ? "" : args.id,
      atMs: choice.atMs,
      isOneMoment: choice.isOneMoment,
      volumes: volumes.toSorted((a, b) => (a.name < b.name ? -1 : 1)),
      lastRelease,
      returnsTo: choice.target?.number ?? 0,
      changes: changeLines(stack, steps),
      ...description,
      discardsSinceMs: lossBeginsAt(
        { ...choice, atMs: oldestTime(choice) },
        dataHistory(view, stack, ctx.nowMs),
      ),
      isDone: false,
      silentHosts,
    };
  });
}

async function chosenNames(
  ctx: OperationContext,
  { name: stack, isForLostDirectories }: ProjectRestoreArgs,
): Promise<readonly string[] | undefined> {
  if (!isForLostDirectories) return undefined;
  if (!theBucket(ctx.view).isPaused)
    refusePlainly("this cluster was not restored, or was resumed since");
  return (await lostDirectories(ctx))
    .filter(({ name, obstacle }) => readDirectory(name).stack === stack && obstacle === "")
    .map(({ name }) => name);
}

/** Only those who may mount a path of a host may replace its content. */
function checkRightToDirectories(
  { person }: OperationContext,
  stack: string,
  { sources }: Choice,
): void {
  const powers = sources
    .filter(({ name }) => isDirectory(name))
    .map(({ name }) => `mount of ${readDirectory(name).path}`);
  if (powers.length > 0 && isLimited(person))
    throw needsAdmin(`the restore of ${stack} needs`, powers);
}

/** The time of the oldest restored data. A volume that the backup lacks comes from an earlier backup. */
function oldestTime({ atMs, sources }: Choice): number {
  return Math.min(atMs, ...sources.flatMap(source => ("atMs" in source ? source.atMs : [])));
}

/** The result of an undo that was already carried out, and so changes nothing. */
function repeatedUndo(
  { restored, returnsTo = 0 }: Release,
  lastRelease: number,
): ProjectRestoreView {
  const nothing = { id: "", volumes: [], changes: [], silentHosts: [], isOneMoment: true };
  const notes = ["This was done already, so nothing changes."];
  const atMs = restored?.atMs ?? 0;
  return {
    ...nothing,
    staying: [],
    unseenJobs: [],
    atMs,
    discardsSinceMs: atMs,
    lastRelease,
    returnsTo,
    notes,
    isDone: true,
  };
}

/** Refuses a local copy whose upload has ended meanwhile, because the node may have removed it. */
function checkStillLocal(view: StateView, source: Source): void {
  // Neither a backup in the bucket (`id`) nor data that was set aside (`keptAs`) is such a copy.
  if ("id" in source || "keptAs" in source) return;
  if (backupOf(view, source.name)?.unsent?.atMs !== source.atMs) throw stillUploading(source.name);
}

function checkNoNewRelease(view: StateView, stack: string, lastRelease: number): void {
  checkNotRestoring(view, stack);
  const number = releasesOf(view, stack).at(-1)?.number ?? 0;
  if (number !== lastRelease)
    refusePlainly(
      `${stack} has got release ${number} meanwhile: see ${composeCommand(stack, "history")}`,
    );
}

/**
 * Refuses a restore of only the data while `compose up` is deploying. The restore would become the newest
 * release, and the unfinished one could then no longer be rolled back automatically.
 */
function checkNotDeploying(view: StateView, stack: string): void {
  const releases = releasesOf(view, stack);
  const last = releases.at(-1);
  const mayGoBack = releases.some(({ state }) => state === "deployed");
  if (last?.state !== "deploying" || last.origin !== "compose up" || !mayGoBack) return;
  refusePlainly(
    `release ${last.number} of ${stack} is still being deployed. ` +
      `Wait for its result, or end it first: ${composeCommand(stack, "rollback")}`,
  );
}

/** The checked steps of the restore. All services stop, so the user needs the right to each of them. */
async function checkedSteps(
  ctx: OperationContext,
  { name: stack, id }: ProjectRestoreArgs,
  { target, history }: Choice,
): Promise<readonly Step[]> {
  const { view, nowMs, person } = ctx;
  const steps = target === undefined ? [] : stepsWithData(view, target, nowMs, history);
  const stops = servicesOfStack(view, stack).map(before => ({ before, after: before.spec }));
  for (const { before, after } of [...stops, ...steps]) {
    if (isLimited(person)) checkReturn({ view, nowMs, person }, before?.spec, after);
  }
  // The result is discarded: the call only throws if a change would be refused. A planner makes the changes
  // later, when the data is in place.
  await checkedChanges(ctx, steps, { ids: idsFrom(id), rollback: "" });
  return steps;
}

/** The hosts that are down or removed, and may still run tasks of the stack. */
function silentHostsOf(view: StateView, stack: string): readonly string[] {
  const tasks = servicesOfStack(view, stack).flatMap(({ id }) => view.tasksOfService(id));
  const silent = tasks.filter(task => occupiesNode(task) && isGone(nodeOf(view, task.nodeId)));
  return [...new Set(silent.map(({ nodeId }) => nodeHostname(view, nodeId)))].sort();
}

/**
 * Tells the node where the data is: in a volume that was set aside, in the local copy of a backup, or in
 * the bucket.
 */
function backupField(source: Source): NonNullable<MoveFields["backups"]>[number] {
  if ("keptAs" in source) return { snapshot: "", copyOf: source.keptAs, keptAs: "" };
  if ("nodeId" in source) return { snapshot: "", heldAtMs: source.atMs, keptAs: "" };
  return { snapshot: source.id, ...(source.length && { length: source.length }), keptAs: "" };
}

/**
 * The transaction that starts the restore. It creates one move for each part, which is the volumes of one
 * node. `fenced` makes it fail if the volumes' records have changed since `askGuard` allowed replacing
 * them.
 */
function startChanges(
  ctx: OperationContext,
  { name: stack, id, interruptsJobs, user = "" }: ProjectRestoreArgs,
  choice: Choice,
  parts: readonly Part[],
): readonly Change[] {
  const { atMs, target, history } = choice;
  const isAll = volumesOfProject(ctx.view, stack).every(name =>
    choice.sources.some(source => source.name === name),
  );
  // Record in the data's history which period of writes the restore discards.
  const gap = { fromMs: oldestTime(choice), toMs: ctx.nowMs, isWhole: isAll && choice.isOneMoment };
  const { by } = provenanceFields(ctx, { user });
  const project = {
    id,
    stack,
    by,
    atMs,
    interruptsJobs,
    ...(history && { history: withGap(history, gap) }),
    ...(target && { returnsTo: target.number }),
  };
  const ids = idsFrom(id);
  const changes = parts.flatMap(({ node, sources }) => {
    const row: MoveFields = {
      id: ids.newId(),
      kind: "restore",
      project,
      names: sources.map(({ name }) => name),
      backups: sources.map(backupField),
      fromId: "",
      toId: node.id,
      phase: "copying",
      bytes: sources.reduce((sum, { bytes }) => sum + bytes, 0),
      copiedBytes: 0,
      message: "",
    };
    return switchChanges(ctx, node, row);
  });
  return fenced(
    parts.flatMap(({ askGuard }) => askGuard()),
    changes,
  );
}

/**
 * Records what a user allows after the start of a restore. `mixedData` accepts the data that a restore has
 * left when it failed half-way (`isTorn`). `interruptJobs` lets a running restore stop waiting for jobs.
 */
export async function recordConsent(
  ctx: OperationContext,
  args: { readonly name: string; readonly mixedData: boolean; readonly interruptJobs: boolean },
): Promise<None> {
  const { view, by } = ctx;
  await againIfStale(async () => {
    if (args.mixedData) checkNotRestoring(view, args.name);
    const changes = restoreMovesOf(view, args.name).flatMap(move => {
      if (args.mixedData && move.isTorn) return acceptPartialRestore(move, by);
      if (!args.interruptJobs || !isUnderWay(move) || !move.project) return [];
      return patchOf("moves", move, { project: { ...move.project, interruptsJobs: true } });
    });
    if (changes.length > 0) await ctx.submit(changes);
  });
  return {};
}
