import type { Command } from "commander";
import {
  lossLines,
  type NodePlan,
  type ServicePlan,
  type TasksPlan,
} from "../../src/model/answers/service-plan.ts";
import { passOn } from "../argv.ts";
import type { CliContext } from "../context.ts";
import { nextText } from "../cron-jobs.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { formatTable } from "../format/table.ts";
import { tellContainerOptions } from "../service/container-options.ts";
import type { Draft } from "../service/fields.ts";
import { addCreateFlags, addUpdateFlags, type Flags, isSet } from "../service/flags.ts";
import { editService, newService, servicePath } from "../service/write.ts";
import type { ApiService } from "../types.ts";

async function planCreate(
  context: CliContext,
  image: string,
  args: readonly string[],
  flags: Flags,
): Promise<void> {
  await tell(context, await newService(context, image, args, flags), {}, flags);
}

async function planUpdate(context: CliContext, ref: string, flags: Flags): Promise<void> {
  if (isSet(flags, "rollback")) {
    throw new CliError("--rollback cannot be planned: it does not use the given spec", EXIT_USAGE);
  }
  const client = context.client();
  const service = await client.get<ApiService>(servicePath(ref), { insertDefaults: false });
  const draft = structuredClone(service.Spec) as Draft;
  await editService(client, draft, flags);
  await tell(context, draft, { service: service.ID }, flags);
}

type AnyPlan = TasksPlan & Partial<NodePlan> & Pick<ServicePlan, "nextRunMs" | "waits">;

async function planDrain(context: CliContext, ref: string, flags: Flags): Promise<void> {
  const plan = await context.client().own("POST /swarmd/v1/nodes/{ref}/plan", { params: { ref } });
  tellPlan(context, plan, flags);
}

/** Prints the plan. The exit code is 1 if a task would find no node. */
async function tell(
  context: CliContext,
  draft: Draft,
  query: { readonly service?: string },
  flags: Flags,
): Promise<void> {
  const plan = await context.client().own("POST /swarmd/v1/plan", { body: draft, query });
  if (!isSet(flags, "json")) tellContainerOptions(context, draft);
  tellPlan(context, plan, flags);
}

function tellPlan(context: CliContext, plan: AnyPlan, flags: Flags): void {
  context.out(isSet(flags, "json") ? `${JSON.stringify(plan)}\n` : planText(plan, context.nowMs()));
  const waiting = plan.waiting.reduce((sum, { tasks }) => sum + tasks, 0);
  if (waiting > 0) throw new CliError(`${countOf(waiting)} would wait`);
}

/** The plan as text. */
export function planText(plan: AnyPlan, nowMs = 0): string {
  const { nodes, waiting, unfinished, nextRunMs, waits } = plan;
  const rows = nodes.map(({ hostname, kept, added, removed }) =>
    [hostname, kept, added, removed].map(String),
  );
  const table = formatTable(["NODE", "KEPT", "NEW", "REMOVED"], rows);
  const lines = waiting.map(({ tasks, reason, nodes: meant }) => {
    const where = meant.length === 0 ? "" : ` (${meant.join(", ")})`;
    return `${countOf(tasks)}${where}: ${reason}\n`;
  });
  if (unfinished) lines.push("the update would not continue until these tasks have a node\n");
  if (nextRunMs !== undefined) lines.push(`next run ${nextText(nextRunMs, nowMs) || "never"}\n`);
  if (waits !== undefined) lines.push(`nothing starts yet: the service ${waits}\n`);
  lines.push(...lossLines(plan).map(line => `${line}\n`));
  return [table, ...lines].join("");
}

function countOf(tasks: number): string {
  return tasks === 1 ? "1 task" : `${tasks} tasks`;
}

/** `plan create|update|drain`. They change nothing. The first two accept the flags of `service`. */
export function addPlanCommands(program: Command, context: CliContext): void {
  const plan = program
    .command("plan")
    .description("Show where tasks would go after a change, without changing anything");
  passOn(addCreateFlags(plan.command("create").description("Plan the creation of a service")))
    .option("--json", "print the plan as JSON")
    .argument("<image>")
    .argument("[command...]")
    .action((image: string, args: string[], flags: Flags) =>
      planCreate(context, image, args, flags),
    );
  addUpdateFlags(plan.command("update").description("Plan the update of a service"))
    .option("--json", "print the plan as JSON")
    .argument("<service>")
    .action((ref: string, flags: Flags) => planUpdate(context, ref, flags));
  plan
    .command("drain")
    .description("Show where the tasks of a node would go if it were drained")
    .option("--json", "print the plan as JSON")
    .argument("<node>")
    .action((ref: string, flags: Flags) => planDrain(context, ref, flags));
}
