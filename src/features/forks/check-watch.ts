import { sleep } from "../../base/clock.ts";
import { MS_PER_HOUR, MS_PER_MINUTE, MS_PER_S } from "../../base/units.ts";
import { nodeHostname } from "../../control/core/lookup.ts";
import { serviceStatus } from "../../control/core/services/status.ts";
import { siteChecks } from "../../model/service/site-checks.ts";
import { SLOW_ANSWER_MS } from "../../model/sites/thresholds.ts";
import { patchOf } from "../../model/state/change.ts";
import type { Fork } from "../../model/state/fork-rows.ts";
import { isSuccessStatus, NO_ANSWER } from "../../model/state/site-check.ts";
import { duration } from "../../model/text/durations.ts";
import { isGone, nodeOf } from "../../orchestrator/core/nodes.ts";
import { askStack } from "../releases/sites/answers.ts";
import {
  type Outcome,
  originalSite,
  outcomeOfFaults,
  outcomeOfWorking,
  type SitePair,
  serviceFaults,
  siteFaults,
} from "./core/check-faults.ts";
import type { ForkDeps } from "./duty.ts";
import { renewFork } from "./operations.ts";

/** Follows the fork of a start check, and keeps it from expiring, until its outcome is known. */

export type WatchDeps = Pick<ForkDeps, "store" | "clock" | "logger" | "carrier" | "context">;

const POLL_MS = MS_PER_S;
/** Each request to a site is a line in its log, also in production. */
const SITES_POLL_MS = 3 * MS_PER_S;
const RENEWAL_MS = MS_PER_MINUTE;
/** Ends a check whose download or host hangs, so that the other projects get their turn. */
const LIMIT_MS = 12 * MS_PER_HOUR;
/** After this time, a host has reported the condition that has made a restore fail. */
const HOST_REPORT_MS = 30 * MS_PER_S;

/** The restore has failed, the services are starting, or they work and the sites are asked. */
type Stage = "failure" | "services" | "sites";

const unproven = (text: string): Outcome => ({ verdict: "unproven", text });

export async function awaitOutcome(
  deps: WatchDeps,
  { id: name, by }: Fork,
  signal: AbortSignal,
): Promise<Outcome> {
  const { store, clock } = deps;
  const { view } = store;
  const beganMs = clock.monoMs();
  let renewedMs = Number.NEGATIVE_INFINITY;
  const since = new Map<Stage, number>();
  const waitedFor = (stage: Stage): number =>
    clock.monoMs() - since.getOrInsert(stage, clock.monoMs());
  // A short fault of the Engine or the bucket must not alert anyone, so a restore gets a second attempt.
  let isSecondAttempt = false;
  const judgeFailure = async (fork: Fork): Promise<Outcome | null> => {
    if (waitedFor("failure") < HOST_REPORT_MS) return null;
    if (isSecondAttempt) return { verdict: "failed", text: fork.message };
    await store.submit([patchOf("forks", fork, { state: "copying", message: "" })], signal);
    since.delete("failure");
    isSecondAttempt = true;
    return null;
  };
  const judge = async (fork: Fork): Promise<Outcome | null> => {
    const faults = serviceFaults(view, fork, clock.nowMs());
    const waitedMs = waitedFor("services");
    if (faults.length > 0) return outcomeOfFaults(faults, waitedMs);
    const pairs = await askSites(deps, fork, signal);
    // A service may have failed during the requests.
    if (pairs === null || serviceFaults(view, fork, clock.nowMs()).length > 0) return null;
    const ofSites = siteFaults(pairs);
    if (ofSites.length > 0) return outcomeOfFaults(ofSites, waitedFor("sites"));
    return outcomeOfWorking(view, fork, pairs, clock.nowMs());
  };
  while (clock.monoMs() - beganMs < LIMIT_MS) {
    const fork = view.table("forks").get(name);
    if (fork === undefined || fork.state === "removing") return unproven("its fork was removed");
    const node = nodeOf(view, fork.nodeId);
    if (isGone(node)) return unproven(`${nodeHostname(view, fork.nodeId)} went down with its fork`);
    if (clock.monoMs() - renewedMs >= RENEWAL_MS) {
      await renewFork(deps.context(by, signal), { name });
      renewedMs = clock.monoMs();
      continue;
    }
    // What happens on a host without a session says nothing about the backup.
    if (node?.status.state === "ready") {
      const isDeployed = fork.state === "started" && !fork.awaitsRelease;
      const outcome = await (fork.state === "failed"
        ? judgeFailure(fork)
        : isDeployed && judge(fork));
      // A fork that is being removed has no services, and so no faults.
      if (outcome && view.table("forks").get(name)?.state === fork.state) return outcome;
    }
    await sleep(clock, since.has("sites") ? SITES_POLL_MS : POLL_MS, signal);
  }
  return unproven(`the check has not ended after ${duration(LIMIT_MS)}`);
}

/** Production is asked only to explain another answer than 2xx. Null if an answer of the fork is missing. */
async function askSites(
  deps: WatchDeps,
  fork: Fork,
  signal: AbortSignal,
): Promise<readonly SitePair[] | null> {
  const { view } = deps.store;
  const patient = { ...deps, limitMs: SLOW_ANSWER_MS };
  const own = await askStack(patient, fork.id, signal);
  const isComplete = own?.every(
    ({ service, answers }) =>
      serviceStatus(view, service).running === 0 ||
      answers.length === siteChecks(view, service.spec).length,
  );
  if (!own || !isComplete) return null;
  const isFine = own.every(({ answers }) => answers.every(({ status }) => isSuccessStatus(status)));
  const originals = isFine ? [] : ((await askStack(patient, fork.of, signal)) ?? []);
  const statuses = new Map(
    originals.flatMap(({ answers }) => answers.map(({ check, status }) => [check.site, status])),
  );
  return own.flatMap(({ service, answers }) =>
    answers.map(answer => {
      const site = originalSite(fork, answer.check.site);
      return { service, site, answer, statusInProduction: statuses.get(site) ?? NO_ANSWER };
    }),
  );
}
