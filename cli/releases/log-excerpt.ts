/** Chooses the lines of a log that explain a crash. */

const LAST_LINES = 10;
const CAUSES = 3;
/** The frames of a stack: PHP numbers them, Ruby names a line, and most other languages indent them. */
const FRAME = /^\s|^#\d+ |^\S+:\d+:in [`'][^']*'$/;
/** Ruby's errors may have only the name of their class, such as PG::ConnectionBad. */
const CAUSE = /error|exception|panic|fatal|^\w+(?:::\w+)+: /i;

/** The end of the log. A stack trace pushes its message out of that, so the last errors come before it. */
export function logExcerpt(lines: readonly string[]): readonly string[] {
  const end = Math.max(0, lines.length - LAST_LINES);
  const causes = lines
    .flatMap((line, i) => (CAUSE.test(line) && !FRAME.test(line) ? i : []))
    .slice(-CAUSES);
  const earlier = causes.filter(i => i < end);
  return [
    ...earlier.flatMap((at, i) => [
      lines[at] ?? "",
      ...((earlier[i + 1] ?? end) > at + 1 ? ["…"] : []),
    ]),
    ...lines.slice(end),
  ];
}
