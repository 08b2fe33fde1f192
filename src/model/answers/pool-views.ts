/** The API's answers about autoscaling, and about rebalancing tasks over the nodes. */

/** A service with autoscaling. */
export interface ScalingView {
  readonly serviceId: string;
  readonly service: string;
  readonly replicas: number;
  readonly min: number;
  readonly max: number;
  /** For users, such as "4 of 2..10: CPU at 64 %, target 70 %". */
  readonly text: string;
}

/** A task that a rebalancing replaces with one on another node. */
export interface MoveView {
  /** The task that leaves its node. */
  readonly taskId: string;
  readonly service: string;
  readonly slot: number;
  /** Host names. */
  readonly from: string;
  readonly to: string;
}

export interface RebalanceView {
  /** The moves that would spread the tasks more evenly, or that the request has started. */
  readonly moves: readonly MoveView[];
  /** Moves that were started earlier and have not ended. */
  readonly underway: readonly MoveView[];
  /** Services whose tasks are never moved, however unevenly they are spread. */
  readonly skipped: readonly { readonly service: string; readonly reason: string }[];
}
