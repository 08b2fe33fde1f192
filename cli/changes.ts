import { isRefusal } from "../src/model/api/answer-notes.ts";
import type { CliContext } from "./context.ts";
import { CliError, faultText } from "./errors.ts";

/**
 * Calls `work` for each item, also after a failure. Reports all failures at the end, with exit code
 * 1. Ctrl-C leaves out the items that have not begun.
 */
export async function changeEach(
  context: CliContext,
  refs: readonly string[],
  work: (ref: string) => Promise<void>,
): Promise<void> {
  const failures: string[] = [];
  for (const [i, ref] of refs.entries()) {
    if (context.interrupt.aborted) {
      failures.push(`interrupted before ${refs.slice(i).join(" ")}`);
      break;
    }
    try {
      await work(ref);
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      const message = faultText(error);
      failures.push(message.includes(ref) ? message : `${ref}: ${message}`);
    }
  }
  if (failures.length > 0) throw new CliError(failures.join("\n"));
}

/** Reads, edits and writes an object. Starts again, once, if another client wrote in between. */
export async function againIfOutdated<T>(change: () => Promise<T>): Promise<T> {
  try {
    return await change();
  } catch (error) {
    if (!isRefusal(error, "outdated")) throw error;
    return change();
  }
}
