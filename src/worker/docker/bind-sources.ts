import { mkdir, opendir, stat } from "node:fs/promises";
import { join } from "node:path";
import { orMissing, SwarmError } from "../../base/errors.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import type { Mount } from "../../model/api/service-spec.ts";
import { CREATE_MOUNTPOINT, hasFeature } from "../../model/service/engine-features.ts";
import { BIND_SOURCE_MODE, mayHaveData } from "../../model/service/host-paths.ts";
import { cleanPath } from "../../model/text/clean-path.ts";
import { type ContainerCreateBody, SERVICE_NAME_LABEL } from "../core/container-config.ts";

/**
 * Creates the missing sources of bind mounts with `CreateMountpoint`, which older Engines ignore. On every
 * Engine, it refuses a path to which a service has written on this host: its disk may not be mounted.
 */
export async function createBindSources(
  engine: DockerEngine,
  { HostConfig }: Pick<ContainerCreateBody, "HostConfig">,
  signal: AbortSignal,
): Promise<void> {
  for (const { Type, Source = "", BindOptions } of HostConfig.Mounts ?? []) {
    if (Type !== "bind" || !BindOptions?.CreateMountpoint) continue;
    if ((await orMissing(stat(Source))) !== null) continue;
    if (mayHaveData(Source) && (await wasWritten(engine, Source, signal))) {
      throw new SwarmError(
        "not_found",
        `bind source path does not exist: ${Source}. A service has had data there: ` +
          "mount its disk, or create the directory to start without that data",
      );
    }
    // A newer Engine does it, because it knows the owner that its user namespace needs.
    if (!hasFeature(await engine.release(signal), CREATE_MOUNTPOINT))
      await mkdir(Source, { recursive: true, mode: BIND_SOURCE_MODE });
  }
}

async function wasWritten(
  engine: DockerEngine,
  path: string,
  signal: AbortSignal,
): Promise<boolean> {
  // Any service counts, because a mere reader would otherwise create the path for the writer.
  const filters = { label: [SERVICE_NAME_LABEL] };
  const containers = await engine.docker(signal).listContainers({ all: true, filters });
  return containers.some(
    ({ State, Mounts }) =>
      State !== "created" && Mounts.some(({ Source, RW }) => RW && Source === cleanPath(path)),
  );
}

/** Refuses the mounts of a fork's task if they show a Unix socket, which works in a read-only mount too. */
export async function refuseSockets(mounts: readonly Mount[]): Promise<void> {
  for (const { Type, Source = "" } of mounts) {
    const socket = Type === "bind" ? await socketAt(Source) : null;
    if (socket !== null)
      throw new SwarmError("failed_precondition", `a fork must not reach the socket ${socket}`);
  }
}

async function socketAt(path: string): Promise<string | null> {
  const found = await orMissing(stat(path));
  if (!found?.isDirectory()) return found?.isSocket() ? path : null;
  for await (const entry of await opendir(path, { recursive: true }))
    if (entry.isSocket()) return join(entry.parentPath, entry.name);
  return null;
}
