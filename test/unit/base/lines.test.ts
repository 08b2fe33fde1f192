import { Readable } from "node:stream";
import * as fc from "fast-check";
import t from "tap";
import { LineSplitter, readLines } from "../../../src/base/lines.ts";
import { assertProperty } from "../../support/properties.ts";

t.test("the lines do not depend on where the chunks end", async () => {
  const texts = fc.string({ unit: fc.constantFrom(..."a \r\né€😀") });
  await assertProperty(
    fc.property(texts, fc.integer({ min: 1, max: 9 }), (text, size) => {
      const bytes = Buffer.from(text);
      const splitter = new LineSplitter();
      const lines: string[] = [];
      for (let at = 0; at < bytes.length; at += size)
        lines.push(...splitter.push(bytes.subarray(at, at + size)));
      lines.push(splitter.finish());
      return JSON.stringify(lines) === JSON.stringify(text.split("\n"));
    }),
  );
});

function read(chunks: readonly string[], maxChars?: number): Promise<string[]> {
  const source = Readable.from(chunks.map(chunk => Buffer.from(chunk)));
  return Array.fromAsync(readLines(source, maxChars));
}

t.test("blank lines are skipped, and the last line needs no newline", async t => {
  t.strictSame(await read(["a\n\n \r\nb", "c\nd"]), ["a", "bc", "d"]);
  t.strictSame(await read(["a\n"]), ["a"]);
});

t.test("a line that does not end is refused at the limit", async t => {
  t.strictSame(await read(["ab", "cd", "\nefgh"], 4), ["abcd", "efgh"]);
  await t.rejects(read(["ab", "cd", "e"], 4), { message: "a line is longer than 4 characters" });
});
