import { join } from "node:path";
import type { Commands } from "../../base/commands.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { MemoryFolder } from "../../worker/docker/memory-folder.ts";

export function memoryFolder(path: string, commands: Commands): MemoryFolder {
  return new MemoryFolder(path, {
    mountTmpfs: dir => {
      const options = "mode=0700,nosuid,nodev";
      return commands.run(["mount", "-t", "tmpfs", "-o", options, "swarmd-secrets", dir]);
    },
  });
}

/** The folder of the reverse proxy's configuration and keys. */
export function edgeDirOf(runDir: string): string {
  return join(runDir, "edge");
}

/**
 * Returns a folder in memory for this host's WireGuard key, which encrypted networks use. Null if the host
 * cannot provide one.
 */
export async function overlayMemoryDir(
  runDir: string,
  { commands, logger }: { readonly commands: Commands; readonly logger: Logger },
): Promise<string | null> {
  const folder = memoryFolder(join(runDir, "overlay"), commands);
  try {
    await folder.ensure();
    return folder.dir;
  } catch (error) {
    logger.info("the mesh key will not survive a restart", { reason: errorMessage(error) });
    return null;
  }
}
