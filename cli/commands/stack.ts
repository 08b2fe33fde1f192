import type { Command } from "commander";
import { STACK_LABEL } from "../../src/model/state/stack-names.ts";
import { offSwitch } from "../argv.ts";
import { changeEach } from "../changes.ts";
import { filtersQuery } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { timeoutFlag } from "../follow.ts";
import { SERVICE_COLUMNS } from "../format/columns.ts";
import { type Column, type ListFlags, printList } from "../format/list.ts";
import { addRollbackFlags } from "../releases/flags.ts";
import { forkColumns, listForks } from "../releases/forks.ts";
import { printHistory, type RollbackFlags, rollBack } from "../releases/releases.ts";
import { ofStack, removeAll, untilGone } from "../stack/removal.ts";
import { printTasks } from "../tasks.ts";
import type { ApiService, ApiTask } from "../types.ts";
import {
  addFormatFlags,
  addListFlags,
  addPsFlags,
  type FilterFlags,
  type PsFlags,
  selectRows,
} from "./shared.ts";
import { addStackFileCommands } from "./stack-deploy.ts";

interface StackRow {
  readonly name: string;
  readonly services: number;
}

const STACK_COLUMNS: readonly Column<StackRow>[] = [
  { name: "Name", title: "NAME", of: stack => stack.name },
  { name: "Services", title: "SERVICES", of: stack => String(stack.services) },
];

async function list(context: CliContext, flags: FilterFlags): Promise<void> {
  const filters = filtersQuery([`label=${STACK_LABEL}`]);
  const services = await context.client().get<ApiService[]>("/services", { filters });
  const stacks = Map.groupBy(services, ({ Spec }) => Spec.Labels?.[STACK_LABEL] ?? "");
  const forks = await listForks(context);
  for (const { name } of forks) stacks.getOrInsert(name, []);
  const rows = [...stacks].map(([name, { length }]) => ({ name, services: length }));
  rows.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  const shown = selectRows(rows, flags.filter, { name: stack => stack.name });
  const columns = [...STACK_COLUMNS, ...forkColumns(forks, context.nowMs())];
  printList(context, shown, columns, flags, stack => stack.name);
}

async function services(context: CliContext, stack: string, flags: FilterFlags): Promise<void> {
  const query = { filters: ofStack(stack, flags.filter), status: true };
  const found = await context.client().get<ApiService[]>("/services", query);
  if (found.length === 0) throw new CliError(`Nothing found in stack: ${stack}`);
  const byName = [...found].sort((a, b) => a.Spec.Name.localeCompare(b.Spec.Name));
  printList(context, byName, SERVICE_COLUMNS, flags, service => service.ID.slice(0, 12));
}

async function ps(context: CliContext, stack: string, flags: PsFlags): Promise<void> {
  const client = context.client();
  const filters = ofStack(stack, flags.filter);
  const tasks = await client.get<ApiTask[]>("/tasks", { filters });
  if (tasks.length === 0) throw new CliError(`nothing found in stack: ${stack}`);
  await printTasks(context, tasks, flags);
}

interface RemoveFlags {
  readonly detachOff?: boolean;
  readonly timeout?: string;
}

async function remove(
  context: CliContext,
  stacks: readonly string[],
  { detachOff, timeout }: RemoveFlags,
): Promise<void> {
  const waits = detachOff === true || timeout !== undefined;
  await changeEach(context, stacks, async stack => {
    const removed = await removeAll(context, stack);
    if (removed.length > 0 && waits) await untilGone(context, stack, timeout, removed);
  });
}

/** `swarmd stack …`. */
export function addStackCommands(program: Command, context: CliContext): void {
  const group = program.command("stack").description("Manage stacks of services");
  addListFlags(group.command("ls").alias("list").description("List stacks")).action(
    (flags: FilterFlags) => list(context, flags),
  );
  addListFlags(group.command("services").description("List the services of a stack"))
    .argument("<stack>")
    .action((stack: string, flags: FilterFlags) => services(context, stack, flags));
  addPsFlags(group.command("ps").description("List the tasks of a stack"))
    .argument("<stack>")
    .action((stack: string, flags: PsFlags) => ps(context, stack, flags));
  group
    .command("rm")
    .aliases(["remove", "down"])
    .description("Remove one or more stacks")
    .argument("<stack...>")
    .option("-d, --detach", "do not wait until the tasks are gone (the default; =false waits)")
    .addOption(offSwitch("detach"))
    .addOption(timeoutFlag())
    .action((stacks: string[], flags: RemoveFlags) => remove(context, stacks, flags));
  addStackFileCommands(group, context);
  addFormatFlags(group.command("history").description("List the last releases of a stack"))
    .argument("<stack>")
    .action((stack: string, flags: ListFlags) => printHistory(context, stack, flags));
  addRollbackFlags(group.command("rollback"))
    .description("Return all services of a stack to the previous release, or to another one")
    .argument("<stack>")
    .argument("[release]")
    .action((stack: string, release: string | undefined, flags: RollbackFlags) =>
      rollBack(context, stack, release, flags),
    );
}
