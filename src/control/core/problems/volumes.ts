import type { Problem } from "../../../model/answers/problem.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { StateView } from "../../../model/state/view.ts";
import { tasksMounting } from "../../../model/volumes/homes.ts";
import { readVolume } from "../../../model/volumes/read-volume.ts";
import { doubtText, hostOfNewer, isOldEntry } from "../../../model/volumes/trust.ts";
import { usersOf } from "../../../model/volumes/users.ts";
import { isUp } from "../../../orchestrator/core/nodes.ts";

/** Services whose data is not the newest, after the restore of an older state. One volume stands for all. */
export function oldCopyProblems(view: StateView): readonly Problem[] {
  const problems = new Map<string, Problem>();
  for (const home of view.table("volumes").unordered()) {
    if (readVolume(home).trust !== "outdated") continue;
    for (const { service } of usersOf(view, home.name)) {
      const { name: owner, isGlobal } = readService(service.spec);
      if (isGlobal || problems.has(service.id)) continue;
      const newer = hostOfNewer(view, home);
      const choice =
        newer === "" ? "swarmd volume ls --all" : `swarmd volume use ${newer}/${home.name}`;
      const runs = tasksMounting(view, home.nodeId, [home.name]).some(task => {
        return task.serviceId === service.id && isUp(view, task);
      });
      problems.set(service.id, {
        key: `old-copy/${service.id}`,
        kind: "data",
        level: "urgent",
        text: runs
          ? `${owner} may run on an old copy of its data`
          : `${owner} waits, because it would start on an old copy of its data`,
        detail: doubtText(view, home),
        command: isOldEntry(view, home) ? "swarmd node ls" : choice,
        link: "#/storage",
        owner,
      });
    }
  }
  return [...problems.values()];
}
