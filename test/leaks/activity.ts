/** Something that a daemon does again and again. */
export interface Activity {
  readonly name: string;
  /** Its runs in a round of the short form. */
  readonly count: number;
  /** Throws unless the work was really done. */
  readonly run: () => Promise<void>;
  /** Brings all that has a limit into the same state, before each measurement. */
  readonly settle?: () => Promise<void>;
}

/** Ends what an activity has started. */
export interface Owner {
  teardown(undo: () => unknown): void;
}
