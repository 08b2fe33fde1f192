import { existsSync } from "node:fs";
import { open, stat } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { pack } from "tar-stream";
import { errorMessage } from "../../src/base/errors.ts";
import { MANIFEST, manifestText } from "../../src/model/project-files/fill-manifest.ts";
import { NO_MANIFEST, SINGLE_FILE } from "../../src/model/project-files/fill-plan.ts";
import { asReadable } from "../../src/system/files/tar-streams.ts";
import { journalsOf } from "../compose/databases.ts";
import { CHANGED, importFailure } from "./directory-archive.ts";

const PERMISSIONS = 0o777;

/**
 * A tar archive for the volume of a file that is mounted alone. Its manifest tells every checkout that the
 * volume stands for a file, and that this is data. Its end comes only if the file has not changed meanwhile.
 */
export async function* archiveOfFile(path: string): AsyncGenerator<Buffer, void> {
  const checkClosed = (): void => {
    const journal = journalsOf(path).find(existsSync);
    if (journal !== undefined)
      throw new Error(`it is not complete without ${journal}. Close the database first`);
  };
  const archive = pack();
  const write = async (): Promise<void> => {
    checkClosed();
    const { size, mode, uid, gid, mtime, ctimeMs } = await stat(path);
    const content = (await open(path)).createReadStream();
    archive.entry({ name: MANIFEST }, manifestText({ ...NO_MANIFEST, data: [SINGLE_FILE] }));
    const header = { name: SINGLE_FILE, size, mode: mode & PERMISSIONS, uid, gid, mtime };
    // A change of the size also fails the entry, but with an error that users would not understand.
    await pipeline(content, archive.entry(header)).finally(async () => {
      if ((await stat(path)).ctimeMs !== ctimeMs) throw new Error(CHANGED);
    });
    checkClosed();
    archive.finalize();
  };
  const failure = write().catch((error: unknown) => {
    archive.destroy();
    return error;
  });
  try {
    yield* asReadable(archive);
  } catch (error) {
    // A destroyed archive fails before its end mark.
    throw importFailure(path, errorMessage((await failure) ?? error));
  }
}
