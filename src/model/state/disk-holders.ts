import * as json from "../api/decoders.ts";

/** What takes up the space on a node's disk. A node reports this while the disk is almost full. */

const KINDS = [
  "images",
  "unused-images",
  "build-cache",
  "containers",
  "volume",
  "replaced-files",
  "set-aside",
  "backup-copy",
  "smaller-volumes",
] as const;

/** How many volumes a node lists by name. It lists the largest. */
export const VOLUMES_NAMED_MAX = 6;

/** One large volume, or the total of one kind of data of Docker or swarmd. */
export interface DiskHolder extends json.Decoded<typeof decodeHolder> {}
const decodeHolder = json.object({
  kind: json.required(json.oneOf(KINDS)),
  /** The name of a volume. Empty for a total. */
  name: json.text(),
  bytes: json.count(),
});

export const decodeDiskHolders = json.list(
  KINDS.length + VOLUMES_NAMED_MAX,
  // Validates the name, because it becomes part of a command that users paste.
  json.where(decodeHolder, holder => holder !== null && /^(\w[\w.-]*)?$/.test(holder.name)),
);
