/** tar(5) has a header of one block before each file, and fills its last block with zeros. */
const BLOCK_BYTES = 512;
const TYPE_AT = 156;
const NAME_BYTES = 100;
const SIZE_AT = 124;
const SIZE_BYTES = 12;
/** Set in the first byte of a size that is not octal text. */
const BINARY = 0x80;
/** How many of a binary size's last bytes are read. More would not fit in a number. */
const BINARY_BYTES = 6;
/** Types of extended headers (pax, GNU), which hold the next file's long name or size. */
const DESCRIPTIONS = new Set("xLK");

/**
 * Filters files out of a tar stream without copying the rest. tar-stream would allocate a buffer for
 * each chunk, and garbage collection would then stall the daemon.
 */
export class ArchiveFilter {
  readonly #isLeftOut: (name: string) => boolean;
  readonly #header = Buffer.alloc(BLOCK_BYTES);
  #headerBytes = 0;
  /** Bytes of the current file that have not arrived yet, including its padding. */
  #restBytes = 0;
  /** What the current entry is. A `description` is an extended header. */
  #present: "kept" | "left out" | "description" = "kept";
  /** Extended headers whose file has not arrived yet. */
  #descriptions: Buffer[] = [];
  #isComplete = false;

  constructor(isLeftOut: (name: string) => boolean) {
    this.#isLeftOut = isLeftOut;
  }

  /** Whether the end of the archive has passed. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Takes the next bytes, and returns those that stay. They may be parts of the same buffer. */
  pass(bytes: Buffer): Buffer[] {
    const kept: Buffer[] = [];
    for (let at = 0; at < bytes.length;) {
      if (this.#isComplete) return [...kept, bytes.subarray(at)];
      if (this.#restBytes === 0) {
        const count = bytes.copy(this.#header, this.#headerBytes, at);
        at += count;
        this.#headerBytes += count;
        if (this.#headerBytes === BLOCK_BYTES) kept.push(...this.#onHeader());
        continue;
      }
      const part = bytes.subarray(at, at + this.#restBytes);
      at += part.length;
      this.#restBytes -= part.length;
      if (this.#present === "kept") kept.push(part);
      if (this.#present === "description") this.#descriptions.push(Buffer.from(part));
    }
    return kept;
  }

  /** Handles a complete header, and returns the headers that stay. A block of zeros ends the archive. */
  #onHeader(): Buffer[] {
    const header = Buffer.from(this.#header);
    this.#headerBytes = 0;
    this.#isComplete = header.every(byte => byte === 0);
    if (this.#isComplete) return [header];
    const descriptions = Buffer.concat(this.#descriptions);
    const sizeBytes = Number(described(descriptions, "size") ?? sizeOf(header));
    this.#restBytes = Math.ceil(sizeBytes / BLOCK_BYTES) * BLOCK_BYTES;
    if (DESCRIPTIONS.has(String.fromCharCode(header[TYPE_AT] ?? 0))) {
      this.#present = "description";
      this.#descriptions.push(header);
      return [];
    }
    this.#descriptions = [];
    const [short = ""] = header.toString("latin1", 0, NAME_BYTES).split("\0");
    const name = described(descriptions, "path") ?? short;
    this.#present = this.#isLeftOut(name) ? "left out" : "kept";
    return this.#present === "kept" ? [descriptions, header] : [];
  }
}

function sizeOf(header: Buffer): number {
  const end = SIZE_AT + SIZE_BYTES;
  if (((header[SIZE_AT] ?? 0) & BINARY) !== 0) {
    return header.readUIntBE(end - BINARY_BYTES, BINARY_BYTES);
  }
  return Number.parseInt(header.toString("latin1", SIZE_AT, end), 8) || 0;
}

/** Matches the files of these layers in archives of Engine 25 and later. Older ones use other names. */
export function areLayers(digests: readonly string[]): (name: string) => boolean {
  const names = new Set(digests.map(digest => `blobs/${digest.replace(":", "/")}`));
  return name => names.has(name);
}

/**
 * Reads a value from a pax header, such as a size above 8 GiB. Null if it is absent. After the header's own
 * block, each value has a line `LENGTH KEY=VALUE`.
 */
function described(descriptions: Buffer, key: string): string | null {
  const text = `\n${descriptions.toString("latin1", BLOCK_BYTES)}`;
  return new RegExp(`\n\\d+ ${key}=(.*)\n`).exec(text)?.[1] ?? null;
}
