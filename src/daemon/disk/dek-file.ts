import { randomBytes } from "node:crypto";
import { mkdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf, SwarmError } from "../../base/errors.ts";
import { AesGcmSealer, DEK_BYTES } from "../../raft/storage/sealer.ts";
import { renamePrivate, syncPrivateDir, writeNewPrivateFile } from "../../tls/private-files.ts";
import { unlockKeyBytes, wrongUnlockKey } from "../../tls/unlock-key.ts";

/**
 * The content of `<raft dir>/dek`, which holds the data encryption key (DEK) of the Raft log. The file
 * has either the raw key, or this list of copies, called wraps. With autolock, a wrap is encrypted
 * ("sealed") with the unlock key. Each wrap contains the current DEK followed by the earlier DEKs, which
 * older log entries still need.
 *
 * While the unlock key changes, the list has one wrap for the old unlock key and one for the new. So
 * after a crash, whichever opens the node's private key also opens the log.
 */
interface WrappedDek {
  readonly format: 1;
  /** Base64. If `sealed`, encrypted with AES-256-GCM and the unlock key. */
  readonly wraps: readonly { readonly sealed: boolean; readonly key: string }[];
}

const FILE = "dek";
const ASSOCIATED_DATA = new TextEncoder().encode("swarmd raft data encryption key");

/** Returns a new random key, followed by the earlier keys in `dek`. */
export function nextDek(dek: Uint8Array): Uint8Array {
  return Buffer.concat([randomBytes(DEK_BYTES), dek]);
}

/** Whether a change of the unlock key was interrupted, which leaves two wraps in the file. */
export async function isBetweenKeys(raftDir: string): Promise<boolean> {
  const path = join(raftDir, FILE);
  const stored = await readFile(path);
  return stored.length !== DEK_BYTES && parse(path, stored).wraps.length > 1;
}

/**
 * Reads the DEKs, the current one first. If the file is missing, creates it with a new DEK. Throws data_loss
 * for a damaged file, and unauthenticated for a wrong unlock key.
 */
export async function loadDek(raftDir: string, unlockKey: string | null): Promise<Uint8Array> {
  await mkdir(raftDir, { recursive: true, mode: 0o700 });
  const path = join(raftDir, FILE);
  const stored = await readFile(path).catch((error: unknown) => {
    if (errnoOf(error) === "ENOENT") return null;
    throw error;
  });
  if (stored === null) {
    const dek = randomBytes(DEK_BYTES);
    await wrapDek(raftDir, dek, [unlockKey]);
    return dek;
  }
  // A file of exactly one key's length is the raw key. Any other file is JSON.
  return stored.length === DEK_BYTES ? stored : unwrap(path, parse(path, stored), unlockKey);
}

/** Atomically rewrites the file with one wrap for each of `unlockKeys`. Null gives an unencrypted wrap. */
export async function wrapDek(
  raftDir: string,
  dek: Uint8Array,
  unlockKeys: readonly (string | null)[],
): Promise<void> {
  const wraps = unlockKeys.map(unlockKey => {
    const key = unlockKey === null ? dek : sealerOf(unlockKey).seal(dek, ASSOCIATED_DATA);
    return { sealed: unlockKey !== null, key: Buffer.from(key).toString("base64") };
  });
  const path = join(raftDir, FILE);
  const temporary = `${path}.tmp`;
  await rm(temporary, { force: true });
  await writeNewPrivateFile(temporary, `${JSON.stringify({ format: 1, wraps })}\n`);
  await renamePrivate(temporary, path);
  await syncPrivateDir(raftDir);
}

function sealerOf(unlockKey: string): AesGcmSealer {
  return new AesGcmSealer({ dek: unlockKeyBytes(unlockKey) });
}

function unwrap(path: string, wrapped: WrappedDek, unlockKey: string | null): Uint8Array {
  for (const { sealed, key } of wrapped.wraps) {
    const bytes = Buffer.from(key, "base64");
    const dek = sealed ? tryOpen(unlockKey, bytes) : bytes;
    if (dek === null) continue;
    if (dek.length === 0 || dek.length % DEK_BYTES !== 0) throw damaged(path);
    return dek;
  }
  throw wrongUnlockKey();
}

/** Decrypts a sealed wrap; null without the right unlock key. */
function tryOpen(unlockKey: string | null, sealed: Uint8Array): Uint8Array | null {
  if (unlockKey === null) return null;
  try {
    return sealerOf(unlockKey).open(sealed, ASSOCIATED_DATA);
  } catch {
    // The unlock key is wrong, or this wrap is for the other unlock key of an interrupted change.
    return null;
  }
}

function parse(path: string, stored: Buffer): WrappedDek {
  try {
    const value: unknown = JSON.parse(stored.toString("utf8"));
    if (isWrapped(value)) return value;
  } catch {
    // Reported below, without the parser's message, which could quote the key.
  }
  throw damaged(path);
}

function isWrapped(value: unknown): value is WrappedDek {
  if (typeof value !== "object" || value === null) return false;
  const { format, wraps } = value as { readonly format?: unknown; readonly wraps?: unknown };
  if (format !== 1 || !Array.isArray(wraps)) return false;
  return wraps.every(
    (wrap: unknown) =>
      typeof wrap === "object" &&
      wrap !== null &&
      typeof (wrap as { key?: unknown }).key === "string" &&
      typeof (wrap as { sealed?: unknown }).sealed === "boolean",
  );
}

function damaged(path: string): SwarmError {
  return new SwarmError(
    "data_loss",
    `${path} is damaged: remove this node from the cluster and join it again`,
  );
}
