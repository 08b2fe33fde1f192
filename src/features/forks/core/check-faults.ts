import { isDiskFull } from "../../../base/errors.ts";
import { listed } from "../../../base/text.ts";
import { MS_PER_HOUR, MS_PER_MINUTE } from "../../../base/units.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import { verdictOf, works } from "../../../control/core/services/verdict.ts";
import { whyEscapes } from "../../../model/forks/escapes.ts";
import { forkedVolumeName } from "../../../model/forks/fork.ts";
import { readService } from "../../../model/service/read-service.ts";
import { siteInFork } from "../../../model/service/site-checks.ts";
import type { StartResult } from "../../../model/state/bucket-rows.ts";
import { conditionLabels, hasConditionWith } from "../../../model/state/conditions.ts";
import type { Fork } from "../../../model/state/fork-rows.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import { hostnameOf, type Service } from "../../../model/state/rows.ts";
import {
  answerText,
  isAnswer,
  isSuccessStatus,
  NO_ANSWER,
  type SiteAnswer,
} from "../../../model/state/site-check.ts";
import { scoped, unscoped } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { plural } from "../../../model/text/amounts.ts";
import { mountedNames, usersOf } from "../../../model/volumes/users.ts";
import { volumesOfProject } from "../../backups/core/projects.ts";

/** Judges the fork of a start check: what does not work yet, and what that says about the backup. */

/** How long crashes and errors may last, because they are usual while a database recovers. */
const ERRORS_MS = 3 * MS_PER_MINUTE;
/** The longest start of a service, whatever its own deadline is. */
const START_MS = MS_PER_HOUR;

export interface Fault {
  readonly service: Service;
  readonly text: string;
  /** How long it may last, from the start of the services or of the sites' checks. */
  readonly patienceMs: number;
  /** Production has it too, so it says nothing about the backup. */
  readonly isInProduction: boolean;
}

/** What a site of the fork has answered, and its original. `site` is production's name for it. */
export interface SitePair {
  readonly service: Service;
  readonly site: string;
  readonly answer: SiteAnswer;
  readonly statusInProduction: number;
}

export interface Outcome extends Pick<StartResult, "verdict" | "text"> {
  /** The service whose log explains the outcome. */
  readonly service?: Service;
  readonly notes?: readonly string[];
}

function patienceOf({ spec }: Service, isStarting: boolean): number {
  return Math.min(readService(spec).updateDeadlineMs, isStarting ? START_MS : ERRORS_MS);
}

/** The services that do not work. Those that wait for a dependency count only if there is no other. */
export function serviceFaults(view: StateView, { id, of }: Fork, nowMs: number): readonly Fault[] {
  const faults = servicesOfStack(view, id).flatMap(service => {
    const verdict = verdictOf(view, service, nowMs);
    if (works(verdict)) return [];
    const name = unscoped(id, service.spec.Name);
    const original = view.serviceByName(scoped(of, name));
    const isStarting = verdict.state !== "looping";
    return {
      service,
      text: `${name}: ${verdict.reason}`,
      patienceMs: verdict.state === "failed" ? 0 : patienceOf(service, isStarting),
      isInProduction:
        original !== undefined &&
        ["failed", "looping", "short"].includes(verdictOf(view, original, nowMs).state),
    };
  });
  const causes = faults.filter(({ service }) => !service.startWait);
  return causes.length > 0 ? causes : faults;
}

/** Production's name for a site of the fork. */
export function originalSite(fork: Fork, site: string): string {
  return site.replace(siteInFork(fork.id, ""), "");
}

/** A site without its data often gives 404 or a redirect, so these count only if production gives no 2xx. */
export function siteFaults(pairs: readonly SitePair[]): readonly Fault[] {
  return pairs.flatMap(pair => {
    const { service, answer, statusInProduction } = pair;
    const isAsUsual = [answer.status, statusInProduction].every(
      status => isAnswer(status) && !isSuccessStatus(status),
    );
    if (isSuccessStatus(answer.status) || isAsUsual) return [];
    return {
      service,
      text: answerText(pair, answer.status, answer.location),
      patienceMs: patienceOf(service, answer.status === NO_ANSWER),
      isInProduction: !isAnswer(statusInProduction),
    };
  });
}

/** The outcome of faults that have lasted so long. Null while they may still pass. */
export function outcomeOfFaults(faults: readonly Fault[], waitedMs: number): Outcome | null {
  const final = faults.filter(({ patienceMs }) => patienceMs === 0);
  const isOver = faults.every(({ patienceMs }) => patienceMs <= waitedMs);
  const fault =
    (isOver ? faults : final).find(({ isInProduction }) => !isInProduction) ??
    (isOver ? faults[0] : undefined);
  if (fault === undefined) return null;
  const { service, text, isInProduction } = fault;
  return isInProduction
    ? { verdict: "unproven", service, text: `${text}, and it does not work in production either` }
    : { verdict: "failed", service, text };
}

/** A failure says nothing about the backup if the fork's host is full or sick. */
export function unlessOfHost(view: StateView, { nodeId }: Fork, outcome: Outcome): Outcome {
  if (outcome.verdict !== "failed") return outcome;
  if (isDiskFull(outcome.text)) return { ...outcome, verdict: "unproven" };
  const node = view.table("nodes").get(nodeId);
  if (node === undefined || !hasConditionWith(node, "avoid")) return outcome;
  const text = `${outcome.text}, on ${hostnameOf(node)} (${conditionLabels(node)})`;
  return { ...outcome, verdict: "unproven", text };
}

/**
 * The outcome of a fork without faults. It proves nothing unless a service has run on the restored data, and
 * the backup has all that it should have: a database starts with an empty volume too.
 */
export function outcomeOfWorking(
  view: StateView,
  fork: Fork,
  pairs: readonly SitePair[],
  nowMs: number,
): Outcome {
  const started = servicesOfStack(view, fork.id).filter(service => {
    const { running, done } = verdictOf(view, service, nowMs);
    return running + done.length > 0;
  });
  const isUsed = (volume: string): boolean =>
    usersOf(view, forkedVolumeName(fork, volume)).some(({ service }) => started.includes(service));
  const unused = fork.volumes.map(({ from }) => from).filter(volume => !isUsed(volume));
  if (unused.length === fork.volumes.length)
    return { verdict: "unproven", text: "no service with restored data has run" };
  const lacking = volumesOfProject(view, fork.of).filter(
    volume => isUsed(volume) && fork.volumes.every(({ from }) => from !== volume),
  );
  if (lacking.length > 0)
    return { verdict: "unproven", text: `the backup lacks ${listed(lacking)}` };
  const restored = fork.volumes.map(({ from }) => forkedVolumeName(fork, from));
  const empty = [...new Set(started.flatMap(service => [...mountedNames(service).keys()]))]
    .filter(volume => !restored.includes(volume))
    .map(volume => unscoped(fork.id, volume));
  const answers = pairs.map(pair => answerText(pair, pair.answer.status, pair.answer.location));
  return {
    verdict: "proven",
    text: `${plural(started.length, "service")} worked, and ${listed(answers) || "no site was asked"}`,
    notes: [
      ...(unused.length === 0 ? [] : [`No service has run with ${listed(unused)}`]),
      ...(empty.length === 0 ? [] : [`Without a backup, and so empty at first: ${listed(empty)}`]),
    ],
  };
}

/** Names the services of the backup's release that the fork does not have. */
export function leftOutNotes(view: StateView, { of, release }: Fork): readonly string[] {
  const { services = [] } = releasesOf(view, of).find(({ number }) => number === release) ?? {};
  return services.flatMap(spec => {
    const why = whyEscapes(spec);
    return why === null ? [] : `${unscoped(of, spec.Name)} is left out, because it ${why}`;
  });
}
