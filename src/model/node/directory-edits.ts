import { boundedText, fieldsOf } from "../api/untrusted.ts";
import { PATH_CHARS_MAX } from "./compose-mounts.ts";

/** A file that has changed in a directory of docker compose since its copy, and that the volume lacks. */
export interface DirectoryEdit {
  readonly volume: string;
  /** The path of the host that was copied. */
  readonly directory: string;
  /** Relative to it. Empty if a single file was copied. */
  readonly file: string;
  /** The SHA-256 of the content. */
  readonly hash: string;
}

/** The most edits that a node reports of one directory. */
export const DIRECTORY_EDITS_MAX = 20;

export function decodeDirectoryEdit(value: unknown): DirectoryEdit {
  const fields = fieldsOf(value);
  const text = (key: keyof DirectoryEdit): string => boundedText(fields[key], PATH_CHARS_MAX);
  return {
    volume: text("volume"),
    directory: text("directory"),
    file: text("file"),
    hash: text("hash"),
  };
}
