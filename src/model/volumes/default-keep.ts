import { isIn } from "../../base/lookups.ts";
import type { Mount } from "../api/service-spec.ts";
import { localMounts, volumeNames } from "../service/local-volumes.ts";
import { readService } from "../service/read-service.ts";
import { mostSlotsOf } from "../service/replicas.ts";
import type { Service } from "../state/rows.ts";
import { isTerminal, isWanted } from "../state/task-state.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import type { SlotVolume } from "../state/volume-rows.ts";
import { readVolume } from "./read-volume.ts";

/**
 * Decides which volumes are kept although no service has the label `swarmd.data`
 * (docs/design/volumes.md#kept-by-default). Such a volume ties only its *writers* to its node.
 */

const WRITTEN_NAMES = new WeakMap<Service["spec"], readonly string[]>();

/**
 * A name that depends on the node asks for a separate volume on each node. Options of the driver often bind
 * a directory that all hosts share, such as that of GlusterFS.
 */
function mayHoldOnlyCopy({ ReadOnly, Source = "", VolumeOptions }: Mount): boolean {
  const hasOptions = Object.keys(VolumeOptions?.DriverConfig?.Options ?? {}).length > 0;
  return !ReadOnly && !hasOptions && !/\{\{.*\.Node\b/.test(Source);
}

/** The volumes of which the service is a writer. */
function writtenNames({ id, spec }: Pick<Service, "id" | "spec">): readonly string[] {
  return WRITTEN_NAMES.getOrInsertComputed(spec, () => {
    const settings = readService(spec);
    const { name, labels, mode, data, isGlobal, oneOff } = settings;
    if (data !== "prefer" || isGlobal || oneOff !== null) return [];
    const mounts = localMounts(settings, null).filter(mayHoldOnlyCopy);
    return volumeNames({ name, labels, mounts }, id, { slot: mode === "replicated" ? "1" : "0" });
  });
}

/** A companion has as many replicas as its main service. */
function hasOneReplica(view: StateView, { spec }: Service): boolean {
  const { main } = readService(spec);
  return mostSlotsOf((main === null ? undefined : view.serviceByName(main))?.spec ?? spec) === 1;
}

/** Whether each service has nodes that meet its constraints, but no node suits them all. */
function excludeEachOther(view: StateView, services: readonly Service[]): boolean {
  if (services.length < 2) return false;
  const nodes = view.table("nodes").unordered();
  const placements = services.map(({ spec }) => readService(spec).placement);
  const isSuitable = nodes.some(node => placements.every(({ meets }) => meets(node)));
  return !isSuitable && placements.every(({ meets }) => nodes.some(meets));
}

/** The volume's writers, if they can all use one copy. Otherwise none: each node has its own. */
function writersOfOneCopy(view: StateView, name: string): readonly Service[] {
  const writers = view.servicesMounting(name).filter(user => isIn(writtenNames(user), name));
  const areSingle = writers.every(writer => hasOneReplica(view, writer));
  return areSingle && !excludeEachOther(view, writers) ? writers : [];
}

/** Whether the service keeps the volume by default, as soon as only one copy of it is in use. */
export function wouldKeep(view: StateView, { id }: Pick<Service, "id">, name: string): boolean {
  return writersOfOneCopy(view, name).some(writer => writer.id === id);
}

/**
 * The services that keep the volume by default.
 *
 * @param homeIds - the nodes that are homes of the volume, if they are about to differ from the records.
 */
export function defaultKeepers(
  view: StateView,
  name: string,
  homeIds?: readonly string[],
): readonly Service[] {
  const writers = writersOfOneCopy(view, name);
  if (writers.length === 0) return [];
  const records = view.volumesNamed(name);
  if (records.some(row => readVolume(row).state === "remote")) return [];
  // A home is recorded only after a task has started, so the tasks count too.
  const tasks = writers
    .flatMap(({ id }) => view.tasksOfService(id))
    .filter(task => {
      const isLive = isWanted(task.desiredState) && !isTerminal(task.status.state);
      const spec = isLive && task.nodeId !== "" ? specOfTask(view, task)?.spec : undefined;
      return spec !== undefined && isIn(writtenNames({ id: task.serviceId, spec }), name);
    });
  const homes = records.filter(row => readVolume(row).state === "home");
  // A copy that only a reader has created must not tie a writer that has yet to start.
  const isReaders = (home: SlotVolume): boolean => {
    const owner = view.serviceByName(home.serviceName);
    const isWriter = writers.some(({ id }) => id === owner?.id);
    return owner !== undefined && !isWriter && readVolume(home).owner === "plain";
  };
  if (homeIds === undefined && tasks.length === 0 && homes.some(isReaders)) return [];
  const nodeIds = homeIds ?? homes.map(({ nodeId }) => nodeId);
  const copies = new Set([...nodeIds, ...tasks.map(({ nodeId }) => nodeId)]).size;
  // A new volume that services share must not make them wait for one node that suits them all.
  return copies === 1 || (copies === 0 && view.servicesMounting(name).length === 1) ? writers : [];
}
