import { HostRoutes } from "../../../../model/service/host-routes.ts";
import { routeKey } from "../../../../model/service/options/host-names.ts";
import { readService } from "../../../../model/service/read-service.ts";
import { siteKeys } from "../../../../model/service/site-checks.ts";
import type { Baseline } from "../../../../model/sites/health.ts";
import { MAINTENANCE_MS } from "../../../../model/sites/thresholds.ts";
import type { Release } from "../../../../model/state/release-rows.ts";
import { fallbackOf, isUnproven, releasesOf } from "../../../../model/state/releases.ts";
import type { Service } from "../../../../model/state/rows.ts";
import type { ReleaseSites } from "../../../../model/state/site-check.ts";
import type { StateView } from "../../../../model/state/view.ts";

/**
 * The record of the sites that a release could not judge, because they were *in maintenance*: they gave 503,
 * or the reverse proxy showed its own page. Such a release is *unproven* until they answer.
 *
 * A site is *parked* if the last proven release has it in maintenance too. It leaves no release unproven,
 * or one closed site would make every rollback of its project return to ever older code.
 */

/** The sites of the service that would be checked, if the reverse proxy did not show its own page. */
export function sitesBehindPage(view: StateView, { spec }: Service): readonly string[] {
  if (readService(spec).hostCheck === null) return [];
  return new HostRoutes(view)
    .served(spec)
    .filter(
      ({ host, redirect }) => redirect === undefined && view.table("maintenance").get(host)?.isOn,
    )
    .map(routeKey);
}

/** The last proven release before this one, if a rollback may return to it. */
export function provenBefore(view: StateView, { stack, number }: Release): Release | undefined {
  const target = fallbackOf(releasesOf(view, stack).filter(other => other.number <= number));
  return isUnproven(target) ? undefined : target;
}

function isParked(proven: Release | undefined, site: string): boolean {
  const { inMaintenance = [], isOpen } = proven?.sites ?? {};
  // A release that never had its last check knows only of the maintenance at its start.
  return !isOpen && inMaintenance.includes(site);
}

export function isNoteOn(note: string, site: string): boolean {
  return note.startsWith(`${site} `);
}

/** Marks the result of a release as unproven, unless all its sites in maintenance are parked. */
export function asUnproven(
  sites: ReleaseSites,
  proven: Release | undefined,
  nowMs: number,
): ReleaseSites {
  const { inMaintenance = [], notes = [] } = sites;
  const awaited = inMaintenance.filter(site => !isParked(proven, site));
  if (awaited.length === 0) return sites;
  // A site behind the reverse proxy's page was not asked, so it has no note yet.
  const unasked = awaited.filter(site => !notes.some(note => isNoteOn(note, site)));
  return {
    ...sites,
    notes: [...notes, ...unasked.map(site => `${site} is in maintenance`)],
    unproven: { untilMs: Math.ceil(nowMs) + MAINTENANCE_MS },
  };
}

/** Takes sites out of maintenance. The release is proven if only parked ones remain. */
export function withOpened(
  sites: ReleaseSites,
  opened: readonly string[],
  proven: Release | undefined,
): ReleaseSites {
  const { inMaintenance = [], notes = [], unproven, ...rest } = sites;
  const ended = inMaintenance.filter(site => opened.includes(site));
  const remaining = inMaintenance.filter(site => !ended.includes(site));
  return {
    ...rest,
    notes: notes.filter(note => !ended.some(site => isNoteOn(note, site))),
    ...(remaining.length > 0 && { inMaintenance: remaining }),
    ...(unproven && remaining.some(site => !isParked(proven, site)) && { unproven }),
  };
}

/** What a site did before its maintenance: its last known answer, or else its result in `proven`. */
export function baselineBeforeMaintenance(
  view: StateView,
  { succeeded = [], unproven }: ReleaseSites,
  proven: Release | undefined,
  site: string,
): Baseline {
  if (unproven === undefined || proven === undefined || isParked(proven, site)) return "failed";
  if (succeeded.includes(site)) return "succeeded";
  const wasServed = proven.services.some(spec => siteKeys(view, spec).includes(site));
  if (!wasServed || proven.sites?.notes?.some(note => isNoteOn(note, site))) return "failed";
  return proven.sites?.succeeded?.includes(site) ? "succeeded" : "answered";
}
