import type { CliContext } from "../context.ts";
import type { JobWaitFlags } from "../releases/job-wait.ts";

/** The flags of a command that stops containers. */
export interface StopFlags extends JobWaitFlags {
  /** The seconds that containers get to stop. Absent: their `stop_grace_period`. */
  readonly grace?: number | undefined;
}

/** Applies `-t` to the present containers of services. The change that ends them must follow at once. */
export async function giveGrace(
  context: CliContext,
  name: string,
  Services: readonly string[],
  { grace: seconds }: StopFlags,
): Promise<void> {
  if (seconds === undefined || Services.length === 0) return;
  const input = { params: { name }, query: { seconds }, body: { Services } };
  await context.client().own("POST /swarmd/v1/stacks/{name}/grace", input);
}
