import { errorMessage } from "../base/errors.ts";
import type { Host, HostStep } from "./host/step.ts";
import { HOST_STEPS } from "./host/steps.ts";

/** The number of the last step that has ended on this host. */
export interface HostProgress {
  readonly last: number;
  save(last: number): Promise<void>;
}

/**
 * Runs the steps that this host has not had. If one fails, it and the later ones wait for the next start.
 * The daemon starts anyway, because a full disk, for example, must not leave containers without it.
 */
export async function migrateHost(
  host: Host,
  progress: HostProgress,
  steps: readonly HostStep[] = HOST_STEPS,
): Promise<void> {
  for (const [index, step] of steps.entries().drop(progress.last)) {
    const fields = { step: index + 1, what: step.what };
    host.logger.info("migrating this host", fields);
    try {
      await step.run(host);
      await progress.save(fields.step);
    } catch (error) {
      const failure = { ...fields, error: errorMessage(error) };
      host.logger.error("cannot migrate this host: the next start tries again", failure);
      return;
    }
  }
}
