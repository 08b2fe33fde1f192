import { readFile, realpath, stat } from "node:fs/promises";
import { orMissing } from "../../../base/errors.ts";
import { type EngineVolume, inspectVolume } from "../../../engine/volumes.ts";
import { LeftOutError } from "../../../model/node/volume-work.ts";
import {
  boundDevice,
  isOfTheSystem,
  mayHaveData,
  overlap,
} from "../../../model/service/host-paths.ts";
import { cleanPath, isInside } from "../../../model/text/clean-path.ts";
import { isDirectory, readDirectory } from "../../../model/volumes/directories.ts";
import type { Engine } from "./folders.ts";

/** Finds the directories of this host to which projects write (model/volumes/directories.ts). */

const MISSING = ["ENOENT", "ENOTDIR"];

/**
 * The real path of a directory, or null if it does not exist. Throws unless swarmd may copy and replace all
 * that is in it.
 *
 * @param reserved - paths that the directory must not overlap, besides the Engine's data.
 */
export async function findDirectory(
  engine: Engine,
  name: string,
  reserved: readonly string[],
  signal: AbortSignal,
): Promise<string | null> {
  const { path } = readDirectory(name);
  const dir = await orMissing(realpath(path), MISSING);
  if (dir === null) return null;
  const unfit = (why: string, hasData = true): Error =>
    new LeftOutError([name], `${path} ${why}`, hasData);
  const found = await stat(dir);
  if (found.isFile()) throw unfit("is a single file: mount its directory, or mount it read-only");
  if (!found.isDirectory()) throw unfit("is a socket or a device", false);
  if (isOfTheSystem(dir)) throw unfit(`leads to ${dir}, of the system`, mayHaveData(dir));
  const { DockerRootDir }: { readonly DockerRootDir: string } = await engine.docker(signal).info();
  for (const other of [DockerRootDir, ...reserved]) {
    if (overlap(dir, (await orMissing(realpath(other), MISSING)) ?? other))
      throw unfit(`overlaps ${other}, which Docker or swarmd needs`);
  }
  // A restore would empty a file system that was not mounted at the time of the backup.
  const inner = (await mountPoints()).find(point => point !== dir && isInside(dir, point));
  if (inner !== undefined)
    throw unfit(`has another file system at ${inner}: mount them separately`);
  return dir;
}

/** Throws if one of the volumes leads elsewhere. The Engine ignores new options of an existing volume. */
export async function checkBound(
  engine: Engine,
  name: string,
  volumes: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { path } = readDirectory(name);
  for (const other of volumes) {
    const volume = await inspectVolume(engine, other, signal);
    if (volume === null) continue;
    const actual = boundDevice(volume.Options ?? {}) ?? volume.Mountpoint;
    if (isInside(path, cleanPath(actual))) continue;
    throw new LeftOutError(
      [name],
      `volume ${other} was created with other options, so its data is in ${actual} and not in ${path}`,
    );
  }
}

/** Throws if one of the paths leads out of the directory. A backup would have the link, and not the data. */
export async function checkInner(name: string, paths: readonly string[]): Promise<void> {
  const { path } = readDirectory(name);
  for (const inner of paths) {
    const real = await orMissing(realpath(inner), MISSING);
    if (real === null || !mayHaveData(real) || isInside(await realpath(path), real)) continue;
    throw new LeftOutError([name], `${inner} leads out of ${path}: mount ${real} in its place`);
  }
}

export async function mountPoints(): Promise<readonly string[]> {
  const lines = (await readFile("/proc/self/mounts", "utf8")).trim().split("\n");
  const unescaped = (_: string, octal: string): string =>
    String.fromCharCode(Number.parseInt(octal, 8));
  return lines.map(line => (line.split(" ")[1] ?? "").replace(/\\([0-7]{3})/g, unescaped));
}

export interface DirectoryWriter {
  readonly id: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Whether it runs, is paused or is restarting. */
  readonly isUp: boolean;
}

/**
 * The containers that can write to the directories among `names`, also the stopped ones. Those that only
 * mount a part of the system such as `/`, as monitoring agents do, are left out.
 */
export async function containersWriting(
  engine: Engine,
  names: readonly string[],
  signal: AbortSignal,
): Promise<readonly DirectoryWriter[]> {
  const named = names.filter(isDirectory).map(name => readDirectory(name).path);
  if (named.length === 0) return [];
  const real = await Promise.all(named.map(path => orMissing(realpath(path), MISSING)));
  const paths = [...named, ...real.filter(path => path !== null)];
  const docker = engine.docker(signal);
  const { Volumes }: { readonly Volumes: readonly EngineVolume[] | null } =
    await docker.listVolumes();
  const devices = new Map(Volumes?.map(({ Name, Options }) => [Name, boundDevice(Options ?? {})]));
  const reaches = (source: string): boolean =>
    mayHaveData(source) && paths.some(path => overlap(path, source));
  return (await docker.listContainers({ all: true }))
    .filter(({ Mounts }) =>
      Mounts.some(
        ({ RW, Name = "", Source }) => RW && reaches(cleanPath(devices.get(Name) ?? Source)),
      ),
    )
    .map(({ Id, Names: [name = ""], Labels, State }) => ({
      id: Id,
      name: name.slice(1),
      labels: Labels,
      isUp: ["running", "paused", "restarting"].includes(State),
    }));
}
