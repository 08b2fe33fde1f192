import type { ForkView } from "../../src/model/answers/fork-views.ts";
import { ApiError, orNull } from "../client.ts";
import type { CliContext } from "../context.ts";

/** A daemon of the previous release lacks the route, and has no forks. */
export async function listForks(context: CliContext): Promise<readonly ForkView[]> {
  return (await orNull(context.client().own("GET /swarmd/v1/forks", {}))) ?? [];
}

/** Names what the tasks of a fork could not look up, because that often explains a failed start. */
export async function tellRefusedLookups(context: CliContext, name: string): Promise<void> {
  try {
    const names = await context
      .client()
      .own("GET /swarmd/v1/forks/{name}/lookups", { params: { name } });
    if (names.length === 0) return;
    context.warn(
      `${name} is sealed, so these look-ups were refused: ${names.join(", ")}\n` +
        "To open a destination, make the fork with --allow HOST:PORT.",
    );
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    context.warn(`The refused look-ups of ${name} are unknown: ${error.message}`);
  }
}
