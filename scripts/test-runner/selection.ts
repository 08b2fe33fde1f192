import { KERNEL_STAGE, type Stage } from "./stages.ts";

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

/** The levels that CI has whole. */
const CI_LEVELS = [...SHORT_LEVELS, "integration", "chaos"];

/** CI must end within 50 minutes, also on a slow machine. It adds the tests about users' data and traffic. */
export const CI_E2E = [
  ...SHORT_E2E,
  ...[
    ...["attention", "bucket", "bucket-drill", "clients", "compose", "databases", "disks", "moves"],
    ...["overlay-encrypted", "overlay-faults", "recovery", "services", "standby", "up", "upgrade"],
  ].map(name => `test/e2e/${name}.test.ts`),
].sort();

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
  if (isAll) return { stages: stages.filter(({ name }) => name !== KERNEL_STAGE), isShort: false };
  const chosen = isCi ? partOf(stages, CI_LEVELS, CI_E2E) : partOf(stages, SHORT_LEVELS, SHORT_E2E);
  return { stages: chosen, isShort: true };
}

function partOf(
  stages: readonly Stage[],
  levels: readonly string[],
  files: readonly string[],
): readonly Stage[] {
  return stages.flatMap(stage => {
    if (levels.includes(stage.name)) return stage;
    const steps = stage.steps.filter(step => files.includes(step.name));
    return steps.length === 0 ? [] : { ...stage, steps };
  });
}
