import { sleep } from "../base/clock.ts";
import { deepEqual } from "../base/deep-equal.ts";
import { remembered } from "../base/lookups.ts";
import { isDisturbed } from "../control/core/edge/disturbance.ts";
import { knownShare } from "../control/core/edge/error-rise.ts";
import { servicesOfStack } from "../control/core/releases/history.ts";
import { isWorking } from "../control/core/releases/release-planner.ts";
import { readService } from "../model/service/read-service.ts";
import { siteKeys } from "../model/service/site-checks.ts";
import type { Release } from "../model/state/release-rows.ts";
import type { Service } from "../model/state/rows.ts";
import {
  answerText,
  isAnswer,
  isRefusal,
  isSuccessStatus,
  NO_ANSWER,
  type ReleaseSites,
  SLOW_ANSWER_MS,
} from "../model/state/site-check.ts";
import type { StateView } from "../model/state/view.ts";
import { stopsServices } from "../model/volumes/project-restores.ts";
import { answeredSites, askService, type CheckResult } from "./answers.ts";
import { Patience } from "./core/patience.ts";
import type { JudgeDeps } from "./update-judge.ts";

/** The command waits for the result, so the end of a release is noticed quickly. */
const POLL_MS = 200;
const RETRY_MS = 2_000;
/** A host that does not answer for this long is down, or too sick to be waited for. */
const SILENT_HOST_MS = 30_000;
/** After a rollback or a restore, a site has this long to accept connections. */
const RETURN_MS = 120_000;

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
  return {
    answered: sitesWith(isAnswer),
    succeeded: sitesWith(isSuccessStatus),
    errorShares: Object.fromEntries(shares),
    isOpen: true,
  };
}

/** The questions at the end of one release. */
class Ending {
  readonly #deps: JudgeDeps;
  readonly #patience = new Map<string, Patience>();
  #sinceMs: number | null = null;

  constructor(deps: JudgeDeps) {
    this.#deps = deps;
  }

  /** Null while a site may still recover. */
  async judge(
    release: Release,
    before: ReleaseSites,
    signal: AbortSignal,
  ): Promise<ReleaseSites | null> {
    const { store, clock } = this.#deps;
    this.#sinceMs ??= clock.monoMs();
    // A site that has only become slower must not fail the release.
    const patient = before.notes?.length ? { limitMs: SLOW_ANSWER_MS } : {};
    const all = await askStack({ ...this.#deps, ...patient }, release.stack, signal);
    const waitedMs = clock.monoMs() - this.#sinceMs;
    if (all === null && waitedMs < SILENT_HOST_MS) return null;
    const warnings = all === null ? ["a host has not told whether the sites answer"] : [];
    let waitsFor = "";
    for (const { service, answers } of all ?? []) {
      const isExcused = isDisturbed(store.view, service);
      const isLate = waitedMs >= readService(service.spec).updateDeadlineMs;
      for (const { check, status } of answers) {
        const patience = remembered(this.#patience, check.site, () => new Patience());
        const hasLasted = patience.hasEnded(status, isExcused, clock.monoMs());
        const isNew = !before.answered.includes(check.site);
        const isSilent = isNew && status === NO_ANSWER;
        if (isRefusal(status) && before.succeeded?.includes(check.site))
          warnings.push(`${answerText(check, status)}, unlike before the release`);
        // `compose up` itself waits until a new site listens.
        if (isAnswer(status) || (isSilent && !isReturn(release))) continue;
        const text = answerText(check, status);
        if (isSilent && waitedMs < RETURN_MS) waitsFor = text;
        else if (isNew || (isLate && isExcused)) warnings.push(text);
        else if (!hasLasted && !isLate) waitsFor = text;
        else {
          const failure = {
            service: service.spec.Name,
            reason: `${text}, unlike before the release`,
          };
          return { ...before, isOpen: false, notes: [], failure };
        }
      }
    }
    const next = {
      ...before,
      isOpen: waitsFor !== "",
      notes: waitsFor === "" ? warnings : [waitsFor],
    };
    return deepEqual(next, before) ? null : next;
  }
}
