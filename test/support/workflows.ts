import { readFileSync } from "node:fs";
import { parse } from "yaml";

type Values = Readonly<Record<string, string>>;

interface Step {
  readonly run?: string;
  readonly env?: Values;
}

interface Workflow {
  readonly jobs: Readonly<Record<string, { readonly steps?: readonly Step[] }>>;
}

/**
 * Returns the shell steps of a GitHub workflow, as the commands that a runner starts. `expressions` has
 * the values of those in their variables, such as `secrets.KEY`.
 */
export function shellSteps(file: string, expressions: Values = {}): readonly (readonly string[])[] {
  const { jobs }: Workflow = parse(readFileSync(file, "utf8"));
  const evaluate = (text: string): string =>
    text.replace(/\$\{\{ (.*?) \}\}/g, (_, name: string) => {
      const value = expressions[name];
      if (value === undefined) throw new Error(`${file} needs a value for ${name}`);
      return value;
    });
  const steps = Object.values(jobs).flatMap(job => job.steps ?? []);
  return steps.flatMap(({ run, env = {} }) => {
    if (run === undefined) return [];
    const variables = Object.entries(env).map(([name, value]) => `${name}=${evaluate(value)}`);
    return [["env", ...variables, "bash", "-ec", run]];
  });
}
