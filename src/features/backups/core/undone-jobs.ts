import { servicesOfStack } from "../../../control/core/lookup.ts";
import type { Moment } from "../../../control/core/services/service-rows.ts";
import { runKey, serviceCode } from "../../../model/service/code.ts";
import type { Change } from "../../../model/state/change.ts";
import type { DataHistory } from "../../../model/state/data-history.ts";
import type { Service } from "../../../model/state/rows.ts";
import { unscoped } from "../../../model/state/stack-names.ts";
import { composeCommand } from "../../../model/text/compose-commands.ts";
import { hasCompleted } from "./project-record.ts";

/**
 * The completed jobs, such as migrations, that have not run on data with this history. For example, a
 * backup from before a migration lacks its work. Without a history, all completed jobs are returned.
 */
export function unseenJobs(
  { view, nowMs }: Moment,
  stack: string,
  history: DataHistory | undefined,
): readonly Service[] {
  return servicesOfStack(view, stack).filter(
    service =>
      hasCompleted(view, service, nowMs) && !history?.jobs.includes(serviceCode(service.spec)),
  );
}

/** Marks a job's work as undone, so that the next deployment runs the job again. */
export function markUndone(job: Service): Change {
  return { op: "patch", table: "services", id: job.id, fields: { undoneRun: runKey(job) } };
}

export function unseenText(stack: string, jobs: readonly string[]): string {
  const names = jobs.map(name => unscoped(stack, name)).join(", ");
  return (
    `The data may lack the work of ${names}, so the services may not fit it. ` +
    `To run that again: ${composeCommand(stack, "up")}`
  );
}
