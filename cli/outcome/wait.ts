import { NOT_RUN } from "../../src/model/answers/verdict.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type Wait } from "../follow.ts";
import type { Progress } from "../format/progress.ts";
import type { Finding, Operation } from "./core/operation.ts";
import type { Outcome } from "./core/outcome.ts";
import type { Selection } from "./selection.ts";
import { OutcomeWatch } from "./watch.ts";

/**
 * Waits for the outcome of an operation, and throws unless it has succeeded. `afterwards` ends that
 * message too, so it says what was done, and the way back.
 */
export function awaitOutcome(
  context: CliContext,
  operation: Operation & Selection,
  wait: Wait,
): Promise<void> {
  const watch = new OutcomeWatch(context, operation, operation);
  let last: Outcome | undefined;
  return follow(context, wait, async progress => {
    const outcome = await watch.poll();
    if (operation.stack !== undefined) tellProgress(progress, operation.stack, outcome, last);
    last = outcome;
    if (outcome.state === "succeeded") return printWarnings(context, watch, outcome);
    const causes = causesOf(outcome);
    if (outcome.state === "waiting") return new Pending(causes.map(findingText).join("; "));
    const logs =
      outcome.state === "failed" ? [`See the logs: swarmd logs ${causes[0]?.service}`] : [];
    const lines = [...causes.map(findingText), ...logs, ...adviceOf(causes), wait.afterwards];
    throw new CliError(lines.join("\n").trimEnd());
  });
}

/** The services and sites that decide the outcome. */
export function causesOf({ state, services, sites }: Outcome): readonly Finding[] {
  return [...services, ...sites].filter(finding => finding.state === state);
}

export function adviceOf(causes: readonly Pick<Finding, "advice">[]): readonly string[] {
  return [...new Set(causes.flatMap(({ advice }) => advice ?? []))];
}

export function findingText({ state, code, service, text }: Finding): string {
  if (code === "site-broken") return text;
  if (code === "overdue") return `${service} has missed its deadline: ${text}`;
  if (code === "removed") return `service ${service} was removed`;
  if (code === "replaced") return `another deployment has changed ${service} before the result`;
  return `${service} ${state === "failed" ? "has failed" : "is not ready"}: ${text}`;
}

export function progressLine(stack: string, { service, state, text }: Finding): string {
  const isReady = state === "succeeded" && text !== NOT_RUN;
  return `${unscoped(stack, service)}: ${text}${isReady ? ", ready" : ""}`;
}

/** Prints a line for each service and site of a stack whose state has changed. */
function tellProgress(progress: Progress, stack: string, outcome: Outcome, last?: Outcome): void {
  for (const service of outcome.services)
    if (service.code !== "removed" && service.code !== "overdue")
      progress.tell(progressLine(stack, service), service.service);
  for (const { state, text } of outcome.sites) if (state === "waiting") progress.tell(text);
  // Otherwise the last line of a command that succeeds would say that a site gives no answer.
  if (outcome.state === "succeeded" && outcome.sites.length === 0)
    for (const { service } of last?.sites ?? [])
      progress.tell(`${unscoped(stack, service)}: its site answers`);
}

/** Names what does not work after an operation that has succeeded. */
export function printWarnings(context: CliContext, watch: OutcomeWatch, outcome: Outcome): void {
  const findings = [...outcome.services, ...outcome.sites].filter(
    finding => finding.state === "warning",
  );
  const warnings = watch.reports.flatMap(({ warning }) => warning ?? []);
  for (const line of [...findings.map(findingText), ...warnings]) context.warn(`warning: ${line}`);
}
