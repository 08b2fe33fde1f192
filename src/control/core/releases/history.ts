import type { ServiceSpec } from "../../../model/api/service-spec.ts";
import { changeLine } from "../../../model/service/change-words.ts";
import { readService } from "../../../model/service/read-service.ts";
import { sameService, sameTasks } from "../../../model/service/spec-equality.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Release, ReleaseFields } from "../../../model/state/release-rows.ts";
import { authorOf, type Service } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { visibleServices } from "../lookup.ts";
import type { Moment } from "../service-rows.ts";
import { standingOf } from "./standing.ts";

/** The releases of a stack, and how its services differ from them. */

const KEPT_RELEASES = 5;
/** Ids sort as strings. */
const NUMBER_DIGITS = 10;

export function nameOf({ Name = "" }: ServiceSpec): string {
  return Name;
}

/** The oldest first. */
export function releasesOf(view: StateView, stack: string): readonly Release[] {
  const found: Release[] = [];
  for (const release of view.table("releases").after(`${stack}/`)) {
    if (!release.id.startsWith(`${stack}/`)) break;
    if (release.stack === stack) found.push(release);
  }
  return found;
}

/** The release whose specs the cluster has last given to the stack. */
export function currentOf(releases: readonly Release[]): Release | undefined {
  const last = releases.at(-1);
  if (last?.state !== "rolled back") return last;
  return releases.find(({ number }) => number === last.returnsTo);
}

/** In order of name, without one-off jobs. */
export function servicesOfStack(view: StateView, stack: string): readonly Service[] {
  return [...visibleServices(view)]
    .filter(({ spec }) => stackOf(spec.Labels) === stack && readService(spec).oneOff === null)
    .sort((a, b) => (nameOf(a.spec) < nameOf(b.spec) ? -1 : 1));
}

/** Whether the service does its work once: it is a job, or its tasks have exited for good with 0. */
export function isStep(view: StateView, { id, spec }: Service): boolean {
  const { isJob, schedule, restart, startsFirst } = readService(spec);
  if (schedule !== null) return false;
  if (isJob) return true;
  const tasks = view.tasksOfService(id);
  const [last] = tasks.toSorted((a, b) => b.createdAtMs - a.createdAtMs);
  return last?.status.state === "complete" && restart.condition !== "any" && !startsFirst;
}

/** One line for each service that differs between two lists. */
export function changesBetween(
  stack: string,
  before: readonly ServiceSpec[],
  after: readonly ServiceSpec[],
): readonly string[] {
  const [old, now] = [byName(before), byName(after)];
  return [...new Set([...old.keys(), ...now.keys()])].sort().flatMap(name => {
    const [a, b] = [old.get(name), now.get(name)];
    return a !== undefined && b !== undefined && sameService(a, b) ? [] : changeLine(stack, a, b);
  });
}

function byName(specs: readonly ServiceSpec[]): ReadonlyMap<string, ServiceSpec> {
  return new Map(specs.map(spec => [nameOf(spec), spec]));
}

export interface OutsideChanges {
  readonly by: string;
  readonly atMs: number;
  readonly changes: readonly string[];
}

/** What other clients have done since the current release. Steps do not count: rollbacks leave them. */
export function outsideChanges(view: StateView, stack: string): OutsideChanges | null {
  const releases = releasesOf(view, stack);
  const services = servicesOfStack(view, stack);
  const wasRolledBack = releases.at(-1)?.state === "rolled back";
  const steps = services.filter(service => wasRolledBack && isStep(view, service));
  const counts = (spec: ServiceSpec): boolean => !steps.some(step => step.spec.Name === spec.Name);
  const changes = changesBetween(
    stack,
    (currentOf(releases)?.services ?? []).filter(counts),
    services.map(({ spec }) => spec).filter(counts),
  );
  if (changes.length === 0) return null;
  const sinceMs = releases.at(-1)?.createdAtMs ?? 0;
  const authors = services.flatMap(one => authorOf(one) ?? []).filter(({ atMs }) => atMs > sinceMs);
  const by = [...new Set(authors.map(author => author.by))].join(", ");
  return { by, atMs: Math.max(sinceMs, ...authors.map(({ atMs }) => atMs)), changes };
}

export type NewRelease = Omit<ReleaseFields, "id" | "stack" | "number">;

/** Keeps what other clients have made of the stack, so that a rollback can return to it. */
export function foundRelease(view: StateView, stack: string): readonly NewRelease[] {
  const outside = outsideChanges(view, stack);
  const services = servicesOfStack(view, stack).map(({ spec }) => spec);
  if (outside === null || services.length === 0) return [];
  const { by, changes } = outside;
  return [{ origin: "outside", by, services, watched: [], changes, state: "deployed" }];
}

/** Appends releases, and forgets old ones. Returns the number of the last. */
export function appendReleases(
  { view, nowMs }: Moment,
  stack: string,
  added: readonly NewRelease[],
): { readonly number: number; readonly changes: readonly Change[] } {
  const earlier = releasesOf(view, stack);
  const last = earlier.at(-1);
  const isOpen = last?.state === "deploying" || last?.state === "failed";
  const isUnproven = (spec: ServiceSpec): boolean => {
    const service = view.serviceByName(nameOf(spec));
    if (service === undefined || !sameTasks(service.spec, spec)) return true;
    return standingOf(view, service, nowMs).state !== "ready";
  };
  // A first release often fails for a reason outside itself, and works later.
  const unproven = isOpen ? last.services.filter(isUnproven).map(nameOf) : [];
  const rows = added.map((fields, i): ReleaseFields => {
    const number = (last?.number ?? 0) + i + 1;
    const id = `${stack}/${String(number).padStart(NUMBER_DIGITS, "0")}`;
    const inherited = unproven.filter(name => last?.watched.includes(name));
    return {
      id,
      stack,
      number,
      ...fields,
      watched: [...new Set([...fields.watched, ...inherited])],
    };
  });
  const changes: Change[] = rows.map(row => ({ op: "create", table: "releases", row }));
  if (isOpen && (unproven.length === 0 || last.state === "deploying")) {
    const fields = { state: unproven.length === 0 ? "deployed" : "replaced" } as const;
    changes.push({ op: "patch", table: "releases", id: last.id, fields, ifVersion: last.version });
  }
  const kept = keptOf([...earlier, ...rows]);
  for (const release of earlier) {
    if (!kept.has(release)) changes.push({ op: "delete", table: "releases", id: release.id });
  }
  return { number: rows.at(-1)?.number ?? 0, changes };
}

/** Attempts that fail must not push out the releases that have worked. */
function keptOf(all: readonly ReleaseFields[]): ReadonlySet<ReleaseFields> {
  const deployed = all.filter(({ state }) => state === "deployed");
  return new Set([...all.slice(-KEPT_RELEASES), ...deployed.slice(1 - KEPT_RELEASES)]);
}
