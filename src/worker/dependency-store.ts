import { isSwarmError, SwarmError } from "../base/errors.ts";
import type { AssignmentChange } from "../model/node/assignment.ts";
import type { TaskOnNode } from "../model/service/task-context.ts";
import { isEdgeChange } from "../model/state/edge.ts";
import { isOverlayChange } from "../model/state/overlay.ts";
import type { Config, Secret } from "../model/state/rows.ts";
import { type TaskFile, taskFiles } from "./core/task-work.ts";

/**
 * The secrets and configs of this node's tasks. They are in memory only. After a restart, the first
 * assignments bring them again.
 */
export class DependencyStore {
  readonly #secrets = new Map<string, Secret>();
  readonly #configs = new Map<string, Config>();
  #complete = false;

  apply(changes: readonly AssignmentChange[], complete: boolean): void {
    if (complete) {
      this.#secrets.clear();
      this.#configs.clear();
      this.#complete = true;
    }
    for (const change of changes) {
      if (change.kind === "task" || isOverlayChange(change) || isEdgeChange(change)) continue;
      if (change.action === "remove") {
        (change.kind === "secret" ? this.#secrets : this.#configs).delete(change.id);
      } else if (change.kind === "secret") this.#secrets.set(change.item.id, change.item);
      else this.#configs.set(change.item.id, change.item);
    }
  }

  /**
   * The files of a task. Throws `unavailable` if one may still arrive, because no manager has
   * answered since the start; `not_found` if it will not; `invalid_argument` for a bad reference.
   */
  filesOf(work: TaskOnNode): readonly TaskFile[] {
    const dependencies = { secrets: this.#secrets, configs: this.#configs };
    try {
      return taskFiles(work, dependencies);
    } catch (error) {
      if (this.#complete || !isSwarmError(error, "not_found")) throw error;
      throw new SwarmError("unavailable", `${error.message} (yet)`, {}, error);
    }
  }
}
