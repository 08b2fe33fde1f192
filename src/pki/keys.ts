import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPair,
  generateKeyPairSync,
  type KeyObject,
} from "node:crypto";
import { promisify } from "node:util";
import { SwarmError } from "../base/errors.ts";
import { bitStringBytes, decodeDer, sequenceItems } from "./asn1.ts";

/** The curve of all keys that swarmd creates. It is also called P-256 and secp256r1. */
const CURVE = "prime256v1";
const generate = promisify(generateKeyPair);

export interface KeyPair {
  readonly privateKey: KeyObject;
  /** PKCS#8. */
  readonly keyPem: string;
}

/** Creates a P-256 key without blocking the event loop. */
export async function newKeyPair(): Promise<KeyPair> {
  const { privateKey } = await generate("ec", { namedCurve: CURVE });
  return { privateKey, keyPem: privateKey.export({ type: "pkcs8", format: "pem" }).toString() };
}

/**
 * Creates a P-256 key synchronously, in a fraction of a millisecond. It returns PEM instead of key objects to
 * avoid a deadlock in Node.js: those objects share a lock with the internal job that generated them, and the
 * garbage collector takes that lock to free the job, perhaps while the key is being read.
 */
export function newKeyPairSync(): { readonly publicKeyPem: string; readonly keyPem: string } {
  const { publicKey, privateKey } = generateKeyPairSync("ec", {
    namedCurve: CURVE,
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
    publicKeyEncoding: { type: "spki", format: "pem" },
  });
  return { publicKeyPem: publicKey, keyPem: privateKey };
}

/** Throws data_loss if `pem` is not a P-256 private key. */
export function loadPrivateKey(pem: string, what: string): KeyObject {
  try {
    const key = createPrivateKey(pem);
    if (isP256(key)) return key;
  } catch {
    // OpenSSL's error may quote the input, so it is not passed on.
    throw new SwarmError("data_loss", `${what} contains no valid private key`);
  }
  throw new SwarmError("data_loss", `${what} contains a key that is not P-256`);
}

/**
 * Reads the key of a CA: any kind that OpenSSL supports, without a passphrase, in PKCS#8, SEC1 or
 * PKCS#1. Throws invalid_argument.
 */
export function loadCaKey(pem: string, what: string): KeyObject {
  try {
    return createPrivateKey(pem);
  } catch {
    // OpenSSL's error may quote the input, so it is not passed on.
    const why = pem.includes("ENCRYPTED")
      ? "is encrypted: decrypt it first (`openssl pkey`)"
      : "contains no valid private key";
    throw new SwarmError("invalid_argument", `${what} ${why}`);
  }
}

/** Throws invalid_argument unless `spki` (DER) is a P-256 public key on the curve. */
export function loadPublicKey(spki: Buffer): KeyObject {
  let key: KeyObject;
  try {
    key = createPublicKey({ key: spki, format: "der", type: "spki" });
  } catch (error) {
    throw new SwarmError("invalid_argument", "the request's public key is not valid", {}, error);
  }
  if (!isP256(key)) {
    throw new SwarmError("invalid_argument", "the request's public key is not P-256");
  }
  return key;
}

/** The key as a SubjectPublicKeyInfo (SPKI), the form that it has in certificates, in DER. */
export function spkiDer(publicKey: KeyObject): Buffer {
  return publicKey.export({ type: "spki", format: "der" });
}

/** SHA-256 of the key's SPKI, in hex. */
export function keyDigest(publicKey: KeyObject): string {
  return createHash("sha256").update(spkiDer(publicKey)).digest("hex");
}

/** swarmd's identifier of a key: the first 160 bits of the SHA-256 of its SPKI (RFC 7093 2). */
export function keyId(spki: Buffer): Buffer {
  return createHash("sha256").update(spki).digest().subarray(0, 20);
}

/** The key identifier that OpenSSL and CFSSL use: the SHA-1 of the key's bits (RFC 5280 4.2.1.2). */
export function commonKeyId(spki: Buffer): Buffer {
  const [, bits] = sequenceItems(decodeDer(spki, "the public key"));
  return createHash("sha1")
    .update(bitStringBytes(bits) ?? "")
    .digest();
}

function isP256(key: KeyObject): boolean {
  return key.asymmetricKeyType === "ec" && key.asymmetricKeyDetails?.namedCurve === CURVE;
}
