import { nodeHostname } from "../../../control/core/lookup.ts";
import type { ForkView } from "../../../model/answers/fork-views.ts";
import type { Fork } from "../../../model/state/fork-rows.ts";
import type { StateView } from "../../../model/state/view.ts";

export function forkView(view: StateView, fork: Omit<Fork, "version" | "updatedAtMs">): ForkView {
  return {
    name: fork.id,
    of: fork.of,
    purpose: fork.purpose,
    by: fork.by,
    // Clients follow the release of a fork that has started, so it must exist by then.
    state: fork.state === "started" && fork.awaitsRelease ? "copying" : fork.state,
    message: fork.message,
    release: fork.release,
    dataAtMs: fork.dataAtMs,
    allowed: fork.allowed,
    host: fork.host,
    createdAtMs: fork.createdAtMs,
    node: nodeHostname(view, fork.nodeId),
    bytes: fork.volumes.reduce((sum, { bytes }) => sum + bytes, 0),
  };
}
