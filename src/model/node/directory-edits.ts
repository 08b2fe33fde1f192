import * as json from "../api/decoders.ts";
import { PATH_CHARS_MAX } from "./compose-mounts.ts";

/** A file that has changed in a directory of docker compose since its copy, and that the volume lacks. */
export interface DirectoryEdit extends json.Decoded<typeof decodeDirectoryEdit> {}
export const decodeDirectoryEdit = json.object({
  volume: json.text(PATH_CHARS_MAX),
  /** The path of the host that was copied. */
  directory: json.text(PATH_CHARS_MAX),
  /** Relative to it. Empty if a single file was copied. */
  file: json.text(PATH_CHARS_MAX),
  /** The SHA-256 of the content. */
  hash: json.text(PATH_CHARS_MAX),
});

/** The most edits that a node reports of one directory. */
export const DIRECTORY_EDITS_MAX = 20;
