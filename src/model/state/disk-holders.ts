import { boundedText, countOf, fieldsOf, itemsOf } from "../api/untrusted.ts";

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
export interface DiskHolder {
  readonly kind: (typeof KINDS)[number];
  /** The name of a volume. Empty for a total. */
  readonly name: string;
  readonly bytes: number;
}

export function decodeDiskHolders(value: unknown): {
  readonly diskHolders?: readonly DiskHolder[];
} {
  const diskHolders = itemsOf(
    value,
    KINDS.length + VOLUMES_NAMED_MAX,
    (item): DiskHolder | null => {
      const fields = fieldsOf(item);
      const kind = KINDS.find(known => known === fields["kind"]);
      const name = boundedText(fields["name"]);
      // Validates the name, because it becomes part of a command that users paste.
      if (kind === undefined || !/^(\w[\w.-]*)?$/.test(name)) return null;
      return { kind, name, bytes: countOf(fields["bytes"]) };
    },
  );
  return diskHolders.length === 0 ? {} : { diskHolders };
}
