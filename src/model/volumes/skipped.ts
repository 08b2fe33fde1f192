import { isIn } from "../../base/lookups.ts";
import { volumeNames } from "../service/local-volumes.ts";
import { readService, type ServiceSettings } from "../service/read-service.ts";
import type { Mounting } from "./users.ts";

/** Caches, by spec, the service's settings with only the mounts that backups skip. */
const known = new WeakMap<Mounting["spec"], ServiceSettings>();

/** Whether the service's labels exclude this volume of the slot from backups. */
export function isSkipped({ id, spec }: Mounting, slot: number, name: string): boolean {
  const skipping = known.getOrInsertComputed(spec, () => {
    const settings = readService(spec);
    const mounts = settings.mounts.filter(({ Target = "" }) =>
      isIn(settings.backup.skipped, Target),
    );
    return { ...settings, mounts };
  });
  return isIn(volumeNames(skipping, id, { slot: String(slot), globalDrivers: [] }), name);
}
