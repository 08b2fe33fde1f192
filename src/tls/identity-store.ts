import { lstat, readdir, readlink, symlink } from "node:fs/promises";
import { join } from "node:path";
import { isSwarmError, orMissing, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import {
  checkBundle,
  nodeNameOfCertificate,
  parseCertificate,
  type Validity,
} from "../pki/certificate.ts";
import { loadPrivateKey } from "../pki/keys.ts";
import type { Credentials, Identity, IdentitySource } from "../rpc/ports.ts";
import {
  checkPrivateDir,
  ensurePrivateDir,
  readPrivateFile,
  removeTree,
  renamePrivate,
  syncPrivateDir,
  writeNewPrivateFile,
} from "./private-files.ts";
import { isSealedPrivateKey, openPrivateKey, sealPrivateKey } from "./unlock-key.ts";

const CERT = "node.crt";
const KEY = "node.key";
const CA = "ca.crt";
const FILES = [CERT, KEY, CA] as const;
const CURRENT = "current";
const GENERATION = /^generation-(\d{1,15})$/;
const MAX_FILE_BYTES = 256 * 1024;

interface Loaded {
  readonly identity: Identity;
  readonly validity: Validity;
}

/**
 * What was read from disk. At most one field is set: `loaded` for a usable identity, or `sealed` if the
 * private key is encrypted with an unlock key (autolock). Neither is set on a node that is in no cluster.
 */
interface Stored {
  readonly loaded: Loaded | null;
  readonly sealed: Credentials | null;
}

/**
 * This node's certificate and key on disk, in `<data-dir>/certificates`.
 *
 * Each replacement gets its own folder `generation-N`, which is written and synced before the link
 * `current` moves to it. So after a crash, certificate and key always match. `node.crt`, `node.key` and
 * `ca.crt` are links through `current`, for users and other programs. This class reads the generation's
 * folder directly.
 */
export class IdentityStore implements IdentitySource {
  readonly #dir: string;
  readonly #logger: Logger;
  readonly #listeners = new Set<(identity: Identity) => void>();
  #loaded: Loaded | null;
  /** Credentials that cannot be used before `unlock`. */
  #sealed: Credentials | null;
  #unlockKey: string | null = null;
  #writing: Promise<void> = Promise.resolve();

  private constructor(dir: string, stored: Stored, logger: Logger) {
    this.#dir = dir;
    this.#loaded = stored.loaded;
    this.#sealed = stored.sealed;
    this.#logger = logger;
  }

  /**
   * Reads the stored identity. Throws failed_precondition if other users can read or change the
   * files, and data_loss if key, certificate and root do not match.
   */
  static async open(
    options: { readonly dataDir: string },
    deps: { readonly logger: Logger },
  ): Promise<IdentityStore> {
    const dir = join(options.dataDir, "certificates");
    const generation = (await checkPrivateDir(dir)) ? await currentGeneration(dir) : null;
    const none = { loaded: null, sealed: null };
    const stored = generation === null ? none : await load(join(dir, generation));
    return new IdentityStore(dir, stored, deps.logger);
  }

  /** Whether this node has an identity, and so belongs to a cluster. */
  get present(): boolean {
    return this.#loaded !== null || this.#sealed !== null;
  }

  /** Whether the identity needs an unlock key. */
  get locked(): boolean {
    return this.#sealed !== null;
  }

  /** The node and cluster of a locked identity, from its certificate; null if it is not locked. */
  get lockedName(): { readonly nodeId: string; readonly clusterId: string } | null {
    if (this.#sealed === null) return null;
    return nodeNameOfCertificate(parseCertificate(this.#sealed.certPem, CERT));
  }

  /** The unlock key that encrypts the private key on disk; null if there is none. */
  get unlockKey(): string | null {
    return this.#unlockKey;
  }

  /** Unlocks the identity. Throws unauthenticated for a wrong key. */
  unlock(unlockKey: string): void {
    const sealed = this.#sealed;
    if (sealed === null) return;
    const keyPem = openPrivateKey(sealed.keyPem, unlockKey);
    this.#loaded = verify({ ...sealed, keyPem }, this.#dir);
    this.#sealed = null;
    this.#unlockKey = unlockKey;
  }

  /** Rewrites the private key on disk, encrypted with `unlockKey`, or unencrypted for null. */
  protect(unlockKey: string | null): Promise<void> {
    return this.#serially(async () => {
      if (unlockKey === this.#unlockKey) return;
      const before = this.#unlockKey;
      this.#unlockKey = unlockKey;
      try {
        await this.#write(this.#require().identity);
      } catch (error) {
        this.#unlockKey = before;
        throw error;
      }
    });
  }

  current(): Identity {
    return this.#require().identity;
  }

  /** The validity period of the current certificate. */
  validity(): Validity {
    return this.#require().validity;
  }

  onChange(listener: (identity: Identity) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Checks new credentials, stores them and then uses them. Invalid ones change nothing. */
  replace(credentials: Credentials): Promise<void> {
    return this.#serially(async () => {
      const loaded = verify(credentials, "the new credentials");
      await this.#write(credentials);
      this.#loaded = loaded;
      for (const listener of [...this.#listeners]) listener(loaded.identity);
    });
  }

  /** Removes the identity, because the node leaves the cluster. */
  clear(): Promise<void> {
    return this.#serially(async () => {
      // Remove the link first, so that after a crash it never points to an incomplete folder.
      if ((await linkTarget(join(this.#dir, CURRENT))) !== null) {
        await removeTree(join(this.#dir, CURRENT));
        await syncPrivateDir(this.#dir);
      }
      await removeTree(this.#dir);
      this.#loaded = null;
      this.#sealed = null;
      this.#unlockKey = null;
    });
  }

  #require(): Loaded {
    if (this.#loaded !== null) return this.#loaded;
    throw new SwarmError(
      "failed_precondition",
      'This node is not part of a swarm: use "swarmd init" or "swarmd join" to create or join one',
    );
  }

  #serially(run: () => Promise<void>): Promise<void> {
    const result = this.#writing.then(run);
    // A failure goes to the caller. The next write still happens.
    this.#writing = result.catch(() => undefined);
    return result;
  }

  async #write(credentials: Credentials): Promise<void> {
    await ensurePrivateDir(this.#dir);
    const name = await nextGeneration(this.#dir);
    const path = join(this.#dir, name);
    await ensurePrivateDir(path);
    await Promise.all([
      writeNewPrivateFile(join(path, CERT), credentials.certPem),
      writeNewPrivateFile(join(path, KEY), sealPrivateKey(credentials.keyPem, this.#unlockKey)),
      writeNewPrivateFile(join(path, CA), credentials.caPem),
    ]);
    await syncPrivateDir(path);
    // `node.crt` and the others link to `current/…`, so only the move of `current` switches the
    // credentials.
    await Promise.all(FILES.map(file => this.#link(file, join(CURRENT, file))));
    await this.#link(CURRENT, name);
    await syncPrivateDir(this.#dir);
    await this.#removeOthers(name);
  }

  /** Replaces any file of this name with a link, atomically. */
  async #link(name: string, target: string): Promise<void> {
    const path = join(this.#dir, name);
    const present = await linkTarget(path);
    if (present === target) return;
    if (present === null) return symlink(target, path);
    const temporary = `${path}.tmp`;
    await removeTree(temporary);
    await symlink(target, temporary);
    await renamePrivate(temporary, path);
  }

  async #removeOthers(keep: string): Promise<void> {
    for (const name of await generations(this.#dir)) {
      if (name !== keep) await removeTree(join(this.#dir, name));
    }
    this.#logger.debug("stored node certificate", { generation: keep });
  }
}

/** The name of the folder that `current` points to; null if the link does not exist yet. */
async function currentGeneration(dir: string): Promise<string | null> {
  const path = join(dir, CURRENT);
  const target = await linkTarget(path);
  if (target === null) return null;
  if (GENERATION.test(target)) return target;
  throw new SwarmError("data_loss", `${path} does not lead to a generation of credentials`);
}

/** The target of a link. Null if nothing exists at the path, and "" if it is not a link. */
async function linkTarget(path: string): Promise<string | null> {
  return orMissing(lstat(path).then(stat => (stat.isSymbolicLink() ? readlink(path) : "")));
}

async function generations(dir: string): Promise<readonly string[]> {
  return (await readdir(dir)).filter(name => GENERATION.test(name));
}

/** The name of the next folder, numbered above all existing folders, including unfinished ones. */
async function nextGeneration(dir: string): Promise<string> {
  const used = (await generations(dir)).map(name => Number(GENERATION.exec(name)?.[1]));
  return `generation-${Math.max(0, ...used) + 1}`;
}

async function load(path: string): Promise<Stored> {
  await checkPrivateDir(path);
  const [certPem, keyPem, caPem] = await Promise.all([
    readPart(path, CERT),
    readPart(path, KEY),
    readPart(path, CA),
  ]);
  const credentials = { certPem, keyPem, caPem };
  if (isSealedPrivateKey(keyPem)) return { loaded: null, sealed: credentials };
  return { loaded: verify(credentials, path), sealed: null };
}

async function readPart(path: string, file: string): Promise<string> {
  try {
    return await readPrivateFile(join(path, file), MAX_FILE_BYTES);
  } catch (error) {
    if (!isSwarmError(error, "not_found")) throw error;
    throw new SwarmError("data_loss", `${join(path, file)} is missing`, { path }, error);
  }
}

function verify(credentials: Credentials, where: string): Loaded {
  const names = { cert: join(where, CERT), key: join(where, KEY), ca: join(where, CA) };
  const { name, validity } = checkBundle(
    credentials,
    loadPrivateKey(credentials.keyPem, names.key),
    names,
  );
  return { identity: { ...name, ...credentials }, validity };
}
