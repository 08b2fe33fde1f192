import type { Problem } from "../../../model/answers/problem.ts";
import { isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isUpdating } from "../../../orchestrator/core/update.ts";
import { releasesOf } from "../releases/history.ts";
import { verdictOf } from "../services/verdict.ts";
import type { ProblemFacts } from "./problems.ts";

type Observation = Pick<ProblemFacts, "managers" | "nowMs"> & {
  readonly listed: readonly Problem[];
};

/**
 * Whether a problem may last although it is not listed: a greater one hides it, or the attempt to fix it
 * has no result yet. Of something that was removed, nothing is left to examine.
 */
export function isUnexamined(
  view: StateView,
  { managers, nowMs, listed }: Observation,
  key: string,
): boolean {
  const [topic, id = "", number] = key.split("/");
  const nodes = view.table("nodes");
  const isAway = (nodeId: string): boolean =>
    (nodes.get(nodeId)?.status.state ?? "ready") !== "ready" ||
    managers.some(one => one.nodeId === nodeId && !one.reachable);
  const isListed = (start: string): boolean => listed.some(one => one.key.startsWith(start));
  const service = view.table("services").get(id);
  switch (topic) {
    case "engine":
      return isAway(id) || nodes.get(id)?.description?.isEngineLost === true;
    case "disk":
    case "reboot":
      return isAway(id);
    case "network":
      return isAway(id) || (nodes.get(id)?.unreachableFrom ?? []).some(isAway);
    case "expiry":
      return (
        id === "nodes" && (isListed("expiry/") || nodes.unordered().some(one => isAway(one.id)))
      );
    case "tasks":
      return (
        (service !== undefined && verdictOf(view, service, nowMs).missing > 0) ||
        view.tasksOfService(id).some(task => isWanted(task.desiredState) && isAway(task.nodeId))
      );
    case "update":
      return service !== undefined && isUpdating(service);
    case "release": {
      const since = releasesOf(view, id).filter(one => one.number >= Number(number));
      if (since.some(({ state }) => state === "deployed")) return false;
      return isListed(`release/${id}/`) || since.at(-1)?.state === "deploying";
    }
    case "site":
      return (
        listed.some(one => one.key === key) || view.table("maintenance").get(id)?.isOn === true
      );
    default:
      return false;
  }
}
