import { sleep } from "../../../base/clock.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import { nextHealth, type SiteHealth } from "../../../model/sites/health.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import type { Service } from "../../../model/state/rows.ts";
import {
  conditionOf,
  isAnswer,
  isClosure,
  isSuccessStatus,
} from "../../../model/state/site-check.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { isDisturbed, lastStartMs } from "../../edge/core/disturbance.ts";
import { askService, type SitesDeps } from "./answers.ts";

const POLL_MS = 3_000;

interface Page {
  readonly service: string;
  readonly stack: string;
  readonly path: string;
  /** Whether its last answer other than a closure was 2xx. */
  readonly hasSucceeded: boolean;
}

/**
 * Notices when the page that swarmd checks for a site turns from 2xx to a closure (`isClosure`), as when an
 * application server runs but its application has not started. Any command or reboot can cause that, so
 * `watchSites` calls `check` after each start of a task. The result is stored as the service's `lockout`.
 */
export class PageWatch {
  readonly #deps: SitesDeps;
  /** By site. Kept only in memory, so a new leader checks again. */
  readonly #pages = new Map<string, Page>();

  constructor(deps: SitesDeps) {
    this.#deps = deps;
  }

  hasSucceeded(stack: string, site: string): boolean {
    // For a site that this leader has not checked yet, use what the last release has recorded.
    const { succeeded = [] } = releasesOf(this.#deps.store.view, stack).at(-1)?.sites ?? {};
    return this.#pages.get(site)?.hasSucceeded ?? succeeded.includes(site);
  }

  /**
   * Polls the sites of a service until none is starting, and neither its spec nor its tasks' last start has
   * changed meanwhile. This class only sets `lockout`. `checkLockout` clears it when the site works again.
   */
  async check(id: string, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    const health = new Map<string, SiteHealth>();
    this.#forgetRemoved();
    for (;;) {
      const service = store.view.table("services").get(id);
      if (service === undefined || isStopped(service)) return;
      const startedAtMs = lastStartMs(store.view, service);
      const isSettled = await this.#ask(service, health, signal);
      await sleep(clock, POLL_MS, signal);
      const isSame = store.view.table("services").get(id)?.spec === service.spec;
      if (isSettled && isSame && lastStartMs(store.view, service) === startedAtMs) return;
    }
  }

  /** Checks the service's sites once. Returns false if they must be checked again. */
  async #ask(
    service: Service,
    health: Map<string, SiteHealth>,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { store, clock } = this.#deps;
    const { id, spec } = service;
    const owner = { service: spec.Name, stack: stackOf(spec.Labels) };
    if (readService(spec).hostCheck === null) this.#forget(page => page.service === spec.Name);
    const answers = await askService(this.#deps, service, () => true, signal);
    let isSettled = answers !== null;
    for (const { check, status } of answers ?? []) {
      const { site, path } = check;
      // The label names another page now, and the answers of the earlier one say nothing about it.
      if (this.#pages.get(site)?.path !== path) this.#pages.delete(site);
      const next = nextHealth(health.get(site), {
        atMs: clock.monoMs(),
        check: {
          condition: conditionOf(status),
          status,
          // How the site has behaved so far: with 2xx, or with any answer.
          baseline: this.hasSucceeded(owner.stack, site) ? "succeeded" : "answered",
          deadlineMs: readService(spec).updateDeadlineMs,
          isDisturbed: isDisturbed(store.view, service),
        },
      });
      health.set(site, next);
      isSettled &&= next.state !== "starting";
      if (isAnswer(status) && !isClosure(status))
        this.#pages.set(site, { ...owner, path, hasSucceeded: isSuccessStatus(status) });
      const present = store.view.table("services").get(id);
      // `degraded` is the page that has been closed. An existing lockout is not replaced.
      if (next.state !== "degraded" || present === undefined || present.lockout) continue;
      const fields = { lockout: { site, status } };
      await store.submit([{ op: "patch", table: "services", id, fields }], signal);
    }
    return isSettled;
  }

  /** Forgets the pages of removed projects. One that is down keeps its releases, and so its pages. */
  #forgetRemoved(): void {
    const { view } = this.#deps.store;
    this.#forget(
      ({ service, stack }) => !view.serviceByName(service) && releasesOf(view, stack).length === 0,
    );
  }

  #forget(isGone: (page: Page) => boolean): void {
    for (const [site, page] of this.#pages) if (isGone(page)) this.#pages.delete(site);
  }
}
