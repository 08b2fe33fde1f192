import { mkdir, stat } from "node:fs/promises";
import { orMissing } from "../../../base/errors.ts";
import type { AnswerTo, Question } from "../../../model/node/questions.ts";
import { isEmptyFolder } from "./folders.ts";

/** The mode with which Docker Engine creates the missing source of a bind mount. */
const DIRECTORY_MODE = 0o755;

/**
 * Says which of the paths exist on this host (`present`), and which are a file or a directory with content
 * (`filled`). With `creates`, missing directories are created first.
 */
export async function inspectHostPaths({
  paths,
  creates,
}: Question<"host-paths">): Promise<AnswerTo<"host-paths">> {
  const [present, filled]: [string[], string[]] = [[], []];
  for (const path of paths) {
    if (creates) await mkdir(path, { recursive: true, mode: DIRECTORY_MODE });
    const found = await orMissing(stat(path), ["ENOENT", "ENOTDIR"]);
    if (found === null) continue;
    present.push(path);
    if (!found.isDirectory() || !(await isEmptyFolder(path))) filled.push(path);
  }
  return { present, filled };
}
