import type { Visit } from "./visitors.ts";

const [FROM_S, UNTIL_S] = [-10, 80];
const [LEFT, PX_PER_S, ROW_PX, TOP] = [20, 8, 52, 54];
const [GOOD, BAD] = ["#2da44e", "#cf222e"];

/** Draws a row of visits for each title. Failed ones are taller, for readers who see no colours. */
export function pictureOf(rows: ReadonlyMap<string, readonly Visit[]>, cutMs: number): string {
  const xOf = (s: number): number => Math.round(LEFT + (s - FROM_S) * PX_PER_S);
  const label = (x: number, y: number, text: string, more = ""): string =>
    `<text x="${x}" y="${y}"${more}>${text}</text>`;
  const bottom = TOP + rows.size * ROW_PX;
  const marks = [...rows].flatMap(([title, visits], i) => {
    const y = TOP + i * ROW_PX;
    const bars = visits.flatMap(({ startMs, isGood }) => {
      const s = (startMs - cutMs) / 1_000;
      if (s < FROM_S || s >= UNTIL_S) return [];
      const [height, colour] = isGood ? [12, GOOD] : [24, BAD];
      return `<rect x="${xOf(s)}" y="${y + 32 - height}" width="6" height="${height}" fill="${colour}"/>`;
    });
    return [label(xOf(1), y, title), ...bars];
  });
  const ticks = Array.from({ length: UNTIL_S / 10 + 1 }, (_, i) =>
    label(xOf(10 * i), bottom + 4, `${10 * i} s`, ' text-anchor="middle"'),
  );
  const size = `width="${xOf(UNTIL_S) + 2 * LEFT}" height="${bottom + 16}"`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} font-family="sans-serif" font-size="13">`,
    "<title>The writes of new visitors during a failover</title>",
    `<rect ${size} fill="white"/>`,
    `<path d="M${xOf(0)} 8V${bottom - 12}" stroke="black" stroke-dasharray="3"/>`,
    label(
      xOf(1),
      20,
      "The host with the leader and the database loses power",
      ' font-weight="bold"',
    ),
    label(xOf(66), 20, "a write succeeds", ` fill="${GOOD}"`),
    label(xOf(66), 36, "a write fails", ` fill="${BAD}"`),
    ...marks,
    ...ticks,
    "</svg>\n",
  ].join("\n");
}
