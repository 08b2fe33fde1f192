import type { MoveView, RebalanceView } from "../../src/model/answers/pool-views.ts";
import { isTerminal } from "../../src/model/state/task-state.ts";
import { type ApiClient, filtersQuery } from "../client.ts";
import { agrees, confirm } from "../confirm.ts";
import { type CliContext, withClient } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import { formatTable } from "../format/table.ts";
import { NO_REPORTS, type Reports } from "../outcome/core/operation.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { awaitOutcome } from "../outcome/wait.ts";
import type { ApiTask } from "../types.ts";

const POLL_MS = 1_000;

export interface RebalanceFlags extends WaitFlags {
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly detach?: boolean;
}

function planOf(client: ApiClient, services: readonly string[]): Promise<RebalanceView> {
  return client.own("GET /swarmd/v1/rebalance", { query: { services: services.join() } });
}

function nameOf({ service, slot }: MoveView): string {
  return `${service}.${slot}`;
}

function movesTable(moves: readonly MoveView[]): string {
  return formatTable(
    ["TASK", "FROM", "TO"],
    moves.map(move => [nameOf(move), move.from, move.to]),
  );
}

/** `swarmd service rebalance`. */
export async function rebalance(
  context: CliContext,
  services: readonly string[],
  flags: RebalanceFlags,
): Promise<void> {
  const client = context.client();
  const { moves, underway, skipped } = await planOf(client, services);
  if (underway.length > 0) {
    context.out(`Tasks are moving already:\n${movesTable(underway)}`);
    if (flags.dryRun || flags.detach) return context.warn("No other task moves until they have.");
    const before = await reportsBefore(context);
    await untilMoved(context, client, services, underway, { ...flags, before });
    // They may be those of a command for fewer services.
    return rebalance(context, services, flags);
  }
  for (const { service, reason } of skipped) context.warn(`${service} stays: ${reason}`);
  if (moves.length === 0) return context.out("No task needs to move.\n");
  context.out(movesTable(moves));
  if (flags.dryRun) return;
  if (!flags.yes) await confirm(context, "Move these tasks?");
  await move(context, client, services, flags);
}

/** After hosts were added or have returned. Does nothing if the tasks are spread evenly. */
export async function offerRebalance(
  context: CliContext,
  client: ApiClient,
  how: "tell" | "ask" | "move",
): Promise<void> {
  const { moves } = await planOf(client, []);
  if (moves.length === 0) return;
  context.out(`\nThese moves would spread the tasks over the hosts:\n${movesTable(moves)}`);
  const isWanted = how === "ask" ? await agrees(context, "Move these tasks?") : how === "move";
  if (isWanted) await move(context, client, [], {});
  else context.out("To move them later: swarmd service rebalance\n");
}

async function move(
  context: CliContext,
  client: ApiClient,
  Services: readonly string[],
  flags: RebalanceFlags,
): Promise<void> {
  const before = flags.detach ? NO_REPORTS : await reportsBefore(withClient(context, client));
  const { moves, underway } = await client.own("POST /swarmd/v1/rebalance", { body: { Services } });
  if (!flags.detach)
    await untilMoved(context, client, Services, [...moves, ...underway], { ...flags, before });
}

async function untilMoved(
  context: CliContext,
  client: ApiClient,
  services: readonly string[],
  moves: readonly MoveView[],
  { timeout, before }: WaitFlags & { readonly before: Reports },
): Promise<void> {
  const open = new Set(moves);
  const stayed: MoveView[] = [];
  const query = { filters: filtersQuery(services.map(name => `service=${name}`)) };
  const afterwards = "The tasks keep moving in the background.";
  await follow(context, { afterwards, timeout, everyMs: POLL_MS }, async progress => {
    const moving = new Set((await planOf(client, services)).underway.map(({ taskId }) => taskId));
    const tasks = await client.get<ApiTask[]>("/tasks", query);
    const byId = new Map(tasks.map(task => [task.ID, task]));
    for (const move of open) {
      const old = byId.get(move.taskId);
      const isEnding =
        old?.DesiredState !== "running" && !isTerminal(old?.Status.State ?? "shutdown");
      if (moving.has(move.taskId) || isEnding) continue;
      open.delete(move);
      if (old?.DesiredState === "running") stayed.push(move);
      else progress.tell(`${nameOf(move)} has left ${move.from}`);
    }
    return open.size === 0 ? null : new Pending(`${[...open].map(nameOf).join(", ")} must move`);
  });
  if (stayed.length === 0) {
    const moved = [...new Set(moves.map(({ service }) => service))];
    const wayBack = "The tasks have moved. To move them off a host: swarmd node drain NODE";
    return awaitOutcome(
      withClient(context, client),
      { kind: "move", services: moved, before },
      { timeout, afterwards: wayBack },
    );
  }
  const failed = [...new Set(stayed.map(({ service }) => service))].join(" ");
  const names = stayed.map(nameOf).join(", ");
  throw new CliError(`${names} stayed, because a new task did not run: see swarmd ps ${failed}`);
}
