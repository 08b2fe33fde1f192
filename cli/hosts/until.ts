import { MS_PER_S } from "../../src/base/units.ts";
import type { CliContext } from "../context.ts";
import { faultText } from "../errors.ts";
import { follow, Pending } from "../follow.ts";

/** These waits take seconds, and 20 times as long on a slow host. */
export const TIMEOUT_MS = 300_000;
const POLL_MS = 500;

/**
 * Waits until `missing` returns nothing. While a daemon restarts, requests may fail in any way. Commands
 * that work on hosts print their steps to standard output, and so what they wait for.
 */
export function until(
  context: CliContext,
  missing: () => Promise<string>,
  { timeoutMs = TIMEOUT_MS, afterwards = "" } = {},
): Promise<void> {
  const wait = { afterwards, timeout: `${Math.round(timeoutMs / MS_PER_S)}s`, everyMs: POLL_MS };
  return follow({ ...context, warn: line => context.out(`${line}\n`) }, wait, async () => {
    const reason = await missing().catch(faultText);
    return reason === "" ? undefined : new Pending(reason);
  });
}
