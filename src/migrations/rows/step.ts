import type { Change } from "../../model/state/change.ts";
import type { MinorVersion } from "../../model/state/versions.ts";
import type { StateView } from "../../model/state/view.ts";

/** Converts rows that an earlier release has written. docs/design/migrations.md has the rules. */
export interface RowStep {
  /** For the log. */
  readonly what: string;
  /** The cluster's version for which the step waits, because older managers would misread its rows. */
  readonly needs?: MinorVersion;
  /**
   * The changes for the rows that are not converted yet. Each change must be right on its own, because a
   * leader may die after any of them, and must fail if its row has changed since (`patchOf`).
   */
  changes(view: StateView): readonly Change[];
}
