import { MS_PER_MINUTE } from "../../base/units.ts";
import type { Labels } from "../api/service-spec.ts";
import type { Fork } from "../state/fork-rows.ts";
import { scoped, stackOf, unscoped } from "../state/stack-names.ts";
import type { StateView } from "../state/view.ts";
import { isDirectory, storedName } from "../volumes/directories.ts";

/** How long a temporary fork lasts after its last renewal. */
export const FORK_LEASE_MS = 10 * MS_PER_MINUTE;

/** The secret with the login of a fork's site, without the prefix of the fork. */
export const SITE_USERS = "site-users";

/** The fork to which an object with these labels belongs. */
export function forkOf(view: StateView, labels: Labels | undefined): Fork | undefined {
  return view.table("forks").get(stackOf(labels));
}

/** The fork of this name, unless only its name is left. */
export function existingFork(view: StateView, name: string): Fork | undefined {
  const fork = view.table("forks").get(name);
  return fork?.state === "removed" ? undefined : fork;
}

export function existingForks(view: StateView): readonly Fork[] {
  return [...view.table("forks").all()].filter(({ state }) => state !== "removed");
}

export function isFork(view: StateView, stack: string): boolean {
  return view.table("forks").get(stack) !== undefined;
}

/**
 * The fork's own name for a volume, network, secret or config that its file calls `name`. That may be a name
 * in production, in the fork itself, or of no project, as with `name` or `external`.
 */
export function forkedName({ id, of }: Pick<Fork, "id" | "of">, name: string): string {
  if (unscoped(id, name) !== name) return name;
  const own = unscoped(of, name);
  return scoped(id, own === name ? `external-${name}` : own);
}

/** The fork's volume in place of a volume, or of a directory of the host (`PROJECT:PATH`). */
export function forkedVolumeName(fork: Pick<Fork, "id" | "of">, name: string): string {
  return isDirectory(name) ? scoped(fork.id, storedName(name)) : forkedName(fork, name);
}
