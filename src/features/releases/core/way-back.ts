import type { IdSource } from "../../../base/ids.ts";
import { clusterOf } from "../../../control/core/lookup.ts";
import { createNetworkChanges } from "../../../control/core/networks/network-plan.ts";
import { needsOfRollback } from "../../../images/core/needs.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import { fallbackOf, hasFailedLate, releasesOf } from "../../../model/state/releases.ts";
import type { StateView } from "../../../model/state/view.ts";
import { missingNetworks } from "./down.ts";
import { withOutsideChanges } from "./history.ts";
import { specsToRestore } from "./steps.ts";

/**
 * An automatic rollback may have to wait until nodes have pulled the old images, and until networks that
 * `compose down` has removed exist again. The failed release records that wait in its field `wayBack`.
 * This file says what is needed, and ops/way-back.ts gets it.
 */

export function needsPreparation(
  view: StateView,
  stack: string,
  specs: readonly NamedSpec[],
  nowMs: number,
): boolean {
  return (
    needsOfRollback(view, specs, nowMs).length > 0 || missingNetworks(view, stack, specs).length > 0
  );
}

/** The specs whose images and networks the release's rollback is waiting for. Null if it is not waiting. */
export function specsToPrepare(view: StateView, release: Release): readonly NamedSpec[] | null {
  const { state, wayBack, stack } = release;
  const isFailing = state === "deploying" || hasFailedLate(release);
  if (!isFailing || wayBack?.state !== "preparing") return null;
  const releases = releasesOf(view, stack);
  const target = fallbackOf(releases);
  const specs = target ? specsToRestore(view, withOutsideChanges(releases, target), release) : [];
  return specs.filter(({ Name }) => wayBack.services.includes(Name));
}

/** Recreates a network that `compose down` has removed. One at a time, because each takes a subnet. */
export function nextNetworkChanges(
  view: StateView,
  stack: string,
  specs: readonly NamedSpec[],
  ids: IdSource,
): readonly Change[] {
  const [spec] = missingNetworks(view, stack, specs);
  return spec ? createNetworkChanges(view, clusterOf(view), { id: ids.newId(), spec }) : [];
}
