import type { Mount, NamedSpec } from "../api/service-spec.ts";
import { scoped, stackOf, unscoped } from "../state/stack-names.ts";
import { uniqueName } from "../text/made-up-names.ts";
import { withMounts } from "./edit-spec.ts";
import { readService } from "./read-service.ts";

/** In a compose project, an anonymous volume has a name that ends with the slot of its replica. */

const ANY_SLOT = "{{.Task.Slot}}";

/** The name of a service's anonymous volume at `target`. `service` is its name in the compose file. */
export function anonymousVolume(
  project: string,
  service: string,
  target: string,
  slot: string,
): string {
  return scoped(project, `${uniqueName(`${service} ${target}`)}-${slot}`);
}

/** Such a name ends with a hash and a slot. That of a project's path ends with the hash. */
export function isAnonymousVolume(name: string): boolean {
  return /-[0-9a-f]{6}-\d{1,5}$/.test(name);
}

function isNamedAfter({ Name, Labels }: NamedSpec, { Source, Target = "" }: Mount): boolean {
  const stack = stackOf(Labels);
  return Source === anonymousVolume(stack, unscoped(stack, Name), Target, "1");
}

/**
 * Gives each replica its own anonymous volumes. The first one keeps those that it has. A volume that the
 * service borrows from one of the project's other services (`volumes_from`) stays shared.
 */
export function withVolumePerReplica(spec: NamedSpec, project: readonly NamedSpec[]): NamedSpec {
  // If the cluster does not accept the name in the file, the service has one with a hash instead.
  const isRenamed = /-[0-9a-f]{6}$/.test(spec.Name);
  const isOwn = (mount: Mount): boolean =>
    isNamedAfter(spec, mount) ||
    (isRenamed &&
      isAnonymousVolume(mount.Source ?? "") &&
      !project.some(other => isNamedAfter(other, mount)));
  const { mounts } = readService(spec);
  if (!mounts.some(isOwn)) return spec;
  const inAnySlot = (mount: Mount): Mount => ({
    ...mount,
    Source: (mount.Source ?? "").replace(/-1$/, `-${ANY_SLOT}`),
  });
  return withMounts(
    spec,
    mounts.map(mount => (isOwn(mount) ? inAnySlot(mount) : mount)),
  );
}
