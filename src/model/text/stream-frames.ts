const HEADER_BYTES = 8;
const LENGTH_OFFSET = 4;
const STDERR = 2;
const DAEMON_ERROR = 3;

export interface StreamFrame {
  readonly stderr: boolean;
  /** Whether the data is an error of the daemon, which had already begun its answer. */
  readonly isError: boolean;
  readonly data: Uint8Array;
}

/**
 * Decodes Docker's format for several output streams: a header of 8 bytes (stream, size) before
 * each part.
 */
export class FrameDecoder {
  #rest: Uint8Array = new Uint8Array(0);

  /** Whether the chunks so far end in the middle of a frame. */
  get isInFrame(): boolean {
    return this.#rest.length > 0;
  }

  /** Yields the frames that are complete with this chunk. */
  *push(chunk: Uint8Array): Generator<StreamFrame, void> {
    const all = this.#rest.length === 0 ? chunk : joined(this.#rest, chunk);
    const view = new DataView(all.buffer, all.byteOffset, all.byteLength);
    let at = 0;
    while (all.length - at >= HEADER_BYTES) {
      const end = at + HEADER_BYTES + view.getUint32(at + LENGTH_OFFSET);
      if (all.length < end) break;
      yield {
        stderr: all[at] === STDERR,
        isError: all[at] === DAEMON_ERROR,
        data: all.subarray(at + HEADER_BYTES, end),
      };
      at = end;
    }
    this.#rest = all.subarray(at);
  }
}

function joined(a: Uint8Array, b: Uint8Array): Uint8Array {
  const all = new Uint8Array(a.length + b.length);
  all.set(a);
  all.set(b, a.length);
  return all;
}
