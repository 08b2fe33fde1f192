import { isAnswering, type SiteReport } from "../../src/model/answers/service-report.ts";
import type { DeployOutcome } from "../../src/model/answers/stack-views.ts";
import type { NamedSpec, ServiceSpec } from "../../src/model/api/service-spec.ts";
import { leftOutOf } from "../../src/model/forks/seal.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { siteInFork } from "../../src/model/service/site-checks.ts";
import { sameTasks } from "../../src/model/service/spec-equality.ts";
import { type Baseline, nextHealth, type SiteHealth } from "../../src/model/sites/health.ts";
import { isSuccessStatus, NO_ANSWER, UNAVAILABLE } from "../../src/model/state/site-check.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import type { CliContext } from "../context.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import { siteReports } from "../outcome/reports.ts";

/**
 * What a rehearsal proves. The leader only finds out whether the release has made the fork worse, which
 * says nothing about a service that the fork lacks, or a site that has never answered there.
 */

const POLL_MS = 500;

/** The release that production is to get. */
export interface Planned {
  readonly production: string;
  readonly deployed: readonly NamedSpec[];
  /** The leader's plan, with its steps. */
  readonly outcome: DeployOutcome;
}

/** What a rehearsal has not shown. */
interface Gap {
  readonly service: string;
  readonly text: string;
  /** Whether production must not get the release. */
  readonly isFatal: boolean;
}

/** The services that get new containers in production. */
export function renewedBy({ steps = [] }: DeployOutcome): readonly NamedSpec[] {
  return steps.flatMap(({ before, after }) =>
    after === null || (before !== null && sameTasks(before, after)) ? [] : after,
  );
}

/** Whether the service is a job or a hook that runs as a part of the release. */
export function runsInRelease(spec: ServiceSpec): boolean {
  const { isJob, schedule } = readService(spec);
  return isJob && schedule === null;
}

/**
 * The changed services that a fork cannot have. A project may change one with each release, such as an agent
 * with the Engine's socket. So that is fatal only if it may be the migration, or if nothing else is tried.
 */
export function serviceGaps({ production, deployed, outcome }: Planned): readonly Gap[] {
  const renewed = renewedBy(outcome);
  const others = deployed.filter(({ Name }) => renewed.every(spec => spec.Name !== Name));
  const reasons = new Map(
    leftOutOf([...renewed, ...others]).map(({ service, why }) => [service, why]),
  );
  const missing = renewed.filter(({ Name }) => reasons.has(Name));
  return missing.map(spec => ({
    service: spec.Name,
    text: `${unscoped(production, spec.Name)} is left out of a fork, because it ${reasons.get(spec.Name)}`,
    isFatal: runsInRelease(spec) || missing.length === renewed.length,
  }));
}

/** What is expected of a site in the fork. One that production lacks, or does not check, must answer. */
function baselineOf(inProduction: SiteReport | undefined, isReleased: boolean): Baseline {
  if (inProduction === undefined) return "answered";
  const { status = NO_ANSWER } = inProduction;
  if (isAnswering(inProduction)) return isSuccessStatus(status) ? "succeeded" : "answered";
  // The release may be the fix, and then gets the time to show it. It will hardly end a maintenance.
  return isReleased && status !== UNAVAILABLE ? "changed" : "failed";
}

interface SiteWait extends WaitFlags {
  /** The sites of production. */
  readonly production: readonly SiteReport[];
  readonly isReleased: boolean;
}

/** Waits until no site of the fork is starting. Returns their number, and their gaps. */
export function judgeSites(
  context: CliContext,
  fork: string,
  { production, isReleased, timeout, quiet }: SiteWait,
): Promise<{ readonly count: number; readonly gaps: readonly Gap[] }> {
  const originals = new Map(production.map(report => [siteInFork(fork, report.site), report]));
  const health = new Map<string, SiteHealth>();
  return follow(context, { afterwards: "", timeout, quiet, everyMs: POLL_MS }, async () => {
    const sites = await siteReports(context.client(), { stack: fork }, { patient: true });
    const judged = sites.map(({ site, service, condition, status, deadlineMs, text }) => {
      const check = {
        condition,
        ...(status !== undefined && { status }),
        baseline: baselineOf(originals.get(site), isReleased),
        deadlineMs: deadlineMs ?? Number.POSITIVE_INFINITY,
      };
      const next = nextHealth(health.get(site), { atMs: context.nowMs(), check });
      health.set(site, next);
      // `unknown`: it fails in production too, or only redirects or asks for a password.
      const isFatal = next.state !== "unknown" || condition === "unknown";
      return { state: next.state, service, text, isFatal };
    });
    const starting = judged.find(({ state }) => state === "starting");
    if (starting !== undefined) return new Pending(starting.text);
    return { count: sites.length, gaps: judged.filter(({ state }) => state !== "healthy") };
  });
}
