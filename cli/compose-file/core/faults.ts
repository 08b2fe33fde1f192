import { isSwarmError } from "../../../src/base/errors.ts";
import { composeError } from "./errors.ts";

/** Keys and positions from the top of a file to a value. */
export type Path = readonly string[];

export interface Place {
  readonly file: string;
  readonly line: number;
}

/** Returns where a value is, or its nearest mapping. Null if that is unknown. */
export type Locate = (path: Path) => Place | null;

interface Fault {
  readonly place: Place | null;
  readonly message: string;
}

/** Collects the faults of a file, so that the user sees all of them at once, each with its line. */
export class Faults {
  readonly #locate: Locate;
  readonly #found: Fault[] = [];

  constructor(locate: Locate = () => null) {
    this.#locate = locate;
  }

  add(path: Path, message: string): void {
    this.#found.push({ place: this.#locate(path), message });
  }

  /** Returns `otherwise` if the work fails for a fault of the file. */
  attempt<T>(path: Path, work: () => T, otherwise: T): T {
    try {
      return work();
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      this.add(path, error.message);
      return otherwise;
    }
  }

  /** Throws an error with all faults in the order of their lines, if there are any. */
  check(): void {
    if (this.#found.length === 0) return;
    const inOrder = [...this.#found].sort((a, b) => (a.place?.line ?? 0) - (b.place?.line ?? 0));
    const lines = inOrder.map(({ place, message }) =>
      place === null ? message : `${place.file}: line ${place.line}: ${message}`,
    );
    throw composeError([...new Set(lines)].join("\n"));
  }
}
