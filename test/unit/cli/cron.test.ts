import type { Command } from "commander";
import t from "tap";
import { addCronCommands } from "../../../cli/commands/cron.ts";
import { addServiceReadCommands } from "../../../cli/commands/service-read.ts";
import { addServiceWriteCommands } from "../../../cli/commands/service-write.ts";
import type { CliContext } from "../../../cli/context.ts";
import type { CronJob } from "../../../src/model/answers/cron-job.ts";
import { aReport, reporting } from "../../support/cli-answers.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

/** The clock of these programs shows 0 ms. */
const HOUR_MS = 3_600_000;

function addCommands(program: Command, context: CliContext): void {
  const service = program.command("service");
  addServiceReadCommands(service, context);
  addServiceWriteCommands(service, context);
  addCronCommands(program, context);
}

t.test("the command line shows schedules", async t => {
  const job: CronJob = {
    id: "id1",
    name: "backup",
    expression: "0 3 * * *",
    timezone: "UTC",
    suspended: false,
    last: { dueMs: 1, startedMs: -19 * HOUR_MS, endedMs: 2, result: "failed" },
    runs: [],
    nextMs: 5 * HOUR_MS,
    note: "",
  };
  const Labels = { "swarmd.cron": "0 3 * * *" };
  const Spec = { Name: "backup", Labels, Mode: { ReplicatedJob: {} }, TaskTemplate: {} };
  const daemon = await fakeDaemon(t, {
    "GET /swarmd/v1/cron": [job],
    "POST /swarmd/v1/cron/backup/suspend": {},
    "GET /swarmd/v1/services/backup/author": null,
    ...reporting([aReport("backup", "working", { id: "id1", isJob: true })]),
    "GET /services/backup": { ID: "id1", Version: { Index: 7 }, Spec },
    "GET /services/id1": { ID: "id1", Version: { Index: 7 }, Spec },
    "POST /services/create": { ID: "id1" },
    "GET /tasks": [],
    "GET /nodes": [],
  });
  const run = (...words: string[]) => runProgram(daemon.socket, words, addCommands);
  const runs = /last run 19 hours ago, failed; next run in 5 hours/;
  const listed = await run("cron", "ls");
  t.match(listed.out, /^NAME +SCHEDULE +LAST RUN +RESULT +NEXT RUN +NOTE\n/);
  t.match(listed.out, /\nbackup +0 3 \* \* \* \(UTC\) +19 hours ago +Failed +in 5 hours\n$/);
  t.match((await run("service", "ps", "backup")).err, runs);
  t.equal((await run("service", "ps", "-q", "backup")).err, "", "--quiet prints no hint");
  t.match((await run("service", "inspect", "--pretty", "backup")).out, runs);
  const flags = ["--mode", "replicated-job", "--no-resolve-image", "-l", "swarmd.cron=0 3 * * *"];
  const created = await run("service", "create", ...flags, "app:1");
  t.match(
    created,
    { error: null, out: runs },
    "creating a scheduled service does not wait for its next run",
  );
  t.match(await run("cron", "suspend", "backup"), { error: null, out: "backup\n" });
  t.match(daemon.seen.at(-1), { method: "POST", url: "/swarmd/v1/cron/backup/suspend" });
});
