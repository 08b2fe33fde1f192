import { createReadStream, lstatSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { join, posix } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { type Header, type Pack, pack } from "tar-stream";
import { MIB } from "../../src/base/units.ts";

/** The archive is sent, and a large file is read, in parts of this size. */
const PART_BYTES = MIB / 2;

/**
 * A tar archive of a file or a folder, which has the name `name` in it. Devices, pipes and sockets are left
 * out, and passed to `onSkip`.
 *
 * Small files are read with synchronous calls, which cost a fraction of those through the thread pool.
 */
export function packTree(source: string, name: string, onSkip: (path: string) => void): Readable {
  const archive = pack();
  const add = async (path: string, name: string): Promise<void> => {
    const stat = lstatSync(path);
    const { mode, mtime, uid, gid, size } = stat;
    const header = { name, mode, mtime, uid, gid };
    if (stat.isDirectory()) {
      await addEntry(archive, { ...header, type: "directory" });
      for (const child of readdirSync(path)) await add(join(path, child), posix.join(name, child));
    } else if (stat.isSymbolicLink()) {
      await addEntry(archive, { ...header, type: "symlink", linkname: readlinkSync(path) });
    } else if (!stat.isFile()) onSkip(path);
    else if (size <= PART_BYTES) await addEntry(archive, header, readFileSync(path));
    else {
      const content = createReadStream(path, { end: size - 1, highWaterMark: PART_BYTES });
      await pipeline(content, archive.entry({ ...header, size }));
    }
  };
  add(source, name).then(
    () => archive.finalize(),
    (error: Error) => archive.destroy(error),
  );
  return Readable.from(inParts(archive as AsyncIterable<Buffer>), { objectMode: false });
}

function addEntry(
  archive: Pack,
  header: Partial<Header> & Pick<Header, "name">,
  content = Buffer.alloc(0),
): Promise<void> {
  return new Promise((resolve, reject) => {
    archive
      .entry(header, content, error => (error ? reject(error) : resolve()))
      .on("error", reject);
  });
}

/** Joins small chunks, because each chunk costs system calls in every process on its way. */
async function* inParts(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  let part: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    part.push(chunk);
    bytes += chunk.length;
    if (bytes < PART_BYTES) continue;
    yield part.length === 1 ? chunk : Buffer.concat(part);
    [part, bytes] = [[], 0];
  }
  yield Buffer.concat(part);
}
