import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { assert, SwarmError } from "../../base/errors.ts";

/** Encrypts log entries and chunks of snapshots for the disk. */
export interface Sealer {
  /**
   * Encrypts `plain`. `place` says where the bytes belong, such as an index or the number of a chunk.
   * It is authenticated but not stored, so a record that was moved cannot be decrypted.
   */
  seal(plain: Uint8Array, place: Uint8Array): Uint8Array;
  /** Decrypts. Throws data_loss if the bytes were sealed with another key or for another place. */
  open(sealed: Uint8Array, place: Uint8Array): Uint8Array;
}

/** For tests: does not encrypt. */
export const plainSealer: Sealer = {
  seal: plain => plain,
  open: sealed => sealed,
};

export const DEK_BYTES = 32;
const SALT_BYTES = 8;
const COUNTER_BYTES = 4;
const NONCE_BYTES = SALT_BYTES + COUNTER_BYTES;
const TAG_BYTES = 16;
const COUNTER_LIMIT = 2 ** 32;
const ALGORITHM = "aes-256-gcm";

/**
 * AES-256-GCM (NIST SP 800-38D) with a data encryption key (DEK). A nonce is a random salt of this object
 * plus a counter, so nonces repeat only if two salts of 64 random bits are equal. The sealed form is nonce,
 * ciphertext, tag.
 *
 * `dek` is one or more keys of `DEK_BYTES` each, concatenated. The first one encrypts. The others are
 * earlier keys, which are only tried for decrypting.
 */
export class AesGcmSealer implements Sealer {
  #keys: readonly Uint8Array[];
  #salt = randomBytes(SALT_BYTES);
  #counter = 0;

  constructor(options: { readonly dek: Uint8Array }) {
    this.#keys = keysOf(options.dek);
  }

  /** From now on, seals with the first key of `dek`. */
  rekey(dek: Uint8Array): void {
    this.#keys = keysOf(dek);
  }

  seal(plain: Uint8Array, place: Uint8Array): Uint8Array {
    const nonce = this.#nextNonce();
    const [key = new Uint8Array()] = this.#keys;
    const cipher = createCipheriv(ALGORITHM, key, nonce, { authTagLength: TAG_BYTES });
    cipher.setAAD(place);
    const body = cipher.update(plain);
    const rest = cipher.final();
    return Buffer.concat([nonce, body, rest, cipher.getAuthTag()]);
  }

  open(sealed: Uint8Array, place: Uint8Array): Uint8Array {
    if (sealed.length < NONCE_BYTES + TAG_BYTES) throw wrongKey("it is too short");
    let failure: unknown;
    for (const key of this.#keys) {
      try {
        return openWith(key, sealed, place);
      } catch (error) {
        failure = error;
      }
    }
    throw wrongKey("it was encrypted with another key or for another position", failure);
  }

  #nextNonce(): Buffer {
    if (this.#counter === COUNTER_LIMIT) {
      this.#salt = randomBytes(SALT_BYTES);
      this.#counter = 0;
    }
    const nonce = Buffer.allocUnsafe(NONCE_BYTES);
    this.#salt.copy(nonce);
    nonce.writeUInt32BE(this.#counter, SALT_BYTES);
    this.#counter += 1;
    return nonce;
  }
}

function keysOf(dek: Uint8Array): readonly Uint8Array[] {
  const count = dek.length / DEK_BYTES;
  assert(Number.isInteger(count) && count > 0, `a data encryption key has ${DEK_BYTES} bytes`);
  return Array.from({ length: count }, (_, i) => dek.slice(i * DEK_BYTES, (i + 1) * DEK_BYTES));
}

/** Throws if the bytes were sealed with another key or for another place. */
function openWith(key: Uint8Array, sealed: Uint8Array, place: Uint8Array): Uint8Array {
  const tagAt = sealed.length - TAG_BYTES;
  const nonce = sealed.subarray(0, NONCE_BYTES);
  const decipher = createDecipheriv(ALGORITHM, key, nonce, { authTagLength: TAG_BYTES });
  decipher.setAAD(place);
  decipher.setAuthTag(sealed.subarray(tagAt));
  const body = decipher.update(sealed.subarray(NONCE_BYTES, tagAt));
  const rest = decipher.final();
  return rest.length === 0 ? body : Buffer.concat([body, rest]);
}

function wrongKey(why: string, cause?: unknown): SwarmError {
  return new SwarmError("data_loss", `an encrypted record cannot be decrypted: ${why}`, {}, cause);
}
