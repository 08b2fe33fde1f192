import type { Question } from "../../model/node/questions.ts";
import { authOf } from "../../model/service/edit-spec.ts";
import { imagesOf } from "../../model/service/images.ts";
import { withoutPins } from "../../model/service/options/cluster-image.ts";
import { readService } from "../../model/service/read-service.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import type { MoveScope } from "../../model/volumes/moves.ts";
import { hostOf, imagesToTakeOver } from "../../model/volumes/standbys.ts";
import { heldTasks } from "../../orchestrator/core/move-planner.ts";

/**
 * Asks the target for the images of the tasks that the move stops on other nodes. A service that is down
 * has nothing to lose, so its image must not hold up the rescue of its data.
 */
export function imageQuestions(view: StateView, move: MoveScope): readonly Question<"get-image">[] {
  // COMPAT(0.3): the question came with standbys.
  if (view.table("nodes").get(move.toId)?.description?.keepsStandbys !== true) return [];
  const newestAuth = imagesToTakeOver(view, move.names);
  const images = new Map<string, string>();
  for (const task of heldTasks(view, move)) {
    const spec = specOfTask(view, task)?.spec;
    const runs =
      task.desiredState === "running" && ["starting", "running"].includes(task.status.state);
    if (!spec || !runs || task.nodeId === move.toId || readService(spec).isGlobal) continue;
    for (const image of imagesOf(readService(spec)))
      images.set(image, newestAuth.get(image) ?? authOf(spec));
  }
  return [...images].map(([image, registryAuth]) => ({ kind: "get-image", image, registryAuth }));
}

export function lackText(view: StateView, nodeId: string, image: string, lack: string): string {
  return `node ${hostOf(view, nodeId)} lacks the image ${withoutPins(image)}: ${lack}`;
}
