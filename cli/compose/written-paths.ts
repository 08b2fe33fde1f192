import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, posix, relative, resolve } from "node:path";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import {
  type PathMount,
  pathMountsOf,
  shownBelow,
} from "../../src/model/project-files/path-mounts.ts";
import { composeCommand } from "../../src/model/text/compose-commands.ts";
import { shellWord } from "../../src/model/text/shell-words.ts";
import { isWithin } from "../compose-file/core/paths.ts";
import type { Place } from "../container/archive.ts";
import type { CliContext } from "../context.ts";
import { faultText } from "../errors.ts";

/** With docker compose, a command writes to `./export` on the user's machine. Here that is a volume. */

/** The question takes time to reach the host, which counts back from its arrival. */
const TRAVEL_MS = 100;
/** The command has ended, and the user must not wait for an election. */
const PATIENCE_MS = 1_000;
const PROJECT_ITSELF = "./";

export interface FinishedCommand {
  readonly stack: string;
  readonly service: string;
  /** That of the project. */
  readonly directory: string;
  readonly taskId: string;
  readonly spec: ServiceSpec;
  /** The service, if it has containers from which `compose cp` can copy. */
  readonly running: ServiceSpec | undefined;
  readonly startMs: number;
}

export async function tellWrittenPaths(
  context: CliContext,
  command: FinishedCommand,
): Promise<void> {
  const mounts = pathMountsOf(command.spec).filter(({ takesOutput }) => takesOutput);
  if (mounts.length === 0 || context.signal.aborted) return;
  try {
    const writes = await context.client().own("GET /swarmd/v1/tasks/{ref}/writes", {
      params: { ref: command.taskId },
      query: { withinMs: Math.ceil(context.nowMs() - command.startMs) + TRAVEL_MS },
      signal: AbortSignal.timeout(PATIENCE_MS),
    });
    for (const { target, path } of writes)
      for (const mount of mounts.filter(other => other.target === target))
        context.warn(
          `${shownBelow(mount.shown, path)} has changed in volume ${mount.volume}, not on this machine. ` +
            `To fetch it: ${fetchCommand(command, mount, path)}`,
        );
  } catch (error) {
    context.warn(
      `If the command has written to ${mounts.map(({ shown }) => shown).join(", ")}, fetch the files ` +
        `with swarmd compose cp. The cluster cannot tell: ${faultText(error)}`,
    );
  }
}

function fetchCommand(
  { stack, service, directory, running }: FinishedCommand,
  mount: PathMount,
  written: string,
): string {
  const same = pathMountsOf(running).find(({ shown }) => shown === mount.shown);
  if (same === undefined) return `swarmd volume export ${mount.volume} > ~/${mount.volume}.tar`;
  const placeOf = (path: string): string =>
    resolve(directory, shownBelow(mount.shown, path).replace(/^~(?=\/)/, homedir));
  const path = existsSync(dirname(placeOf(written))) ? written : "";
  const [place, parent] = [placeOf(path), dirname(placeOf(path))];
  const from = shownBelow(mount.shown === PROJECT_ITSELF ? same.target : mount.shown, path);
  // The deployed code must not replace what the user has edited since.
  const isSafe = existsSync(parent) && !(mount.followsProject && existsSync(place));
  const to = isSafe ? `./${relative(process.cwd(), parent)}` : `./from-${service}`;
  return composeCommand(stack, `cp ${shellWord(`${service}:${from}`)} ${shellWord(to)}`);
}

/**
 * For `web:./export`: the container's path for a mounted path of the project, or for one below it. The
 * project's own directory does not count, because `./etc` also means the container's `/etc`.
 */
export function withContainerPath(place: Place, spec: ServiceSpec): Place {
  const [mount] = pathMountsOf(spec)
    .filter(({ shown }) => shown !== PROJECT_ITSELF && isWithin(shown, place.path))
    .sort((a, b) => b.shown.length - a.shown.length);
  if (mount === undefined) return place;
  const path = mount.target + place.path.slice(mount.shown.length);
  return { ...place, path, name: posix.basename(place.path) };
}
