import { generateKeyPairSync } from "node:crypto";
import { join } from "node:path";
import { StateFile } from "../state-file.ts";

const KEY_FILE = "wireguard.json";
const KEY_BYTES = 32;

export interface MeshKeyPair {
  readonly generation: number;
  readonly privateKey: string;
  readonly publicKey: string;
}

interface Stored {
  /** STORED(0.8): its file lacks this field. */
  readonly nodeId?: string;
  readonly keys: readonly MeshKeyPair[];
}

export interface MeshKeysOptions {
  readonly nodeId: string;
  /** On a tmpfs. Null if there is none: then a restart of the daemon makes new keys. */
  readonly memoryDir: string | null;
}

/**
 * This node's key pairs for the encrypted mesh. They are never on a disk: a host that starts makes
 * new ones, and the managers tell the other hosts.
 */
export class MeshKeys {
  readonly #file: StateFile<Stored> | null;
  readonly #nodeId: string;
  #keys: readonly MeshKeyPair[] = [];

  constructor({ nodeId, memoryDir }: MeshKeysOptions) {
    this.#nodeId = nodeId;
    this.#file = memoryDir === null ? null : new StateFile(join(memoryDir, KEY_FILE));
  }

  /** Throws data_loss if the file cannot be read. */
  async load(): Promise<void> {
    const stored = (await this.#file?.load()) ?? null;
    if (stored === null) return;
    // A host that joins again needs new keys: WireGuard would take it and its old entry for one peer.
    if ("nodeId" in stored && stored.nodeId !== this.#nodeId) return;
    this.#keys = stored.keys;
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
