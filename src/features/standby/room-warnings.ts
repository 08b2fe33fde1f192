import { listed } from "../../base/text.ts";
import type { OperationContext } from "../../control/context.ts";
import type { Service } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { homesOf } from "../../model/volumes/homes.ts";
import { standbyGroups, standbysOf } from "../../model/volumes/standbys.ts";
import { mountedNames } from "../../model/volumes/users.ts";
import { answered, readyNodes, reportsOf } from "../volumes/ops/volume-reports.ts";
import { exitSpaceShortage, standbySpaceShortage } from "./core/room-notes.ts";

/** How long a deployment waits for sizes. */
const MEASURE_WAIT_MS = 2_000;

/** Warns of hosts that lack room for the standbys that these services get or lose in the `planned` state. */
export async function roomWarnings(
  ctx: OperationContext,
  planned: StateView,
  services: readonly Service[],
): Promise<readonly string[]> {
  const groups = standbyGroups(planned);
  const mounted = services.flatMap(service => [...mountedNames(service).keys()]);
  const wanted = new Set(mounted.map(name => groups.get(name) ?? []));
  // The groups of volumes that should have a standby, and have no copy yet.
  const entering = [...wanted].filter(
    names => names.length > 0 && !standbysOf(planned, names)[0]?.copy,
  );
  // The standbys that no service asks for any more.
  const leaving = standbysOf(planned, mounted).filter(
    row => !row.names.some(name => groups.has(name)),
  );
  const warn = async (
    names: readonly string[],
    shortageFor: (bytes: number) => string | null,
  ): Promise<readonly string[]> => {
    const bytes = await sizeOf(ctx, names);
    const unknown = "the data could not be measured in time, so the free space was not checked";
    const shortage = shortageFor(bytes ?? 0) ?? (bytes === null ? unknown : null);
    return shortage === null ? [] : [`${listed(names)}: ${shortage}`];
  };
  const warnings = await Promise.all([
    ...entering.map(names => warn(names, bytes => standbySpaceShortage(planned, names, bytes))),
    ...leaving.map(({ names, homeId }) =>
      warn(names, bytes => exitSpaceShortage(planned, homeId, bytes)),
    ),
  ]);
  return warnings.flat();
}

/** The bytes of the volumes on their home. Null if that is unknown. */
async function sizeOf(ctx: OperationContext, names: readonly string[]): Promise<number | null> {
  const homes = new Set(names.flatMap(name => homesOf(ctx.view, name)).map(({ nodeId }) => nodeId));
  if (homes.size === 0) return 0;
  const nodes = ctx.asker === null ? [] : readyNodes(ctx).filter(({ id }) => homes.has(id));
  const reports = [...answered(await reportsOf(ctx, nodes, names, MEASURE_WAIT_MS)).values()];
  const sizes = reports.flatMap(({ volumes }) => volumes.map(({ size }) => size));
  if (reports.length === 0 || sizes.includes(null)) return null;
  return sizes.reduce((sum, size) => sum + (size?.bytes ?? 0), 0);
}
