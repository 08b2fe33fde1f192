import { Option } from "commander";
import { parseDurationMs } from "../../src/model/text/durations.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { wrapped } from "../format/table.ts";
import { visibleCell } from "../format/visible.ts";
import { patiently } from "../patience.ts";
import { ServiceWatch } from "./service-watch.ts";

const POLL_MS = 200;

export interface WaitOptions {
  readonly quiet: boolean;
  /** The user requested a rollback, so a completed one is no failure. */
  readonly rollback?: boolean;
  /** `--timeout`, for example `5m`. Absent: no limit. */
  readonly timeout?: string | undefined;
}

/** `--timeout`. Its value stays text, and is checked before the command changes anything. */
export function timeoutFlag(): Option {
  const option = new Option("--timeout <duration>", "fail if it takes longer, for example 5m");
  return option.argParser(text => {
    if ((parseDurationMs(text) ?? 0) > 0) return text;
    const usage = "use a duration such as 90s or 5m";
    throw new CliError(`invalid argument "${text}" for "--timeout" flag: ${usage}`, EXIT_USAGE);
  });
}

/** Returns when the wait ends: never without `--timeout`. */
export function endOfWait(context: CliContext, timeout: string | undefined): number {
  const ms = timeout === undefined ? null : parseDurationMs(timeout);
  return ms === null ? Number.POSITIVE_INFINITY : context.nowMs() + ms;
}

/**
 * Shows the progress until all services have their wanted tasks and have kept them for the monitor
 * period. A service on a schedule is not waited for. Throws a CliError as soon as one of them
 * cannot get there without help, or when the time is over. Ctrl-C ends only the wait, not the
 * update.
 */
export async function waitForServices(
  context: CliContext,
  ids: readonly string[],
  options: WaitOptions,
): Promise<void> {
  const untilMs = endOfWait(context, options.timeout);
  const watches = ids.map(id => new ServiceWatch(context, id, options.rollback === true));
  const screen = new Screen(context);
  while (!context.signal.aborted) {
    for (const watch of watches) await patiently(context, () => watch.look());
    if (!options.quiet) screen.show(watches);
    const failed = watches.filter(({ failure }) => failure !== "");
    const open = watches.filter(({ isOver }) => !isOver);
    if (failed.length > 0) throw new CliError(failureText(failed, open));
    if (open.length === 0) return;
    if (context.nowMs() >= untilMs) throw new CliError(timeoutText(open, options.timeout));
    await context.sleep(POLL_MS);
  }
  context.out("Operation continuing in background.\n");
}

function failureText(failed: readonly ServiceWatch[], open: readonly ServiceWatch[]): string {
  const others = open.map(({ name }) => name).join(", ");
  const rest = others === "" ? [] : [`No longer waiting for: ${others}`];
  return [...failed.map(({ failure }) => failure), ...rest].join("\n");
}

function timeoutText(open: readonly ServiceWatch[], timeout = ""): string {
  const lines = open.flatMap(({ name, lines: [headline = ""], problems }) => [
    `service ${name} has not converged within ${timeout}: ${headline}`,
    ...problems,
    `It continues in the background: swarmd ps ${name}`,
  ]);
  return lines.join("\n");
}

/**
 * On a terminal, each picture replaces the last one. Elsewhere, headlines and problems are printed
 * when they change.
 */
class Screen {
  readonly #context: CliContext;
  #drawn = 0;
  readonly #headlines = new Map<ServiceWatch, string>();
  readonly #printed = new Set<string>();

  constructor(context: CliContext) {
    this.#context = context;
  }

  show(watches: readonly ServiceWatch[]): void {
    const isOne = watches.length === 1;
    if (this.#context.stdoutIsTty) {
      this.#draw(watches.flatMap(watch => this.#picture(watch, isOne)));
      return;
    }
    for (const watch of watches) this.#print(watch, isOne ? "" : `${watch.name}: `);
  }

  #print(watch: ServiceWatch, prefix: string): void {
    const { lines, problems, verdict } = watch;
    const [headline = ""] = lines;
    if (headline !== "" && headline !== this.#headlines.get(watch)) {
      this.#context.out(`${prefix}${headline}\n`);
    }
    this.#headlines.set(watch, headline);
    const last = verdict === "" ? [] : [`${prefix}${verdict}`];
    for (const line of [...problems, ...last]) {
      // A replica that tries one host after the other has the same problem on each.
      const key = `${watch.name}${line.slice(Math.max(0, line.indexOf(": ")))}`;
      if (!this.#printed.has(key)) this.#context.out(`${line}\n`);
      this.#printed.add(key);
    }
  }

  /** Problems are wrapped, because they say what to do. Other lines are cut. */
  #picture({ name, lines, problems, verdict }: ServiceWatch, isOne: boolean): readonly string[] {
    const width = this.#context.columns - 1;
    const own = isOne
      ? [...lines, ...(verdict === "" ? [] : [verdict])]
      : [`${name}: ${verdict || lines[0] || ""}`];
    const shown = verdict === "" ? problems : [];
    return [
      ...own.map(line => visibleCell(line).slice(0, width)),
      ...shown.flatMap(line => wrapped(visibleCell(line), width)),
    ];
  }

  #draw(lines: readonly string[]): void {
    // The cursor cannot go back to lines that have left the screen.
    const rows = this.#context.streams.stdout.rows ?? Number.POSITIVE_INFINITY;
    const shown = lines.slice(0, Math.max(1, rows - 1));
    const up = this.#drawn > 0 ? `\x1b[${this.#drawn}A` : "";
    const text = shown.map(line => `\x1b[2K${line}\n`).join("");
    const below = Math.max(0, this.#drawn - shown.length);
    this.#context.raw(`${up}${text}${"\x1b[2K\n".repeat(below)}`);
    this.#drawn = shown.length + below;
  }
}
