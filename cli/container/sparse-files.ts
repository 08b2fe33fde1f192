import { LineSplitter } from "../../src/base/lines.ts";
import { MIB } from "../../src/base/units.ts";

/**
 * Reads the sparse files of GNU tar (format 1.0), which tar-stream does not know. Such an entry has a false
 * name. It begins with lines of numbers: how many parts have data, and the offset and length of each.
 */

const BLOCK = 512;

export interface ExtendedHeader {
  name: string;
  readonly pax?: Readonly<Record<string, string>> | null;
}

export function withRealName<H extends ExtendedHeader>(header: H): H {
  header.name = header.pax?.["GNU.sparse.name"] ?? header.name;
  return header;
}

export function realContent(
  entry: AsyncIterable<unknown>,
  { pax }: ExtendedHeader,
): AsyncIterable<unknown> {
  const size = pax?.["GNU.sparse.realsize"];
  return size === undefined ? entry : withHoles(entry as AsyncIterable<Buffer>, Number(size));
}

async function* withHoles(entry: AsyncIterable<Buffer>, size: number): AsyncGenerator<Buffer> {
  const chunks = entry[Symbol.asyncIterator]();
  let rest: Buffer = Buffer.alloc(0);
  async function* read(length: number): AsyncGenerator<Buffer> {
    for (let left = length; left > 0;) {
      const next = rest.length > 0 ? { done: false, value: rest } : await chunks.next();
      if (next.done) throw new Error("a sparse file ends early");
      const part: Buffer = next.value.subarray(0, left);
      [rest, left] = [next.value.subarray(part.length), left - part.length];
      yield part;
    }
  }
  const numbers: number[] = [];
  const lines = new LineSplitter();
  while (numbers.length <= 2 * (numbers[0] ?? 0)) {
    for await (const part of read(BLOCK)) numbers.push(...lines.push(part).map(Number));
  }
  let end = 0;
  for (let i = 1; i < numbers.length; i += 2) {
    const [offset = 0, length = 0] = numbers.slice(i, i + 2);
    yield* zeros(offset - end);
    yield* read(length);
    end = offset + length;
  }
  yield* zeros(size - end);
  if (rest.length > 0 || !(await chunks.next()).done) throw new Error("a sparse file is too long");
}

function* zeros(length: number): Generator<Buffer> {
  for (let left = length; left > 0; left -= MIB) yield Buffer.alloc(Math.min(left, MIB));
}
