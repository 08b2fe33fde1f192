/** A harmful change that a deployment would make. model/harms/table.ts finds them. */

export type HarmKind =
  | "other-files"
  | "lost-variables"
  | "missing-path"
  | "withheld-edit"
  | "unsent-data"
  | "anonymous-data"
  | "newer-directory"
  | "foreign-stack"
  | "volume-in-use"
  | "returning-container"
  | "uncopied-directory"
  | "second-writer"
  | "left-data"
  | "database-in-container"
  | "open-network"
  | "lost-sites";

export interface Harm {
  readonly kind: HarmKind;
  /** What would happen. */
  readonly message: string;
  /** What the user can do about it: the flag, the line of the file, or the command. */
  readonly consent: string;
  /** The flag that consents, if there is one. */
  readonly flag?: "yes" | "takeOver";
  /** Set if a user at a terminal may consent by an answer. */
  readonly question?: string;
}

export function harmsText(harms: readonly Harm[]): string {
  return harms
    .flatMap(({ message, consent }) => [message, consent])
    .filter(Boolean)
    .join("\n");
}
