import { listed } from "../../../base/text.ts";
import { nodeHostname } from "../../../control/core/lookup.ts";
import type { Problem } from "../../../model/answers/problem.ts";
import { figureText, type Period } from "../../../model/node/figures.ts";
import type { Occurrence } from "../../../model/node/incidents.ts";
import { lastChangeLine } from "../../../model/service/change-words.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Backup } from "../../../model/state/bucket-rows.ts";
import type { RowEvent } from "../../../model/state/change.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import type { Service, Task } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { Standby } from "../../../model/state/standby-rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { timeOfDay } from "../../../model/text/durations.ts";
import { FAILURES_APART_MS, type IncidentJournal } from "../history/core/incident-journal.ts";
import { isOfFork } from "./problems/forks.ts";

/**
 * Turns changes of the state, and problems, into entries for the history of the last week
 * (docs/design/history.md). Each becomes an `Occurrence`, a single observation. `IncidentJournal` joins
 * the occurrences of one `topic` into an *incident* with a start and an end. `IncidentWatch` calls these
 * functions on the leader.
 */

const LONG_PAUSE_MS = 1_000;

/** Records the incident that a changed row stands for, if any. */
export function noteEvent(
  journal: IncidentJournal,
  event: RowEvent,
  view: StateView,
  nowMs: number,
): void {
  const found = occurrenceOf(event, view);
  if (found === null || isOfFork(view, found.owner)) return;
  const { sinceMs = nowMs, untilMs = nowMs, ...rest } = found;
  journal.see(
    { detail: "", amount: 1, ...rest },
    { sinceMs, untilMs },
    rest.kind === "task" ? FAILURES_APART_MS : 0,
  );
}

/** A problem of `swarmd status` as an occurrence. Its `amount` is 1 if it is urgent, and otherwise 0. */
export function ofProblem({ key: topic, level, text, detail, owner, cause }: Problem): Occurrence {
  const kind = cause ? "consequence" : "problem";
  return { topic, kind, text, detail, owner, amount: Number(level === "urgent") };
}

type Found = Omit<Occurrence, "detail" | "amount"> & Partial<Occurrence & Period>;

/** The occurrence for a change of a row. Null unless the field that matters in its table has changed. */
function occurrenceOf(event: RowEvent, view: StateView): Found | null {
  if (event.after === null)
    return event.table === "services" && event.before ? ofRemoval(event.before) : null;
  switch (event.table) {
    case "releases":
      return event.before?.state === event.after.state ? null : ofRelease(event.after);
    case "services":
      return event.before?.specVersion === event.after.specVersion
        ? null
        : ofUpdate(event.after, view);
    case "tasks":
      return event.before?.status.state === event.after.status.state
        ? null
        : ofTask(event.after, view);
    case "standbys":
      return event.before?.failover?.atMs === event.after.failover?.atMs
        ? null
        : ofFailover(event.after, view);
    case "backups":
      return event.before?.last?.atMs === event.after.last?.atMs ? null : ofBackup(event.after);
    default:
      return null;
  }
}

function ofRelease({
  id,
  stack,
  number,
  by,
  commit,
  state,
  changes,
  failure,
  createdAtMs,
  origin,
  returnsTo,
}: Release): Found {
  return {
    topic: `release/${id}`,
    kind: "release",
    text: `Release ${number} of ${stack}${commit ? ` (${commit})` : ""} by ${by}: ${state}`,
    detail: [failure?.reason, origin === "rollback" && `rollback to ${returnsTo}`, ...changes]
      .filter(Boolean)
      .join("; "),
    owner: stack,
    sinceMs: createdAtMs,
  };
}

/** A user's change of a single service, outside a release. */
function ofUpdate(service: Service, view: StateView): Found | null {
  const { id, spec, specVersion, author } = service;
  const detail = lastChangeLine(service);
  // Skips new services, and changes that no user has made.
  if (detail === null || author?.specVersion !== specVersion) return null;
  const release = releasesOf(view, stackOf(spec.Labels)).at(-1);
  if (release?.state === "deploying") return null;
  const text = `${spec.Name} was updated by ${author.by}`;
  return { topic: `update/${id}/${specVersion}`, kind: "release", text, detail, owner: spec.Name };
}

/** Records the removal of a service, so that the end of its problems does not look like a recovery. */
function ofRemoval({ id, spec }: Service): Found | null {
  const { oneOff, forkOf } = readService(spec);
  if (oneOff !== null || forkOf !== null) return null;
  return {
    topic: `removal/${id}`,
    kind: "release",
    text: `${spec.Name} was removed`,
    owner: spec.Name,
  };
}

function ofTask({ serviceName: owner, nodeId, status }: Task, view: StateView): Found | null {
  if (status.state !== "failed" && status.state !== "rejected") return null;
  const text = `A task of ${owner} failed`;
  const detail = `on ${nodeHostname(view, nodeId)}: ${status.err}`;
  return { topic: `task/${owner}/${status.exitCode}`, kind: "task", text, detail, owner };
}

function ofFailover({ id, failover }: Standby, view: StateView): Found | null {
  if (failover === undefined) return null;
  const { names, fromId, toId, atMs, dataAtMs } = failover;
  const [from, to] = [fromId, toId].map(nodeId => nodeHostname(view, nodeId));
  const text = `${listed(names)} failed over from ${from} to ${to}`;
  const detail = `it continued with the data of ${timeOfDay(dataAtMs)}`;
  return { topic: `failover/${id}/${atMs}`, kind: "failover", text, detail, owner: names[0] ?? "" };
}

function ofBackup({ id: owner, last }: Backup): Found | null {
  if (last === null || last.pauseMs < LONG_PAUSE_MS) return null;
  const { atMs, pauseMs } = last;
  const text = `The backup of ${owner} paused its services for ${figureText(pauseMs, "ms")}`;
  return {
    topic: `pause/${owner}/${atMs}`,
    kind: "pause",
    text,
    owner,
    sinceMs: atMs,
    untilMs: atMs + pauseMs,
  };
}
