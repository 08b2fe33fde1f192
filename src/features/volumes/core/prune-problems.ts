import type { Problem } from "../../../model/answers/problem.ts";
import type { StateView } from "../../../model/state/view.ts";

/** Reports the hosts that cannot start the container that protects their volumes (engine/volume-hold.ts). */
export function pruneProblems(view: StateView): readonly Problem[] {
  return [...view.table("nodes").all()].flatMap(({ id, status, description }): Problem | [] => {
    // A host that is down, or has lost its Engine, has a problem of its own.
    if (status.state !== "ready" || !description?.pruneFault || description.isEngineLost) return [];
    const { hostname, pruneFault } = description;
    return {
      key: `prunes/${id}`,
      kind: "data",
      level: "warning",
      text: `A prune on ${hostname} can delete kept volumes`,
      detail:
        `Docker does not start the container that protects them: ${pruneFault}. ` +
        "Prune no volumes there until swarmd has started it, which it keeps trying",
      command: "swarmd volume ls",
      link: "#/storage",
      owner: "",
    };
  });
}
