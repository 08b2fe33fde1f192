import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { orMissing } from "../../src/base/errors.ts";
import type { DirectoryEdits } from "../../src/model/answers/stack-views.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import type { DirectoryEdit } from "../../src/model/node/directory-edits.ts";
import { namedPaths } from "../../src/model/project-files/fill-plan.ts";
import { pathMountsOf, shownBelow } from "../../src/model/project-files/path-mounts.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { composeCommand } from "../../src/model/text/compose-commands.ts";
import { shellWord } from "../../src/model/text/shell-words.ts";
import { orNull } from "../client.ts";
import type { CliContext } from "../context.ts";
import { placeOf } from "./core/withheld-files.ts";

/** After the move from docker compose, no container reads the directories that were copied into volumes. */

const COMMANDS_MAX = 3;

interface Services {
  readonly stack: string;
  readonly specs: readonly ServiceSpec[];
  /** The project's directory on this machine, if it is known. */
  readonly directory: string | undefined;
}

/** `directoryEditLines` for a command that has no plan. */
export async function unsentDirectoryEdits(
  context: CliContext,
  services: Services,
): Promise<readonly string[]> {
  if (services.specs.every(spec => readService(spec).mounts.length === 0)) return [];
  const input = { params: { name: services.stack } };
  const request = context.client().own("GET /swarmd/v1/stacks/{name}/directory-edits", input);
  // A user who may not deploy has nothing to send.
  return directoryEditLines(context, services, (await orNull(request, [403])) ?? []);
}

/** Names the edits that the services do not have, and how to send them. Empty if there are none. */
export async function directoryEditLines(
  context: CliContext,
  services: Services,
  found: readonly DirectoryEdits[] = [],
): Promise<readonly string[]> {
  const mounted = services.specs.flatMap(spec => readService(spec).mounts);
  const lines: string[] = [];
  for (const { host, volume, edits } of found) {
    if (!mounted.some(({ Source }) => Source === volume)) continue;
    if (typeof edits === "string") {
      context.warn(
        `warning: ${host} cannot tell whether the old directory of volume ${volume} was edited: ${edits}`,
      );
      continue;
    }
    const unsent: DirectoryEdit[] = [];
    for (const edit of edits) if (!(await isInProject(edit, services))) unsent.push(edit);
    lines.push(...linesOf(host, unsent, services));
  }
  return lines;
}

/** Whether a deployment sends the edit anyway, as when the command runs in the old directory. */
async function isInProject(
  { volume, file, hash }: DirectoryEdit,
  { specs, directory }: Services,
): Promise<boolean> {
  const mount = specs
    .flatMap(pathMountsOf)
    .find(other => other.volume === volume && other.followsProject && other.subpath === "");
  if (mount === undefined || directory === undefined) return false;
  const own = createHash("sha256");
  const content = createReadStream(resolve(directory, mount.shown, file));
  await orMissing(pipeline(content, own), ["ENOENT", "ENOTDIR", "EISDIR"]);
  return own.digest("hex") === hash;
}

function linesOf(host: string, edits: readonly DirectoryEdit[], services: Services): string[] {
  if (edits[0] === undefined) return [];
  const { volume, directory } = edits[0];
  const paths = edits.map(({ file }) => shownBelow(directory, file));
  const copies = edits.slice(0, COMMANDS_MAX).flatMap(({ file }) => {
    const place = placeOf(volume, file, services);
    if (place === null) return [];
    const words = ["cp", "-a", shownBelow(directory, file), place].map(shellWord).join(" ");
    return `  To send it, run on ${host}:  ${composeCommand(services.stack, words)}`;
  });
  return [
    `${namedPaths(paths)} ${paths.length === 1 ? "has" : "have"} changed on ${host}. ` +
      `But since the move from docker compose, containers read volume ${volume} instead.`,
    ...copies,
    `  To give up the old path:  mv ${shellWord(directory)} ${shellWord(`${directory}.old`)}`,
  ];
}
