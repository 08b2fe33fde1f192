/** A file of a compose project, as its image or its volume on a node has it. */

export interface FileTraits {
  /** Git had it when it was sent, so it can be had again. */
  readonly isTracked?: boolean;
  /** An owner or mode that somebody has set for the containers (`accessText`). */
  readonly access?: string;
}

export interface FileEntry extends FileTraits {
  readonly kind: "file" | "directory" | "link" | "other";
  /** Of a file's bytes or a link's target. Empty for other kinds, and for a file that was not read. */
  readonly hash: string;
  readonly bytes: number;
  readonly mode: number;
  /** It was sent as the first content of a folder that git ignores. */
  readonly isSeed?: true;
}
