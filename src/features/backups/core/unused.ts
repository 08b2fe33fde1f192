import type { UnusedBackup } from "../../../model/answers/bucket-views.ts";
import { allRemovedByDown } from "../../../model/state/releases.ts";
import type { StateView } from "../../../model/state/view.ts";
import { directoriesWrittenBy, writersOf } from "../../../model/volumes/directories.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { isInUse } from "../../../model/volumes/listing.ts";
import { shownLast } from "./bucket-view.ts";

/** The backups of the volumes and directories that a removed service gets again when it returns. */
export function unusedBackups(view: StateView): readonly UnusedBackup[] {
  const lastWriters = new Map(
    allRemovedByDown(view).flatMap(spec =>
      directoriesWrittenBy(spec)
        .filter(name => writersOf(view, name).length === 0)
        .map(name => [name, spec.Name] as const),
    ),
  );
  return [...view.table("backups").all()].flatMap(({ id: name, last, unsent }) => {
    const homes = homesOf(view, name);
    const service = homes[0]?.serviceName ?? lastWriters.get(name);
    if (!(last ?? unsent) || service === undefined || homes.some(home => isInUse(view, home)))
      return [];
    return {
      name,
      service,
      last: shownLast(last),
    };
  });
}
