import { createHash } from "node:crypto";
import { realpath } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import type { Clock } from "../../../base/clock.ts";
import { errorMessage, orMissing } from "../../../base/errors.ts";
import type { Logger } from "../../../base/logger.ts";
import { MS_PER_S } from "../../../base/units.ts";
import { dataFolderOf } from "../../../engine/pool-links.ts";
import { inspectVolume } from "../../../engine/volumes.ts";
import * as json from "../../../model/api/decoders.ts";
import { DIRECTORY_EDITS_MAX, type DirectoryEdit } from "../../../model/node/directory-edits.ts";
import type { AnswerTo, Question } from "../../../model/node/questions.ts";
import { parentOf, SINGLE_FILE } from "../../../model/project-files/fill-plan.ts";
import { STRAYS_MAX } from "../../../model/state/stray-containers.ts";
import { ListFile } from "../../../system/files/list-file.ts";
import { Directory } from "../../project-files/host/directory.ts";
import type { Engine } from "./folders.ts";
import { failureOf, runProgram } from "./programs.ts";

export interface CopiedDirectory extends json.Decoded<typeof decodeCopiedDirectory> {}
const decodeCopiedDirectory = json.object({
  volume: json.text(),
  path: json.text(),
  /** The volume has got all that the directory had at this time. */
  atMs: json.time,
});

interface CopiedDirectoriesDeps {
  readonly engine: Engine;
  /** Called when `volumes` has changed. */
  readonly onChange: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Remembers the directories of `docker compose` that this host has copied into volumes. They still look
 * alive, so users go on editing them.
 */
export class CopiedDirectories {
  readonly #deps: CopiedDirectoriesDeps;
  readonly #list: ListFile<CopiedDirectory>;

  constructor(file: string, deps: CopiedDirectoriesDeps) {
    this.#deps = deps;
    this.#list = new ListFile(file, decodeCopiedDirectory, error =>
      deps.logger.warn("cannot remember the copied directories", { error: errorMessage(error) }),
    );
  }

  async volumes(): Promise<readonly string[]> {
    return (await this.#list.read()).map(({ volume }) => volume);
  }

  async remember(copied: CopiedDirectory): Promise<void> {
    await this.#list.change(all =>
      [...all.filter(({ volume }) => volume !== copied.volume), copied].slice(-STRAYS_MAX),
    );
    this.#deps.onChange();
  }

  async answer(
    { volume }: Question<"directory-edits">,
    signal: AbortSignal,
  ): Promise<AnswerTo<"directory-edits">> {
    const copied = (await this.#list.read()).find(other => other.volume === volume);
    if (copied === undefined) return { edits: [] };
    const path = await orMissing(realpath(copied.path));
    if (path === null) {
      await this.#list.change(all => all.filter(other => other !== copied));
      this.#deps.onChange();
      return { edits: [] };
    }
    // The kernel's times of files lag behind the clock.
    const atMs = Math.max(copied.atMs, this.#deps.clock.nowMs() - MS_PER_S);
    const written = await filesWrittenSince(path, copied.atMs, signal);
    const edits = await this.#lacking(copied, path, written, signal);
    // An edit that has reached the volume is settled, although the volume's file may change again.
    if (written.length > 0 && edits.length === 0) await this.remember({ ...copied, atMs });
    return { edits };
  }

  /** The files whose content the volume lacks. That is all of them if the volume has left this host. */
  async #lacking(
    { volume, path: directory }: CopiedDirectory,
    path: string,
    files: readonly string[],
    signal: AbortSignal,
  ): Promise<readonly DirectoryEdit[]> {
    if (files.length === 0) return [];
    const found = await inspectVolume(this.#deps.engine, volume, signal);
    const folder = found && (await dataFolderOf(found));
    const edits: DirectoryEdit[] = [];
    for (const file of files) {
      signal.throwIfAborted();
      const hash = await hashAt(dirname(path), join(basename(path), file));
      const present = folder && (await hashAt(folder, file || SINGLE_FILE));
      if (hash !== null && hash !== present) edits.push({ volume, directory, file, hash });
      if (edits.length === DIRECTORY_EDITS_MAX) break;
    }
    return edits;
  }
}

/** Needs both times: `chown` changes only the ctime, and an archive may have left an mtime in the future. */
async function filesWrittenSince(
  path: string,
  atMs: number,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const since = `@${(atMs / MS_PER_S).toFixed(3)}`;
  const tests = ["-type", "f", "-newermt", since, "-newerct", since];
  const command = ["find", path, "-ignore_readdir_race", ...tests, "-printf", "%P\\0"];
  let names = "";
  const read = async (output: Readable): Promise<void> => {
    names = await text(output);
  };
  const end = await runProgram(command, { read, signal });
  if (end.code !== 0) throw failureOf("find", end);
  return names.split("\0").slice(0, -1);
}

/** Null unless it is a regular file. Follows no link, because a container may have made it. */
function hashAt(root: string, path: string): Promise<string | null> {
  const hashOf = async (content: AsyncIterable<Buffer> | Buffer[]): Promise<string> => {
    const hash = createHash("sha256");
    for await (const chunk of content) hash.update(chunk);
    return hash.digest("hex");
  };
  return Directory.use(root, top =>
    top.below(parentOf(path), dir => dir.read(basename(path), Number.POSITIVE_INFINITY, hashOf)),
  );
}
