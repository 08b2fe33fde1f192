import type { Commands } from "../base/commands.ts";
import type { Logger } from "../base/logger.ts";
import { PRODUCT_VERSION } from "../base/version.ts";
import { proxyParents } from "../features/edge/host/proxy-process.ts";
import { migrateHost } from "../migrations/migrate-host.ts";
import type { DaemonConfig } from "./config.ts";
import { checkDataFormat } from "./disk/data-format.ts";
import { edgeDirOf, overlayMemoryDir } from "./node/memory-folders.ts";

/** Checks the data directory's format, and converts what earlier releases have left on this host. */
export async function migrateThisHost(
  options: Pick<DaemonConfig, "dataDir" | "pluginSocket"> & { readonly runDir: string },
  deps: { readonly commands: Commands; readonly logger: Logger },
): Promise<void> {
  const { dataDir, runDir, pluginSocket } = options;
  const host = {
    ...deps,
    dataDir,
    hasOverlay: pluginSocket !== "",
    overlayMemoryDir: () => overlayMemoryDir(runDir, deps),
    proxyPids: async () => [...(await proxyParents(edgeDirOf(runDir))).keys()],
  };
  await migrateHost(host, await checkDataFormat(dataDir, PRODUCT_VERSION));
}
