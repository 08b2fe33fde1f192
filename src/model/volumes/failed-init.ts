import type { ServiceSpec } from "../api/service-spec.ts";
import { initDirectoryOf } from "../service/database-servers.ts";
import { readService } from "../service/read-service.ts";
import { stackOf, unscoped } from "../state/stack-names.ts";
import type { StateView } from "../state/view.ts";
import type { SlotVolume } from "../state/volume-rows.ts";
import { composeCommand } from "../text/compose-commands.ts";
import { homesOf, hostOfVolume } from "./homes.ts";

/**
 * The images of databases run their init scripts only at the first start. If that start fails, the next
 * one succeeds, but on an incomplete database. The volume's record remembers the failure until a user
 * deletes or accepts the data.
 */

/** The volume of the service's database whose first start has failed. Null if there is none. */
export function failedInitOf(view: StateView, spec: ServiceSpec): SlotVolume | null {
  const directory = initDirectoryOf(spec);
  if (directory === null) return null;
  return homesOf(view, directory.volume).find(({ hasFailedInit }) => hasFailedInit) ?? null;
}

/** Explains a failed initialization, and the two ways to continue. */
export function failedInitText(view: StateView, spec: ServiceSpec, volume: SlotVolume): string {
  const stack = stackOf(spec.Labels);
  const name = unscoped(stack, readService(spec).name);
  const copy = `${hostOfVolume(view, volume)}/${volume.name}`;
  return (
    `its first start did not finish, and later starts skip the init scripts, so volume ${volume.name} may ` +
    `be incomplete. To start again without its data, remove ${name} if it still exists ` +
    `(${composeCommand(stack, `down ${name}`)}), and run swarmd volume rm ${copy}. ` +
    `To keep the data: swarmd volume use ${copy}`
  );
}
