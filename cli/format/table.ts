/** The width of each column. A table may have more rows than a call may have arguments. */
export function columnWidths(
  header: readonly string[],
  rows: readonly (readonly string[])[],
): readonly number[] {
  return header.map((title, column) =>
    rows.reduce((width, row) => Math.max(width, row[column]?.length ?? 0), title.length),
  );
}

/** Pads the columns to their widest cell, with three spaces between them, as in docker's tables. */
export function formatTable(
  header: readonly string[],
  rows: readonly (readonly string[])[],
): string {
  const widths = columnWidths(header, rows);
  const lines = [header, ...rows].map(row =>
    row
      .map((cell, column) =>
        column === row.length - 1 ? cell : cell.padEnd((widths[column] ?? 0) + GAP),
      )
      .join("")
      .trimEnd(),
  );
  return `${lines.join("\n")}\n`;
}

const GAP = 3;

/** Narrower columns of text are hard to read. The text stands below its row then. */
const MIN_WRAPPED = 30;

/**
 * A table for a terminal of `width` columns. The cells of column `at` are in several lines, or
 * below their rows if the terminal is too narrow for that.
 */
export function formatWrapped(
  header: readonly string[],
  rows: readonly (readonly string[])[],
  { at, width }: { at: number; width: number },
): string {
  const texts = rows.map(cells => cells[at] ?? "");
  const longest = texts.reduce((length, text) => Math.max(length, text.length), 0);
  const others = (cells: readonly string[]): readonly string[] =>
    cells.filter((_cell, column) => column !== at);
  const taken = columnWidths(others(header), rows.map(others));
  const room = width - 1 - taken.reduce((sum, one) => sum + one + GAP, 0);
  if (room < Math.min(longest, MIN_WRAPPED)) {
    const table = formatTable(others(header), rows.map(others)).slice(0, -1);
    const [titles = "", ...lines] = table.split("\n");
    const below = (text: string): readonly string[] =>
      wrapped(text, width - 1 - GAP).map(line => " ".repeat(GAP) + line);
    return `${[titles, ...lines.flatMap((line, i) => [line, ...below(texts[i] ?? "")])].join("\n")}\n`;
  }
  const empty = header.map(() => "");
  const lines = rows.flatMap((cells, i) => {
    const [first = "", ...rest] = wrapped(texts[i] ?? "", room);
    return [cells.with(at, first), ...rest.map(line => empty.with(at, line))];
  });
  return formatTable(header, lines);
}

/** Breaks a text between words, and inside a word that is longer than a line. */
export function wrapped(text: string, width: number): readonly string[] {
  const more = Math.max(0, width - 1);
  const line = new RegExp(`\\S.{0,${more}}(?=\\s|$)|\\S.{0,${more}}`, "gu");
  return text.match(line) ?? [];
}
