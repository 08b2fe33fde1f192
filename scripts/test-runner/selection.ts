import type { Stage } from "./stages.ts";

/** The levels that a short run has whole. */
const SHORT_LEVELS = ["check", "unit", "process"];

/** The end-to-end tests of a short run: one for each feature. */
export const SHORT_E2E = [
  "access",
  "cluster",
  "companions",
  "containers",
  "data",
  "edge",
  "images",
  "order",
  "overlay-names",
  "stateful",
  "tour",
  "up-odd-hosts",
].map(name => `test/e2e/${name}.test.ts`);

export interface Selection {
  readonly stages: readonly Stage[];
  /** Whether tests are missing that the user has not excluded. */
  readonly isShort: boolean;
}

/** What `npm test` runs with these arguments. Null if they are invalid. */
export function select(
  stages: readonly Stage[],
  args: readonly string[],
  isCi: boolean,
): Selection | null {
  const [flag, list = "", ...rest] = args;
  if (flag === "--only" && rest.length === 0) {
    const names = list.split(",");
    if (!names.every(name => stages.some(stage => stage.name === name))) return null;
    return { stages: stages.filter(stage => names.includes(stage.name)), isShort: false };
  }
  const isAll = flag === "--all" && args.length === 1;
  if (flag !== undefined && !isAll) return null;
  return isAll || isCi ? { stages, isShort: false } : { stages: shortRun(stages), isShort: true };
}

function shortRun(stages: readonly Stage[]): readonly Stage[] {
  return stages.flatMap(stage => {
    if (SHORT_LEVELS.includes(stage.name)) return stage;
    const steps = stage.steps.filter(step => SHORT_E2E.includes(step.name));
    return steps.length === 0 ? [] : { ...stage, steps };
  });
}
