/** A file of a compose project, as its image or its volume on a node has it. */

/** What is known about a file of a compose project, besides its content. */
export interface FileTraits {
  /** Whether git tracked the file when it was sent, so that it can be recovered. */
  readonly isTracked?: boolean;
  /** An owner or mode that somebody has set for the containers (`accessText`). */
  readonly access?: string;
}

/** A file, directory or link of a compose project, in its image or in its volume on a node. */
export interface FileEntry extends FileTraits {
  readonly kind: "file" | "directory" | "link" | "other";
  /**
   * The hash of a file's bytes or a link's target. Empty for other kinds, and for a file that was not
   * read.
   */
  readonly hash: string;
  readonly bytes: number;
  readonly mode: number;
  /** Set if it was sent as the initial content of a directory that git ignores. */
  readonly isSeed?: true;
  /** The checkout that has sent this content, if git did not track it (`CHECKOUT_LABEL`). */
  readonly sender?: string;
}
