import { readService } from "../../model/service/read-service.ts";
import { sameTasks } from "../../model/service/spec-equality.ts";
import type { Side } from "../../model/state/overlay.ts";
import type { Release } from "../../model/state/release-rows.ts";
import { openSwitchOf, releasesOf } from "../../model/state/releases.ts";
import type { ServiceSpecVersion, Task } from "../../model/state/rows.ts";
import { isServing } from "../../model/state/serving.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import { isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";

/**
 * Decides which tasks call the spare tasks of their stack during a switch: the spare ones themselves, and
 * all new tasks while the old ones have the traffic. So a new front end is checked with the new API.
 */

/** Null for a task that calls the serving tasks, as usual. */
export function sideOf(view: StateView, task: Task): Side | null {
  const version = specOfTask(view, task);
  const stack = stackOf(version?.spec.Labels);
  if (version === undefined || stack === "") return null;
  if (task.isSpare) return { stack, role: roleOfSpare(view, task) };
  const release = beforeSwitch(releasesOf(view, stack).at(-1));
  const { isJob, hostRoutes, forkRoutes } = readService(version.spec);
  // A site that does not switch has visitors, who must reach the version that serves.
  if (!release || hostRoutes.length + forkRoutes.length > 0 || !isNewIn(view, release, version))
    return null;
  // A job has no visitors, and may be the migration for which an unchecked task waits.
  return { stack, role: isJob ? "unready" : "caller" };
}

/** Whether this change of a release may change the sides of its stack's tasks. */
export function changesSides(before: Release | null, after: Release | null): boolean {
  return beforeSwitch(before)?.watched !== beforeSwitch(after)?.watched;
}

function beforeSwitch(release: Release | null | undefined): Release | null {
  return release && openSwitchOf(release)?.serves === "old" ? release : null;
}

function roleOfSpare(view: StateView, task: Task): Side["role"] {
  const { status, desiredState } = task;
  if (status.hasExited || !isWanted(desiredState)) return "unready";
  if (isServing(view, task)) return "ready";
  return status.isAwaitingSites ? "unchecked" : "unready";
}

/**
 * Whether the release has brought this version of a service. An unchanged proxy must keep sending visitors
 * to the old tasks, even if it restarts or is scaled meanwhile.
 */
function isNewIn(view: StateView, release: Release, version: ServiceSpecVersion): boolean {
  const isOlder = ({ createdAtMs }: ServiceSpecVersion) => createdAtMs < release.createdAtMs;
  if (isOlder(version)) return false;
  const { spec, serviceId } = version;
  if (readService(spec).oneOff !== null) return true;
  if (!release.watched.includes(spec.Name)) return false;
  const older = view.specsOfService(serviceId).filter(isOlder);
  const last = older.toSorted((a, b) => a.specVersion - b.specVersion).at(-1);
  return last === undefined || !sameTasks(last.spec, spec);
}
