import type { Command } from "commander";
import { STACK_LABEL } from "../../src/model/state/stack-names.ts";
import { isTerminal, type TaskState } from "../../src/model/state/task-state.ts";
import { offSwitch } from "../argv.ts";
import { eachOf } from "../changes.ts";
import { ApiError, filtersQuery } from "../client.ts";
import { removeStack } from "../compose/remove.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { SERVICE_COLUMNS } from "../format/columns.ts";
import { type Column, printList } from "../format/list.ts";
import { patiently } from "../patience.ts";
import { endOfWait, timeoutFlag } from "../service/progress.ts";
import { stackApi } from "../stack/api.ts";
import { printTasks } from "../tasks.ts";
import type { ApiNode, ApiService, ApiTask } from "../types.ts";
import { addListFlags, type FilterFlags, selectRows } from "./shared.ts";
import { addStackFileCommands } from "./stack-deploy.ts";

const GONE_POLL_MS = 250;

type PsFlags = FilterFlags & { readonly resolve: boolean; readonly trunc: boolean };

function ofStack(stack: string, more: readonly string[] = []): string | undefined {
  return filtersQuery([...more, `label=${STACK_LABEL}=${stack}`]);
}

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
  const counts = new Map<string, number>();
  for (const { Spec } of services) {
    const name = Spec.Labels?.[STACK_LABEL] ?? "";
    counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  const rows = [...counts].map(([name, count]) => ({ name, services: count }));
  rows.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  const shown = selectRows(rows, flags.filter, { name: stack => stack.name });
  printList(context, shown, STACK_COLUMNS, flags, stack => stack.name);
}

async function services(context: CliContext, stack: string, flags: FilterFlags): Promise<void> {
  const query = { filters: ofStack(stack, flags.filter), status: true };
  const found = await context.client().get<ApiService[]>("/services", query);
  if (found.length === 0) throw new CliError(`Nothing found in stack: ${stack}`);
  const byName = [...found].sort((a, b) => (a.Spec.Name ?? "").localeCompare(b.Spec.Name ?? ""));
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
  await eachOf(context, stacks, async stack => {
    const removed = await removeAll(context, stack);
    if (removed === 0) context.warn(`Nothing found in stack: ${stack}`);
    else if (waits) await untilGone(context, stack, timeout);
  });
}

/**
 * Tasks of a removed service exist until their nodes have stopped them. A node that is down cannot,
 * so the wait ends when only such tasks are left.
 */
async function untilGone(
  context: CliContext,
  stack: string,
  timeout: string | undefined,
): Promise<void> {
  const client = context.client();
  const query = { filters: ofStack(stack) };
  const untilMs = endOfWait(context, timeout);
  while (!context.signal.aborted) {
    const tasks = await patiently(context, () => client.get<ApiTask[]>("/tasks", query));
    const live = tasks.filter(({ Status }) => !isTerminal(Status.State as TaskState));
    if (live.length === 0) return;
    const nodes = await patiently(context, () => client.get<ApiNode[]>("/nodes"));
    const down = nodes.filter(({ Status }) => Status.State === "down");
    const isLost = ({ NodeID }: ApiTask): boolean => down.some(({ ID }) => ID === NodeID);
    if (live.every(isLost)) throw new CliError(lostText(stack, live, down));
    if (context.nowMs() >= untilMs) {
      const problems = new Set(live.flatMap(({ Status: { Err = "" } }) => (Err === "" ? [] : Err)));
      const text = `${live.length} tasks of stack ${stack} have not stopped within ${timeout}`;
      throw new CliError([text, ...problems].join("\n"));
    }
    await context.sleep(GONE_POLL_MS);
  }
}

function lostText(stack: string, live: readonly ApiTask[], down: readonly ApiNode[]): string {
  const places = new Set(live.map(({ NodeID }) => NodeID));
  const hosts = down.filter(({ ID }) => places.has(ID));
  const names = hosts.map(({ ID, Description }) => Description?.Hostname ?? ID).join(" ");
  return (
    `${live.length} tasks of stack ${stack} may still run on hosts that are down: ${names}\nThey ` +
    `stop when the hosts return. If the hosts are permanently lost: swarmd node rm --force ${names}`
  );
}

async function removeAll(context: CliContext, stack: string): Promise<number> {
  let failed = 0;
  const found = await removeStack(
    stackApi(context.client()),
    stack,
    ({ kind, name }) => context.out(`Removing ${kind} ${name}\n`),
    ({ kind, id }, error) => {
      if (!(error instanceof ApiError)) throw error;
      context.warn(`Failed to remove ${kind} ${id}: ${error.message}`);
      failed += 1;
    },
  );
  if (failed > 0) throw new CliError(`failed to remove some resources from stack: ${stack}`);
  return found;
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
  addListFlags(group.command("ps").description("List the tasks of a stack"))
    .argument("<stack>")
    .option("--no-resolve", "do not map IDs to names")
    .option("--no-trunc", "do not truncate output")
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
}
