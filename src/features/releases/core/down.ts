import { deepEqual } from "../../../base/deep-equal.ts";
import { MS_PER_HOUR } from "../../../base/units.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { changeLine } from "../../../model/service/change-words.ts";
import { withLabel, withTargets } from "../../../model/service/edit-spec.ts";
import { PULLED_LABEL } from "../../../model/service/options/compose.ts";
import { dataChangedAtMs } from "../../../model/service/proven.ts";
import { readService } from "../../../model/service/read-service.ts";
import { sameVersion } from "../../../model/service/stopping.ts";
import { type Change, patchOf } from "../../../model/state/change.ts";
import { EMPTY_PLAN, type Plan } from "../../../model/state/planner.ts";
import type { Down, Release } from "../../../model/state/release-rows.ts";
import { isDown, lastDownOf, releasesOf, removedByDown } from "../../../model/state/releases.ts";
import type { Network } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { mountedNames } from "../../../model/volumes/users.ts";

/**
 * `compose down` removes a project's services and networks, but keeps its releases, and appends a release
 * with a `Down` record. The next deployment or rollback uses that record to bring the project back
 * (docs/design/releases.md). A recreated network has a new id, so the ids in the stored specs must be
 * translated.
 */

/**
 * For this long after a `down`, sites answer with 503, and a failed deployment returns to the earlier
 * release.
 */
export const RECENT_DOWN_MS = MS_PER_HOUR;

/** The specs that `compose down` has removed, with the images that `compose pull` has found since. */
export function removedSpecs(view: StateView, stack: string): readonly NamedSpec[] {
  const pulled = new Map(Object.entries(downOf(view, stack)?.pulled ?? {}));
  return removedByDown(view, stack).map(spec =>
    withLabel(spec, PULLED_LABEL, pulled.get(spec.Name)),
  );
}

/** The record of a `compose down`. It inherits the networks and pulled images of the previous `down`. */
export function newDown(view: StateView, stack: string, removed: readonly NamedSpec[]): Down {
  const used = networkIdsIn(releasesOf(view, stack).flatMap(({ services }) => services));
  const networks = [
    ...removedNetworks(view, stack).filter(({ id }) => used.has(id)),
    ...networksOf(view, stack).map(({ id, spec }) => ({ id, spec })),
  ];
  const pulled = [...removedSpecs(view, stack), ...removed].flatMap(({ Name, Labels }) => {
    const image = Labels?.[PULLED_LABEL];
    return image === undefined ? [] : [[Name, image] as const];
  });
  return { isRecent: true, networks, pulled: Object.fromEntries(pulled) };
}

/** The lines for the history. A service that returns after a `down` is compared with its last spec. */
export function changesSinceDown(
  view: StateView,
  stack: string,
  steps: readonly Record<"before" | "after", NamedSpec | undefined>[],
): readonly string[] {
  const removed = onPresentNetworks(view, { stack, services: removedByDown(view, stack) });
  const lastSpec = (name = ""): NamedSpec | undefined => removed.find(({ Name }) => Name === name);
  return steps
    .map(({ before, after }) => changeLine(stack, before ?? lastSpec(after?.Name), after))
    .sort();
}

/**
 * Whether these specs only bring back the release that worked before the `down`. Its data must be unchanged
 * since, and each of its volumes must still exist on some node.
 */
export function repeatsLastRelease(
  view: StateView,
  stack: string,
  specs: readonly NamedSpec[],
): boolean {
  const [worked, down] = releasesOf(view, stack).slice(-2);
  if (worked?.state !== "deployed" || down === undefined || !isDown(down)) return false;
  const earlier = onPresentNetworks(view, worked);
  return (
    dataChangedAtMs(view, stack) <= down.createdAtMs &&
    specs.every(spec => earlier.some(other => sameVersion(other, spec))) &&
    specs
      // Each mounted volume must still exist on some node.
      .flatMap(spec => [...mountedNames({ id: "", spec }).keys()])
      .every(name => homesOf(view, name).length > 0)
  );
}

/** The networks of these specs that must be created again. */
export function missingNetworks(
  view: StateView,
  stack: string,
  specs: readonly NamedSpec[],
): readonly Network["spec"][] {
  const used = networkIdsIn(specs);
  const newIds = newNetworkIds(view, stack);
  const missing = removedNetworks(view, stack).filter(({ id }) => used.has(id) && !newIds.has(id));
  return missing.map(({ spec }) => spec);
}

/** The specs of a release, with the ids of removed networks replaced by those of their successors. */
export function onPresentNetworks(
  view: StateView,
  { stack, services }: Pick<Release, "stack" | "services">,
): readonly NamedSpec[] {
  const newIds = newNetworkIds(view, stack);
  if (newIds.size === 0 || ![...networkIdsIn(services)].some(id => newIds.has(id))) return services;
  return services.map(spec => withTargets(spec, id => newIds.get(id) ?? id));
}

/**
 * Clears `isRecent` after `RECENT_DOWN_MS`, and writes the ids of recreated networks into the releases.
 * With the old ids, a service would seem to have changed just because its network was recreated.
 */
export function planDown(view: StateView, releases: readonly Release[], nowMs: number): Plan {
  const last = lastDownOf(releases);
  if (last === undefined) return EMPTY_PLAN;
  const newIds = newNetworkIds(view, last.stack);
  const endMs = last.createdAtMs + RECENT_DOWN_MS;
  const isRecent = last.down?.isRecent === true && nowMs < endMs;
  const patches = (release: Release): readonly Change[] => {
    const services = newIds.size === 0 ? release.services : onPresentNetworks(view, release);
    const down = release.down && {
      ...release.down,
      isRecent: isRecent && release === last,
      networks: release.down.networks.map(({ id, spec }) => ({ id: newIds.get(id) ?? id, spec })),
    };
    const isSame = services === release.services && deepEqual(down, release.down);
    return isSame ? [] : [patchOf("releases", release, { services, ...(down && { down }) })];
  };
  // Patch the `down` last. A long plan may be cut off and planned again, and only the `down` has the old
  // network ids by which the remaining releases are translated.
  const changes = [...releases.filter(release => release !== last), last].flatMap(patches);
  return { ...EMPTY_PLAN, changes, wakeAtMs: isRecent ? endMs : null };
}

function downOf(view: StateView, stack: string): Down | undefined {
  return lastDownOf(releasesOf(view, stack))?.down;
}

export function networksOf(view: StateView, stack: string): readonly Network[] {
  return [...view.table("networks").all()].filter(({ spec }) => stackOf(spec.Labels) === stack);
}

function removedNetworks(view: StateView, stack: string): Down["networks"] {
  const networks = downOf(view, stack)?.networks ?? [];
  return networks.filter(({ id }) => view.table("networks").get(id) === undefined);
}

/** Maps the id of each removed network to the id of the stack's present network with the same name. */
function newNetworkIds(view: StateView, stack: string): ReadonlyMap<string, string> {
  const gone = removedNetworks(view, stack);
  const present = gone.length === 0 ? [] : networksOf(view, stack);
  return new Map(
    gone.flatMap(({ id, spec }) =>
      present.filter(network => network.spec.Name === spec.Name).map(network => [id, network.id]),
    ),
  );
}

function networkIdsIn(specs: readonly NamedSpec[]): ReadonlySet<string> {
  return new Set(specs.flatMap(spec => readService(spec).networks.map(({ Target }) => Target)));
}
