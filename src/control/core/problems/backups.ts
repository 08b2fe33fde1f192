import type { BackupView } from "../../../model/answers/bucket-views.ts";
import type { Problem } from "../../../model/answers/problem.ts";
import { CLUSTER_BACKUP } from "../../../model/state/bucket-rows.ts";

export function backupProblems(backups: readonly BackupView[]): readonly Problem[] {
  return backups
    .filter(({ problem }) => problem !== "")
    .map(({ name, problem, isLost }) => ({
      key: `backup/${name}`,
      kind: "backup",
      level: "warning",
      text: `The backup of ${name === CLUSTER_BACKUP ? "the cluster" : name} has a problem`,
      detail: problem,
      command: "swarmd bucket status",
      link: "#/storage",
      owner: name === CLUSTER_BACKUP ? "" : name,
      ...(isLost && { cause: "down" }),
    }));
}
