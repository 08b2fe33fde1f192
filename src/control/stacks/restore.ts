import { isLimited } from "../../model/access/projects.ts";
import type { ProjectRestoreView } from "../../model/answers/project-data.ts";
import { runsOlder } from "../../model/state/abilities.ts";
import type { Change } from "../../model/state/change.ts";
import type { Provenance } from "../../model/state/release-rows.ts";
import { releasesOf } from "../../model/state/releases.ts";
import type { StateView } from "../../model/state/view.ts";
import { type MoveFields, PROJECT_RESTORE_FEATURE } from "../../model/state/volume-rows.ts";
import { managerWithout } from "../../model/validation/state-features.ts";
import { isGone, nodeOf } from "../../orchestrator/core/nodes.ts";
import { occupiesNode } from "../../scheduler/core/node-info.ts";
import { fenced } from "../../volumes/core/guard.ts";
import { checkReturn } from "../access/services.ts";
import { againIfStale, type OperationContext } from "../context.ts";
import { refusePlainly } from "../core/errors.ts";
import { nodeHostname } from "../core/lookup.ts";
import { servicesOfStack } from "../core/releases/history.ts";
import { changeLines, type Step } from "../core/releases/steps.ts";
import { stepsWithData } from "../core/releases/undo-steps.ts";
import { idsFrom } from "../derived-ids.ts";
import { fetchEarlierImage } from "../ops/services/earlier-images.ts";
import { switchChanges } from "../ops/volumes/volume-data.ts";
import { checkedChanges, checkNotRestoring } from "./apply-steps.ts";
import { keptVolumesOf } from "./data-places.ts";
import { provenanceFields } from "./provenance.ts";
import { type Choice, chooseByRelease, chooseByTime } from "./restore-choice.ts";
import { type Part, partsFor, volumesOf } from "./restore-parts.ts";

/** Checks the restore of a project, and starts a move for each of its nodes (docs/design/undo.md). */

export interface ProjectRestoreArgs extends Pick<Provenance, "user"> {
  readonly name: string;
  /** Random. The moves get their ids from it. */
  readonly id: string;
  /** The services return too: to this release, or with 0 to the one before the last. Null: they stay. */
  readonly to: number | null;
  /** Without a release: the last backup until then. Null: the newest. */
  readonly atMs: number | null;
  /** `lastRelease` of the plan to which the user has agreed. 0: any. */
  readonly lastRelease: number;
  /** Also if a node that is down may still run tasks of the project. */
  readonly force: boolean;
  readonly interruptsJobs: boolean;
  readonly isPlan: boolean;
}

export async function restoreProject(
  ctx: OperationContext,
  args: ProjectRestoreArgs,
): Promise<ProjectRestoreView> {
  const { view } = ctx;
  const { name: stack, to, isPlan } = args;
  const old = managerWithout(view, PROJECT_RESTORE_FEATURE);
  if (old !== null) refusePlainly(runsOlder(`manager ${old}`));
  const lastRelease = args.lastRelease || (releasesOf(view, stack).at(-1)?.number ?? 0);
  checkUnchanged(view, stack, lastRelease);
  if (to === null) checkJudged(view, stack);
  const choice = await (to === null
    ? chooseByTime(ctx, stack, args.atMs)
    : chooseByRelease(ctx, stack, to));
  const steps = await checkedSteps(ctx, args, choice);
  if (!isPlan)
    await Promise.all(steps.flatMap(({ after }) => (after ? fetchEarlierImage(ctx, after) : [])));
  const locks = choice.sources.flatMap(volumesOf).map(name => `volume/${name}` as const);
  return ctx.exclusive([`stack/${stack}`, "volumes", ...locks], async () => {
    const parts = await partsFor(ctx, stack, choice.sources);
    const silentHosts = silentHostsOf(view, stack);
    if (silentHosts.length > 0 && !args.force && !isPlan)
      refusePlainly(`node ${silentHosts[0]} is down and may still run services of ${stack}`);
    if (!isPlan) {
      await againIfStale(() => {
        checkUnchanged(view, stack, lastRelease);
        return ctx.submit(startChanges(ctx, args, choice, parts));
      });
    }
    const volumes = parts.flatMap(({ node, sources }) =>
      sources.map(one => {
        const atMs = "atMs" in one ? one.atMs : choice.atMs;
        return { name: one.name, host: nodeHostname(view, node.id), bytes: one.bytes, atMs };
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
      notes: [...choice.notes, ...dataNotes(view, stack, choice)],
      silentHosts,
    };
  });
}

function checkUnchanged(view: StateView, stack: string, lastRelease: number): void {
  checkNotRestoring(view, stack);
  const number = releasesOf(view, stack).at(-1)?.number ?? 0;
  if (number !== lastRelease)
    refusePlainly(`${stack} has got release ${number} meanwhile: see swarmd compose history`);
}

/** A restore that keeps the services replaces their release, which then cannot go back by itself. */
function checkJudged(view: StateView, stack: string): void {
  const releases = releasesOf(view, stack);
  const last = releases.at(-1);
  const mayGoBack = releases.some(({ state }) => state === "deployed");
  if (last?.state !== "deploying" || last.origin !== "compose up" || !mayGoBack) return;
  refusePlainly(
    `release ${last.number} of ${stack} is still being deployed. ` +
      "Wait for its result, or end it first: swarmd compose rollback",
  );
}

/** All services stop, so the user needs the right to each of them. */
async function checkedSteps(
  ctx: OperationContext,
  { name: stack, id }: ProjectRestoreArgs,
  { target }: Choice,
): Promise<readonly Step[]> {
  const { view, nowMs, person } = ctx;
  const steps = target === undefined ? [] : stepsWithData(view, target, nowMs);
  const stops = servicesOfStack(view, stack).map(before => ({ before, after: before.spec }));
  for (const { before, after } of [...stops, ...steps]) {
    if (isLimited(person)) checkReturn({ view, nowMs, person }, before?.spec, after);
  }
  await checkedChanges(ctx, steps, { ids: idsFrom(id), rollback: "" });
  return steps;
}

function silentHostsOf(view: StateView, stack: string): readonly string[] {
  const tasks = servicesOfStack(view, stack).flatMap(({ id }) => view.tasksOfService(id));
  const silent = tasks.filter(task => occupiesNode(task) && isGone(nodeOf(view, task.nodeId)));
  return [...new Set(silent.map(({ nodeId }) => nodeHostname(view, nodeId)))].sort();
}

function dataNotes(view: StateView, stack: string, { sources, target }: Choice): readonly string[] {
  const specs = target?.services ?? servicesOfStack(view, stack).map(({ spec }) => spec);
  const staying = [...new Set(specs.flatMap(keptVolumesOf))].filter(
    name => sources.every(one => one.name !== name) && view.volumesNamed(name).length > 0,
  );
  const live = sources.filter(one => "isLive" in one && one.isLive);
  return [
    ...staying.map(name => `${name} is not in this backup, and keeps its present data.`),
    ...live.map(
      ({ name }) =>
        `${name} was copied without a pause: a database in it is damaged, so load its dump.`,
    ),
  ];
}

function startChanges(
  ctx: OperationContext,
  { name: stack, id, interruptsJobs, user = "" }: ProjectRestoreArgs,
  { atMs, target }: Choice,
  parts: readonly Part[],
): readonly Change[] {
  const { by } = provenanceFields(ctx, { user });
  const project = {
    id,
    stack,
    by,
    atMs,
    interruptsJobs,
    ...(target && { returnsTo: target.number }),
  };
  const ids = idsFrom(id);
  const changes = parts.flatMap(({ node, sources }) => {
    const row: MoveFields = {
      id: ids.newId(),
      kind: "restore",
      project,
      names: sources.map(({ name }) => name),
      backups: sources.map(one =>
        "keptAs" in one
          ? { snapshot: "", copyOf: one.keptAs, keptAs: "" }
          : { snapshot: one.id, ...(one.length && { length: one.length }), keptAs: "" },
      ),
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
