import { isSwarmError, SwarmError } from "../../../base/errors.ts";
import { checkOperation } from "../../../control/access/rules.ts";
import { againIfStale, type OperationContext, submitInParts } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { isPartOf, servicesOfStack, visibleServices } from "../../../control/core/lookup.ts";
import { NETWORK_OPERATIONS } from "../../../control/ops/networks/networks.ts";
import { removalOf, SERVICE_OPERATIONS } from "../../../control/ops/services/services.ts";
import type { None } from "../../../control/views.ts";
import type { DownOutcome, DownRequest } from "../../../model/answers/project-plan.ts";
import { type Change, patchOf } from "../../../model/state/change.ts";
import type { Provenance, Release } from "../../../model/state/release-rows.ts";
import { lastDownOf, releasesOf, removedByDown } from "../../../model/state/releases.ts";
import type { Network, Service } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { parseImageReference } from "../../../model/text/reference.ts";
import { whyRestoring } from "../../../model/volumes/project-restores.ts";
import { networksOf, newDown } from "../core/down.ts";
import { appendRelease } from "../core/history.ts";
import { choiceOf } from "../core/lifecycle.ts";
import { lossesOf } from "../core/losses.ts";
import { forget } from "../core/release-planner.ts";
import { guardedAgainstJobs, jobWarnings } from "../core/running-jobs.ts";
import { inStartOrder } from "../core/service-order.ts";
import { changeLines } from "../core/steps.ts";
import { giveGrace } from "./grace.ts";
import { backUpBeforeDown, hasBackups } from "./last-backup.ts";
import { provenanceFields } from "./provenance.ts";

/** The operations of `compose down`, and those on a project that is down. */

export interface DownArgs extends Pick<Provenance, "user"> {
  readonly name: string;
  readonly request: DownRequest;
  readonly isPlan?: boolean;
  /** Removes services even while a job of the stack runs. */
  readonly interruptsJobs?: boolean;
}

interface Removal {
  /** Those of the releases, the dependents first. */
  readonly services: readonly Service[];
  /** These two go only with all services. */
  readonly oneOffs: readonly Service[];
  readonly networks: readonly Network[];
}

/** What the request removes. Throws unless the user may remove each of its services. */
function removalFor(ctx: OperationContext, { name: stack, request }: DownArgs): Removal {
  const { view } = ctx;
  const { all, chosen, isNamed } = choiceOf(stack, servicesOfStack(view, stack), request);
  const isWhole = !isNamed && chosen.length === all.length;
  const oneOffs = [...visibleServices(view)].filter(
    service => isWhole && stackOf(service.spec.Labels) === stack && !isPartOf(service, stack),
  );
  for (const { id } of [...chosen, ...oneOffs])
    checkOperation(ctx, SERVICE_OPERATIONS["service.remove"].access, { ref: id });
  const services = inStartOrder(chosen, all).toReversed();
  return { services, oneOffs, networks: isWhole ? networksOf(view, stack) : [] };
}

function planOf(
  view: StateView,
  { name: stack, request }: DownArgs,
  removal: Removal,
): DownOutcome {
  const services = [...removal.services, ...removal.oneOffs];
  const steps = services.map(before => ({ before }));
  const losesReleases =
    !isRecorded(view, stack, request) &&
    releasesOf(view, stack).length > 0 &&
    servicesOfStack(view, stack).every(service => services.includes(service));
  const why = request.Forget ? "" : ", because a restore is in progress";
  return {
    changes: [
      ...services.map(({ spec }) => `Removing service ${spec.Name}`),
      ...removal.networks.map(({ spec }) => `Removing network ${spec.Name}`),
    ],
    losses: [
      ...lossesOf(view, stack, steps),
      ...(losesReleases ? [`${stack} loses its releases${why}`] : []),
    ],
    warnings: [],
    services: services.map(({ spec }) => spec.Name),
    removed: services.map(({ id }) => id),
    failures: [],
  };
}

/**
 * During a restore, a `down` is not recorded, or the restore would bring the services back at its end.
 * Without the record, the releases are deleted with the last service, and the restore fails.
 */
function isRecorded(view: StateView, stack: string, { Forget = false }: DownRequest): boolean {
  return !Forget && whyRestoring(view, stack) === null;
}

/** Backs the project up, and removes its services and networks. Named services are only removed. */
export async function takeDown(ctx: OperationContext, args: DownArgs): Promise<DownOutcome> {
  const { view } = ctx;
  const { name: stack, request } = args;
  const plan = planOf(view, args, removalFor(ctx, args));
  const backsUp = request.Services === undefined && !request.NoBackup && hasBackups(view, stack);
  const waitsForJobs = args.interruptsJobs !== true;
  if (args.isPlan === true) {
    const changes = [...(backsUp ? [`Backing up ${stack}`] : []), ...plan.changes];
    return { ...plan, changes, warnings: waitsForJobs ? jobWarnings(view, stack) : [] };
  }
  // Refuse before the backup, which must have all that the job writes.
  if (waitsForJobs) guardedAgainstJobs(view, stack, []);
  const backup = backsUp ? await backUpBeforeDown(ctx, stack) : {};
  const attempt = async (): Promise<DownOutcome> => {
    const removal = removalFor(ctx, args);
    const outcome = planOf(view, args, removal);
    if (request.Grace !== undefined)
      await giveGrace(ctx, { name: stack, services: outcome.services, seconds: request.Grace });
    const changes = [
      ...recordOf(ctx, args, removal.services),
      ...[...removal.services, ...removal.oneOffs].map(service => removalOf(view, service)),
    ];
    await submitInParts(ctx, waitsForJobs ? guardedAgainstJobs(view, stack, changes) : changes);
    return { ...outcome, ...backup, failures: await removeNetworks(ctx, removal.networks) };
  };
  return ctx.exclusive([`stack/${stack}`], () => againIfStale(attempt));
}

/** The release without the removed services. */
function recordOf(
  ctx: OperationContext,
  args: DownArgs,
  removed: readonly Service[],
): readonly Change[] {
  const { view } = ctx;
  const { name: stack } = args;
  if (removed.length === 0 || !isRecorded(view, stack, args.request)) return [];
  const staying = servicesOfStack(view, stack).filter(service => !removed.includes(service));
  return appendRelease(ctx, stack, {
    origin: "compose down",
    ...provenanceFields(ctx, args),
    services: staying.map(({ spec }) => spec),
    watched: [],
    changes: changeLines(
      stack,
      removed.map(before => ({ before })),
    ),
    down: newDown(
      view,
      stack,
      removed.map(({ spec }) => spec),
    ),
  }).changes;
}

/** Returns a line for each network that stays, as when a service of another project uses it. */
async function removeNetworks(
  ctx: OperationContext,
  networks: readonly Network[],
): Promise<readonly string[]> {
  const { access, run } = NETWORK_OPERATIONS["network.remove"];
  const failures: string[] = [];
  for (const { id: ref, spec } of networks) {
    try {
      await run(ctx, checkOperation(ctx, access, { ref }));
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      failures.push(`Failed to remove network ${spec.Name}: ${error.message}`);
    }
  }
  return failures;
}

/** Deletes the releases of a stack without services, and returns their number. */
export function forgetReleases(
  ctx: OperationContext,
  { name: stack }: { readonly name: string },
): Promise<{ readonly releases: number }> {
  const attempt = async (): Promise<{ readonly releases: number }> => {
    if (servicesOfStack(ctx.view, stack).length > 0)
      refusePlainly(`stack ${stack} has services: remove them first`);
    const releases = releasesOf(ctx.view, stack);
    await submitInParts(ctx, forget(releases));
    return { releases: releases.length };
  };
  return ctx.exclusive([`stack/${stack}`], () => againIfStale(attempt));
}

export interface PullArgs {
  readonly name: string;
  readonly service: string;
  /** The reference of the image, with its digest. */
  readonly image: string;
}

/**
 * Records the image that `compose pull` has found for a service that is down. An existing service has that
 * in a label. For a removed one, it goes into the record of the `down`.
 */
export async function recordPull(
  ctx: OperationContext,
  { name: stack, service, image }: PullArgs,
): Promise<None> {
  if (parseImageReference(image).digest === "")
    throw new SwarmError("invalid_argument", `image ${image} has no digest`);
  await againIfStale(() => {
    const release = lastDownOf(releasesOf(ctx.view, stack));
    if (!release?.down || !removedByDown(ctx.view, stack).some(({ Name }) => Name === service))
      refusePlainly(`service ${service} is not down`);
    const pulled = { ...release.down.pulled, [service]: image };
    return ctx.submit([patchOf("releases", release, { down: { ...release.down, pulled } })]);
  });
  return {};
}

/** The error message for a rollback to a release that `compose down` has made. */
export function noServicesText({ stack, number }: Release): string {
  return `release ${number} of ${stack} has no services. Choose another one: swarmd stack history ${stack}`;
}
