import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { errnoOf } from "../../../base/errors.ts";
import { type EngineVolume, listVolumes } from "../../../engine/volumes.ts";
import type { Question } from "../../../model/node/questions.ts";
import type { VolumeMark } from "../../../model/state/volume-rows.ts";
import { replaceFile } from "../../../system/files/durable.ts";
import type { Engine } from "./folders.ts";

/**
 * A volume's *mark* says whether this copy is the home or was left, and since which index of the state,
 * for example `home 1234`. The file is next to the directory with the data. So containers and copies do
 * not see it, and the Engine removes it with the volume.
 */
const MARK_FILE = "swarmd-mark";
const MARK_TEXT = /^(home|left) (\d{1,15})\n$/;
/** The Engine's folders are out of reach, for example because swarmd runs in a container. */
const OUT_OF_REACH = ["ENOENT", "EACCES"];

/** The path of the volume's mark. Null for drivers other than `local`, which manage their own directories. */
function pathOf({ Driver, Mountpoint }: EngineVolume): string | null {
  return Driver === "local" ? join(dirname(Mountpoint), MARK_FILE) : null;
}

function unlessOutOfReach(error: unknown): null {
  if (OUT_OF_REACH.includes(errnoOf(error))) return null;
  throw error;
}

/** Null if the volume has no mark. */
export async function readMark(volume: EngineVolume): Promise<VolumeMark | null> {
  const path = pathOf(volume);
  const text = path === null ? null : await readFile(path, "utf8").catch(unlessOutOfReach);
  if (text === null) return null;
  const [, state, index] = MARK_TEXT.exec(text) ?? [];
  return state === undefined ? null : { isLeft: state === "left", index: Number(index) };
}

/** Skips the volumes that the Engine does not have. */
export async function writeMarks(
  { marks }: Question<"mark-volumes">,
  { engine }: { readonly engine: Engine },
  signal: AbortSignal,
): Promise<object> {
  const byName = new Map(marks.map(({ name, mark }) => [name, mark]));
  for (const volume of await listVolumes(engine, [...byName.keys()], signal)) {
    const path = pathOf(volume);
    const mark = byName.get(volume.Name);
    if (path === null || mark === undefined) continue;
    signal.throwIfAborted();
    const text = `${mark.isLeft ? "left" : "home"} ${mark.index}\n`;
    await replaceFile(path, text).catch(unlessOutOfReach);
  }
  return {};
}
