import { mkdir, stat } from "node:fs/promises";
import { orMissing } from "../../../base/errors.ts";
import type { AnswerTo, Question } from "../../../model/node/questions.ts";
import { BIND_SOURCE_MODE } from "../../../model/service/host-paths.ts";
import { isEmptyFolder } from "./folders.ts";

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
    if (creates) await mkdir(path, { recursive: true, mode: BIND_SOURCE_MODE });
    const found = await orMissing(stat(path), ["ENOENT", "ENOTDIR"]);
    if (found === null) continue;
    present.push(path);
    if (!found.isDirectory() || !(await isEmptyFolder(path))) filled.push(path);
  }
  return { present, filled };
}
