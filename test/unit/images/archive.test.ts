import { PassThrough, Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import * as fc from "fast-check";
import t from "tap";
import { extract, pack } from "tar-stream";
import { ArchiveFilter, areLayers } from "../../../src/images/core/archive-filter.ts";
import { assertProperty } from "../../support/properties.ts";

/** Larger than the buffers of all streams together. */
const LARGE = Buffer.alloc(3_000_000, "x");

function archive(files: Readonly<Record<string, string | Buffer>>): Readable {
  const tar = pack();
  for (const [name, content] of Object.entries(files)) tar.entry({ name }, content);
  tar.finalize();
  return tar.pipe(new PassThrough());
}

async function sizesIn(tar: Buffer): Promise<Readonly<Record<string, number>>> {
  const sizes: Record<string, number> = {};
  const reading = extract();
  reading.on("entry", ({ name, size = 0 }, entry, next) => {
    sizes[name] = size;
    entry.on("end", next).resume();
  });
  await pipeline(Readable.from([tar]), reading);
  return sizes;
}

/** What stays of an archive that arrives in parts of these sizes. */
function filtered(tar: Buffer, layers: readonly string[], sizes: readonly number[]): Buffer {
  const filter = new ArchiveFilter(areLayers(layers));
  const kept: Buffer[] = [];
  for (let at = 0, turn = 0; at < tar.length; turn += 1) {
    const size = sizes[turn % sizes.length] ?? 1;
    // The caller uses its buffer again.
    const part = Buffer.from(tar.subarray(at, at + size));
    kept.push(...filter.pass(part).map(bytes => Buffer.from(bytes)));
    part.fill(0xff);
    at += size;
  }
  if (!filter.isComplete) throw new Error("the end was not recognised");
  return Buffer.concat(kept);
}

t.test("an archive without the layers that the other node has", async t => {
  const files = {
    "blobs/sha256/aa": LARGE,
    "blobs/sha256/bb": LARGE,
    "manifest.json": "[]",
    "cc/layer.tar": "an older Engine's layer",
  };
  const tar = await buffer(archive(files));
  t.strictSame(await sizesIn(filtered(tar, ["sha256:aa", "sha256:cc"], [64 * 1024])), {
    "blobs/sha256/bb": LARGE.length,
    "manifest.json": 2,
    "cc/layer.tar": files["cc/layer.tar"].length,
  });
  t.ok(filtered(tar, [], [1_000, 513]).equals(tar), "nothing is left out");
  const cut = new ArchiveFilter(() => false);
  cut.pass(tar.subarray(0, -1_024));
  t.equal(cut.isComplete, false);
});

t.test("files with descriptions, in parts of any size", async () => {
  const entry = fc.record({
    name: fc.constantFrom("blobs/sha256/aa", "b", `${"long/".repeat(60)}name`),
    size: fc.nat({ max: 1_500 }),
    isDescribed: fc.boolean(),
  });
  const sizes = fc.array(fc.integer({ min: 1, max: 2_000 }), { minLength: 1, maxLength: 5 });
  await assertProperty(
    fc.property(fc.array(entry, { maxLength: 6 }), sizes, async (entries, parts) => {
      const [all, wanted] = [pack(), pack()];
      for (const { name, size, isDescribed } of entries) {
        const pax = isDescribed ? { pax: { size: `${size}`, comment: "x" } } : {};
        const header = { name, mtime: new Date(0), ...pax };
        all.entry({ ...header }, Buffer.alloc(size, "y"));
        if (name !== "blobs/sha256/aa") wanted.entry({ ...header }, Buffer.alloc(size, "y"));
      }
      for (const tar of [all, wanted]) tar.finalize();
      const [before, after] = await Promise.all([all, wanted].map(tar => buffer(tar)));
      return filtered(before ?? LARGE, ["sha256:aa"], parts).equals(after ?? LARGE);
    }),
    { numRuns: 100 },
  );
});
