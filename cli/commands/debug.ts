import type { Command } from "commander";
import type { CliContext } from "../context.ts";
import { DAEMON_LOG } from "./swarm.ts";

/**
 * `2026-01-02T03-04-05`. It contains no colon, because `scp` and others take the text before a
 * colon for a host.
 */
function timestamp(ms: number): string {
  return new Date(ms).toISOString().slice(0, 19).replaceAll(":", "-");
}

async function debug(
  context: CliContext,
  given: string | undefined,
  { log }: { readonly log: string },
): Promise<void> {
  const file = given ?? `swarmd-debug-${timestamp(context.nowMs())}.tar.gz`;
  const { writeDebugArchive } = await import("../debug/archive.ts");
  const missing = await writeDebugArchive(context, file, log);
  for (const line of missing) context.warn(`skipped: ${line}`);
  const kept = "It contains no secrets, and no values of variables or labels.";
  const open = "Errors and log lines are as the daemon wrote them: read them before you send it.";
  context.out(`Written to ${file}. ${kept} ${open}\n`);
}

export function addDebugCommand(program: Command, context: CliContext): void {
  program
    .command("debug [file]")
    .description("Write an archive for a bug report: versions, object states, logs, no secrets")
    .option("--log <file>", "the daemon's log file, if it is not in the default place", DAEMON_LOG)
    .action((file: string | undefined, flags: { readonly log: string }) =>
      debug(context, file, flags),
    );
}
