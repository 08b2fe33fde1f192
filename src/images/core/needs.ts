import { NO_IDS } from "../../base/ids.ts";
import type { NamedSpec } from "../../model/api/service-spec.ts";
import { authOf } from "../../model/service/edit-spec.ts";
import { imagesOf } from "../../model/service/images.ts";
import { isClusterImage } from "../../model/service/options/cluster-image.ts";
import { readService } from "../../model/service/read-service.ts";
import { runsContinuously } from "../../model/service/role.ts";
import type { Task } from "../../model/state/rows.ts";
import { isServing } from "../../model/state/serving.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { homesOf } from "../../model/volumes/homes.ts";
import type { MoveScope } from "../../model/volumes/moves.ts";
import { imagesToTakeOver } from "../../model/volumes/standbys.ts";
import { isKept, keepsData, mountedNames } from "../../model/volumes/users.ts";
import { ServiceDraft } from "../../orchestrator/core/draft.ts";
import { FreePlaces } from "../../orchestrator/core/free-places.ts";
import { interruptedTasks } from "../../orchestrator/core/move-planner.ts";
import { nodeOf } from "../../orchestrator/core/nodes.ts";
import { platformKey } from "../../scheduler/core/demand.ts";
import { fitsAny } from "../../scheduler/core/filters.ts";
import { mayTake } from "./rights.ts";

/**
 * Computes which images must be on which nodes before an operation stops a service, so that the service
 * can start again (docs/design/interruptions.md). before-stop.ts then has them pulled.
 */

export interface ImageNeed {
  readonly service: string;
  readonly image: string;
  readonly registryAuth: string;
  /** It is enough that one of these nodes has the image. */
  readonly nodeIds: readonly string[];
}

/** Maximum number of candidate nodes that are asked for an image. */
const ASKED_MAX = 3;

/** The images that a move of volumes needs on its target node. */
export function needsOfMove(view: StateView, move: MoveScope): readonly ImageNeed[] {
  // By image: the newest registry credentials, which take precedence over those of a running task's spec.
  const newestAuth = imagesToTakeOver(view, move.names);
  const leaving = interruptedTasks(view, move).filter(({ nodeId }) => nodeId !== move.toId);
  return specsToRestart(view, leaving)
    .flatMap(spec => needsOn(view, spec, [move.toId]))
    .map(need => ({ ...need, registryAuth: newestAuth.get(need.image) ?? need.registryAuth }));
}

/** The images that a drain needs. Services whose data ties them to a node wait or are moved instead. */
export function needsOfDrain(view: StateView, nodeId: string): readonly ImageNeed[] {
  if (!isReady(view, nodeId)) return [];
  return specsToRestart(view, view.tasksOfNode(nodeId)).flatMap(spec => {
    // Use the current spec, because labels and constraints can change without a new task.
    const present = view.serviceByName(spec.Name)?.spec;
    if (present === undefined) return [];
    const isTiedToNode = readService(present).stateful || homeIdsOf(view, present).length > 0;
    if (isTiedToNode) return [];
    const otherNodes = candidatesFor(view, present).filter(id => id !== nodeId);
    return needsOn(view, spec, otherNodes);
  });
}

/** The images that a restore needs. `specs` are those with which the project starts again. */
export function needsOfRestore(view: StateView, specs: readonly NamedSpec[]): readonly ImageNeed[] {
  return specs.filter(runsContinuously).flatMap(spec => {
    const homeIds = homeIdsOf(view, spec);
    if (homeIds.length === 0) return needsOn(view, spec, candidatesFor(view, spec));
    return homeIds.flatMap(id => needsOn(view, spec, [id]));
  });
}

/** The images that a rollback needs. `specs` are those of the services that change. Stopped ones stay so. */
export function needsOfRollback(
  view: StateView,
  specs: readonly NamedSpec[],
  nowMs: number,
): readonly ImageNeed[] {
  const running = specs.filter(spec => !view.serviceByName(spec.Name)?.isStopped);
  const inPlace = running.flatMap(spec => needsOfServiceRollback(view, spec, nowMs));
  return [...inPlace, ...needsOfRestore(view, running)].filter(({ nodeIds }) => nodeIds.length > 0);
}

/**
 * The images that must be on a service's nodes before its rollback. Usually none, because the new task
 * pulls its image while the old one still runs. That is impossible if the new task needs the old one's
 * address, port or resources.
 */
export function needsOfServiceRollback(
  view: StateView,
  spec: NamedSpec,
  nowMs: number,
): readonly ImageNeed[] {
  const service = view.serviceByName(spec.Name);
  if (service === undefined) return [];
  const draft = new ServiceDraft(view, { ...service, spec }, { nowMs, ids: NO_IDS });
  const competesWithOldTask =
    readService(spec).fixedAddresses.length > 0 || new FreePlaces(draft).limited;
  if (!competesWithOldTask) return [];
  const serving = view.tasksOfService(service.id).filter(task => isServing(view, task));
  return [...new Set(serving.map(({ nodeId }) => nodeId))].flatMap(id => needsOn(view, spec, [id]));
}

/**
 * The nodes to ask for an image. A worker may download a manager's copy only once it has a task that needs
 * it, which is after the stop. For such a worker it is enough that a manager has the image, so managers are
 * asked too.
 */
export function nodesToAsk(view: StateView, { image, nodeIds }: ImageNeed): readonly string[] {
  const architectureOf = (id: string): string | undefined =>
    nodeOf(view, id)?.description?.architecture;
  // The nodes that may not fetch a manager's copy yet. Only images with a digest have such copies.
  const waiting = nodeIds.filter(id => image.includes("@") && !mayTake(view, image, id));
  const managers = view
    .table("members")
    .unordered()
    .map(({ nodeId }) => nodeId)
    .filter(id => isReady(view, id));
  // An image that no registry has comes only from managers, so they are asked first.
  if (waiting.length > 0 && isClusterImage(image)) return [...new Set([...managers, ...nodeIds])];
  // A manager's copy of a registry's image helps only nodes with the same architecture.
  const alike = managers.filter(id => waiting.map(architectureOf).includes(architectureOf(id)));
  return [...new Set([...nodeIds, ...alike])];
}

/**
 * The specs of the tasks that run now. Others are left out, so that a missing image of a service that is
 * down anyway does not block the rescue of its data.
 */
function specsToRestart(view: StateView, tasks: readonly Task[]): readonly NamedSpec[] {
  const specs = tasks
    .filter(
      ({ desiredState, status }) =>
        desiredState === "running" && ["starting", "running"].includes(status.state),
    )
    .flatMap(task => specOfTask(view, task)?.spec ?? []);
  return [...new Set(specs)].filter(spec => !readService(spec).isGlobal);
}

/** The spec's images that no task of its service runs on any of the candidate nodes. */
function needsOn(
  view: StateView,
  spec: NamedSpec,
  candidates: readonly string[],
): readonly ImageNeed[] {
  const present = runningTasksOf(view, spec)
    .filter(({ nodeId }) => candidates.includes(nodeId))
    .flatMap(task => imagesOf(readService(specOfTask(view, task)?.spec)));
  const nodeIds = candidates.slice(0, ASKED_MAX);
  return imagesOf(readService(spec))
    .filter(image => !present.includes(image))
    .map(image => ({ service: spec.Name, image, registryAuth: authOf(spec), nodeIds }));
}

function runningTasksOf(view: StateView, { Name }: NamedSpec): readonly Task[] {
  return view
    .tasksOfService(view.serviceByName(Name)?.id ?? "")
    .filter(({ status }) => status.state === "running");
}

function isReady(view: StateView, nodeId: string): boolean {
  return nodeOf(view, nodeId)?.status.state === "ready";
}

/** The ready nodes that have the spec's *kept* volumes: those whose data ties their users to a node. */
function homeIdsOf(view: StateView, spec: NamedSpec): readonly string[] {
  const names = [...mountedNames({ id: "", spec }).keys()].filter(
    name => keepsData({ spec }) || isKept(view, name),
  );
  const ids = names.flatMap(name => homesOf(view, name)).map(({ nodeId }) => nodeId);
  return [...new Set(ids)].filter(id => isReady(view, id));
}

/** The nodes that could run the spec. Those that run the service come first: they may have its old images. */
function candidatesFor(view: StateView, spec: NamedSpec): readonly string[] {
  const { meets, platforms } = readService(spec).placement;
  const used = new Set(runningTasksOf(view, spec).map(({ nodeId }) => nodeId));
  return [...view.table("nodes").all()]
    .filter(node => node.status.state === "ready" && node.spec.Availability === "active")
    .filter(node => meets(node) && fitsAny(node.description, new Set(platforms.map(platformKey))))
    .map(({ id }) => id)
    .sort((a, b) => Number(used.has(b)) - Number(used.has(a)));
}
