import { median } from "../cluster/samples.ts";
import type { Figures } from "./figures.ts";
import type { Project } from "./projects.ts";

export const ROWS = ["good", "replicas", "crash", "500"] as const;
export type Row = (typeof ROWS)[number];
/** `earlier` is the other build of swarmd. */
export type System = "own" | "peer" | "earlier";

/** The releases of one kind and one project. */
export interface Series extends Readonly<Record<System, readonly Figures[]>> {
  readonly project: Pick<Project, "name" | "protocol">;
  readonly row: Row;
}

interface Goal {
  readonly figure: string;
  readonly limit: string;
  shown(releases: readonly Figures[]): string;
  /** Null if there is nothing to compare with. */
  verdict(series: Series): { readonly isMet: boolean; readonly text: string } | null;
}

const FASTCGI_ERRORS_S = 5;
const SLOWEST_S = 0.5;
const LONGER_COMMAND_S = 1;
const OLD_ANSWERS_S = 1;

const seconds = (value: number): string => `${value.toFixed(2)} s`;
const commandS = (releases: readonly Figures[]): number =>
  median(releases.map(one => one.commandS));

function inEach(isWithin: (release: Figures) => boolean): Goal["verdict"] {
  return ({ own }) => {
    const count = own.filter(one => one.hasEndedRight && isWithin(one)).length;
    return { isMet: count === own.length, text: `${count} of ${own.length} releases` };
  };
}

function atMost(figure: string, key: "errorsS" | "slowestS" | "oldAnswersS", limitS: number): Goal {
  return {
    figure: `${figure}, worst release`,
    limit: `${limitS} s`,
    shown: releases => seconds(Math.max(...releases.map(one => one[key]))),
    verdict: inEach(one => one[key] <= limitS),
  };
}

const NO_FAILURE: Goal = {
  figure: "failed requests",
  limit: "0",
  shown: releases => {
    const sum = (key: "failed" | "requests"): string =>
      releases.reduce((total, one) => total + one[key], 0).toLocaleString("en");
    return `${sum("failed")} of ${sum("requests")}`;
  },
  verdict: inEach(({ failed }) => failed === 0),
};

const COMMAND: Goal = {
  figure: "the command, median",
  limit: `${LONGER_COMMAND_S} s more than before`,
  shown: releases => seconds(commandS(releases)),
  verdict: ({ own, earlier }) =>
    earlier.length === 0
      ? null
      : {
          isMet: commandS(own) <= commandS(earlier) + LONGER_COMMAND_S,
          text: `${seconds(commandS(earlier))} before`,
        },
};

function goalsOf({ row, project: { protocol } }: Series): readonly [release: string, ...Goal[]] {
  switch (row) {
    case "good":
      return ["good", NO_FAILURE, atMost("slowest request", "slowestS", SLOWEST_S), COMMAND];
    case "replicas":
      return [
        "good, three replicas",
        NO_FAILURE,
        atMost("old answers", "oldAnswersS", OLD_ANSWERS_S),
      ];
    case "crash":
      return ["crashes at its start", NO_FAILURE];
    case "500":
      return [
        `500 over ${protocol}`,
        protocol === "HTTP" ? NO_FAILURE : atMost("errors in all", "errorsS", FASTCGI_ERRORS_S),
      ];
  }
}

function cell(goal: Goal, releases: readonly Figures[]): string {
  if (releases.length === 0) return "not measured";
  return releases.every(one => one.isBrokenAtEnd) ? "fails until corrected" : goal.shown(releases);
}

/** Each figure beside its goal, in Markdown. */
export function goalsTable(all: readonly Series[]): {
  readonly text: string;
  readonly isMet: boolean;
} {
  const rows = all.flatMap(series => {
    const [release, ...goals] = goalsOf(series);
    return goals.map(goal => {
      const verdict = goal.verdict(series);
      const met =
        verdict === null ? "not compared" : `${verdict.isMet ? "yes" : "**no**"}: ${verdict.text}`;
      const figures = [cell(goal, series.peer), cell(goal, series.own)];
      const cells = [series.project.name, release, goal.figure, ...figures, goal.limit, met];
      return { cells, isMet: verdict?.isMet ?? true };
    });
  });
  const head = ["project", "release", "figure", "docker compose", "swarmd", "goal: at most", "met"];
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  const lines = [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(row => line(row.cells))];
  return { text: lines.join("\n"), isMet: rows.every(row => row.isMet) };
}
