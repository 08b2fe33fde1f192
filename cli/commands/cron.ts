import type { Command } from "commander";
import type { CronJob } from "../../src/model/answers/cron-job.ts";
import { changeEach } from "../changes.ts";
import type { CliContext } from "../context.ts";
import { lastText, nextText, resultText } from "../cron-jobs.ts";
import { capitalize } from "../format/human.ts";
import { type Column, type ListFlags, printList } from "../format/list.ts";

function columns(nowMs: number): readonly Column<CronJob>[] {
  return [
    { name: "Name", title: "NAME", of: job => job.name },
    { name: "Schedule", title: "SCHEDULE", of: job => `${job.expression} (${job.timezone})` },
    { name: "LastRun", title: "LAST RUN", of: job => lastText(job, nowMs) },
    { name: "Result", title: "RESULT", of: job => capitalize(resultText(job)) },
    { name: "NextRun", title: "NEXT RUN", of: job => nextText(job.nextMs, nowMs) },
    { name: "Note", title: "NOTE", isLong: true, of: job => job.note },
  ];
}

async function list(context: CliContext, flags: ListFlags): Promise<void> {
  const jobs = await context.client().own("GET /swarmd/v1/cron");
  const byName = [...jobs].sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  printList(context, byName, columns(context.nowMs()), flags, job => job.id);
}

/** `cron ls|run|suspend|resume`. */
export function addCronCommands(program: Command, context: CliContext): void {
  const cron = program.command("cron").description("Manage scheduled services (label swarmd.cron)");
  cron
    .command("ls")
    .alias("list")
    .description("List scheduled services with their last and next run")
    .option("--format <template>", "'table', 'json' or a Go template")
    .option("--json", "one JSON object per line")
    .option("-q, --quiet", "only display IDs")
    .action((flags: ListFlags) => list(context, flags));
  const actions = [
    ["run", "Start a run now"],
    ["suspend", "Suspend the schedule; a run in progress continues"],
    ["resume", "Resume the schedule at its next due time"],
  ] as const;
  for (const [action, description] of actions) {
    cron
      .command(action)
      .description(description)
      .argument("<job...>")
      .action((refs: string[]) =>
        changeEach(context, refs, async ref => {
          await context.client().own(`POST /swarmd/v1/cron/{ref}/${action}`, { params: { ref } });
          context.out(`${ref}\n`);
        }),
      );
  }
}
