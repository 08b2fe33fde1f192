const HEX = /^[0-9a-fA-F]$/;
const CR = 0x0d;
const LF = 0x0a;
const MAX_SIZE_DIGITS = 12;
/** The characters that may follow the digits of a chunk's size. */
const SIZE_END = new Set([" ", "\t", ";", "\r"].map(char => char.charCodeAt(0)));
const CONTENT_LENGTH = /^content-length[ \t]*:[ \t]*(\d{1,15})[ \t]*$/gim;
const CHUNKED = /^transfer-encoding[ \t]*:[ \t]*chunked[ \t]*$/gim;
const BODY_HEADERS = /^(?:content-length|transfer-encoding)[ \t]*:/gim;

/** Tracks the end of a body. `take` returns how many of the bytes belong to the body. */
interface Body {
  readonly ended: boolean;
  take(chunk: Buffer): number;
}

/**
 * Finds the end of a request with its body. The data after it belongs to the next request (RFC
 * 9112, 6 and 7).
 */
export class RequestFrame {
  #headLeft: number;
  readonly #body: Body;

  /** `head` is without the empty line at its end, `headBytes` includes it. */
  constructor(head: string, headBytes: number) {
    this.#headLeft = headBytes;
    this.#body = bodyOf(head);
  }

  get ended(): boolean {
    return this.#headLeft === 0 && this.#body.ended;
  }

  /** Returns how many of the bytes belong to this request. */
  take(chunk: Buffer): number {
    const ofHead = Math.min(this.#headLeft, chunk.length);
    this.#headLeft -= ofHead;
    return ofHead + this.#body.take(chunk.subarray(ofHead));
  }
}

/** A body has either one length or is chunked. With any other such headers, its end is unknown. */
function bodyOf(head: string): Body {
  const headerCount = head.match(BODY_HEADERS)?.length ?? 0;
  if (headerCount === 0) return new FixedLengthBody(0);
  const [length] = [...head.matchAll(CONTENT_LENGTH)];
  if (headerCount === 1 && length !== undefined) return new FixedLengthBody(Number(length[1]));
  if (headerCount === 1 && head.match(CHUNKED) !== null) return new ChunkedBody();
  return ENDLESS;
}

/**
 * A body that never ends. Used if the head does not tell where the request ends, so no later byte counts as a
 * new request.
 */
export const ENDLESS: Body = { ended: false, take: chunk => chunk.length };

class FixedLengthBody implements Body {
  #left: number;

  constructor(bytes: number) {
    this.#left = bytes;
  }

  get ended(): boolean {
    return this.#left === 0;
  }

  take(chunk: Buffer): number {
    const taken = Math.min(this.#left, chunk.length);
    this.#left -= taken;
    return taken;
  }
}

/**
 * Each chunk begins with a line that has its `size` in hexadecimal, and perhaps an `extension`. After the
 * chunk of size 0 come the lines of the `trailer`, up to an empty one.
 */
type State = "size" | "extension" | "trailer" | "ended" | "broken";

/**
 * Finds the end of a body with `Transfer-Encoding: chunked`. After invalid framing, the body never ends.
 */
class ChunkedBody implements Body {
  #state: State = "size";
  #digits = "";
  /** Remaining bytes of the current chunk and its line end. */
  #left = 0;
  /** The length so far of the current line of the trailer. */
  #lineLength = 0;

  get ended(): boolean {
    return this.#state === "ended";
  }

  take(chunk: Buffer): number {
    let at = 0;
    while (at < chunk.length && !this.ended) {
      if (this.#state === "broken") return chunk.length;
      if (this.#left > 0) {
        const step = Math.min(this.#left, chunk.length - at);
        this.#left -= step;
        at += step;
      } else {
        this.#byte(chunk.readUInt8(at));
        at += 1;
      }
    }
    return at;
  }

  /**
   * Reads one byte outside a chunk's data. The bytes of an extension are skipped up to the end of the line.
   */
  #byte(byte: number): void {
    if (this.#state === "trailer") this.#trailer(byte);
    else if (byte === LF) this.#sizeEnds();
    else if (this.#state === "size") this.#size(byte);
  }

  #size(byte: number): void {
    const char = String.fromCharCode(byte);
    if (HEX.test(char) && this.#digits.length < MAX_SIZE_DIGITS) this.#digits += char;
    else this.#state = SIZE_END.has(byte) ? "extension" : "broken";
  }

  #sizeEnds(): void {
    const size = Number.parseInt(this.#digits, 16);
    this.#digits = "";
    if (Number.isNaN(size)) this.#state = "broken";
    else if (size === 0) this.#state = "trailer";
    else {
      this.#left = size + "\r\n".length;
      this.#state = "size";
    }
  }

  #trailer(byte: number): void {
    if (byte === CR) return;
    if (byte !== LF) this.#lineLength += 1;
    else if (this.#lineLength === 0) this.#state = "ended";
    else this.#lineLength = 0;
  }
}
