import { closeSync, openSync, readSync } from "node:fs";
import { utf16Of } from "../../src/base/text.ts";
import { KIB } from "../../src/base/units.ts";

/**
 * A *key file* opens a cluster or its backups, so no deployment sends one. It is recognised by its content,
 * because users choose its name. A script or a manual that only mentions such a key is not one.
 */

/** The start of the file of `swarmd backup`, which alone can have any size. */
const BACKUP_START = "SWMBKUP1";
const SMALL_BYTES = 16 * KIB;
/** What the commands print is shorter. A longer text has a token as an example. */
const OUTPUT_BYTES = 2 * KIB;

const BUCKET_PASSWORD = /\bSWARMD_BUCKET_PASSWORD=\W?[\w-]{43}(?![\w-])/;
const CONTEXT_ARCHIVE = /^meta\.json\0.*"swarmd cluster.*PRIVATE KEY-----/s;
const JOIN_TOKEN = /^ *(?:swarmd join --token )?SWMTKN-1-[0-9a-z]{50}-[0-9a-z]{25}\b/m;
const UNLOCK_KEY = /^ *SWMKEY-1-[A-Za-z0-9+/]{43}$/m;

const start = Buffer.alloc(SMALL_BYTES);

/** Reads at most 16 KiB of the regular file, which has so many bytes. */
export function isKeyFile(path: string, bytes: number): boolean {
  const file = openSync(path, "r");
  try {
    const length = readSync(file, start, 0, bytes > SMALL_BYTES ? BACKUP_START.length : bytes, 0);
    return isKey(start.subarray(0, length));
  } finally {
    closeSync(file);
  }
}

function isKey(content: Buffer): boolean {
  // PowerShell and some editors write UTF-16.
  const encoding = utf16Of(content);
  const text = encoding ? new TextDecoder(encoding).decode(content) : content.toString("latin1");
  if (text.startsWith(BACKUP_START) || BUCKET_PASSWORD.test(text) || CONTEXT_ARCHIVE.test(text))
    return true;
  return text.length <= OUTPUT_BYTES && (JOIN_TOKEN.test(text) || UNLOCK_KEY.test(text));
}
