/** Chooses the lines of a log that explain a crash. */

const LAST_LINES = 10;
const CAUSES = 3;
/** Frames of a stack often have these words too. PHP numbers them, and most other languages indent them. */
const CAUSE = /^(?=\S)(?!#\d+ ).*(?:error|exception|panic|fatal)/i;

/** The end of the log. A stack trace pushes its message out of that, so the last errors come before it. */
export function logExcerpt(lines: readonly string[]): readonly string[] {
  const end = Math.max(0, lines.length - LAST_LINES);
  const causes = lines.flatMap((line, i) => (CAUSE.test(line) ? i : [])).slice(-CAUSES);
  const earlier = causes.filter(i => i < end);
  return [
    ...earlier.flatMap((at, i) => [
      lines[at] ?? "",
      ...((earlier[i + 1] ?? end) > at + 1 ? ["…"] : []),
    ]),
    ...lines.slice(end),
  ];
}
