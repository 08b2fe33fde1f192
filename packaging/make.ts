import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Architecture } from "./node.ts";
import { type Layout, placeFiles } from "./tree.ts";

/** Calls `make` with a folder of the installed files, and removes the folder afterwards. */
export async function withFiles(
  layout: Layout,
  architecture: Architecture,
  make: (root: string) => Promise<void>,
): Promise<void> {
  await using root = await mkdtempDisposable(join(tmpdir(), "swarmd-package-"));
  await placeFiles(root.path, layout, architecture);
  await make(root.path);
}
