import { leftBehindText, type VolumeDetails } from "./slot-views.ts";

/** The API's answers to a dry run: where tasks would run after a change of a service or node. */

/** The tasks on a node after the planned change. */
export interface PlannedNode {
  readonly nodeId: string;
  readonly hostname: string;
  /** Tasks that do not change. */
  readonly kept: number;
  /** New tasks. */
  readonly added: number;
  /** Tasks that end. */
  readonly removed: number;
}

/** Tasks without a node that wait for the same reason. */
export interface PlannedWait {
  readonly tasks: number;
  /** The reason, as in the status of such a task. */
  readonly reason: string;
  /** Names of the hosts that were meant to run the tasks. Empty if any host would do. */
  readonly nodes: readonly string[];
}

/** Where tasks would go. */
export interface TasksPlan {
  /** The nodes that have some of the tasks before or after the change, by host name. */
  readonly nodes: readonly PlannedNode[];
  readonly waiting: readonly PlannedWait[];
  /** Whether the update would stop before its end, because of waiting tasks. */
  readonly unfinished: boolean;
}

/** The result of changing the availability of a node. */
export interface NodePlan extends TasksPlan {
  /** The volumes without which tasks would start elsewhere. Absent: none. */
  readonly leftBehind?: readonly VolumeDetails[];
  /** The names of the services that would start tasks, and of those that would stop some. */
  readonly starting: readonly string[];
  readonly stopping: readonly string[];
  /** The services that keep their containers across restarts, and would get new ones on other nodes. */
  readonly recreated: readonly string[];
}

/** What the tasks that move would leave on the node. */
export function lossLines({
  leftBehind = [],
  recreated = [],
}: Partial<NodePlan>): readonly string[] {
  return [
    ...leftBehind.map(leftBehindText),
    ...recreated.map(
      name => `${name} will get a new container elsewhere, without the files outside its volumes`,
    ),
  ];
}

/** The result of creating or updating a service. */
export interface ServicePlan extends TasksPlan {
  readonly service: string;
  /**
   * For a schedule: the start time of the next run in epoch milliseconds. Absent if the tasks start
   * at once.
   */
  readonly nextRunMs?: number | null;
  /** The services for which the tasks would wait. Absent if there are none. */
  readonly waits?: string;
}
