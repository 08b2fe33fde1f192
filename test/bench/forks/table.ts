import { median } from "../cluster/samples.ts";
import type { Copies, Copy, Size } from "./measure.ts";

const ANSWER_GOAL_S = 20;
const RATIO_GOAL = 2;

/** The medians of both kinds of copies, and whether the forks have met their goals. */
export function forksTable(
  { title, hasGoals }: Size,
  { fork, script }: Copies,
): { readonly text: string; readonly isMet: boolean } {
  const answerS = (copies: readonly Copy[]): number => median(copies.map(copy => copy.answerS));
  const total = (copies: readonly Copy[], key: "failed" | "requests"): number =>
    copies.reduce((sum, copy) => sum + copy[key], 0);
  const row = (name: string, cell: (copies: readonly Copy[]) => string): string =>
    `| ${name} | ${cell(fork)} | ${cell(script)} |`;
  const seconds = (key: "answerS" | "exitS" | "pauseS") => (copies: readonly Copy[]) =>
    `${median(copies.map(copy => copy[key])).toFixed(key === "pauseS" ? 2 : 1)} s`;
  const ratio = answerS(script) / answerS(fork);
  const lines = [
    `| ${title}, ${fork.length} of each | \`compose fork\` | the script |`,
    "|---|---|---|",
    row("until the copy answers", seconds("answerS")),
    `| ratio | ${ratio.toFixed(1)} | |`,
    row("until the command exits", seconds("exitS")),
    row("production's pause", seconds("pauseS")),
    row(
      "its failed requests",
      copies => `${total(copies, "failed")} of ${total(copies, "requests")}`,
    ),
  ];
  const isFast = answerS(fork) <= ANSWER_GOAL_S && ratio >= RATIO_GOAL;
  return { text: lines.join("\n"), isMet: total(fork, "failed") === 0 && (isFast || !hasGoals) };
}
