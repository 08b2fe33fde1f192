import { startResultText } from "../../src/model/answers/bucket-views.ts";
import type { StartCheck, StartResult } from "../../src/model/state/bucket-rows.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending } from "../follow.ts";
import { visibleCell } from "../format/visible.ts";

/** `swarmd bucket check --start`. The leader does the work, and this command reports it. */

const PHASES: Readonly<Record<string, string>> = {
  copying: "its backup is being restored",
  started: "its services and sites must work",
  removing: "its fork is being removed",
};
/** How long the command waits for the removal of a fork, which needs its host. */
const REMOVAL_MS = 60_000;

function resultText(project: string, result: StartResult, nowMs: number): string {
  const { text, detail } = startResultText(project, result, nowMs);
  const lines = [text, `  ${detail}`, ...result.log.map(line => `  | ${line}`)];
  return lines.map(line => `${visibleCell(line)}\n`).join("");
}

/** The results that `bucket status` shows. */
export function startChecksText(checks: readonly StartCheck[], nowMs: number): string {
  return checks
    .flatMap(({ project, results }) => results.map(result => resultText(project, result, nowMs)))
    .join("");
}

export async function checkStarts(context: CliContext): Promise<void> {
  const projects = await context.client().own("POST /swarmd/v1/bucket/check-start");
  const unproven: string[] = [];
  for (const project of projects) {
    context.out(`Starting ${project} from its backup, in a sealed fork\n`);
    const result = await awaitResult(context, project);
    // The times are the leader's, so the result is shown as of its own moment.
    if (result) context.out(resultText(project, result, result.atMs));
    else context.out(`${project} is no longer backed up\n`);
    if (result?.verdict !== "proven") unproven.push(project);
  }
  if (unproven.length > 0) throw new CliError(`not proven: ${unproven.join(", ")}`);
}

function awaitResult(context: CliContext, project: string): Promise<StartResult | undefined> {
  const afterwards = "The check continues in the background. See: swarmd bucket status";
  let endedAtMs: number | undefined;
  return follow(context, { afterwards }, async () => {
    const { startChecks = [] } = await context.client().own("GET /swarmd/v1/bucket");
    const check = startChecks.find(other => other.project === project);
    if (check === undefined) return undefined;
    const pending = new Pending(`${project}: ${PHASES[check.phase] ?? "its check must begin"}`);
    if (check.isRequested) return pending;
    endedAtMs ??= context.nowMs();
    const isRemoving = check.phase !== "" && context.nowMs() - endedAtMs < REMOVAL_MS;
    return isRemoving ? pending : check.results.at(-1);
  });
}
