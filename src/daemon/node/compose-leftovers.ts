import { join } from "node:path";
import { ComposeMounts } from "../../features/volumes/host/compose-mounts.ts";
import { CopiedDirectories } from "../../features/volumes/host/copied-directories.ts";
import {
  OldContainers,
  type OldContainersDeps,
} from "../../features/volumes/host/old-containers.ts";
import type { AgentPort } from "../../model/node/assignment.ts";
import type { Answerers } from "../../model/node/questions.ts";

/** Connects the parts of a node that know what `docker compose` has left on its host. */
export class ComposeLeftovers {
  readonly containers: OldContainers;
  readonly directories: CopiedDirectories;
  readonly answers: Answerers<
    "compose-mounts" | "compose-containers" | "retire-containers" | "directory-edits"
  >;

  constructor(workerDir: string, deps: OldContainersDeps) {
    const mounts = new ComposeMounts(join(workerDir, "compose-mounts.json"), deps);
    this.containers = new OldContainers(deps);
    this.directories = new CopiedDirectories(join(workerDir, "copied-directories.json"), deps);
    this.answers = {
      ...this.containers.answers,
      "compose-mounts": (question, signal) => mounts.answer(question, signal),
      "directory-edits": (question, signal) => this.directories.answer(question, signal),
    };
  }

  /** Wraps the agent, and adds the leftovers to the node's description. */
  describing(agent: AgentPort): AgentPort {
    return {
      describe: async () => {
        const description = await agent.describe();
        const copiedVolumes = await this.directories.volumes();
        const oldContainers = this.containers.harmful;
        return {
          ...description,
          ...(oldContainers.length > 0 && { oldContainers }),
          ...(copiedVolumes.length > 0 && { copiedVolumes }),
        };
      },
      applyAssignments: (changes, complete) => agent.applyAssignments(changes, complete),
      programmed: () => agent.programmed(),
      readLogs: (subscription, signal) => agent.readLogs(subscription, signal),
    };
  }
}
