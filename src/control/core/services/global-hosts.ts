import { listed } from "../../../base/text.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isPlacedNowhere } from "../../../model/service/stopped-spec.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import { hostnameOf, type Node, type Service } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { slotKindOf } from "../../../orchestrator/core/draft.ts";
import { keepsTasks } from "../../../orchestrator/core/nodes.ts";
import { isJob } from "./status.ts";

/** Why a global service runs nowhere. */
export interface HostShortage {
  /** False if it has never had a host, as when it is deployed before its hosts join. */
  readonly isLoss: boolean;
  /** The hosts that meet its constraints. Each is down or drained. */
  readonly away: readonly Node[];
  readonly text: string;
}

/** Null if the service has a host, or needs none. */
export function hostShortageOf(view: StateView, service: Service): HostShortage | null {
  const { id, spec, hadHost } = service;
  const needsNone = isJob(service) || isStopped(service) || isPlacedNowhere(spec);
  if (slotKindOf(service) !== "node" || needsNone) return null;
  const suitable = [...view.table("nodes").all()].filter(readService(spec).placement.meets);
  if (suitable.some(keepsTasks)) return null;
  return {
    isLoss: hadHost === true || view.tasksOfService(id).length > 0,
    away: suitable,
    text:
      suitable.length === 0
        ? "no host meets its constraints"
        : `all its hosts are down or drained (${listed(suitable.map(hostnameOf))})`,
  };
}
