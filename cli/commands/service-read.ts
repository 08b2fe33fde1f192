import type { Command } from "commander";
import { STACK_LABEL } from "../../src/model/state/stack-names.ts";
import { type ApiClient, filtersQuery, orNull } from "../client.ts";
import type { CliContext } from "../context.ts";
import { cronJobOf, cronText } from "../cron-jobs.ts";
import { CliError } from "../errors.ts";
import { SERVICE_COLUMNS } from "../format/columns.ts";
import { inspectObjects } from "../format/inspect.ts";
import { type ListFlags, printList } from "../format/list.ts";
import { prettyService } from "../format/pretty-service.ts";
import { missingMainText } from "../service/companions.ts";
import { tellContainerOptions } from "../service/container-options.ts";
import { type LogFlags, printLogs } from "../service/logs.ts";
import { tellScaling } from "../service/scaling.ts";
import { printTasks } from "../tasks.ts";
import type { ApiService, ApiTask } from "../types.ts";
import type { FilterFlags } from "./shared.ts";
import { addInspectCommand, addListFlags, addPsFlags, type PsFlags } from "./shared.ts";

async function list(context: CliContext, flags: FilterFlags): Promise<void> {
  const services = await context
    .client()
    .get<ApiService[]>("/services", { filters: filtersQuery(flags.filter), status: true });
  const byName = [...services].sort((a, b) =>
    a.Spec.Name.localeCompare(b.Spec.Name, "en", { numeric: true }),
  );
  printList(context, byName, SERVICE_COLUMNS, flags, service => service.ID.slice(0, 12));
}

/** Lists the tasks of these services, and without any, all tasks. */
async function ps(context: CliContext, refs: readonly string[], flags: PsFlags): Promise<void> {
  const client = context.client();
  if (refs.length === 0) {
    const filters = filtersQuery(flags.filter);
    return printTasks(context, await client.get<ApiTask[]>("/tasks", { filters }), flags);
  }
  const found: ApiService[] = [];
  const missing: string[] = [];
  for (const ref of refs) {
    const service = await orNull(client.get<ApiService>(`/services/${encodeURIComponent(ref)}`));
    if (service === null) missing.push(`no such service: ${ref}${await stackHint(client, ref)}`);
    else found.push(service);
  }
  if (found.length > 0) {
    const filters = filtersQuery([...flags.filter, ...found.map(({ ID }) => `service=${ID}`)]);
    const tasks = await client.get<ApiTask[]>("/tasks", { filters });
    await printTasks(context, tasks, flags);
    if (!isForPrograms(flags)) {
      await tellSchedules(context, found);
      await tellScaling(context, found);
      await tellMissingMains(context, found);
      for (const { Spec } of found) tellContainerOptions(context, Spec);
    }
  }
  if (missing.length > 0) throw new CliError(missing.join("\n"));
}

/** People who have just deployed a stack ask for its tasks by its name. */
async function stackHint(client: ApiClient, ref: string): Promise<string> {
  const filters = filtersQuery([`label=${STACK_LABEL}=${ref}`]);
  const services = await client.get<ApiService[]>("/services", { filters });
  return services.length === 0 ? "" : `. It is a stack: swarmd stack ps ${ref}`;
}

function isForPrograms({ quiet, format, json }: ListFlags): boolean {
  return quiet === true || json === true || format !== undefined;
}

/** A service on a schedule has no tasks between its runs, so this prints its next run. */
async function tellSchedules(context: CliContext, services: readonly ApiService[]): Promise<void> {
  for (const service of services) {
    const job = await cronJobOf(context.client(), service);
    if (job !== null) context.warn(`${job.name}: ${cronText(job, context.nowMs())}`);
  }
}

/** A companion without its main service has no tasks that could say so. */
async function tellMissingMains(
  context: CliContext,
  services: readonly ApiService[],
): Promise<void> {
  for (const service of services) {
    const why = await missingMainText(context.client(), service);
    if (why !== "") context.warn(`${service.Spec.Name}: ${why}`);
  }
}

/** Adds what `--pretty` shows besides the API's object. */
async function fetchService(client: ApiClient, ref: string, pretty: boolean): Promise<ApiService> {
  const path = `/services/${encodeURIComponent(ref)}`;
  const service = await client.get<ApiService>(path, { insertDefaults: pretty });
  if (!pretty) return service;
  const cronJob = await cronJobOf(client, service);
  const author = await client.own("GET /swarmd/v1/services/{ref}/author", { params: { ref } });
  return { ...service, ...(cronJob && { cronJob }), ...(author && { author }) };
}

/** `service ls|ps|inspect|logs`. */
export function addServiceReadCommands(service: Command, context: CliContext): void {
  addListFlags(service.command("ls").alias("list").description("List services")).action(
    (flags: FilterFlags) => list(context, flags),
  );
  addPsCommand(service, context, "<service...>");
  addInspectCommand(service, "service").action((refs: string[], flags) =>
    inspectObjects<ApiService>(context, refs, flags, {
      fetch: ref => fetchService(context.client(), ref, flags.pretty === true),
      pretty: prettyService,
    }),
  );
  addLogsCommand(service, context);
}

/** `service ps` and `ps`. */
export function addPsCommand(parent: Command, context: CliContext, services: string): Command {
  return addPsFlags(parent.command("ps").description("List the tasks of one or more services"))
    .argument(services)
    .action((refs: string[], flags: PsFlags) => ps(context, refs, flags));
}

/** `service logs` and `logs`. */
export function addLogsCommand(parent: Command, context: CliContext, print = printLogs): Command {
  return parent
    .command("logs")
    .description("Fetch the logs of a service or task")
    .argument("<service|task>")
    .option("--details", "show extra details provided to logs")
    .option("-f, --follow", "follow log output")
    .option("--no-resolve", "do not map IDs to names in output")
    .option("--no-task-ids", "do not include task IDs in output")
    .option("--no-trunc", "do not truncate output")
    .option("--raw", "do not neatly format logs")
    .option("--since <time>", "show logs since timestamp or relative (e.g. 42m)")
    .option("-n, --tail <n>", "number of lines to show from the end of the logs", "all")
    .option("-t, --timestamps", "show timestamps")
    .action((ref: string, flags: LogFlags) => print(context, ref, flags));
}
