import { SwarmError } from "../../../src/base/errors.ts";
import type { Tagged } from "../../../src/features/backups/core/snapshots.ts";

export const REQUEST_KINDS = ["GET", "PUT", "LIST", "DELETE"] as const;
export type RequestKind = (typeof REQUEST_KINDS)[number];

interface Snapshot extends Tagged {
  readonly repository: string;
  /** Null after its key was overwritten. */
  records: readonly number[] | null;
}

/** The names of plain files, and the snapshots of restic. */
export class SimBucket {
  readonly files = new Set<string>();
  refuses: RequestKind | null = null;
  /** The uploads of volumes do not end meanwhile. */
  isStalled = false;
  readonly #snapshots = new Map<string, Snapshot>();
  #saved = 0;

  list(dir: string): readonly string[] {
    const below = [...this.files].filter(path => path.startsWith(`${dir}/`));
    return [...new Set(below.flatMap(path => path.slice(dir.length + 1).split("/", 1)))];
  }

  create(repository: string): void {
    this.files.add(`${repository}/config`);
    for (const one of this.#snapshots.values())
      if (one.repository === repository) one.records = null;
  }

  save(repository: string, tags: readonly string[], records: readonly number[]): void {
    const id = String(++this.#saved).padStart(64, "0");
    this.#snapshots.set(id, { id, repository, tags, records });
  }

  snapshotsOf(repository: string): readonly Tagged[] {
    const own = [...this.#snapshots.values()].filter(one => one.repository === repository);
    return own.map(({ id, tags }) => ({ id, tags }));
  }

  recordsOf(id: string): readonly number[] {
    const records = this.#snapshots.get(id)?.records;
    if (!records) throw new SwarmError("failed_precondition", `cannot read snapshot ${Number(id)}`);
    return records;
  }

  forget(id: string): void {
    this.#snapshots.delete(id);
  }
}
