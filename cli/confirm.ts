import { createInterface } from "node:readline";
import type { CliContext } from "./context.ts";
import { CliError, EXIT_USAGE } from "./errors.ts";

/** Asks a question at the terminal. Throws unless the answer is yes. */
export async function confirm(
  context: CliContext,
  question: string,
  ifNot = "nothing was changed",
): Promise<void> {
  if (context.streams.stdin.isTTY !== true) {
    throw new CliError("there is no terminal to ask at: add --yes", EXIT_USAGE);
  }
  if (!(await agrees(context, question))) throw new CliError(ifNot);
}

/** Asks a question at the terminal. Without one, the answer is no. */
export async function agrees(context: CliContext, question: string): Promise<boolean> {
  const { stdin, stdout } = context.streams;
  if (stdin.isTTY !== true) return false;
  using lines = createInterface({ input: stdin, output: stdout });
  const answer = await new Promise<string>(resolve => {
    lines.question(`${question} [y/N] `, { signal: context.interrupt }, resolve);
    lines.on("close", () => resolve(""));
  });
  return /^y(es)?$/i.test(answer.trim());
}
