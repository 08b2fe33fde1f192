import { randomBytes } from "node:crypto";
import type { OldDirectory } from "../../src/model/answers/stack-views.ts";
import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type Wait, type WaitFlags } from "../follow.ts";
import { type JobWaitFlags, waitForJobs } from "../releases/job-wait.ts";
import { beginStop, untilStopped } from "./lifecycle.ts";

/** Takes over the directories in which `docker compose` has a project's data. Their hosts copy them. */

const ID_BYTES = 12;

/** Before the last copy, the containers may still run. The last one gives the volumes their data. */
export async function copyDirectories(
  context: CliContext,
  directories: readonly OldDirectory[],
  { isLast, timeout }: WaitFlags & { readonly isLast: boolean },
): Promise<void> {
  for (const { host, volume, path, follows } of directories) {
    context.out(`Copying ${path} on ${host}${isLast ? ` into volume ${volume}` : " in advance"}\n`);
    const id = randomBytes(ID_BYTES).toString("hex");
    const input = {
      params: { node: host, name: volume },
      body: { Id: id, Path: path, IsLast: isLast, Follows: follows },
    };
    const afterwards = "The directories are unchanged. To continue, repeat the command.";
    await follow(context, { afterwards, timeout }, async () => {
      const { state, error } = await context
        .client()
        .own("POST /swarmd/v1/volumes/{node}/{name}/directory", input);
      if (state === "failed") throw new CliError(`${path} was not copied: ${error}\n${afterwards}`);
      return state === "done" ? undefined : new Pending(`${host} is copying ${path}`);
    });
    if (isLast) await untilInstalled(context, id, { afterwards, timeout });
  }
}

/**
 * STORED(0.6): stops the services whose anonymous volumes are copied. A first copy shortens the outage, and
 * shows before it that the user has the right and the host has the room.
 */
export async function stopWriters(
  context: CliContext,
  { stack, deployed }: { readonly stack: string; readonly deployed: readonly NamedSpec[] },
  directories: readonly OldDirectory[],
  flags: JobWaitFlags,
): Promise<void> {
  const writers = deployed.filter(({ Name }) =>
    directories.some(({ service }) => service === Name),
  );
  if (writers.length === 0) return;
  await copyDirectories(context, directories, { ...flags, isLast: false });
  await waitForJobs(context, stack, flags);
  context.warn(
    "If this command fails from here on, repeat it: only up starts the services with their data",
  );
  await untilStopped(context, stack, await beginStop(context, stack, writers), flags);
}

/** Waits for the move that makes a copy the data of its volume. */
async function untilInstalled(context: CliContext, id: string, wait: Wait): Promise<void> {
  const { to, keptAs = [] } = await follow(context, wait, async () => {
    const move = (await context.client().own("GET /swarmd/v1/moves")).find(
      other => other.id === id,
    );
    if (move === undefined || move.phase === "failed")
      throw new CliError(
        `${move?.message ?? "the move is no longer recorded"}\n${wait.afterwards}`,
      );
    return move.phase === "done" ? move : new Pending(`${move.to} is installing the copy`);
  });
  for (const name of keptAs)
    context.out(`The replaced data stays until you run: swarmd volume rm ${to}/${name}\n`);
}
