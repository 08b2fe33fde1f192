import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { databaseDirectories } from "../../../model/service/database-servers.ts";
import { localMounts } from "../../../model/service/local-volumes.ts";
import { isBuiltImage } from "../../../model/service/options/project-files.ts";
import { readService } from "../../../model/service/read-service.ts";
import { roleOf } from "../../../model/service/role.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import { withStateOf } from "../../../model/service/stopping.ts";
import type { Task } from "../../../model/state/rows.ts";
import { compareByAge } from "../../../model/state/task-age.ts";
import { type StateView, specOfTask } from "../../../model/state/view.ts";
import { writableKeptVolumes } from "../../../model/volumes/users.ts";
import type { Step } from "./steps.ts";

/**
 * Decides which images an automatic rollback may downgrade. A new image may have converted the data on its
 * volume, so that the old image cannot start (docs/design/releases.md). The rollback takes that risk for
 * the project's own code, the images that it builds, because those must all have one version. A third-party
 * image with such a volume is downgraded only if it may have caused the failure.
 */

export interface Culprits {
  /** The names of the services that have failed. */
  readonly failed: readonly string[];
  /** The failed service whose site gives errors. */
  readonly site?: string | undefined;
}

/** The steps of an automatic rollback that are safe, and the services that keep their new image. */
export function withoutRiskyDowngrades(
  view: StateView,
  all: readonly Step[],
  { failed, site }: Culprits,
): { readonly steps: readonly Step[]; readonly keptImages: readonly string[] } {
  // A site whose own image is unchanged may be a proxy that passes on the errors of new code.
  const isProxy =
    site !== undefined && !all.some(step => step.after?.Name === site && changesImage(step));
  const proxy = isProxy ? view.serviceByName(site) : undefined;
  // The steps whose service keeps its new image, each with the spec that has that image.
  const kept = new Map<Step, NamedSpec>();
  for (const step of all) {
    const writer = newerWriter(view, step);
    if (writer === undefined || isOwnCode(writer)) continue;
    const hasFailed =
      failed.includes(writer.Name) && imageOf(writer) === imageOf(step.before?.spec);
    const mayBeCause = hasFailed || (proxy !== undefined && mayBeBackend(writer, proxy.spec));
    if (!mayBeCause) kept.set(step, writer);
  }
  // If the rollback takes an image away from one service, it takes it from all: they are one program, such
  // as a web server and its queue worker. Databases are exempt, because their image also runs tools and
  // unrelated servers.
  const withdrawn = all
    .filter(step => !kept.has(step) && changesImage(step))
    .map(({ before }) => imageOf(before?.spec));
  for (const [step, writer] of kept)
    if (withdrawn.includes(imageOf(writer)) && !isDatabase(writer)) kept.delete(step);
  const steps = all.flatMap((step): Step | [] => {
    const { before } = step;
    const after = kept.get(step);
    if (after === undefined || before === undefined) return step;
    return sameTasks(before.spec, after) ? [] : { before, after: withStateOf(after, before.spec) };
  });
  return { steps, keptImages: [...kept.values()].map(({ Name }) => Name) };
}

/** The spec that last ran on the service's persistent volumes, if the step gives them another image. */
function newerWriter(view: StateView, { before, after }: Step): NamedSpec | undefined {
  // Ignore services that are created or removed, and those that run once, such as migrations.
  if (before === undefined || after === undefined || roleOf(view, before) === "step")
    return undefined;
  const last = view.tasksOfService(before.id).filter(mayHaveRun).sort(compareByAge).at(-1);
  const spec = last && specOfTask(view, last)?.spec;
  if (spec === undefined || imageOf(spec) === imageOf(after)) return undefined;
  const volumes = writableKeptVolumes(view, spec);
  return volumesOf(after).some(name => volumes.includes(name)) ? spec : undefined;
}

/**
 * Whether the task may have started. A task in the state `ready` that is told to run may have started
 * without having reported it yet.
 */
function mayHaveRun({ runningSinceMs, desiredState, status: { state } }: Task): boolean {
  return (
    runningSinceMs > 0 || state === "starting" || (state === "ready" && desiredState === "running")
  );
}

function isOwnCode(spec: NamedSpec): boolean {
  return isBuiltImage(readService(spec).image) && !isDatabase(spec);
}

/**
 * Whether the service may be the application behind a proxy such as nginx. The sign is a volume that both
 * mount, as with WordPress.
 */
function mayBeBackend(spec: NamedSpec, proxy: NamedSpec): boolean {
  return volumesOf(spec).some(name => volumesOf(proxy).includes(name)) && !isDatabase(spec);
}

function isDatabase(spec: NamedSpec): boolean {
  return databaseDirectories(spec).length > 0;
}

function volumesOf(spec: NamedSpec): readonly string[] {
  return localMounts(readService(spec), []).map(({ Source = "" }) => Source);
}

function changesImage({ before, after }: Step): boolean {
  return imageOf(before?.spec) !== imageOf(after);
}

/** The image's digest, or else its name. The digest is preferred, because an image can have several names. */
function imageOf(spec: NamedSpec | undefined): string {
  return readService(spec).image.replace(/^.*@/, "");
}
