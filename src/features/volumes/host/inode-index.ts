import { constants, type FileHandle, open } from "node:fs/promises";
import { KIB } from "../../../base/units.ts";
import type { InodeKey } from "./file-events.ts";
import { type Listed, listedIn } from "./file-list.ts";

const O_TMPFILE = 0o2000_0000 | constants.O_DIRECTORY;
const FIRST_SLOTS = 1_024;
/** The size of a key and of an offset in a slot. */
const HALF_SLOT = 2 ** 32;
/** Longer than any record whose path a system call accepts. */
const RECORD_BYTES_MAX = 5 * KIB;

/** Finds the paths of an inode in a list of files. The list stays on disk, and 8 bytes a file in memory. */
export class InodeIndex implements AsyncDisposable {
  /** The files that have hard links, inside or outside the listed directory. */
  readonly linked: InodeKey[] = [];
  readonly #file: FileHandle;
  /** Pairs of a record's offset and its key. Read as one little-endian number, a pair sorts by its key. */
  #slots = new Uint32Array(2 * FIRST_SLOTS);
  #count = 0;
  #offset = 0;
  #rest = "";

  private constructor(file: FileHandle) {
    this.#file = file;
  }

  /** Keeps the list in a file of `dir` that has no name, so that a crash leaves nothing. */
  static async create(dir: string): Promise<InodeIndex> {
    return new InodeIndex(await open(dir, O_TMPFILE | constants.O_RDWR, 0));
  }

  get count(): number {
    return this.#count;
  }

  /** Adds the next part of the list, and returns its entries. */
  async add(part: Buffer): Promise<readonly Listed[]> {
    await this.#file.appendFile(part);
    const records = `${this.#rest}${part.toString("latin1")}`.split("\0");
    this.#rest = records.pop() ?? "";
    return records.map(record => {
      const entry = listedIn(record);
      if (this.#offset >= HALF_SLOT) throw new RangeError("the list of files is too long");
      if (2 * this.#count === this.#slots.length)
        this.#slots = new Uint32Array(this.#slots.buffer.transfer(2 * this.#slots.byteLength));
      this.#slots[2 * this.#count] = this.#offset;
      this.#slots[2 * this.#count + 1] = entry.inode;
      if (entry.isLinked) this.linked.push(entry.inode);
      this.#count += 1;
      this.#offset += record.length + 1;
      return entry;
    });
  }

  /** Must follow the last part, and precede the first question. */
  sort(): void {
    new BigUint64Array(this.#slots.buffer, 0, this.#count).sort();
  }

  has(inode: InodeKey): boolean {
    return this.#keyAt(this.#firstOf(inode)) === inode;
  }

  /** The entries of these inodes: one for each of their names. */
  async find(inodes: Iterable<InodeKey>): Promise<readonly Listed[]> {
    const entries: Listed[] = [];
    const buffer = Buffer.allocUnsafe(RECORD_BYTES_MAX);
    for (const inode of inodes) {
      for (let i = this.#firstOf(inode); this.#keyAt(i) === inode; i += 1) {
        await this.#file.read({ buffer, position: this.#slots[2 * i] ?? 0 });
        entries.push(listedIn(buffer.toString("latin1", 0, buffer.indexOf(0))));
      }
    }
    return entries;
  }

  #keyAt(i: number): InodeKey | undefined {
    return i < this.#count ? this.#slots[2 * i + 1] : undefined;
  }

  #firstOf(inode: InodeKey): number {
    let [low, high] = [0, this.#count];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#keyAt(middle) ?? inode) < inode) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file.close();
  }
}
