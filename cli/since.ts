import { errorMessage } from "../src/base/errors.ts";
import { MS_PER_S } from "../src/base/units.ts";
import type { CliContext } from "./context.ts";
import { CliError, EXIT_USAGE } from "./errors.ts";
import { parseTime } from "./format/typed-time.ts";

/** Returns `--since` or `--until` in seconds since 1970, which Docker's flags also take. */
export function sinceSeconds(context: CliContext, since: string): string;
export function sinceSeconds(
  context: CliContext,
  since: string | undefined,
  flag?: string,
): string | undefined;
export function sinceSeconds(
  context: CliContext,
  since: string | undefined,
  flag = "since",
): string | undefined {
  if (since === undefined || /^\d+(\.\d+)?$/.test(since)) return since;
  try {
    return String(parseTime(since, context.nowMs()).firstMs / MS_PER_S);
  } catch (error) {
    throw new CliError(`invalid argument for "--${flag}" flag: ${errorMessage(error)}`, EXIT_USAGE);
  }
}
