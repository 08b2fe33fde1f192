import { posix } from "node:path";
import { SwarmError } from "../../../base/errors.ts";
import { parentOf } from "../../../model/project-files/fill-plan.ts";
import { flush } from "../../../system/files/durable.ts";
import { createSubpath } from "./data-volume.ts";
import type { Directory } from "./directory.ts";
import { createFile } from "./new-files.ts";

/**
 * Copies files of a volume into a directory of another volume, and flushes them to disk. This saves
 * untracked files before a deployment replaces them. A file that is gone is left out.
 */
export async function copyFiles(
  {
    from,
    to,
    folder,
  }: { readonly from: Directory; readonly to: Directory; readonly folder: string },
  paths: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  for (const path of paths) {
    const name = posix.basename(path);
    const parent = parentOf(`${folder}/${path}`);
    await createSubpath(to, parent, null);
    const done = await to.below(parent, async target => {
      await from.below(parentOf(path), source =>
        source.read(name, Number.POSITIVE_INFINITY, content =>
          createFile(target.at(name), content, null, { isDurable: false }),
        ),
      );
    });
    if (done === null)
      throw new SwarmError("failed_precondition", `${to.origin}/${parent} is not a directory`);
  }
  await flush(to.origin, signal);
}
