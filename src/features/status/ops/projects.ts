import { ofAnyProject, only } from "../../../control/access/subjects.ts";
import type { OperationContext } from "../../../control/context.ts";
import { operation } from "../../../control/operation.ts";
import { projectSummaries } from "../core/projects.ts";

export const PROJECT_OPERATIONS = {
  "project.list": operation({
    kind: "read",
    access: { role: "view", on: ofAnyProject, show: only(project => project.name) },
    run: ({ view }: OperationContext) => projectSummaries(view),
  }),
};
