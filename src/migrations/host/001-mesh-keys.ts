import { existsSync } from "node:fs";
import { readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { replaceFile, syncDir } from "../../system/files/durable.ts";
import type { HostStep } from "./step.ts";

const KEY_FILE = "wireguard.json";

/**
 * Release 0.1 kept the private keys of the encrypted mesh on the disk. They are moved and not dropped,
 * because new keys would interrupt encrypted networks until the managers have told all hosts.
 */
export const meshKeys: HostStep = {
  what: "move the keys of encrypted networks from the disk to memory",
  async run(host) {
    const onDisk = join(host.dataDir, "worker", "overlay", KEY_FILE);
    if (!existsSync(onDisk)) return;
    const memoryDir = host.hasOverlay ? await host.overlayMemoryDir() : null;
    if (memoryDir !== null && !existsSync(join(memoryDir, KEY_FILE))) {
      const stored = JSON.parse(await readFile(onDisk, "utf8")) as object;
      // A file without `keys` is a single pair, which counts as the first generation.
      const file = "keys" in stored ? stored : { keys: [{ generation: 1, ...stored }] };
      await replaceFile(join(memoryDir, KEY_FILE), JSON.stringify(file));
    }
    await rm(onDisk);
    await syncDir(dirname(onDisk));
  },
};
