import { listed } from "../../src/base/text.ts";
import {
  lossLines,
  type NodePlan,
  type PlannedNode,
  type TasksPlan,
} from "../../src/model/answers/service-plan.ts";
import type { StackReport } from "../../src/model/answers/stack-report.ts";
import { type SpecChange, specChanges } from "../../src/model/service/spec-changes.ts";
import { plural } from "./text.ts";

/** What a change would do, as the user sees it. It is data, so that two plans can be compared. */
export interface Effects {
  readonly lines: readonly string[];
  /** What would be lost, or would not work. */
  readonly harms?: readonly string[];
  /** The hosts whose tasks would change. */
  readonly hosts?: readonly PlannedNode[];
  /** The settings that would change, by service. */
  readonly settings?: readonly { readonly name: string; readonly changes: readonly SpecChange[] }[];
}

/** The tasks that a change would start, stop and leave waiting. */
export function taskEffects(plan: TasksPlan & Partial<NodePlan>): Effects {
  const { nodes, waiting, unfinished, starting = [], stopping = [] } = plan;
  const sum = (kind: "kept" | "added" | "removed"): number =>
    nodes.reduce((total, node) => total + node[kind], 0);
  return {
    lines: [
      `${plural(sum("added"), "task")} would start, ${sum("removed")} would stop, ` +
        `${sum("kept")} would stay as they are.`,
      ...(stopping.length > 0 ? [`Stopping: ${listed(stopping)}`] : []),
      ...(starting.length > 0 ? [`Starting: ${listed(starting)}`] : []),
    ],
    harms: [
      ...lossLines(plan),
      ...waiting.map(({ tasks, reason }) => `${plural(tasks, "task")} would wait: ${reason}`),
      ...(unfinished ? ["The update would not continue until these tasks have a host."] : []),
    ],
    hosts: nodes.filter(({ added, removed }) => added + removed > 0),
  };
}

/** What the deployment of a stack file would do. */
export function stackEffects({ warnings, created, services }: StackReport): Effects {
  const added = services.filter(({ before }) => before === null);
  return {
    lines: [
      ...warnings,
      ...created.map(what => `New: ${what}`),
      ...added.map(({ name }) => `New: service ${name}`),
    ],
    harms: services
      .filter(({ after }) => after === null)
      .map(({ name }) => `Removed: service ${name}`),
    settings: services.flatMap(({ name, before, after }) =>
      before === null || after === null ? [] : { name, changes: specChanges(before, after) },
    ),
  };
}
