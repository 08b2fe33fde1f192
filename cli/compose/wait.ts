import { readService } from "../../src/model/service/read-service.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { isTerminal } from "../../src/model/state/task-state.ts";
import type { CliContext } from "../context.ts";
import { CliError, ExitCode } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import { down } from "./down.ts";
import { downLines, type PlacedTask, placedTasks } from "./hosts.ts";
import type { ProjectFlags } from "./open.ts";
import { openDeployed } from "./selection.ts";

export interface ExitWaitFlags extends WaitFlags {
  readonly downProject?: boolean;
}

/** `swarmd compose wait`. It follows the present containers, and not those that replace them. */
export async function wait(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
  { downProject = false, timeout }: ExitWaitFlags,
): Promise<void> {
  const { stack, chosen } = await openDeployed(context, project, names);
  const services = chosen.map(({ Name }) => Name);
  const read = (): Promise<readonly PlacedTask[]> => placedTasks(context, stack, services);
  const byService = Map.groupBy(await read(), ({ service }) => service);
  const present = chosen.flatMap(spec =>
    presentTasks(byService.get(spec.Name) ?? [], readService(spec).isGlobal),
  );
  const open = new Set(present.map(({ ID }) => ID));
  if (open.size === 0) throw new CliError(`there is no container of ${names.join(", ")}`);
  let code = 0;
  await follow(context, { afterwards: "", timeout }, async () => {
    const tasks = (await read()).filter(({ ID }) => open.has(ID));
    const lost = downLines(stack, tasks);
    if (lost.length > 0) throw new CliError(lost.join("\n"));
    if (tasks.length < open.size)
      throw new CliError("a container was removed, so its exit code is unknown");
    for (const task of tasks.filter(({ Status }) => isTerminal(Status.State))) {
      const own = exitCodeOf(task);
      context.out(`${unscoped(stack, task.service)} exited with status code ${own}\n`);
      code ||= own;
      open.delete(task.ID);
    }
    return open.size === 0 ? undefined : new Pending(`${names.join(", ")} must exit`);
  });
  if (downProject) await down(context, project, [], { removeOrphans: true, timeout });
  if (code !== 0) throw new ExitCode(code);
}

/** The tasks of a service that have not ended. If all have, the last one of each replica in the last run. */
function presentTasks(tasks: readonly PlacedTask[], isGlobal: boolean): readonly PlacedTask[] {
  const live = tasks.filter(({ Status }) => !isTerminal(Status.State));
  if (live.length > 0) return live;
  const byAge = tasks.toSorted((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt));
  const lastRun = byAge.at(-1)?.JobIteration?.Index;
  const ofRun = byAge.filter(({ JobIteration }) => JobIteration?.Index === lastRun);
  return [...new Map(ofRun.map(task => [isGlobal ? task.NodeID : task.Slot, task])).values()];
}

/** A task that has never run, or whose end nobody has seen, must not count as a success. */
function exitCodeOf({ Status: { State, ContainerStatus } }: PlacedTask): number {
  const code = ContainerStatus?.ExitCode ?? 0;
  if (code > 0) return code;
  return ContainerStatus?.ContainerID && ["complete", "shutdown"].includes(State) ? 0 : 1;
}
