import { MS_PER_S, NS_PER_MS } from "../src/base/units.ts";
import type { CliContext } from "./context.ts";
import { parseDuration } from "./service/parse.ts";

/** Returns `--since` in seconds since 1970: a time, or a duration before now such as `42m`. */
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
  if (since === undefined) return undefined;
  if (/^\d+(\.\d+)?$/.test(since)) return since;
  // JavaScript takes a date alone for UTC, and docker for the user's own time zone.
  const stamp = Date.parse(/^\d{4}-\d\d-\d\d$/.test(since) ? `${since}T00:00` : since);
  if (!Number.isNaN(stamp)) return String(stamp / MS_PER_S);
  return String((context.nowMs() - parseDuration(flag, since) / NS_PER_MS) / MS_PER_S);
}
