import { isAnswering, type SiteReport } from "../../src/model/answers/service-report.ts";
import type { ReleaseView } from "../../src/model/answers/stack-views.ts";
import { keptImageNotes, type StackStatus } from "../../src/model/answers/stack-views.ts";
import { undoAdvice } from "../../src/model/answers/undo-advice.ts";
import { UNAVAILABLE } from "../../src/model/state/site-check.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import type { Progress } from "../format/progress.ts";
import { NO_REPORTS, type Reports } from "../outcome/core/operation.ts";
import type { Outcome } from "../outcome/core/outcome.ts";
import { serviceReports, siteReports } from "../outcome/reports.ts";
import { adviceOf, causesOf, findingText, printWarnings, progressLine } from "../outcome/wait.ts";
import { OutcomeWatch } from "../outcome/watch.ts";
import { lastLines } from "./failure-log.ts";
import { tellRefusedLookups } from "./forks.ts";
import { ReleaseProgress } from "./release-progress.ts";
import { WaitingLogs } from "./waiting-logs.ts";

/** The services of a rollback may run before their sites answer. */
const RETURN_MS = 10_000;

export interface ReleaseWait extends WaitFlags {
  /** Absent if the leader judges the sites. */
  readonly before?: Reports;
  readonly isRollback?: boolean;
  /** As in `Operation`. */
  readonly onlyStarts?: boolean;
  /** What was done and how to undo it, for a change that breaks a site. */
  readonly wayBack?: string;
  /** As in `Wait`. */
  readonly afterwards?: string | undefined;
  /** Sees each result first, and may throw to end the wait. */
  readonly onPoll?: (
    outcome: Outcome,
    release: ReleaseView | undefined,
    progress: Progress,
  ) => Promise<void>;
}

/** Another deployment came before the result. */
export class SupersededError extends CliError {}

/**
 * Shows the progress until a release has its outcome, and throws unless it has succeeded. With number 0
 * the command has made no release, and follows the one that is open, if any. Resolves with the warnings
 * about its sites.
 */
export function waitForRelease(
  context: CliContext,
  stack: string,
  made: number,
  {
    before = NO_REPORTS,
    isRollback = false,
    onlyStarts = false,
    wayBack = "",
    afterwards = `The cluster continues without this command: swarmd stack history ${stack}`,
    onPoll,
    quiet,
    timeout,
  }: ReleaseWait,
): Promise<readonly string[]> {
  const history = `swarmd stack history ${stack}`;
  const operation = { kind: "release", before, isRollback, onlyStarts } as const;
  const watch = new OutcomeWatch(context, operation, { stack });
  const shown = new ReleaseProgress(stack, context.stdoutIsTty);
  const logs = new WaitingLogs(context, stack);
  let [number, isTold, isFork] = [made, false, false];
  let returnedAtMs: number | undefined;
  return follow(context, { afterwards, timeout, quiet }, async progress => {
    const { release: found, forkOf } = await readRelease(context, stack, number);
    isFork = forkOf !== undefined;
    // After a rollback, each deployment makes a release. So this rollback has come since.
    if (found?.state === "deploying" || found?.state === "rolled back") number = found.number;
    const release = number === 0 ? undefined : (found ?? undefined);
    const outcome = await watch.poll(release);
    if (outcome.services.length === 0) throw new CliError(`stack ${stack} was removed`);
    // A rollback between the two requests makes the services of the earlier release look like its own.
    const later = outcome.code === "started" ? await readRelease(context, stack, number) : null;
    if (later?.release?.state === "rolled back") return new Pending(`${stack} must be ready`);
    await onPoll?.(outcome, release, progress);
    if (release?.failure !== undefined && !isTold) {
      progress.erase();
      await tellFailure(context, stack, release);
    }
    isTold = release?.failure !== undefined;
    if (outcome.state === "superseded") {
      const what = release ? `release ${number}` : `the services of ${stack}`;
      throw new SupersededError(`another deployment has replaced ${what}: ${history}`);
    }
    const { siteNotes = [] } = release ?? {};
    const awaitedSites = [
      ...outcome.sites.filter(({ state }) => state === "waiting").map(findingText),
      ...(outcome.code === "deploying" ? siteNotes : []),
    ];
    // After a failure, `tellFailure` has shown the logs.
    if (outcome.state === "waiting" && !isTold && !quiet) {
      const wait = { releasedAtMs: release?.atMs, awaitsSite: awaitedSites.length > 0 };
      await logs.show(progress, outcome.services, wait);
    }
    if (outcome.code !== "release-failed") shown.show(progress, outcome, awaitedSites);
    if (outcome.state === "failed") {
      const broken = outcome.code === "rolled-back" ? await brokenSites(context, stack) : [];
      returnedAtMs ??= context.nowMs();
      if (broken.length > 0 && context.nowMs() - returnedAtMs < RETURN_MS)
        return new Pending(broken.map(({ text }) => text).join("; "));
      throw new CliError(endText(stack, release, outcome, { wayBack, broken }));
    }
    if (outcome.state === "waiting") return pending(stack, outcome, awaitedSites, timeout);
    printWarnings(context, watch, outcome);
    if (onlyStarts) return [];
    const own = outcome.sites.map(findingText);
    // After a return, the command has asked the same sites later than the leader.
    const others = isRollback ? [] : siteNotes.filter(note => !own.includes(note));
    for (const note of others) context.warn(`warning: ${note}`);
    return [...own, ...others];
  }).catch(async (error: unknown) => {
    if (isFork && !context.interrupt.aborted) await tellRefusedLookups(context, stack);
    throw error;
  });
}

function readRelease(context: CliContext, name: string, release: number): Promise<StackStatus> {
  return context
    .client()
    .own("GET /swarmd/v1/stacks/{name}", { params: { name }, query: { release } });
}

/** The sites that are known to fail, except those in maintenance. */
async function brokenSites(context: CliContext, stack: string): Promise<readonly SiteReport[]> {
  const sites = await siteReports(context.client(), { stack }, { patient: true });
  return sites.filter(
    site => !isAnswering(site) && site.condition !== "unknown" && site.status !== UNAVAILABLE,
  );
}

/** The first requests of `waitForRelease` with number 0, for `ApiClient.readAhead`. */
export function firstPoll(
  context: CliContext,
  stack: string,
  asksSites: boolean,
): readonly Promise<unknown>[] {
  const client = context.client();
  const sites = asksSites ? [siteReports(client, { stack }, { patient: true })] : [];
  return [readRelease(context, stack, 0), serviceReports(client, { stack }), ...sites];
}

function pending(
  stack: string,
  outcome: Outcome,
  sites: readonly string[],
  timeout: string | undefined,
): Pending {
  const services = outcome.services.filter(({ state }) => state === "waiting");
  const reasons = [...services.map(service => progressLine(stack, service)), ...sites];
  const late = services.map(
    ({ service, text }) => `${service} is not ready after ${timeout}: ${text}`,
  );
  return new Pending(
    reasons.join("; ") || `${stack} must be ready`,
    late.length === 0 ? undefined : [...late, ...sites].join("\n"),
  );
}

/** The services whose logs explain the failure of a release. */
function suspectsOf({ suspects, failure, blame }: ReleaseView): readonly string[] {
  const cause = failure ?? blame;
  return suspects ?? (cause ? [cause.service] : []);
}

function endText(
  stack: string,
  release: ReleaseView | undefined,
  outcome: Outcome,
  { wayBack, broken }: { readonly wayBack: string; readonly broken: readonly SiteReport[] },
): string {
  if (release?.overdue) {
    const { service, reason } = release.overdue;
    return (
      `Release ${release.number} has missed its deadline: ${reason}\n` +
      `See the logs: swarmd logs ${service}`
    );
  }
  const failed = outcome.code === "release-failed" ? [] : causesOf(outcome);
  const lines = failed.map(findingText);
  const services = release?.failure || release?.blame ? suspectsOf(release) : [failed[0]?.service];
  const logs = services.map(service => `See the logs: swarmd logs ${service}`);
  if (release?.blame)
    return [
      `Release ${release.number} is deployed, but ${release.blame.reason}.`,
      ...logs,
      ...adviceOf([release.blame]),
      `To go back: swarmd stack rollback ${stack}`,
    ].join("\n");
  if (outcome.code === "site-broken")
    return [
      `${stack} has started, but ${lines.join(", and ")}.`,
      ...logs,
      ...adviceOf(failed),
      wayBack,
    ]
      .join("\n")
      .trimEnd();
  if (release?.state === "rolled back") {
    const place = failed.length === 0 ? "is back at" : "has not fully returned to";
    lines.push(
      `Release ${release.number} has failed. ${stack} ${place} release ${release.returnsTo}.`,
      ...keptImageNotes(release).map(note => `${note}.`),
    );
    if (broken.length > 0)
      lines.push(
        `But ${broken.map(({ text }) => text).join(", and ")}. A rollback does not change volumes, ` +
          "so look there for what the failed release has left, such as a cache of compiled templates.",
      );
    if (release.failure?.jobs?.length)
      lines.push(
        "Only the code has returned. It may not work with the data that the jobs have left.",
      );
  } else if (release?.state === "failed") {
    lines.push(`Release ${release.number} has failed, and its services stay as they are.`);
    if (release.origin === "rollback" && wayBack !== "") lines.push(wayBack);
  }
  const { failure, hasDataOf = 0, savedAtMs, dataAtMs, otherCode } = release ?? {};
  if (release && failure && savedAtMs !== undefined && dataAtMs === undefined) {
    const saved = { release: hasDataOf, atMs: savedAtMs };
    const { command, caveats } = undoAdvice(stack, release, saved);
    lines.push(`If it has changed the data, take that back too: ${command}`);
    lines.push(...caveats.map(caveat => `${caveat}.`));
    if (otherCode) lines.push(`That keeps what ${otherCode} did to the data earlier.`);
  }
  return [...lines, ...logs].join("\n");
}

/** Says why a release has failed or is blamed, and shows the logs of the services that may be the cause. */
export async function tellCause(
  context: CliContext,
  stack: string,
  release: ReleaseView,
): Promise<void> {
  const { service = "", reason = "" } = release.failure ?? release.blame ?? {};
  const changed = release.suspects?.map(name => unscoped(stack, name)).join(", ");
  context.warn(
    changed === undefined
      ? `${unscoped(stack, service)} has failed: ${reason}`
      : `The release of ${changed} has failed: ${reason}`,
  );
  // All at once, before the rollback replaces their tasks.
  const suspects = suspectsOf(release);
  const logs = await Promise.all(suspects.map(name => lastLines(context, name, release)));
  for (const [i, name] of suspects.entries()) {
    const lines = logs[i] ?? [];
    if (changed !== undefined && lines.length > 0) context.warn(`Log of ${unscoped(stack, name)}:`);
    for (const line of lines) context.warn(`  | ${line}`);
  }
}

async function tellFailure(
  context: CliContext,
  stack: string,
  release: ReleaseView,
): Promise<void> {
  await tellCause(context, stack, release);
  const { jobs = [] } = release.failure ?? {};
  if (release.state !== "rolled back") return;
  if (jobs.length > 0) {
    const names = jobs.map(job => unscoped(stack, job)).join(", ");
    context.warn(`These jobs had already run, and what they did stays: ${names}`);
  }
  context.warn(`Returning to release ${release.returnsTo}`);
}
