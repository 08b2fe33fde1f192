import { readFileSync, statSync } from "node:fs";
import { composeError } from "./core/errors.ts";

/** Go's texts for errors of the system. */
const WHY: Readonly<Record<string, string>> = {
  ENOENT: "no such file or directory",
  EACCES: "permission denied",
  ENOTDIR: "not a directory",
  ELOOP: "too many levels of symbolic links",
  ENAMETOOLONG: "file name too long",
};

/** Throws invalid_argument with docker's error if the file cannot be read. */
export function readBytes(path: string, shown = path): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    const { code = "", message } = error as NodeJS.ErrnoException;
    if (code === "EISDIR") throw composeError(`read ${shown}: is a directory`);
    throw composeError(`open ${shown}: ${WHY[code] ?? message}`);
  }
}

export function isExecutable(path: string): boolean {
  return ((statSync(path, { throwIfNoEntry: false })?.mode ?? 0) & 0o111) !== 0;
}
