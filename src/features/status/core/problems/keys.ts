import { listed } from "../../../../base/text.ts";
import type { Problem } from "../../../../model/answers/problem.ts";
import { renewalCommand } from "../../../../model/state/access-entries.ts";
import { includesSubprojects, subprojectsOf } from "../../../../model/state/subprojects.ts";
import type { StateView } from "../../../../model/state/view.ts";

/** Keys that open another project by its name, although no admin has said that they should. */
export function subprojectProblems(view: StateView, nowMs: number): readonly Problem[] {
  const keys = view
    .table("access")
    .unordered()
    .filter(({ project, expiresAtMs }) => project !== "" && expiresAtMs > nowMs);
  const byRight = new Map(keys.map(key => [`${key.name}/${key.project}`, key]));
  return [...byRight].flatMap(([right, key]) => {
    const opened = subprojectsOf(view, key);
    if (opened.length === 0 || includesSubprojects(view, key)) return [];
    return {
      key: `subprojects/${right}`,
      kind: "key",
      level: "warning",
      text: `The key of ${key.name} for ${key.project} also opens ${listed(opened)}`,
      detail: `if that is intended: ${renewalCommand({ ...key, subprojects: true })}`,
      command: `swarmd access rm ${key.name}`,
      link: "#/managers",
      owner: "",
    };
  });
}
