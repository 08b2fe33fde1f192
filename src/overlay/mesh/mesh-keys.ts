import { generateKeyPairSync } from "node:crypto";
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { syncDir } from "../../system/files/durable.ts";
import { StateFile } from "../state-file.ts";

const KEY_FILE = "wireguard.json";
const KEY_BYTES = 32;

export interface MeshKeyPair {
  readonly generation: number;
  readonly privateKey: string;
  readonly publicKey: string;
}

/** STORED(0.1): the file of release 0.1 has one key pair. */
type OldFile = Omit<MeshKeyPair, "generation">;
/** STORED(0.8): its file has no `nodeId`. */
type Stored = { readonly nodeId?: string; readonly keys: readonly MeshKeyPair[] } | OldFile;

export interface MeshKeysOptions {
  readonly nodeId: string;
  /** STORED(0.1): release 0.1 kept the keys here. */
  readonly dir: string;
  /** On a tmpfs. Null if there is none: then a restart of the daemon makes new keys. */
  readonly memoryDir: string | null;
}

/**
 * This node's key pairs for the encrypted mesh. They are never on a disk: a host that starts makes
 * new ones, and the managers tell the other hosts.
 */
export class MeshKeys {
  readonly #file: StateFile<Stored> | null;
  readonly #oldPath: string;
  readonly #nodeId: string;
  #keys: readonly MeshKeyPair[] = [];

  constructor({ nodeId, dir, memoryDir }: MeshKeysOptions) {
    this.#nodeId = nodeId;
    this.#file = memoryDir === null ? null : new StateFile(join(memoryDir, KEY_FILE));
    this.#oldPath = join(dir, KEY_FILE);
  }

  /** Throws data_loss if the file cannot be read. */
  async load(): Promise<void> {
    const old = await new StateFile<Stored>(this.#oldPath).load();
    const stored = (await this.#file?.load()) ?? old;
    if (stored === null) return;
    // A host that joins again needs new keys: WireGuard would take it and its old entry for one peer.
    if ("nodeId" in stored && stored.nodeId !== this.#nodeId) return;
    // A file without `keys` is an `OldFile`, whose pair counts as the first generation.
    this.#keys = "keys" in stored ? stored.keys : [{ generation: 1, ...stored }];
    if (old === null) return;
    // Move the keys from the disk to the tmpfs.
    await this.#file?.save(() => ({ nodeId: this.#nodeId, keys: this.#keys }));
    await rm(this.#oldPath);
    await syncDir(dirname(this.#oldPath));
  }

  get newest(): MeshKeyPair | null {
    return this.#keys.at(-1) ?? null;
  }

  of(generation: number): MeshKeyPair | null {
    return this.#keys.find(key => key.generation === generation) ?? null;
  }

  /** Keeps the keys of these generations, creates missing ones and deletes all others. */
  async keep(generations: readonly number[]): Promise<void> {
    const wanted = [...generations].sort((a, b) => a - b);
    const keys = wanted.map(generation => this.of(generation) ?? newPair(generation));
    const isSame = keys.length === this.#keys.length && keys.every(key => this.#keys.includes(key));
    if (isSame) return;
    await this.#file?.save(() => ({ nodeId: this.#nodeId, keys }));
    this.#keys = keys;
  }
}

/** Generates the keys DER-encoded, because key objects can hang the process (see `newKeyPairSync`). */
function newPair(generation: number): MeshKeyPair {
  const { privateKey, publicKey } = generateKeyPairSync("x25519", {
    privateKeyEncoding: { type: "pkcs8", format: "der" },
    publicKeyEncoding: { type: "spki", format: "der" },
  });
  return { generation, privateKey: rawKey(privateKey), publicKey: rawKey(publicKey) };
}

/** Extracts the raw key, which is the last 32 bytes of both encodings (RFC 8410). */
function rawKey(der: Buffer): string {
  return der.subarray(-KEY_BYTES).toString("base64");
}
