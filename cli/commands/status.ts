import type { Command } from "commander";
import { byCause, needsAttention, type Problem } from "../../src/model/answers/problem.ts";
import type { CliContext } from "../context.ts";
import { ExitCode } from "../errors.ts";
import { visibleCell } from "../format/visible.ts";

function paragraph(problem: Problem): string {
  const { text, detail, command } = problem;
  const lines = needsAttention(problem)
    ? [text, detail && `  ${detail}`, `  Next: ${command}`]
    : [`Note: ${text}`, detail && `  ${detail}`];
  return lines
    .filter(line => line !== "")
    .map(line => `${visibleCell(line)}\n`)
    .join("");
}

async function status(context: CliContext, flags: { readonly json?: boolean }): Promise<void> {
  const problems = await context.client().own("GET /swarmd/v1/problems");
  const isFine = !problems.some(needsAttention);
  if (flags.json === true) context.out(problems.map(one => `${JSON.stringify(one)}\n`).join(""));
  else
    context.out(
      [...(isFine ? ["No problems.\n"] : []), ...byCause(problems).map(paragraph)].join("\n"),
    );
  if (!isFine) throw new ExitCode(1);
}

export function addStatusCommand(program: Command, context: CliContext): void {
  program
    .command("status")
    .description("Show what needs attention; exit with 1 if anything does")
    .option("--json", "one JSON object per line")
    .action((flags: { readonly json?: boolean }) => status(context, flags));
}
