import { createHash, createHmac, createPublicKey, type KeyObject, sign } from "node:crypto";
import type { AccountBinding } from "../../../model/state/edge.ts";
import { loadPrivateKey, newKeyPair } from "../../../pki/keys.ts";

/** The key of an ACME account, with which every request is signed (RFC 8555 section 6.2). */
export class AccountKey {
  readonly #key: KeyObject;
  readonly #jwk: {
    readonly crv: string;
    readonly kty: string;
    readonly x: string;
    readonly y: string;
  };

  constructor(pem: string) {
    this.#key = loadPrivateKey(pem, "the account of the certificate authority");
    const { x = "", y = "" } = createPublicKey(this.#key).export({ format: "jwk" });
    // The keys are in the order of RFC 7638, because the thumbprint is the hash of this object's JSON.
    this.#jwk = { crv: "P-256", kty: "EC", x, y };
  }

  static async create(): Promise<{ readonly pem: string; readonly thumbprint: string }> {
    const { keyPem } = await newKeyPair();
    return { pem: keyPem, thumbprint: new AccountKey(keyPem).thumbprint };
  }

  /** The hash of the public key. A challenge is answered with `TOKEN.THUMBPRINT` (RFC 8555 section 8.1). */
  get thumbprint(): string {
    return createHash("sha256").update(JSON.stringify(this.#jwk)).digest("base64url");
  }

  /**
   * Returns the external account binding, which links this key to a customer's account at the authority
   * (RFC 8555 section 7.3.4).
   */
  bind(url: string, { id, key }: AccountBinding): object {
    const head = encode(JSON.stringify({ alg: "HS256", kid: id, url }));
    const payload = encode(JSON.stringify(this.#jwk));
    const mac = createHmac("sha256", Buffer.from(key, "base64url")).update(`${head}.${payload}`);
    return { protected: head, payload, signature: mac.digest("base64url") };
  }

  /** Returns the signed request. `account` is the account's URL; null before it exists. */
  signRequest(url: string, nonce: string, account: string | null, payload: object | null): string {
    const who = account === null ? { jwk: this.#jwk } : { kid: account };
    const head = encode(JSON.stringify({ alg: "ES256", nonce, url, ...who }));
    const body = payload === null ? "" : encode(JSON.stringify(payload));
    const signature = sign("sha256", Buffer.from(`${head}.${body}`), {
      key: this.#key,
      dsaEncoding: "ieee-p1363",
    });
    return JSON.stringify({
      protected: head,
      payload: body,
      signature: signature.toString("base64url"),
    });
  }
}

function encode(text: string): string {
  return Buffer.from(text).toString("base64url");
}
