import { posix } from "node:path";
import { buffer } from "node:stream/consumers";
import type Docker from "dockerode";
import { pack } from "tar-stream";
import type { TaskFile } from "../core/task-work.ts";

/**
 * Copies the configs that a container does not mount into its file system, before its first start. They
 * are then ordinary files, which the program can edit or replace, and which outlast a restart.
 */
export async function copyConfigs(
  container: Docker.Container,
  files: readonly TaskFile[],
): Promise<void> {
  const configs = files.filter(({ kind }) => kind === "config");
  if (configs.length === 0) return;
  const { State, Mounts } = await container.inspect();
  const mounted = new Set(Mounts.map(({ Destination }) => Destination));
  const missing = configs.filter(({ target }) => !mounted.has(posix.normalize(target)));
  if (State.Status !== "created" || missing.length === 0) return;
  const archive = pack();
  for (const { target, uid, gid, mode, data } of missing)
    archive.entry({ name: target.slice(1), uid, gid, mode }, Buffer.from(data));
  archive.finalize();
  await container.putArchive(await buffer(archive), { path: "/" });
}
