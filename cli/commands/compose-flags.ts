import { type Command, InvalidArgumentError, Option } from "commander";
import type { StopFlags } from "../compose/grace.ts";
import { timeoutFlag, type WaitFlags } from "../follow.ts";

/** Flags that several commands of `swarmd compose` have. */

/** Scripts for docker compose have these flags, which ask for what swarmd does anyway. */
export function accepted(command: Command, ...flags: readonly string[]): Command {
  for (const flag of flags) command.addOption(new Option(flag).hideHelp());
  return command;
}

/** docker compose counts seconds, and 0 sets no limit. */
export function waitTimeoutFlag(): Option {
  const option = new Option("--wait-timeout <seconds>", "fail if it takes longer; 0 sets no limit");
  return option.argParser(seconds => (parseSeconds(seconds) === 0 ? "" : `${seconds}s`));
}

export function withWaitTimeout<F extends WaitFlags>(
  flags: F & { readonly waitTimeout?: string },
): F {
  return { ...flags, timeout: flags.timeout ?? (flags.waitTimeout || undefined) };
}

const SECONDS = /^\d{1,9}$/;

function parseSeconds(text: string): number {
  if (!SECONDS.test(text)) throw new InvalidArgumentError("Use a number of seconds.");
  return Number(text);
}

/** `-t`, and a `--timeout` that also takes the bare number of docker compose. Read them with `withGrace`. */
export function addStopFlags(command: Command): Command {
  const limit = timeoutFlag();
  const { parseArg } = limit;
  limit.description += "; a bare number means -t";
  return command
    .option("-t <seconds>", "kill containers that have not stopped after this time", parseSeconds)
    .addOption(
      limit.argParser((text: string) => (SECONDS.test(text) ? text : parseArg?.(text, ""))),
    );
}

export function withGrace<F extends StopFlags>(flags: F & { readonly t?: number }): F {
  return SECONDS.test(flags.timeout ?? "")
    ? { ...flags, grace: Number(flags.timeout), timeout: undefined }
    : { ...flags, grace: flags.t };
}

/**
 * Other commands need not wait until the reader of compose files is loaded. The short commands, such as
 * `ps`, load only their own modules instead.
 */
export const load = (): Promise<typeof import("../compose/commands.ts")> =>
  import("../compose/commands.ts");
