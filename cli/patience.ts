import type { CliContext } from "./context.ts";
import { follow } from "./follow.ts";

/** Asks again while no manager answers. For the steps of a command that can be repeated. */
export function patiently<T>(context: CliContext, ask: () => Promise<T>): Promise<T> {
  return follow(context, { afterwards: "Run the command again to continue" }, ask);
}
