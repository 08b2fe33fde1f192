import type { ServiceReport } from "../../../src/model/answers/service-report.ts";
import { nextHealth, type SiteHealth } from "../../../src/model/sites/health.ts";
import type { Observation, Operation } from "./operation.ts";
import { checkOf } from "./site-baseline.ts";

/** What the outcome needs to know of earlier polls. */
export interface History {
  /** By id. */
  readonly services: ReadonlyMap<string, ServiceHistory>;
  /** By site. */
  readonly sites: ReadonlyMap<string, SiteHealth>;
}

export interface ServiceHistory {
  /** Its first report after the change. */
  readonly first: ServiceReport;
  readonly last: ServiceReport;
  /** Since when it has its present condition. The end of the monitor period does not count. */
  readonly sinceMs: number;
  /** A crash loop up to this crash says nothing about the operation. */
  readonly excusedCrashMs: number;
}

export const NO_HISTORY: History = { services: new Map(), sites: new Map() };

export function hasAllTasks({ condition }: ServiceReport): boolean {
  return condition === "working" || condition === "monitoring";
}

export function withObservation(
  operation: Operation,
  seen: Observation,
  history: History,
): History {
  const { services, sites, atMs } = seen;
  // Programs crash while their database starts.
  const starting = services.filter(service => service.condition === "starting" && !service.isJob);
  const ofServices = services.map((last): [string, ServiceHistory] => {
    const known = history.services.get(last.id);
    const fresh = { first: last, last, sinceMs: atMs, excusedCrashMs: last.loopedAtMs ?? 0 };
    if (known === undefined) return [last.id, fresh];
    const isSame =
      known.last.condition === last.condition || (hasAllTasks(known.last) && hasAllTasks(last));
    const { sinceMs } = isSame ? known : fresh;
    const { excusedCrashMs } = starting.length > 0 ? fresh : known;
    return [last.id, { first: known.first, last, sinceMs, excusedCrashMs }];
  });
  const ofSites = sites?.map((report): [string, SiteHealth] => {
    const check = checkOf(operation, seen, report);
    const visitors = { extent: report.visitorErrors ? "possible" : "none" } as const;
    return [report.site, nextHealth(history.sites.get(report.site), { atMs, check, visitors })];
  });
  return { services: new Map(ofServices), sites: ofSites ? new Map(ofSites) : history.sites };
}
