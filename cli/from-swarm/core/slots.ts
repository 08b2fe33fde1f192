import { compareTaskStates, isTerminal } from "../../../src/model/state/task-state.ts";
import type { ApiService, ApiTask } from "../../types.ts";
import { settingsOf } from "./swarm.ts";

/** Where the replicas of a service are, on either side. */

export interface Replica {
  readonly slot: number;
  /** The node on which it runs, or ran last. Empty if it never had one. */
  readonly nodeId: string;
  /** Whether it should run. Otherwise it has ended permanently, like a job that is complete. */
  readonly isAlive: boolean;
  /** Whether it runs, or has a node and has not failed. */
  readonly isSound: boolean;
  /** The oldest first. */
  readonly tasks: readonly ApiTask[];
}

/** Whether the task runs, or is on its way there. */
export function isLive({ DesiredState, Status }: ApiTask): boolean {
  return compareTaskStates(DesiredState, "shutdown") < 0 && !isTerminal(Status.State);
}

export function isRunning(task: ApiTask): boolean {
  return isLive(task) && task.Status.State === "running";
}

function isPlaced(task: ApiTask): boolean {
  return isLive(task) && Boolean(task.NodeID);
}

function hasFailed({ Status }: ApiTask): boolean {
  return Status.State === "failed" || Status.State === "rejected";
}

/** Sorted by slot. Of a job, only the present execution counts. */
export function replicasOf(
  service: ApiService,
  tasksOfService: readonly ApiTask[],
): readonly Replica[] {
  const { isGlobal } = settingsOf(service);
  const iteration = service.JobStatus?.JobIteration.Index ?? 0;
  const present = tasksOfService
    .filter(task => task.DesiredState !== "remove" && (task.JobIteration?.Index ?? 0) === iteration)
    .sort((a, b) => (createdAt(a) < createdAt(b) ? -1 : 1));
  return [...Map.groupBy(present, task => (isGlobal ? task.NodeID : task.Slot)).values()]
    .map(tasks => ({
      slot: tasks[0]?.Slot ?? 0,
      nodeId: lastNode(tasks),
      isAlive: tasks.some(isLive),
      isSound: tasks.some(isRunning) || (tasks.some(isPlaced) && !tasks.some(hasFailed)),
      tasks,
    }))
    .sort((a, b) => a.slot - b.slot);
}

/** Without the zone, fractions of different lengths sort correctly. */
export function createdAt({ CreatedAt }: ApiTask): string {
  return CreatedAt.replace(/Z$/, "");
}

/** A task that was rejected, or is only prepared, has written nothing on its node. */
function lastNode(tasks: readonly ApiTask[]): string {
  const placed = tasks.filter(({ NodeID }) => NodeID);
  const hasRun = ({ Status }: ApiTask): boolean =>
    Boolean(Status.ContainerStatus?.ContainerID) &&
    ["starting", "complete", "failed", "shutdown"].includes(Status.State);
  return (placed.find(isRunning) ?? placed.findLast(hasRun) ?? placed.at(-1))?.NodeID ?? "";
}

export function byService(tasks: readonly ApiTask[]): ReadonlyMap<string, readonly ApiTask[]> {
  return Map.groupBy(tasks, ({ ServiceID }) => ServiceID);
}

interface PastTask {
  readonly Slot: number;
  readonly NodeID: string;
  readonly State: string;
  readonly Continues: boolean;
}

export interface Arrival {
  /** The ids of the nodes by their former ids. */
  readonly newIds: ReadonlyMap<string, string>;
  /** After a way back: the `createdAt` of the swarm's last task before it. Else empty. */
  readonly seenUntil: string;
}

/** The tasks with which a service arrives. */
export function pastTasks(
  service: ApiService,
  tasksOfService: readonly ApiTask[],
  { newIds, seenUntil }: Arrival,
): readonly PastTask[] {
  const { isGlobal } = settingsOf(service);
  return replicasOf(service, tasksOfService).flatMap(
    ({ slot: Slot, nodeId, isAlive, isSound, tasks }) => {
      if (isAlive) {
        const [NodeID, Continues] = [newIds.get(nodeId), tasks.some(isPlaced)];
        const State = Continues && !isSound ? "failed" : "shutdown";
        return NodeID === undefined ? [] : { Slot, NodeID, State, Continues };
      }
      // With all its tasks, its restart policy gives up again.
      return tasks.flatMap(task => {
        // swarmd may have moved the volumes since an old task. A job is complete even if its node has left.
        const isKnown = isGlobal || createdAt(task) > seenUntil;
        const NodeID = (isKnown && newIds.get(task.NodeID ?? "")) || "";
        const end = task.Status.State === "complete" ? "complete" : "shutdown";
        return isGlobal && NodeID === ""
          ? []
          : { Slot, NodeID, State: hasFailed(task) ? "failed" : end, Continues: false };
      });
    },
  );
}
