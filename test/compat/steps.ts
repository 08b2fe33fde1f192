import { setTimeout as sleep } from "node:timers/promises";
import { MS_PER_S } from "../../src/base/units.ts";
import { type RunResult, run } from "../lab/run.ts";
import type { Expectation, Step } from "./case-file.ts";
import type { Mask } from "./mask.ts";
import { difference, meets, withSortedJson } from "./output.ts";

const POLL_MS = 250;

/** What the steps of one case share. */
export interface Shell {
  readonly cwd: string;
  /** Steps add their variables. */
  readonly env: NodeJS.ProcessEnv;
  readonly mask: Mask;
}

/** Describes the first step that fails. Null if all pass. */
export async function runSteps(steps: readonly Step[], shell: Shell): Promise<string | null> {
  for (const step of steps) {
    const failure = await runStep(step, shell);
    if (failure !== null) return `${step.command}\n${failure}`;
  }
  return null;
}

async function runStep(step: Step, shell: Shell): Promise<string | null> {
  const { cwd, env } = shell;
  const deadlineMs = performance.now() + (step.kind === "wait" ? step.seconds * MS_PER_S : 0);
  for (;;) {
    // Node.js gives a child sockets, from which bash would conclude that it must read ~/.bashrc.
    const result = await run(["bash", "--norc", "-c", `exec </dev/null; ${step.command}`], {
      cwd,
      env,
    });
    if (step.kind === "capture") env[step.variable] = result.stdout.trim();
    const failure = judge(step, result, shell);
    if (failure === null || performance.now() >= deadlineMs) return failure;
    await sleep(POLL_MS);
  }
}

function judge(
  step: Step,
  { code, stdout, stderr }: RunResult,
  { env, mask }: Shell,
): string | null {
  const output = stdout + stderr;
  const wrongCode = (wanted: number | null): string | null =>
    wanted === null || code === wanted
      ? null
      : `exit code ${code} instead of ${wanted}:\n${output}`;
  const mismatch = (wanted: Expectation): string | null =>
    meets(output, wanted, env)
      ? null
      : `${wanted.isNegated ? "matches" : "does not match"} /${wanted.pattern}/:\n${output}`;
  switch (step.kind) {
    case "try":
      return null;
    case "succeed":
    case "capture":
      return wrongCode(0);
    case "match":
      return wrongCode(step.code) ?? mismatch(step);
    case "wait":
      return mismatch(step);
    case "compare":
      if (step.golden === undefined) return "this command has no recorded result";
      return (
        wrongCode(step.golden.rc) ??
        difference(step.golden.out.join("\n"), mask.apply(withSortedJson(stdout))) ??
        difference(step.golden.err.join("\n"), mask.apply(stderr))
      );
  }
}
