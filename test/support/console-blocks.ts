/**
 * Reads and checks the runnable blocks of the documentation: fenced blocks of one kind, such as `console`.
 * Lines that begin with `$ ` or `MACHINE$ ` are commands. The lines below a command are its output.
 */

export interface ConsoleCommand {
  readonly line: number;
  /** The last heading above it. */
  readonly heading: string;
  /** Empty if the prompt names none. */
  readonly machine: string;
  readonly command: string;
  /** Empty: the page does not show what it prints. A line `…` stands for any lines. */
  readonly output: readonly string[];
}

/** A block in a numbered step is indented. */
const FENCE = /^ *```(\w*)/;
const PROMPT = /^ *(\w*)\$ (.*)/;
const HEADING = /^#+ (.*)/;
const ANY_LINES = "…";
const NOT_SHOWN = /^(> |Still waiting: )/;

export function consoleCommands(page: string, wanted = "console"): readonly ConsoleCommand[] {
  const commands: (ConsoleCommand & { output: string[] })[] = [];
  let kind: string | null = null;
  let heading = "";
  for (const [i, text] of page.split("\n").entries()) {
    const fence = FENCE.exec(text);
    const [, machine = "", command] = PROMPT.exec(text) ?? [];
    if (fence !== null) kind = kind === null ? (fence[1] ?? "") : null;
    else if (kind === null) heading = HEADING.exec(text)?.[1] ?? heading;
    else if (kind !== wanted || text.trim() === "") continue;
    else if (command === undefined) commands.at(-1)?.output.push(text.trim());
    else commands.push({ line: i + 1, heading, machine, command, output: [] });
  }
  return commands;
}

/** Returns a line without what differs between two runs. */
function constant(line: string): string {
  return line
    .replace(/\b(?:Less than a|About an?|\d+) (?:second|minute|hour)s?\b/gi, "#")
    .replace(/\b\d+ (?:h|min|s)(?: \d+ (?:min|s))?\b/g, "#")
    .replace(/\b(?:Leader|Reachable)\b/g, "Manager")
    .replace(/\b(?:[0-9a-z]{25}|[0-9a-z]{12})\b/g, "#")
    .replace(/(\d+ [a-z]+)s\b/g, "$1")
    .replace(/\S*\d\S*/g, "#")
    .replace(/\s+/g, " ")
    .trim();
}

/**
 * Whether a command has printed what the page shows. Ids, numbers, times, names of hosts and the
 * choice of the leader may differ. npm's own lines do not count, nor those of a slow wait.
 */
export function isAsShown(shown: readonly string[], printed: string): boolean {
  if (shown.length === 0) return true;
  const lines = printed.split("\n").filter(line => line.trim() !== "" && !NOT_SHOWN.test(line));
  let left = lines.map(constant);
  let skips = false;
  for (const line of shown) {
    if (line === ANY_LINES) {
      skips = true;
      continue;
    }
    const at = left.indexOf(constant(line));
    if (at < 0 || (at > 0 && !skips)) return false;
    left = left.slice(at + 1);
    skips = false;
  }
  return skips || left.length === 0;
}
