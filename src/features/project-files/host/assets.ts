import { posix } from "node:path";
import { type Pack, pack } from "tar-stream";
import type { Clock } from "../../../base/clock.ts";
import { withDeadline } from "../../../base/deadline.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { DockerEngine } from "../../../engine/docker-engine.ts";
import { isInside } from "../../../model/text/clean-path.ts";
import { asReadable } from "../../../system/files/tar-streams.ts";
import { HOSTS_FILE } from "../../../worker/core/hosts-file.ts";
import { RESOLVER_FILE } from "../../../worker/core/resolver-file.ts";
import type { AssetCopy } from "../../../worker/docker/project-files.ts";
import { AssetDirectory, UnfitDirectory } from "./asset-directory.ts";
import type { ImageReader, OpenImage, ReadLink } from "./image-reader.ts";

const COPY_TIMEOUT_MS = 60_000;

interface AssetsDeps {
  readonly engine: DockerEngine;
  readonly reader: ImageReader;
  readonly clock: Clock;
}

/**
 * Gives a container that has never run the files of earlier images that its own image lacks
 * (docs/design/project-files.md). Returns notes about what it has left out. If it throws, the container may
 * have a part of a file. Repeating it repairs that, because it compares with the image.
 */
export function copyAssets(
  copy: AssetCopy,
  deps: AssetsDeps,
  signal: AbortSignal,
): Promise<readonly string[]> {
  return withDeadline(deps.clock, "the copy", COPY_TIMEOUT_MS, signal, async inner => {
    const notes: string[] = [];
    const docker = deps.engine.docker(inner, COPY_TIMEOUT_MS);
    const container = docker.getContainer(copy.containerId);
    const { State, Mounts, HostConfig } = await container.inspect();
    if (State.Status !== "created") return [];
    const mounts = [
      ...Mounts.map(({ Destination }) => Destination),
      ...Object.keys(HostConfig.Tmpfs ?? {}),
    ].filter(path => path !== HOSTS_FILE && path !== RESOLVER_FILE);
    const { reader } = deps;
    const images = [copy.image];
    for (const { image } of copy.earlier) if (await reader.has(image, inner)) images.push(image);
    await reader.openAll(images, inner, async opened => {
      const job = { ...copy, images, opened, notes };
      const directories = await ownDirectories(job, mounts);
      if (directories.length === 0 || copy.earlier.length === 0) return;

      const archive = pack();
      const options = { path: "/", noOverwriteDirNonDir: true };
      const sent = container.putArchive(asReadable(archive), options);
      try {
        await Promise.all([sent, fill(job, directories, archive)]);
      } finally {
        archive.destroy();
      }
    });
    return notes;
  });
}

interface Job extends AssetCopy {
  /** Those that this node has. */
  readonly images: readonly string[];
  readonly opened: (image: string) => OpenImage;
  readonly notes: string[];
}

/** The directories that can get files, with what the container's image has in them. */
async function ownDirectories(
  job: Job,
  mounts: readonly string[],
): Promise<readonly AssetDirectory[]> {
  const { read, readLink } = job.opened(job.image);
  const realPath = pathResolver(readLink);
  const realMounts = await Promise.all(mounts.map(realPath));
  const directories: AssetDirectory[] = [];
  for (const name of job.directories) {
    await orNote(job, `${name} gets no earlier assets`, async () => {
      const path = await realPath(name);
      const mount = realMounts.find(target => isInside(target, path));
      if (mount !== undefined) throw new UnfitDirectory(`it is in the mount at ${mount}`);
      const directory = new AssetDirectory(name, path, realMounts);
      await directory.list(read);
      directories.push(directory);
    });
  }
  return directories;
}

/** Writes the missing files into the archive. Of several with one name, the newest image's is taken. */
async function fill(
  job: Job,
  directories: readonly AssetDirectory[],
  archive: Pack,
): Promise<void> {
  for (const { image, title } of job.earlier) {
    if (!job.images.includes(image)) {
      job.notes.push(`it lacks the assets of ${title}: this node could not get that image in time`);
      continue;
    }
    for (const directory of directories) {
      const lack = `${directory.name} lacks assets of ${title}`;
      await orNote(job, lack, () => directory.addFrom(job.opened(image).read, archive));
    }
  }
  for (const directory of directories) directory.restoreTimes(archive);
  archive.finalize();
}

async function orNote({ notes }: Job, lack: string, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof UnfitDirectory)) throw error;
    notes.push(`${lack}: ${errorMessage(error)}`);
  }
}

/** Returns a function that removes the symbolic links from a path. It asks about each directory once. */
function pathResolver(readLink: ReadLink): (path: string) => Promise<string> {
  const known = new Map([["/", Promise.resolve("/")]]);
  const realPath = (path: string): Promise<string> =>
    known.getOrInsertComputed(posix.resolve("/", path), async absolute => {
      const own = posix.join(await realPath(posix.dirname(absolute)), posix.basename(absolute));
      return (await readLink(own)) || own;
    });
  return realPath;
}
