import type { Edit } from "./copy.ts";
import { RAFT_MUTANTS } from "./raft.ts";
import { STORAGE_MUTANTS } from "./storage.ts";
import { VOLUME_MUTANTS } from "./volumes.ts";

/**
 * A possible bug, as a change of the source for one build. The product itself contains no trace of
 * it. The tests must find it.
 */
export interface Mutant {
  readonly name: string;
  /** The effect of the bug, for the table. */
  readonly what: string;
  readonly edits: readonly Edit[];
  /**
   * A seed that finds it. `npm test` begins with this one. Others find it too, so a change of the
   * simulator only costs time. Null: the simulator needs many seeds.
   */
  readonly foundBy: number | null;
}

export const MUTANTS: readonly Mutant[] = [...STORAGE_MUTANTS, ...RAFT_MUTANTS, ...VOLUME_MUTANTS];
