import { Duplex } from "node:stream";

/** A connection for one copy of a volume. Both ends share it, and no bytes flow. */
export class Tunnel extends Duplex {
  /** Null until the source has sent them. */
  records: readonly number[] | null = null;
  readonly #isLinked: () => boolean;

  constructor(isLinked: () => boolean) {
    super();
    this.#isLinked = isLinked;
  }

  static of(stream: Duplex): Tunnel {
    if (stream instanceof Tunnel) return stream;
    throw new Error("this stream is not simulated");
  }

  get isOpen(): boolean {
    if (!this.#isLinked()) this.destroy();
    return !this.destroyed;
  }
}
