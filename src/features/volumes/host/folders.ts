import { opendir } from "node:fs/promises";
import { getSystemErrorMap } from "node:util";
import { SwarmError } from "../../../base/errors.ts";
import type { DockerEngine } from "../../../engine/docker-engine.ts";
import { dataFolderOf } from "../../../engine/pool-links.ts";
import { isVolumeHold } from "../../../engine/volume-hold.ts";
import { type EngineVolume, inspectVolume, whyNotPlainFolder } from "../../../engine/volumes.ts";
import type { ProgramEnd } from "./programs.ts";

/** The folders in which the Engine keeps volumes. */

export type Engine = Pick<DockerEngine, "docker" | "messages">;

/** The folder of a volume. Throws if it does not exist, or if its data is elsewhere. */
export async function folderOf(engine: Engine, name: string, signal: AbortSignal): Promise<string> {
  return dataFolderOf(await plainVolume(engine, name, signal));
}

/** Inspects a volume. Throws unless it exists and keeps its data in its own directory. */
export async function plainVolume(
  engine: Engine,
  name: string,
  signal: AbortSignal,
): Promise<EngineVolume> {
  const volume = await inspectVolume(engine, name, signal);
  if (volume === null) throw new SwarmError("not_found", `volume ${name} does not exist`);
  const blocker = whyNotPlainFolder(volume);
  if (blocker === null) return volume;
  throw new SwarmError("failed_precondition", `swarmd cannot copy volume ${name}: ${blocker}`);
}

export async function isEmptyFolder(path: string): Promise<boolean> {
  await using dir = await opendir(path);
  return (await dir.read()) === null;
}

/** Whether `find` or `du` has failed only because files vanished while it read the folder. */
export function onlyFilesVanished({ code, stderr }: ProgramEnd): boolean {
  // Drop what follows the last newline: it is empty, or a line that the limit on stderr has cut off.
  const lines = stderr.split("\n").slice(0, -1);
  return code === 1 && lines.length > 0 && lines.every(line => VANISHED.test(line));
}

const VANISHED = /: (No such file or directory|Not a directory)$/;

export interface RunningContainer {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly volumes: readonly string[];
}

/** The containers that run, are paused or are restarting. */
export async function runningContainers(
  engine: Engine,
  signal: AbortSignal,
): Promise<readonly RunningContainer[]> {
  const containers = await engine.docker(signal).listContainers();
  return containers
    .filter(container => !isVolumeHold(container))
    .map(({ Names: [name = ""], Labels, Mounts }) => ({
      name: name.slice(1),
      labels: Labels,
      volumes: Mounts.flatMap(({ Name }) => Name ?? []),
    }));
}

/** Throws if a container could write to one of the volumes. */
export async function checkUnused(
  engine: Engine,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  for (const { name, volumes } of await runningContainers(engine, signal)) {
    const volume = volumes.find(mounted => names.includes(mounted));
    if (volume === undefined) continue;
    const text = `container ${name} uses volume ${volume}: stop it first`;
    throw new SwarmError("failed_precondition", text);
  }
}

/** Constants of Linux, which are equal on all processors that swarmd supports. */
const AT_FDCWD = -100;
const RENAME_EXCHANGE = 2;

/** Swaps two folders in one step, so that no crash leaves a volume without its folder. */
export async function exchangeFolders(a: string, b: string): Promise<void> {
  // Node.js does not offer this call.
  const { default: koffi } = await import("koffi");
  const rename = koffi.load(null).func("int renameat2(int, str, int, str, uint32_t)");
  if (rename(AT_FDCWD, a, AT_FDCWD, b, RENAME_EXCHANGE) === 0) return;
  const [, reason = "unknown error"] = getSystemErrorMap().get(-koffi.errno()) ?? [];
  throw new SwarmError("failed_precondition", `cannot swap ${a} and ${b}: ${reason}`);
}
