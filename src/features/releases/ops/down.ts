import { SwarmError } from "../../../base/errors.ts";
import { checkOperation } from "../../../control/access/rules.ts";
import { againIfStale, type OperationContext, submitInParts } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import { removalOf, SERVICE_OPERATIONS } from "../../../control/ops/services/services.ts";
import type { None } from "../../../control/views.ts";
import { patchOf } from "../../../model/state/change.ts";
import type { Provenance, Release } from "../../../model/state/release-rows.ts";
import { lastDownOf, releasesOf, removedByDown } from "../../../model/state/releases.ts";
import { parseImageReference } from "../../../model/text/reference.ts";
import { whyRestoring } from "../../../model/volumes/project-restores.ts";
import { newDown } from "../core/down.ts";
import { appendRelease } from "../core/history.ts";
import { forget } from "../core/release-planner.ts";
import { changeLines } from "../core/steps.ts";
import { provenanceFields } from "./provenance.ts";

/** The operations of `compose down`, and those on a project that is down. */

export interface DownArgs extends Pick<Provenance, "user"> {
  readonly name: string;
  /** Full names. Null: all services of the stack. */
  readonly services: readonly string[] | null;
}

export interface RemovedService {
  readonly id: string;
  readonly name: string;
}

/** Removes services, and records that as a release. */
export function takeDown(
  ctx: OperationContext,
  args: DownArgs,
): Promise<readonly RemovedService[]> {
  const { view } = ctx;
  const { name: stack, services: names } = args;
  const attempt = async (): Promise<readonly RemovedService[]> => {
    const all = servicesOfStack(view, stack);
    const removed = all.filter(({ spec }) => names?.includes(spec.Name) ?? true);
    if (removed.length === 0) return [];
    for (const { id } of removed)
      checkOperation(ctx, SERVICE_OPERATIONS["service.remove"].access, { ref: id });
    const record = appendRelease(ctx, stack, {
      origin: "compose down",
      ...provenanceFields(ctx, args),
      services: all.filter(service => !removed.includes(service)).map(({ spec }) => spec),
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
    });
    // During a restore, do not record the `down`, or the restore would bring the services back at its
    // end. Without the record, the releases are deleted, and the restore fails.
    const isRestoring = whyRestoring(view, stack) !== null;
    if (isRestoring && removed.length === all.length)
      ctx.warn(`${stack} loses its releases, because a restore is in progress`);
    const removals = removed.map(service => removalOf(view, service));
    await submitInParts(ctx, isRestoring ? removals : [...record.changes, ...removals]);
    return removed.map(({ id, spec }) => ({ id, name: spec.Name }));
  };
  return ctx.exclusive([`stack/${stack}`], () => againIfStale(attempt));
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
