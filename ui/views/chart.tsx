import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import { MS_PER_MINUTE } from "../../src/base/units.ts";
import type { FiguresView, IncidentView, Series } from "../../src/model/answers/history-views.ts";
import { FIGURES, type Figure, figureText, type Period } from "../../src/model/node/figures.ts";
import { firstStep } from "../core/charts.ts";

const HEIGHT_PX = 130;
/** These can be read on a light and on a dark ground. Red is for trouble alone. */
const LINES = ["#3b82c4", "#c9892b", "#8f6fc9"];
const [RED, AXIS, GRID] = ["#e0483e", "#7d8792", "#7d879226"];
const GREEN = "#2f9e63";
/** If all requests get 4xx, the two lines are one, so the area shows the share. */
const SHARE_FILL = "#8f6fc955";
/** The height of each of the two rows of marks above the curves. */
const MARK_PX = 6;
/** The labels have no seconds. */
const TICK_MINUTES = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1_440, 2_880, 5_760];

export interface ChartProps {
  readonly title: string;
  readonly steps: Pick<FiguresView, "sinceMs" | "stepMs">;
  readonly series: Series;
  /** Figures of the series that have one unit. */
  readonly names: readonly string[];
  readonly marks: readonly IncidentView[];
  readonly onSelect: (period: Period) => void;
}

export function Chart(props: ChartProps) {
  const { title, steps, series, names, marks } = props;
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const { current: parent } = box;
    if (parent === null) return;
    const figures = FIGURES[series.kind].filter(({ name }) => names.includes(name));
    const first = firstStep([series]);
    const columns = figures.map(({ name }) => series.figures[name]?.slice(first) ?? []);
    const times = columns[0]?.map((_, i) => steps.sinceMs + (first + i) * steps.stepMs) ?? [];
    const plot = new uPlot(
      optionsOf(props, figures, parent.clientWidth),
      [times, ...columns],
      parent,
    );
    const sizes = new ResizeObserver(() =>
      plot.setSize({ width: parent.clientWidth, height: HEIGHT_PX }),
    );
    sizes.observe(parent);
    return () => {
      sizes.disconnect();
      plot.destroy();
    };
  }, [series, marks.length]);
  return (
    <figure class="chart" aria-label={title}>
      <figcaption>{title}</figcaption>
      <div ref={box} />
    </figure>
  );
}

function optionsOf(
  { marks, onSelect }: ChartProps,
  figures: readonly Figure[],
  width: number,
): uPlot.Options {
  const textOf = (value: number | null): string =>
    value === null ? "–" : figureText(value, figures[0]?.unit ?? "");
  const axis = { stroke: AXIS, grid: { stroke: GRID, width: 1 }, ticks: { show: false } };
  const select = (plot: uPlot): void => {
    const { left, width: selected } = plot.select;
    // The charts of other subjects only mirror the selection.
    if (selected > 0 && plot.root.matches(":hover, :active"))
      onSelect({ sinceMs: plot.posToVal(left, "x"), untilMs: plot.posToVal(left + selected, "x") });
  };
  return {
    width,
    height: HEIGHT_PX,
    ms: 1,
    padding: [3 * MARK_PX, null, null, null],
    cursor: { y: false, sync: { key: "history" }, drag: { setScale: false } },
    scales: { y: { range: (_plot, _least, most) => [0, Math.max(1, 1.1 * most)] } },
    axes: [
      {
        ...axis,
        size: 24,
        space: 60,
        incrs: TICK_MINUTES.map(minutes => minutes * MS_PER_MINUTE),
        values: [
          [86_400_000, "{WWW}"],
          [1, "{HH}:{mm}"],
        ],
      },
      { ...axis, size: 66, values: (_plot, ticks) => ticks.map(textOf) },
    ],
    series: [
      { label: "At", value: "{WWW} {HH}:{mm}" },
      ...figures.map(
        ({ name, title }, i): uPlot.Series => ({
          label: title,
          stroke: name === "errors" ? RED : (LINES[i] ?? AXIS),
          width: 1.5,
          points: { show: false, size: 4, filter: lonePoints },
          value: (_plot, value) => textOf(value),
          ...(name === "clientErrors" && { fill: SHARE_FILL, value: shareText }),
        }),
      ),
    ],
    hooks: { drawAxes: [plot => drawMarks(plot, marks)], setSelect: [select] },
  };
}

/** The requests are the first figure of their chart. */
function shareText(
  { data }: uPlot,
  value: number | null,
  _series: number,
  step: number | null,
): string {
  const requests = step === null ? null : data[1]?.[step];
  // A request may end in a later step than it began.
  return value === null || !requests
    ? "–"
    : figureText(Math.min(100, (100 * value) / requests), "%");
}

/** A value between two gaps has no line. */
function lonePoints({ data }: uPlot, series: number): number[] {
  const values = [...(data[series] ?? [])];
  return values.flatMap((value, i) =>
    value !== null && (values[i - 1] ?? values[i + 1] ?? null) === null ? i : [],
  );
}

function drawMarks(plot: uPlot, marks: readonly IncidentView[]): void {
  const { ctx, bbox } = plot;
  const xOf = (ms: number): number =>
    Math.min(bbox.left + bbox.width, Math.max(bbox.left, plot.valToPos(ms, "x", true)));
  const height = MARK_PX * devicePixelRatio;
  ctx.save();
  for (const { kind, atMs, untilMs } of marks) {
    if (plot.valToPos(untilMs, "x", true) < bbox.left) continue;
    const [row, width] = kind === "release" ? [0, 0] : [1, xOf(untilMs) - xOf(atMs)];
    ctx.fillStyle = kind === "release" ? GREEN : RED;
    ctx.fillRect(xOf(atMs), row * (height + 1), Math.max(width, 2 * devicePixelRatio), height);
  }
  ctx.restore();
}
