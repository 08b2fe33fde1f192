import { type ForkView, forkText } from "../../src/model/answers/fork-views.ts";
import { orNull } from "../client.ts";
import type { CliContext } from "../context.ts";
import { faultText } from "../errors.ts";
import type { Column } from "../format/list.ts";

/** A daemon of the previous release lacks the route, and has no forks. */
export async function listForks(context: CliContext): Promise<readonly ForkView[]> {
  return (await orNull(context.client().own("GET /swarmd/v1/forks", {}))) ?? [];
}

/** Returns whether a removed fork had this name. */
export async function freeForkName(context: CliContext, name: string): Promise<boolean> {
  const answer = context.client().own("DELETE /swarmd/v1/forks/{name}/name", { params: { name } });
  return (await orNull(answer))?.isFreed === true;
}

/** The further column of a list of projects. Without forks, the list stays that of docker. */
export function forkColumns(
  forks: readonly ForkView[],
  nowMs: number,
): readonly Column<{ readonly name: string }>[] {
  const texts = new Map(forks.map(fork => [fork.name, forkText(fork, nowMs)]));
  return forks.length === 0
    ? []
    : [{ name: "Fork", title: "FORK", of: ({ name }) => texts.get(name) ?? "" }];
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
    // The failure of the start matters more.
    context.warn(`The refused look-ups of ${name} are unknown: ${faultText(error)}`);
  }
}
