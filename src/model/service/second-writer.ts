import type { ServiceSpec } from "../api/service-spec.ts";
import { readService } from "./read-service.ts";

/** The volumes that the service mounts writable, if it keeps its data (`swarmd.data=keep`). */
function keptWrites(spec: ServiceSpec | undefined): readonly string[] {
  const { data, mounts } = readService(spec);
  if (data !== "keep") return [];
  return mounts
    .filter(({ Type, ReadOnly }) => Type === "volume" && ReadOnly !== true)
    .map(({ Source }) => Source ?? "")
    .filter(name => name !== "");
}

/**
 * Checks a deployment for a second writer of a kept volume. For example, if `db` was renamed to `postgres`
 * in the file, the old `db` would keep writing beside the new service. Returns an error message, or null.
 *
 * @param wanted - the specs to deploy.
 * @param deployed - the specs that run now.
 * @param others - the names of the running services that the deployment leaves alone.
 */
export function secondWriter(
  wanted: readonly ServiceSpec[],
  deployed: readonly ServiceSpec[],
  others: readonly string[],
): string | null {
  const present = new Map(deployed.map(spec => [spec.Name, spec]));
  const writers = new Map(
    others.flatMap(name => keptWrites(present.get(name)).map(volume => [volume, name])),
  );
  for (const spec of wanted) {
    const alreadyWritten = new Set(keptWrites(present.get(spec.Name)));
    const volume = keptWrites(spec).find(name => writers.has(name) && !alreadyWritten.has(name));
    if (volume !== undefined)
      return `${spec.Name} would write to volume ${volume} beside ${writers.get(volume)}`;
  }
  return null;
}
