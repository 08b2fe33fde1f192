/** The result of some tests. */
export interface Outcome {
  readonly passed: number;
  readonly failed: number;
  /** The tests that this machine cannot run. */
  readonly leftOut: readonly LeftOut[];
}

export interface LeftOut {
  readonly name: string;
  readonly reason: string;
}

export const NOTHING: Outcome = { passed: 0, failed: 0, leftOut: [] };

export function add(a: Outcome, b: Outcome): Outcome {
  return {
    passed: a.passed + b.passed,
    failed: a.failed + b.failed,
    leftOut: [...a.leftOut, ...b.leftOut],
  };
}

/** Matches the last line at the top level of tap's output: `# { total: 3, pass: 2, skip: 1 }`. */
const TAP_TOTALS = /^# \{ (.*) \}$/m;
const TAP_SKIPPED = /^ *ok \d+ - (.*?) # SKIP ?(.*)$/gm;

/** Returns the result of a test file from its exit code and tap's output. */
export function outcomeOfFile(file: string, code: number, output: string): Outcome {
  const totals = TAP_TOTALS.exec(output)?.[1] ?? "";
  const count = (name: string): number =>
    Number(new RegExp(`\\b${name}: (\\d+)`).exec(totals)?.[1] ?? 0);
  const passed = count("pass");
  const failed = count("fail");
  const leftOut = [...output.matchAll(TAP_SKIPPED)].map(([, test = "", reason = ""]) => ({
    name: `${file}: ${test}`,
    reason,
  }));
  const [first] = leftOut;
  const isWhole = passed + failed === 0 && leftOut.every(({ reason }) => reason === first?.reason);
  // A file that crashes or runs no test has failed, whatever it counted before.
  const isBroken = (code !== 0 && failed === 0) || passed + failed + leftOut.length === 0;
  return {
    passed,
    failed: failed + (isBroken ? 1 : 0),
    leftOut: first !== undefined && isWhole ? [{ name: file, reason: first.reason }] : leftOut,
  };
}

/**
 * The environment variable with the test files that one process runs, separated by spaces. They are
 * not arguments, because tap names folders after these.
 */
export const FILES_VARIABLE = "SWARMD_TEST_FILES";

/** The end of a test file that shares its process with others. */
export interface EndOfFile {
  readonly file: string;
  readonly code: number;
  readonly ms: number;
}

export function endOfFile({ file, code, ms }: EndOfFile): string {
  return `# end of ${file}: code ${code}, ${Math.round(ms)} ms`;
}

const END_OF_FILE = /^# end of (.+): code (\d+), (\d+) ms\n/m;

/**
 * Divides the output of a process with several test files. `rest` is the output after the last file
 * that has ended.
 */
export function outputsOfFiles(output: string): {
  readonly ended: readonly (EndOfFile & { readonly output: string })[];
  readonly rest: string;
} {
  const ended: (EndOfFile & { readonly output: string })[] = [];
  let rest = output;
  for (let end = END_OF_FILE.exec(rest); end !== null; end = END_OF_FILE.exec(rest)) {
    const [line, file = "", code, ms] = end;
    ended.push({ file, code: Number(code), ms: Number(ms), output: rest.slice(0, end.index) });
    rest = rest.slice(end.index + line.length);
  }
  return { ended, rest };
}

/** Returns the failures in tap's output, without the lines of passed tests. */
export function failuresIn(output: string): string {
  return output.replace(/^ *ok \d+.*\n/gm, "").replace(/\n{3,}/g, "\n\n");
}

const EXCERPT_LINES = 30;

/** Returns a few lines about a failure: from tap's first failed test on, or else the last ones. */
export function excerptOf(output: string): string {
  const lines = failuresIn(output).trimEnd().split("\n");
  const first = lines.findIndex(line => /^ *not ok /.test(line));
  return lines
    .slice(first < 0 ? -EXCERPT_LINES : first)
    .slice(0, EXCERPT_LINES)
    .join("\n");
}

/** Lists the tests that were left out, by their common reason. */
export function describeLeftOut(leftOut: readonly LeftOut[]): string {
  const byReason = new Map<string, string[]>();
  for (const { name, reason } of leftOut) {
    byReason.set(reason, [...(byReason.get(reason) ?? []), name]);
  }
  return [...byReason]
    .map(([reason, names]) => `${names.map(name => `  ${name}\n`).join("")}because: ${reason}\n`)
    .join("\n");
}
