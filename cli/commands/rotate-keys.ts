import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";

const POLL_MS = 250;
/** A host that does not use the new keys by then is cut off, or its ports are closed. */
const TIMEOUT_MS = 120_000;

/** `swarmd network rotate-keys`. */
export async function rotateKeys(
  context: CliContext,
  flags: { readonly detach?: boolean },
): Promise<void> {
  const client = context.client();
  const { generation } = await client.own("POST /swarmd/v1/mesh/rotate");
  if (flags.detach === true) {
    context.out(`generation ${generation} of the keys is being distributed\n`);
    return;
  }
  const untilMs = context.nowMs() + TIMEOUT_MS;
  for (;;) {
    const status = await client.own("GET /swarmd/v1/mesh");
    if (status.generation > generation || status.settled) break;
    if (context.nowMs() >= untilMs || context.signal.aborted) {
      const waits = status.waitingFor.join(", ") || "the leader";
      throw new CliError(
        `generation ${generation} is not in use everywhere yet (waiting for ${waits}); the ` +
          "previous keys still work. `swarmd network doctor` shows what is blocked",
      );
    }
    await context.sleep(POLL_MS);
  }
  context.out(`every host uses generation ${generation} of the keys\n`);
}
