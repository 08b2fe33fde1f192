import { isAtLeast, isLimited, roleOn } from "../../../model/access/projects.ts";
import type { MoveView, RebalanceView } from "../../../model/answers/pool-views.ts";
import type { Change } from "../../../model/state/change.ts";
import { inParts } from "../../../model/state/change.ts";
import type { Service } from "../../../model/state/rows.ts";
import { isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import {
  planRebalance,
  reasonToSkip,
  type TaskMove,
} from "../../../orchestrator/core/rebalance.ts";
import { type Asked, powersIn } from "../../access/powers.ts";
import { ofService } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { findService, nodeHostname, visibleServices } from "../../core/lookup.ts";
import { operation } from "../../operation.ts";

/** A cluster with many thousand tasks takes seconds. */
const TIMEOUT_MS = 60_000;

interface RebalanceArgs {
  /** None: all services that the user may operate. */
  readonly refs: readonly string[];
}

function servicesOf(
  { view, person }: OperationContext,
  { refs }: RebalanceArgs,
): readonly Service[] {
  const mayOperate = ({ spec }: Service): boolean =>
    !isLimited(person) ||
    (isAtLeast(roleOn(person, spec.Name), "operate") && powersIn(view, spec).length === 0);
  const services =
    refs.length > 0
      ? [...new Set(refs.map(ref => findService(view, ref)))]
      : [...visibleServices(view)].filter(mayOperate);
  return services.sort((a, b) => a.spec.Name.localeCompare(b.spec.Name, "en"));
}

function moveView(view: StateView, { task, toNodeId }: TaskMove): MoveView {
  const { id: taskId, serviceName: service, slot, nodeId } = task;
  return {
    taskId,
    service,
    slot,
    from: nodeHostname(view, nodeId),
    to: nodeHostname(view, toNodeId),
  };
}

function movesInProgress(view: StateView, { id }: Service): readonly TaskMove[] {
  return view.tasksOfService(id).flatMap(task => {
    const toNodeId = task.relocation?.nodeId ?? "";
    return toNodeId !== "" && isWanted(task.desiredState) ? { task, toNodeId } : [];
  });
}

async function rebalance(
  ctx: OperationContext,
  args: RebalanceArgs,
  start: (moves: readonly TaskMove[]) => Promise<void>,
): Promise<RebalanceView> {
  const { view } = ctx;
  const services = servicesOf(ctx, args);
  const earlier = services.flatMap(service => movesInProgress(view, service));
  const skipped = services.flatMap(service => {
    const reason = reasonToSkip(view, service);
    return reason === null ? [] : { service: service.spec.Name, reason };
  });
  // Plan nothing while earlier moves are in progress: the task counts of the nodes are misleading.
  const moves = earlier.length > 0 ? [] : await planRebalance(view, services, ctx.pause);
  await start(moves);
  const shown = (move: TaskMove): MoveView => moveView(view, move);
  return { moves: moves.map(shown), underway: earlier.map(shown), skipped };
}

async function markTasks(ctx: OperationContext, moves: readonly TaskMove[]): Promise<void> {
  for (const part of inParts(moves)) {
    const changes = part
      .filter(({ task }) => ctx.view.table("tasks").get(task.id) !== undefined)
      .map(({ task: { id }, toNodeId: nodeId }): Change => {
        const fields = { relocation: { nodeId, sinceMs: ctx.nowMs } };
        return { op: "patch", table: "tasks", id, fields };
      });
    if (changes.length > 0) await ctx.submit(changes);
  }
}

const ofServices = (asked: Asked, { refs }: RebalanceArgs) =>
  refs.flatMap(ref => ofService(asked, { ref }));

export const REBALANCE_OPERATIONS = {
  /** The moves that would spread the tasks of services more evenly. */
  "rebalance.plan": operation({
    kind: "leader",
    timeoutMs: TIMEOUT_MS,
    access: { role: "operate", on: ofServices },
    run: (ctx: OperationContext, args: RebalanceArgs) =>
      rebalance(ctx, args, async () => undefined),
  }),
  /** Gives each task a `relocation` with its new node. The planners then replace it with a task there. */
  "rebalance.start": operation({
    kind: "write",
    repeatable: true,
    timeoutMs: TIMEOUT_MS,
    access: { role: "operate", on: ofServices },
    run: (ctx: OperationContext, args: RebalanceArgs) =>
      ctx.exclusive(["plan"], () => rebalance(ctx, args, moves => markTasks(ctx, moves))),
  }),
};
