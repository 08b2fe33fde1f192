import { MS_PER_MINUTE } from "../../../src/base/units.ts";
import type { ServiceCondition, ServiceReport } from "../../../src/model/answers/service-report.ts";
import { CONSEQUENCES } from "../../../src/model/sites/consequences.ts";
import { CLOSURE_ADVICE } from "../../../src/model/state/site-check.ts";
import { type History, hasAllTasks, type ServiceHistory } from "./history.ts";
import {
  type Finding,
  newHookFailure,
  type Observation,
  OPERATION_RULES,
  type Operation,
  type ReasonCode,
} from "./operation.ts";

/** A host may be rebooting, or a task that stops may be about to free its resources. */
const PLACEMENT_MS = 2 * MS_PER_MINUTE;
/** These conditions never end without help, or have outlasted their deadline. */
const FINAL: readonly ServiceCondition[] = [
  "paused",
  "exited",
  "dependency-failed",
  "no-host",
  "overdue",
];
const NOT_STARTED: readonly ReasonCode[] = ["replaced", "rolled-back", "hook-failed"];
const OF_HOSTS: readonly ReasonCode[] = ["host-down", "hosts-away"];

export interface Outcome {
  readonly state: Exclude<Finding["state"], "warning">;
  readonly code: ReasonCode;
  readonly services: readonly Finding[];
  /** The sites that do not work. */
  readonly sites: readonly Finding[];
}

/**
 * The result of every command that starts or replaces tasks (docs/design/outcomes.md). `history` includes
 * the observation. The code `sites-unchecked` asks for an observation with the sites.
 */
export function outcomeOf(operation: Operation, seen: Observation, history: History): Outcome {
  const { changesSpecs } = OPERATION_RULES[operation.kind];
  const removed = (changesSpecs ? seen.removed : []).map(
    (service): Finding => ({ state: "superseded", code: "removed", service, text: "" }),
  );
  const present = [...history.services.values()].map(other => judgeService(operation, seen, other));
  const services = [...removed, ...present];
  if (operation.onlyStarts && haveStarted(seen, services))
    return { state: "succeeded", code: "started", services, sites: [] };
  const early = judgeRelease(seen, services) ?? decisive(services);
  if (early !== undefined) return { state: early.state, code: early.code, services, sites: [] };
  if (operation.before.sites !== undefined && seen.sites === undefined)
    return { state: "waiting", code: "sites-unchecked", services, sites: [] };
  const isExpected = seen.services.some(service => isDownOnPurpose(operation, service));
  const sites = (seen.sites ?? []).flatMap((report): Finding | [] => {
    const { state = "unknown", isOfVisitors } = history.sites.get(report.site) ?? {};
    const { command } = CONSEQUENCES[state];
    if (command === "succeeded") return [];
    return {
      state: isExpected ? "warning" : command,
      code: "site-broken",
      service: report.service,
      text: (isOfVisitors && report.visitorErrors) || report.text,
      ...(state === "degraded" && { advice: CLOSURE_ADVICE }),
    };
  });
  return { ...(decisive(sites) ?? { state: "succeeded", code: "working" }), services, sites };
}

type Decision = Pick<Outcome, "state" | "code">;

/** After a rollback or another deployment, the containers that run are not those of the operation. */
function haveStarted({ release, services }: Observation, findings: readonly Finding[]): boolean {
  if (release && release.state !== "deploying" && release.state !== "deployed") return false;
  const started = services
    .filter(service => service.hasStarted || hasAllTasks(service))
    .map(report => report.name);
  return findings.every(
    ({ state, code, service }) =>
      state === "warning" || (started.includes(service) && !NOT_STARTED.includes(code)),
  );
}

/** Undefined if nothing stands against success. */
function decisive(findings: readonly Finding[]): Decision | undefined {
  // A host that is down does not keep the command from finishing its work on the others.
  const isBusy = findings.some(({ state }) => state === "waiting");
  const due = findings.filter(
    finding => !(isBusy && finding.state === "failed" && OF_HOSTS.includes(finding.code)),
  );
  for (const state of ["superseded", "failed", "waiting"] as const) {
    const found = due.find(finding => finding.state === state);
    if (found !== undefined) return { state, code: found.code };
  }
  return undefined;
}

/** The leader judges a release, because it must roll back without the command. */
function judgeRelease(
  { release }: Observation,
  services: readonly Finding[],
): Decision | undefined {
  switch (release?.state) {
    case "deploying":
      return release.overdue
        ? { state: "failed", code: "overdue" }
        : { state: "waiting", code: "deploying" };
    case "deployed":
      return release.blame && { state: "failed", code: "visitor-errors" };
    case "replaced":
      return { state: "superseded", code: "replaced" };
    case "failed":
      return { state: "failed", code: "release-failed" };
    case "rolled back": {
      const isReturning = decisive(services)?.state === "waiting";
      return { state: isReturning ? "waiting" : "failed", code: "rolled-back" };
    }
    default:
      return undefined;
  }
}

function reportBefore({ before }: Operation, { id }: ServiceReport): ServiceReport | undefined {
  return before.services.find(service => service.id === id);
}

function judgeService(operation: Operation, seen: Observation, history: ServiceHistory): Finding {
  const { first, last } = history;
  const { name: service, text, rollback } = last;
  const finding = { service, text, ...judgeCondition(operation, seen, history) };
  const hookFailure = newHookFailure(operation.before, last);
  // Like docker compose, the command fails, and the container keeps running.
  if (hookFailure !== null && (finding.state === "succeeded" || operation.onlyStarts))
    return { state: "failed", code: "hook-failed", service, text: hookFailure };
  // A release records its own rollback and its successor.
  if (!OPERATION_RULES[operation.kind].changesSpecs || seen.release !== undefined) return finding;
  const earlier = (reportBefore(operation, last) ?? first).rollback;
  if (rollback && !operation.isRollback && rollback.startedAtMs !== earlier?.startedAtMs) {
    const isReturning = finding.state === "waiting" && !hasAllTasks(last);
    const state = isReturning ? "waiting" : "failed";
    return { state, code: "rolled-back", service, text: rollback.text };
  }
  const isReplaced = last.replacedVersion > first.replacedVersion;
  return isReplaced ? { ...finding, state: "superseded", code: "replaced" } : finding;
}

function judgeCondition(
  operation: Operation,
  seen: Observation,
  { last, sinceMs, excusedCrashMs }: ServiceHistory,
): Pick<Finding, "state" | "code"> {
  const { changesSpecs, fails, failsLater, warns } = OPERATION_RULES[operation.kind];
  const code = isExempt(operation, last) ? "working" : last.condition;
  const lastedMs = seen.atMs - sinceMs;
  if (code === "working" || code === "monitoring") {
    // Docker's client watches for a whole monitor period, even if no task is new.
    const isWatched =
      operation.kind === "update"
        ? code === "monitoring" || !last.isJob
        : code === "monitoring" && !(last.isProven && changesSpecs);
    return isWatched && lastedMs < last.monitorMs
      ? { state: "waiting", code: "monitoring" }
      : { state: "succeeded", code: "working" };
  }
  if (warns.includes(code)) return { state: "warning", code };
  // It may need the service that is down.
  const mayBeConsequence = ["crash-loop", "unhealthy", "awaiting-dependency"].includes(code);
  if (
    !changesSpecs &&
    mayBeConsequence &&
    seen.services.some(service => isDownOnPurpose(operation, service))
  )
    return { state: "warning", code };
  if (code === "crash-loop" && last.loopedAtMs === excusedCrashMs)
    return { state: "waiting", code };
  const hasFailed =
    FINAL.includes(code) ||
    fails.includes(code) ||
    (failsLater.includes(code) && lastedMs >= PLACEMENT_MS);
  return { state: hasFailed ? "failed" : "waiting", code };
}

/** Whether the operation promises no more of the service than it does already. */
function isExempt(operation: Operation, now: ServiceReport): boolean {
  const { changesSpecs, onlyPreserves } = OPERATION_RULES[operation.kind];
  if (now.isJob) return !changesSpecs;
  if (!onlyPreserves) return false;
  const before = reportBefore(operation, now);
  if (before === undefined || before.loopedAtMs !== undefined) return true;
  const wasShort = before.missing > 0 || before.running === 0;
  // A global service wants fewer tasks after a drain.
  const isNoWorse = now.running >= before.running || now.missing <= before.missing;
  return wasShort && isNoWorse && !hasAllTasks(now);
}

/** Whether the operation may leave the service without tasks, as scaling to 0 or a drain does. */
function isDownOnPurpose(operation: Operation, now: ServiceReport): boolean {
  if (now.running > 0 || now.isJob) return false;
  if (OPERATION_RULES[operation.kind].warns.includes(now.condition)) return true;
  return now.condition === "working" && (reportBefore(operation, now)?.running ?? 0) > 0;
}
