import { MS_PER_S } from "../../src/base/units.ts";
import type { ServiceReport } from "../../src/model/answers/service-report.ts";
import { readService } from "../../src/model/service/read-service.ts";
import type { CliContext } from "../context.ts";
import { cronJobOf, cronText } from "../cron-jobs.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import type { Progress } from "../format/progress.ts";
import { wrapped } from "../format/table.ts";
import { visibleCell } from "../format/visible.ts";
import { hasAllTasks } from "../outcome/core/history.ts";
import { type Finding, NO_REPORTS, type Reports } from "../outcome/core/operation.ts";
import type { Outcome } from "../outcome/core/outcome.ts";
import {
  progressLines,
  progressOf,
  readSnapshot,
  type Snapshot,
} from "../outcome/task-progress.ts";
import { adviceOf, causesOf, findingText, printWarnings } from "../outcome/wait.ts";
import { OutcomeWatch } from "../outcome/watch.ts";

export interface WaitOptions extends WaitFlags {
  /** Absent for new services. */
  readonly before?: Reports;
  /** The user requested a rollback, so a completed one is not a failure. */
  readonly isRollback?: boolean;
  /** What was done and how to undo it, for a change that breaks a site. */
  readonly wayBack?: string;
}

/** A service as Docker's client shows it. */
interface ServiceDisplay {
  readonly name: string;
  readonly snapshot: Snapshot;
  /** A headline, and a line for each task unless they are too many. */
  readonly lines: readonly string[];
  readonly problems: readonly string[];
  /** Empty until the service has converged. */
  readonly lastLine: string;
}

/** Waits for the outcome of an update, with the output of Docker's client. Throws unless it has succeeded. */
export function waitForServices(
  context: CliContext,
  ids: readonly string[],
  { before = NO_REPORTS, isRollback = false, wayBack = "", timeout, quiet }: WaitOptions,
): Promise<void> {
  const watch = new OutcomeWatch(
    context,
    { kind: "update", before, isRollback },
    { services: ids },
  );
  const displays = new Map<string, ServiceDisplay>();
  const afterwards = "Operation continuing in background.";
  return follow(context, { afterwards, timeout, quiet }, async progress => {
    const outcome = await watch.poll();
    for (const report of watch.reports) {
      const { id, name } = report;
      const isDone = outcome.services.some(
        service => service.service === name && service.state === "succeeded",
      );
      if (isDone && displays.get(name)?.lastLine) continue;
      const snapshot = await readSnapshot(context.client(), id);
      if (snapshot === null) continue;
      const verifyMs = watch.sinceMs(id) + report.monitorMs - context.nowMs();
      const display = displayOf(report, snapshot, verifyMs);
      const hasBrokenSite = outcome.code === "site-broken";
      displays.set(name, isDone && !hasBrokenSite ? await finished(context, display) : display);
    }
    show(context, progress, [...displays.values()], outcome);
    if (outcome.state === "succeeded") return printWarnings(context, watch, outcome);
    if (outcome.state !== "waiting") throw new CliError(failureText(outcome, displays, wayBack));
    const causes = causesOf(outcome);
    if (outcome.code === "site-broken") return new Pending(causes.map(findingText).join("; "));
    const late = causes.flatMap(({ service }) => [
      `service ${service} has not converged within ${timeout}: ${displays.get(service)?.lines[0]}`,
      ...(displays.get(service)?.problems ?? []),
      `See its tasks: swarmd ps ${service}`,
    ]);
    return new Pending(`${namesOf(causes)} must converge`, late.join("\n"));
  });
}

function namesOf(findings: readonly Finding[]): string {
  return findings.map(({ service }) => service).join(", ");
}

function displayOf(report: ServiceReport, snapshot: Snapshot, verifyMs: number): ServiceDisplay {
  const { name, condition, text } = report;
  const progress = progressOf(snapshot);
  const lines = progressLines(progress);
  if (hasAllTasks(report) && !report.isJob && verifyMs > 0) {
    const seconds = Math.ceil(verifyMs / MS_PER_S);
    lines.push(`verify: Waiting ${seconds} seconds to verify that tasks are stable...`);
  }
  const problems = [...progress.problems, ...(condition === "crash-loop" ? [text] : [])];
  return { name, snapshot, lines, problems, lastLine: "" };
}

async function finished(context: CliContext, display: ServiceDisplay): Promise<ServiceDisplay> {
  const { service } = display.snapshot;
  const cronJob = await cronJobOf(context.client(), service);
  if (cronJob !== null)
    return { ...display, lines: [], problems: [], lastLine: cronText(cronJob, context.nowMs()) };
  const { isJob } = readService(service.Spec);
  return {
    ...display,
    lastLine: isJob ? "job complete" : `verify: Service ${service.ID} converged`,
  };
}

function show(
  context: CliContext,
  progress: Progress,
  displays: readonly ServiceDisplay[],
  outcome: Outcome,
): void {
  const isOne = displays.length === 1;
  const sites = outcome.sites.filter(({ state }) => state === "waiting").map(findingText);
  if (context.stdoutIsTty) {
    progress.draw([
      ...displays.flatMap(display => picture(display, isOne, context.columns - 1)),
      ...sites,
    ]);
    return;
  }
  for (const display of displays) print(progress, display, isOne ? "" : `${display.name}: `);
  for (const line of sites) progress.tell(line);
}

/** Outside a terminal, headlines and problems are printed when they change. */
function print(progress: Progress, display: ServiceDisplay, prefix: string): void {
  const { name, lines, problems, lastLine } = display;
  if (lines[0]) progress.tell(`${prefix}${lines[0]}`, name);
  for (const line of [...problems, ...(lastLine === "" ? [] : [`${prefix}${lastLine}`])]) {
    // A replica that tries one host after the other has the same problem on each.
    progress.once(line, `${name}${line.slice(Math.max(0, line.indexOf(": ")))}`);
  }
}

/** Problems are wrapped, because they say what to do. */
function picture(display: ServiceDisplay, isOne: boolean, width: number): readonly string[] {
  const { name, lines, problems, lastLine } = display;
  if (lastLine !== "") return isOne ? [...lines, lastLine] : [`${name}: ${lastLine}`];
  const own = isOne ? lines : [`${name}: ${lines[0] ?? ""}`];
  return [...own, ...problems.flatMap(line => wrapped(visibleCell(line), width))];
}

function failureText(
  outcome: Outcome,
  displays: ReadonlyMap<string, ServiceDisplay>,
  wayBack: string,
): string {
  const causes = causesOf(outcome);
  if (outcome.code === "site-broken") {
    const [suspect] = displays.size === 1 ? outcome.services : causes;
    const logs = `See the logs: swarmd logs ${suspect?.service}`;
    return [...causes.map(findingText), logs, ...adviceOf(causes), wayBack].join("\n").trimEnd();
  }
  const open = namesOf(outcome.services.filter(({ state }) => state === "waiting"));
  return [
    ...causes.flatMap(cause => failureLines(cause, displays.get(cause.service)?.snapshot)),
    ...(open === "" ? [] : [`No longer waiting for: ${open}`]),
  ].join("\n");
}

/** Why the service will not converge, and what to do. */
function failureLines(finding: Finding, snapshot: Snapshot | undefined): readonly string[] {
  const { state, code, service: name, text } = finding;
  if (
    snapshot === undefined ||
    state === "superseded" ||
    code === "hosts-away" ||
    code === "overdue"
  )
    return [findingText(finding)];
  if (code === "dependency-failed") return [`${name} ${text}`];
  const { Spec, PreviousSpec, UpdateStatus } = snapshot.service;
  const lines = [
    code === "paused" || code === "rolled-back" ? `${name}: ${text}` : findingText(finding),
  ];
  // A rejected task has had no container, and so no log.
  const states = snapshot.tasks.map(({ Status }) => Status.State);
  if (code !== "no-host" && (states.includes("failed") || !states.includes("rejected")))
    lines.push(`See its logs: swarmd logs ${name}`);
  if (readService(Spec).isJob) lines.push(`Run it again: swarmd service update --force ${name}`);
  else if (PreviousSpec !== undefined && !UpdateStatus?.State?.startsWith("rollback"))
    lines.push(`Return to the previous version: swarmd service rollback ${name}`);
  return lines;
}
