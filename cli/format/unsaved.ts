import type { UnsavedData } from "../../src/model/answers/bucket-views.ts";
import { BACKUP_LABEL, OFF } from "../../src/model/service/options/backup.ts";

/** Names each volume or path without a backup, if any, and then the label that accepts this. */
export function unsavedLines(unsaved: readonly UnsavedData[] = []): readonly string[] {
  if (unsaved.length === 0) return [];
  return [
    ...new Set(unsaved.map(({ place, reason }) => `${place} has no backup: ${reason}`)),
    `If that is intended, give the service the label ${BACKUP_LABEL}=${OFF}: see swarmd status`,
  ];
}
