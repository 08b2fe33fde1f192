/**
 * Reads and checks the runnable blocks of the documentation: fenced blocks of the kind `console`.
 * Lines that begin with `$ ` are commands. The lines below a command are its output.
 */

export interface ConsoleCommand {
  readonly line: number;
  readonly command: string;
  /** Empty: the page does not show what it prints. A line `…` stands for any lines. */
  readonly output: readonly string[];
}

const FENCE = /^```(\w*)/;
const PROMPT = "$ ";
const ANY_LINES = "…";
const NOT_SHOWN = /^(> |Still waiting: )/;

export function consoleCommands(page: string): readonly ConsoleCommand[] {
  const commands: { line: number; command: string; output: string[] }[] = [];
  let kind: string | null = null;
  for (const [i, text] of page.split("\n").entries()) {
    const fence = FENCE.exec(text);
    if (fence !== null) kind = kind === null ? (fence[1] ?? "") : null;
    else if (kind !== "console") continue;
    else if (text.startsWith(PROMPT)) {
      commands.push({ line: i + 1, command: text.slice(PROMPT.length), output: [] });
    } else commands.at(-1)?.output.push(text);
  }
  return commands;
}

/** Returns a line without what differs between two runs. */
function constant(line: string): string {
  return line
    .replace(/\b(?:Less than a|About an?|\d+) (?:second|minute)s?\b/g, "#")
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
