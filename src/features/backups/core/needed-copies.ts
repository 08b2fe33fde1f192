import type { BackupView } from "../../../model/answers/bucket-views.ts";
import { OFF } from "../../../model/service/options/backup.ts";
import type { Backup, UnsentCopy } from "../../../model/state/bucket-rows.ts";
import { isSupported } from "../../../model/state/versions.ts";
import type { StateView } from "../../../model/state/view.ts";
import { pinnedBackups } from "./projects.ts";
import { backupSource } from "./schedule.ts";

/** Which *shadow copies*, the local copies of volumes that backups read, the nodes must keep. */

/** The copy that a node holds because the bucket lacks it, if a release or a `down` needs that copy. */
export function neededCopy(view: StateView, { id, unsent }: Backup): UnsentCopy | null {
  if (!unsent) return null;
  return unsent.isBeforeDown || pinnedBackups(view, id).includes(unsent.atMs) ? unsent : null;
}

/** By node id: the volumes whose shadow copies the node must keep, for the next backup or a release. */
export function neededShadowCopies(
  view: StateView,
  backups: readonly BackupView[],
): ReadonlyMap<string, readonly string[]> {
  const nodes = view
    .table("nodes")
    .unordered()
    .filter(node => node.status.state === "ready" && isSupported(node));
  const shadowCopies = new Map(nodes.map(({ id }): [string, string[]] => [id, []]));
  for (const { name, schedule } of backups) {
    if (schedule !== OFF) shadowCopies.get(backupSource(view, name).nodeId)?.push(name);
  }
  // Also keep copies that the bucket still needs, even if the volume is out of use or was removed.
  for (const row of view.table("backups").unordered()) {
    const names = shadowCopies.get(neededCopy(view, row)?.nodeId ?? "");
    if (names !== undefined && !names.includes(row.id)) names.push(row.id);
  }
  return shadowCopies;
}
