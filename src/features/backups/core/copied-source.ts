import type { CopiedSource } from "../../../model/node/backup-work.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isDirectory } from "../../../model/volumes/directories.ts";
import { pathsInside, volumesBinding } from "./coverage.ts";

/** What a node must know to copy a volume or a directory. */
export function copiedSource(view: StateView, name: string): CopiedSource {
  if (!isDirectory(name)) return { name };
  return { name, boundBy: volumesBinding(view, name), inner: pathsInside(view, name) };
}
