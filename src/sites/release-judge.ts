import { sleep } from "../base/clock.ts";
import { deepEqual } from "../base/deep-equal.ts";
import { remembered } from "../base/lookups.ts";
import { isDisturbed, lastStartMs } from "../control/core/edge/disturbance.ts";
import { knownShare } from "../control/core/edge/error-rise.ts";
import {
  askLatestTraffic,
  joinTraffic,
  type LatestTraffic,
} from "../control/core/edge/site-traffic.ts";
import { servicesOfStack } from "../control/core/releases/history.ts";
import { isWorking } from "../control/core/releases/release-planner.ts";
import { readService } from "../model/service/read-service.ts";
import { siteKeys } from "../model/service/site-checks.ts";
import type { Release } from "../model/state/release-rows.ts";
import { releasesOf } from "../model/state/releases.ts";
import type { Service } from "../model/state/rows.ts";
import {
  answerText,
  isAnswer,
  isRedirect,
  isRefusal,
  isSuccessStatus,
  NO_ANSWER,
  type ReleaseSites,
  SLOW_ANSWER_MS,
} from "../model/state/site-check.ts";
import type { StateView } from "../model/state/view.ts";
import { stopsServices } from "../model/volumes/project-restores.ts";
import { mayBeMigrating } from "../orchestrator/core/migrations.ts";
import { answeredSites, askService, type CheckResult } from "./answers.ts";
import { Patience } from "./core/patience.ts";
import { VisitorErrors } from "./core/visitor-errors.ts";
import type { JudgeDeps } from "./update-judge.ts";

/** The command waits for the result, so the end of a release is noticed quickly. */
const POLL_MS = 200;
const RETRY_MS = 2_000;
/** A host that does not answer for this long is down, or too sick to be waited for. */
const SILENT_HOST_MS = 30_000;
/** After a rollback or a restore, a site has this long to accept connections. */
const RETURN_MS = 120_000;
const CHANGED = ", unlike before the release";

/** Whether the release still needs `judgeRelease`. */
export function awaitsJudgement(view: StateView, { stack, state, sites }: Release): boolean {
  if (state !== "deploying") return false;
  return sites?.isOpen ?? sitesOfStack(view, stack).length > 0;
}

function sitesOfStack(view: StateView, stack: string): readonly Service[] {
  if (view.table("edge").size === 0) return [];
  return servicesOfStack(view, stack).filter(({ spec }) => siteKeys(view, spec).length > 0);
}

/**
 * Asks the sites of a project at the start of a release, and again at its end. A new backend or a migration
 * can break a site whose own service has not changed.
 */
export async function judgeRelease(
  deps: JudgeDeps,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  const { store, clock } = deps;
  const ending = new Ending(deps);
  for (;;) {
    const release = store.view.table("releases").get(id);
    if (release === undefined || !awaitsJudgement(store.view, release)) return;
    const { stack, sites: before } = release;
    if (
      before &&
      (stopsServices(store.view, stack) || !isWorking(store.view, release, clock.nowMs()))
    ) {
      await sleep(clock, POLL_MS, signal);
      continue;
    }
    const sites = await (before
      ? ending.judge(release, before, signal)
      : atStart(deps, release, signal));
    if (sites !== null && store.view.table("releases").get(id)?.state === "deploying")
      await store.submit([{ op: "patch", table: "releases", id, fields: { sites } }], signal);
    if (sites === null || (before && sites.isOpen)) await sleep(clock, RETRY_MS, signal);
  }
}

interface ServiceAnswers {
  readonly service: Service;
  readonly answers: readonly CheckResult[];
}

/** Null while a node does not tell. Its tasks no longer count when it is down. */
async function askStack(
  deps: JudgeDeps,
  stack: string,
  signal: AbortSignal,
): Promise<readonly ServiceAnswers[] | null> {
  const services = sitesOfStack(deps.store.view, stack);
  const all = await Promise.all(
    services.map(service => askService(deps, service, () => true, signal)),
  );
  return all.includes(null)
    ? null
    : services.map((service, i) => ({ service, answers: all[i] ?? [] }));
}

function isReturn({ origin }: Release): boolean {
  return origin === "rollback" || origin === "restore";
}

async function atStart(
  deps: JudgeDeps,
  release: Release,
  signal: AbortSignal,
): Promise<ReleaseSites | null> {
  // The way back must not fail, so its sites count as new, and their errors are only warnings.
  if (isReturn(release)) return { answered: [], errorShares: {}, isOpen: true };
  const all = await askStack(deps, release.stack, signal);
  if (all === null) return null;
  const shares = all.map(({ service: { id, spec } }) => {
    const seen = deps.traffic.of(id);
    // With a share of 1, the release is blamed for no errors.
    return [spec.Name, seen === null ? 1 : knownShare(seen)];
  });
  const sitesWith = (isCounted: (status: number) => boolean): readonly string[] =>
    all.flatMap(({ service, answers }) =>
      answeredSites(
        deps.store.view,
        service,
        answers.filter(({ status }) => isCounted(status)),
      ),
    );
  // A release that has replaced an unfinished one is compared with the time before both.
  const replaced = releasesOf(deps.store.view, release.stack).at(-2);
  const { answered = [], succeeded = [] } =
    (replaced?.state === "replaced" && replaced.sites) || {};
  return {
    answered: [...new Set([...answered, ...sitesWith(isAnswer)])],
    succeeded: [...new Set([...succeeded, ...sitesWith(isSuccessStatus)])],
    errorShares: Object.fromEntries(shares),
    isOpen: true,
  };
}

/** The questions at the end of one release. */
class Ending {
  readonly #deps: JudgeDeps;
  readonly #patience = new Map<string, Patience>();
  readonly #visitors = new Map<string, VisitorErrors>();
  #sinceMs: number | null = null;
  #hasReadTraffic = false;

  constructor(deps: JudgeDeps) {
    this.#deps = deps;
  }

  /** Null while a site may still recover. */
  async judge(
    release: Release,
    before: ReleaseSites,
    signal: AbortSignal,
  ): Promise<ReleaseSites | null> {
    const { clock } = this.#deps;
    this.#sinceMs ??= clock.monoMs();
    // A site that has only become slower must not fail the release.
    const patient = before.notes?.length ? { limitMs: SLOW_ANSWER_MS } : {};
    const all = await askStack({ ...this.#deps, ...patient }, release.stack, signal);
    const waitedMs = clock.monoMs() - this.#sinceMs;
    if (all === null && (before.overdue || waitedMs < SILENT_HOST_MS)) return null;
    const latest = all === null ? null : await this.#readTrafficOnce(signal);
    const findings = (all ?? []).flatMap(({ service, answers }) => {
      const own = answers.flatMap(one => this.#findingOf(release, service, one, waitedMs) ?? []);
      // A site that is not checked may give errors on purpose.
      if (own.length > 0 || answers.length === 0) return own;
      return this.#visitorFinding(before, service, latest) ?? [];
    });
    const next = withFindings(before, all === null ? [SILENT_HOST] : findings);
    return deepEqual(next, before) ? null : next;
  }

  /** Hosts keep only a few failures of each client, so frequent readings would hide how long they last. */
  async #readTrafficOnce(signal: AbortSignal): Promise<LatestTraffic | null> {
    if (this.#hasReadTraffic) return null;
    this.#hasReadTraffic = true;
    return askLatestTraffic(this.#deps.store.view, this.#deps.carrier, signal);
  }

  /** A front page can work while the program behind the other pages is broken. */
  #visitorFinding(
    before: ReleaseSites,
    service: Service,
    latest: LatestTraffic | null,
  ): Finding | null {
    const { store, clock } = this.#deps;
    const { id, spec } = service;
    const shareBefore = before.errorShares[spec.Name];
    if (shareBefore === undefined) return null;
    const traffic = latest
      ? joinTraffic(siteKeys(store.view, spec).flatMap(site => latest.bySite.get(site) ?? []))
      : this.#deps.traffic.of(id);
    const ageMs = clock.nowMs() - lastStartMs(store.view, service);
    // Hosts that are silent report no errors, which does not show that the errors have ended.
    const isKnown = traffic !== null && traffic.requests > 0 && !isDisturbed(store.view, service);
    const errors = remembered(this.#visitors, id, () => new VisitorErrors());
    const verdict = errors.judge(isKnown ? { traffic, ageMs, shareBefore } : null, clock.monoMs());
    if (verdict !== null) {
      const reason = `visitors of ${spec.Name} get errors, most at ${verdict.paths}`;
      return { effect: verdict.effect, service: spec.Name, reason };
    }
    if (latest === null || latest.hasAllHosts) return null;
    const reason = `a host has not told whether visitors of ${spec.Name} get errors`;
    return { effect: "warn", service: spec.Name, reason };
  }

  /** Null if the user need not know about this answer. */
  #findingOf(
    release: Release,
    service: Service,
    { check, status }: CheckResult,
    waitedMs: number,
  ): Finding | null {
    const { store, clock } = this.#deps;
    const { answered = [], succeeded = [], overdue } = release.sites ?? {};
    const finding = (effect: Finding["effect"], suffix = ""): Finding => ({
      effect,
      service: service.spec.Name,
      reason: answerText(check, status) + suffix,
    });
    const isExcused = isDisturbed(store.view, service);
    const patience = remembered(this.#patience, check.site, () => new Patience());
    const hasLasted = patience.hasEnded(status, isExcused, clock.monoMs());
    // The check follows redirects within the site, so this one sends its visitors away.
    const turnsAway = isRefusal(status) || isRedirect(status);
    if (isAnswer(status))
      return turnsAway && succeeded.includes(check.site) ? finding("warn", CHANGED) : null;
    if (!answered.includes(check.site)) {
      if (status !== NO_ANSWER) return finding("warn");
      // `compose up` itself waits until a new site listens.
      return isReturn(release) ? finding(waitedMs < RETURN_MS ? "wait" : "warn") : null;
    }
    if (hasLasted) return finding("fail", CHANGED);
    if (!overdue && waitedMs < readService(service.spec).updateDeadlineMs) return finding("wait");
    if (mayBeMigrating(store.view, release.stack)) return finding("overdue");
    return isExcused ? finding("warn") : finding("fail", CHANGED);
  }
}

/** What the answer of one site means for a release. */
interface Finding {
  readonly effect: "warn" | "wait" | "overdue" | "blame" | "fail";
  readonly service: string;
  readonly reason: string;
}

const SILENT_HOST: Finding = {
  effect: "warn",
  service: "",
  reason: "a host has not told whether the sites answer",
};

function withFindings(
  { overdue: _earlier, ...sites }: ReleaseSites,
  findings: readonly Finding[],
): ReleaseSites {
  const first = (wanted: Finding["effect"]): ReleaseSites["failure"] => {
    const found = findings.find(({ effect }) => effect === wanted);
    return found && { service: found.service, reason: found.reason };
  };
  const [failure, overdue, blame] = [first("fail"), first("overdue"), first("blame")];
  if (failure) return { ...sites, isOpen: false, notes: [], failure };
  const awaited = overdue ?? first("wait");
  if (awaited) return { ...sites, notes: [awaited.reason], ...(overdue && { overdue }) };
  const notes = findings.map(({ reason }) => reason);
  return { ...sites, isOpen: false, notes, ...(blame && { blame }) };
}
