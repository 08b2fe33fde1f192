import { createHmac, createPublicKey, type KeyObject, verify, type webcrypto } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import { type Asn1, decodeDer, encodePem, oidText, sequenceItems } from "../../../src/pki/asn1.ts";
import { publicKeyOfCsr } from "../../../src/pki/csr.ts";

/**
 * What Let's Encrypt refuses in a single request. The rules follow the source of its server, Boulder
 * (wfe2/verify.go, csr/csr.go, policy/pa.go), and RFC 8555 section 7.3.4 for bindings.
 */

export type Json = Readonly<Record<string, unknown>>;

export class Problem extends Error {
  readonly status: number;
  readonly kind: string;

  constructor(status: number, kind: string, detail: string) {
    super(detail);
    this.status = status;
    this.kind = kind;
  }
}

export function demand(condition: unknown, detail: string, kind = "malformed"): asserts condition {
  if (!condition) throw new Problem(400, kind, detail);
}

export interface Jws {
  readonly head: Json;
  /** Null in a request that only reads. */
  readonly payload: Json | null;
  readonly signed: string;
  readonly signature: Buffer;
}

export function readJws(json: unknown): Jws {
  const { protected: head, payload, signature, ...others } = json as Record<string, string>;
  demand(Object.keys(others).length === 0, "the JWS has unprotected fields");
  demand(
    [head, payload, signature].every(part => typeof part === "string" && /^[\w-]*$/.test(part)),
    "the JWS is not in base64url without padding",
  );
  const decode = (part = ""): Json => JSON.parse(Buffer.from(part, "base64url").toString());
  return {
    head: decode(head),
    payload: payload === "" ? null : decode(payload),
    signed: `${head}.${payload}`,
    signature: Buffer.from(signature ?? "", "base64url"),
  };
}

export function checkPost(url: string, headers: IncomingHttpHeaders, { head }: Jws): void {
  demand(headers["content-type"] === "application/jose+json", "wrong Content-Type");
  demand(headers["content-length"] !== undefined, "no Content-Length");
  demand(headers["replay-nonce"] === undefined, "the nonce belongs into the JWS");
  demand(head["url"] === url, `the JWS is for ${head["url"]}`);
  demand("jwk" in head !== "kid" in head, "the JWS needs either jwk or kid");
  demand(head["alg"] === "ES256", "the algorithm does not fit the key", "badSignatureAlgorithm");
}

export function checkSignature({ signed, signature }: Jws, jwk: webcrypto.JsonWebKey): void {
  const key = createPublicKey({ key: jwk, format: "jwk" });
  const signer = { key, dsaEncoding: "ieee-p1363" } as const;
  demand(verify("sha256", Buffer.from(signed), signer, signature), "wrong signature");
}

export function checkContacts(contacts: unknown = []): void {
  for (const contact of contacts as readonly string[]) {
    const [, domain] = /^mailto:[!-~]+@([\w-]+(\.[\w-]+)+)$/.exec(contact) ?? [];
    demand(domain, "the contact is not an email address", "invalidContact");
    const isForbidden = /^example\.(com|net|org)$/.test(domain);
    demand(!isForbidden, `the contact has the forbidden domain ${domain}`, "invalidContact");
  }
}

/** Returns the binding's id. `keys` has the HMAC keys by id. */
export function checkBinding(outer: Jws, keys: ReadonlyMap<string, Buffer>): string {
  const given = outer.payload?.["externalAccountBinding"];
  demand(given, "the request has no external account binding", "externalAccountRequired");
  const { head, payload, signed, signature } = readJws(given);
  const key = keys.get(String(head["kid"]));
  demand(key, "the binding is unknown", "unauthorized");
  demand(head["alg"] === "HS256" && !("nonce" in head), "wrong header of the binding");
  demand(head["url"] === outer.head["url"], "the binding is for another URL");
  demand(payload?.["x"] === (outer.head["jwk"] as Json)["x"], "the binding is for another key");
  const mac = createHmac("sha256", key).update(signed).digest();
  demand(mac.equals(signature), "the binding has a wrong signature", "unauthorized");
  return String(head["kid"]);
}

export interface Csr {
  readonly key: KeyObject;
  /** Empty if the subject has none. */
  readonly commonName: string;
  readonly alternativeNames: readonly string[];
  /** The object identifiers of the requested extensions. */
  readonly extensions: readonly string[];
}

export function readCsr(base64url: unknown): Csr {
  const bytes = Buffer.from(String(base64url), "base64url");
  const [, subject, , attributes] = sequenceItems(sequenceItems(decodeDer(bytes, "CSR"))[0]);
  const parts = (node: Asn1 | undefined): Asn1[] => (Array.isArray(node?.value) ? node.value : []);
  const names = parts(subject).flatMap(parts).map(parts);
  const extensions = parts(attributes).flatMap(one => parts(parts(parts(one)[1])[0]).map(parts));
  const alternatives = extensions.find(([oid]) => oidText(oid) === "2.5.29.17")?.at(-1)?.value;
  return {
    key: publicKeyOfCsr(encodePem("CERTIFICATE REQUEST", bytes)),
    commonName: String(names.find(([oid]) => oidText(oid) === "2.5.4.3")?.[1]?.value ?? ""),
    alternativeNames:
      typeof alternatives === "string"
        ? parts(decodeDer(Buffer.from(alternatives, "binary"), "names")).map(one => `${one.value}`)
        : [],
    extensions: extensions.map(([oid]) => oidText(oid) ?? ""),
  };
}

export function checkCsr(csr: Csr, name: string, account: webcrypto.JsonWebKey): void {
  const { key, commonName, alternativeNames } = csr;
  demand(key.export({ format: "jwk" }).x !== account.x, "the key is the account's", "badCSR");
  demand(commonName.length <= 64, "the common name is longer than 64 bytes", "badCSR");
  demand([name, ""].includes(commonName), `the order does not name "${commonName}"`, "badCSR");
  demand(alternativeNames.join() === name, "the names are not those of the order", "badCSR");
}
