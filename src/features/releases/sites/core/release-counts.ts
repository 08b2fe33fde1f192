import { MS_PER_MINUTE } from "../../../../base/units.ts";
import { servicesOfStack } from "../../../../control/core/lookup.ts";
import {
  addTraffic,
  NO_TRAFFIC,
  type SiteReport,
  type Traffic,
  trafficSince,
} from "../../../../model/node/edge-traffic.ts";
import { SHARE_ALWAYS } from "../../../../model/sites/thresholds.ts";
import type { Change } from "../../../../model/state/change.ts";
import type { Release } from "../../../../model/state/release-rows.ts";
import { currentNumber, currentOf, releasesOf } from "../../../../model/state/releases.ts";
import type { Service } from "../../../../model/state/rows.ts";
import { stackOf } from "../../../../model/state/stack-names.ts";
import type { StateView } from "../../../../model/state/view.ts";

/**
 * The interval between writes of the counts, each of which is a Raft commit. It grows with the release's
 * age.
 */
const RECORD_MS = { least: 30_000, most: 60 * MS_PER_MINUTE };
const RECORDS_PER_AGE = 10;

/** Counts the requests and errors of each release, from the totals that hosts report. */
export class ReleaseCounts {
  /** The totals last reported, by node id and site. */
  readonly #totals = new Map<string, Map<string, Traffic>>();
  /** The counts that are not in the state yet, by release id. */
  readonly #unrecorded = new Map<string, Traffic>();
  /** The last releases whose projects were at rest at the previous reports, as `restKey` names them. */
  #atRest: ReadonlySet<string> = new Set();

  /** Adds what the hosts have counted since their last reports. `ownerOf` returns the service of a site. */
  add(
    view: StateView,
    reports: ReadonlyMap<string, readonly SiteReport[]>,
    ownerOf: (site: string) => Service | undefined,
  ): void {
    for (const id of this.#totals.keys()) if (!view.table("nodes").get(id)) this.#totals.delete(id);
    const wasAtRest = this.#atRest;
    const stacks = new Set(
      view
        .table("releases")
        .unordered()
        .map(({ stack }) => stack),
    );
    this.#atRest = new Set([...stacks].flatMap(stack => restKey(view, stack) ?? []));
    const releaseAt = (site: string): Release | undefined => {
      const owner = ownerOf(site);
      if (owner === undefined) return undefined;
      const stack = stackOf(owner.spec.Labels);
      const releases = releasesOf(view, stack);
      return wasAtRest.has(restKey(view, stack) ?? "")
        ? currentOf(releases)
        : causeOfChange(releases, owner);
    };
    for (const [nodeId, sites] of reports) {
      const before = this.#totals.get(nodeId);
      this.#totals.set(nodeId, new Map(sites.map(({ site, total }) => [site, total])));
      // Skip a host's first report, whose totals an earlier leader has counted.
      if (before === undefined) continue;
      for (const report of sites) {
        const release = releaseAt(report.site);
        if (release === undefined) continue;
        const last = before.get(report.site);
        // A site that was missing in the last report had no recent requests.
        const more = last === undefined ? report : trafficSince(last, report.total);
        if (more.requests + more.errors === 0) continue;
        this.#unrecorded.set(
          release.id,
          addTraffic(this.#unrecorded.get(release.id) ?? NO_TRAFFIC, more),
        );
      }
    }
  }

  /** Returns the changes that are due, and forgets their counts. */
  take(view: StateView, nowMs: number): readonly Change[] {
    return [...this.#unrecorded].flatMap(([id, more]): Change[] => {
      const release = view.table("releases").get(id);
      if (release !== undefined && !isDue(view, release, nowMs)) return [];
      this.#unrecorded.delete(id);
      const traffic = addTraffic(release?.traffic ?? NO_TRAFFIC, more);
      return release === undefined
        ? []
        : [{ op: "patch", table: "releases", id, fields: { traffic } }];
    });
  }
}

/** The project's last release with its result. Null while that release or its rollback is in progress. */
function restKey(view: StateView, stack: string): string | null {
  const last = releasesOf(view, stack).at(-1);
  if (last === undefined || last.state === "deploying") return null;
  const isReturning =
    last.state === "rolled back" &&
    servicesOfStack(view, stack).some(
      ({ updateStatus }) => updateStatus?.state === "rollback_started",
    );
  return isReturning ? null : `${last.id} ${last.state}`;
}

/**
 * The release that answers for a service's errors while the project changes. That is the last one, also
 * during its automatic rollback. But a rollback by a user, or a fix, does not answer for what it repairs.
 */
function causeOfChange(releases: readonly Release[], { spec }: Service): Release | undefined {
  const last = releases.at(-1);
  const isRepair =
    last?.origin === "rollback" || (last?.sites?.errorShares[spec.Name] ?? 0) >= SHARE_ALWAYS;
  return (isRepair && last?.state !== "rolled back" && currentOf(releases.slice(0, -1))) || last;
}

function isDue(view: StateView, release: Release, nowMs: number): boolean {
  if (release.number !== currentNumber(view, release.stack)) return true;
  const everyMs = Math.min(RECORD_MS.most, (nowMs - release.createdAtMs) / RECORDS_PER_AGE);
  const sinceMs = Math.abs(nowMs - release.updatedAtMs);
  return release.state !== "deploying" && sinceMs >= Math.max(RECORD_MS.least, everyMs);
}
