import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import type { Progress } from "../format/progress.ts";
import { wrapped } from "../format/table.ts";
import { visibleCell } from "../format/visible.ts";
import { ServiceWatch } from "./service-watch.ts";

export interface WaitOptions extends WaitFlags {
  /** The user requested a rollback, so a completed one is not a failure. */
  readonly rollback?: boolean;
}

/**
 * Shows the progress until all services have their wanted tasks and have kept them for the monitor
 * period. A service on a schedule is not waited for. Throws a CliError as soon as one of them
 * cannot get there without help.
 */
export function waitForServices(
  context: CliContext,
  ids: readonly string[],
  { rollback = false, timeout, quiet }: WaitOptions,
): Promise<void> {
  const watches = ids.map(id => new ServiceWatch(context, id, rollback));
  const isOne = watches.length === 1;
  const afterwards = "Operation continuing in background.";
  return follow(context, { afterwards, timeout, quiet }, async progress => {
    for (const watch of watches) await watch.poll();
    if (context.stdoutIsTty) {
      progress.draw(watches.flatMap(watch => picture(watch, isOne, context.columns - 1)));
    } else for (const watch of watches) print(progress, watch, isOne ? "" : `${watch.name}: `);
    const failures = watches.flatMap(({ failure }) => failure || []);
    const open = watches.filter(({ isOver }) => !isOver);
    const names = open.map(({ name }) => name).join(", ");
    if (failures.length > 0) {
      const rest = names === "" ? "" : `\nNo longer waiting for: ${names}`;
      throw new CliError(failures.join("\n") + rest);
    }
    if (open.length === 0) return;
    const late = open.flatMap(({ name, lines: [headline = ""], problems }) => [
      `service ${name} has not converged within ${timeout}: ${headline}`,
      ...problems,
      `See its tasks: swarmd ps ${name}`,
    ]);
    return new Pending(`${names} must converge`, late.join("\n"));
  });
}

/** Outside a terminal, headlines and problems are printed when they change. */
function print(progress: Progress, watch: ServiceWatch, prefix: string): void {
  const { name, lines, problems, verdict } = watch;
  if (lines[0]) progress.tell(`${prefix}${lines[0]}`, name);
  for (const line of [...problems, ...(verdict === "" ? [] : [`${prefix}${verdict}`])]) {
    // A replica that tries one host after the other has the same problem on each.
    progress.once(line, `${name}${line.slice(Math.max(0, line.indexOf(": ")))}`);
  }
}

/** Problems are wrapped, because they say what to do. */
function picture(watch: ServiceWatch, isOne: boolean, width: number): readonly string[] {
  const { name, lines, problems, verdict } = watch;
  if (verdict !== "") return isOne ? [...lines, verdict] : [`${name}: ${verdict}`];
  const own = isOne ? lines : [`${name}: ${lines[0] ?? ""}`];
  return [...own, ...problems.flatMap(line => wrapped(visibleCell(line), width))];
}
