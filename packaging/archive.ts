import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Compression, filesBelow, tarGz } from "./tar.ts";
import type { Layout } from "./tree.ts";

export const ARCHIVE_LAYOUT: Layout = {
  prefix: "/usr/local",
  units: "/usr/local/lib/systemd/system",
  completions: {
    bash: "share/bash-completion/completions/swarmd",
    zsh: "share/zsh/site-functions/_swarmd",
    fish: "share/fish/vendor_completions.d/swarmd.fish",
  },
};

/**
 * Makes an archive to unpack below the prefix. It contains only files, so existing folders keep
 * their modes.
 */
export async function makeArchive(
  root: string,
  file: string,
  compression: Compression,
): Promise<void> {
  const tree = join(root, ARCHIVE_LAYOUT.prefix);
  await writeFile(file, await tarGz(tree, compression, await filesBelow(tree)));
}
