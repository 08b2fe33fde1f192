import { isSwarmError } from "../../../base/errors.ts";
import type { IdSource } from "../../../base/ids.ts";
import { prepareImages } from "../../../control/needed-images.ts";
import { needsOfRollback } from "../../../images/core/needs.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import type { QuestionCarrier } from "../../../model/node/ask.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Release, WayBack } from "../../../model/state/release-rows.ts";
import { type DutyDeps, onChanges } from "../../../state/on-changes.ts";
import { nextNetworkChanges, specsToPrepare } from "../core/way-back.ts";

const RETRY_MS = 2_000;
/** How long an image must stay missing to count as lost. One failed pull is not enough. */
export const MISSING_IMAGE_PATIENCE_MS = 15_000;

export interface WayBackDeps extends DutyDeps {
  readonly carrier: QuestionCarrier;
  readonly ids: IdSource;
}

/**
 * Runs on the leader. It fetches the images and creates the networks that automatic rollbacks wait for.
 * Then it sets the release's `wayBack` to `ready` or `blocked`, and `ReleasePlanner` continues.
 */
export async function prepareRollbacks(deps: WayBackDeps, signal: AbortSignal): Promise<void> {
  const { store, carrier: asker, clock, ids } = deps;
  const { view } = store;
  /** Since when an image has been missing, by release id. */
  const missingSinceMs = new Map<string, number>();

  /** The next changes for a waiting rollback. Empty while an image may still arrive. */
  const nextChanges = async (
    { id, stack }: Release,
    specs: readonly NamedSpec[],
  ): Promise<readonly Change[]> => {
    const end = (wayBack: WayBack): readonly Change[] => [
      { op: "patch", table: "releases", id, fields: { wayBack } },
    ];
    const needs = needsOfRollback(view, specs, clock.nowMs());
    const { lack: reason, isPulling } = await prepareImages(
      { view, asker, signal },
      needs,
      "continue",
    );
    if (isPulling) return [];
    if (reason !== "") {
      const missingMs =
        clock.monoMs() - missingSinceMs.getOrInsertComputed(id, () => clock.monoMs());
      return missingMs < MISSING_IMAGE_PATIENCE_MS ? [] : end({ state: "blocked", reason });
    }
    try {
      const changes = nextNetworkChanges(view, stack, specs, ids);
      return changes.length > 0 ? changes : end({ state: "ready" });
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      return end({ state: "blocked", reason: error.message });
    }
  };

  const step = async (): Promise<number | null> => {
    const waiting = view
      .table("releases")
      .unordered()
      .flatMap(release => {
        const specs = specsToPrepare(view, release);
        return specs === null ? [] : { release, specs };
      });
    if (waiting.length === 0) missingSinceMs.clear();
    for (const { release, specs } of waiting) {
      const changes = await nextChanges(release, specs);
      if (changes.length > 0) await store.submit(changes, signal);
    }
    return waiting.length === 0 ? null : RETRY_MS;
  };
  const failure = "cannot prepare a rollback";
  await onChanges({ tables: ["releases", "networks"], failure, step }, deps, signal);
}
