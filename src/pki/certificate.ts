import { createHash, X509Certificate } from "node:crypto";
import { errorMessage, SwarmError } from "../base/errors.ts";
import {
  type Asn1,
  decodeDer,
  encodeDer,
  isContext,
  octetBytes,
  oidText,
  sequenceItems,
} from "./asn1.ts";
import { type NodeName, nodeNameOf } from "./core/names.ts";
import { EXTENSION } from "./x509-parts.ts";

/**
 * Positions of fields in the signed part of a certificate (TBSCertificate, RFC 5280 4.1), not counting the
 * optional version.
 */
const TBS_SIGNATURE = 1;
const TBS_SUBJECT = 4;
/** The extensions have no fixed position. They are found by their tag, `[3]`. */
const TBS_EXTENSIONS = 3;
/** A DER integer whose first byte is above this value is negative. */
const DER_POSITIVE_MAX = 0x7f;

/** Throws data_loss for invalid text. Here and below, `what` names the input in error messages. */
export function parseCertificate(pem: string, what: string): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (error) {
    throw new SwarmError(
      "data_loss",
      `${what} contains no valid certificate: ${errorMessage(error)}`,
    );
  }
}

export interface Validity {
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export function validityOf(cert: X509Certificate): Validity {
  return { notBeforeMs: Date.parse(cert.validFrom), notAfterMs: Date.parse(cert.validTo) };
}

/** Whether `root` itself has signed the certificate, and both are valid at this time. */
export function isIssuedBy(cert: X509Certificate, root: X509Certificate, nowMs: number): boolean {
  const isValid = [cert, root].map(validityOf).every(({ notBeforeMs, notAfterMs }) => {
    return notBeforeMs <= nowMs && nowMs <= notAfterMs;
  });
  return isValid && cert.checkIssued(root) && cert.verify(root.publicKey);
}

/** The node in the certificate. Null if the subject is not a node. */
export function nodeNameOfCertificate(cert: X509Certificate): NodeName | null {
  return nodeNameOf(cert.toLegacyObject().subject ?? {});
}

/** SHA-256 of the certificate's DER in hexadecimal. Join tokens contain it. */
export function rootDigestHex(caPem: string): string {
  const cert = parseCertificate(caPem, "the root certificate");
  return createHash("sha256").update(cert.raw).digest("hex");
}

/** The exact DER of the subject. Issued certificates repeat it as their issuer. */
export function subjectDer(cert: X509Certificate): Buffer {
  const subject = tbsFields(cert)[TBS_SUBJECT];
  if (subject === undefined) throw new SwarmError("data_loss", "the certificate has no subject");
  return encodeDer(subject);
}

/** The OID of the signature algorithm. */
export function signatureOid(cert: X509Certificate): string {
  return oidText(sequenceItems(tbsFields(cert)[TBS_SIGNATURE])[0]);
}

/** The signed fields of a certificate, without the optional version, which comes first with the tag `[0]`. */
function tbsFields(cert: X509Certificate): readonly Asn1[] {
  const [tbs] = sequenceItems(decodeDer(cert.raw, "the certificate"));
  return sequenceItems(tbs).filter((field, index) => index > 0 || !isContext(field, 0));
}

/** The value of an extension. Undefined if the certificate does not have it. */
export function extensionOf(cert: X509Certificate, name: keyof typeof EXTENSION): Asn1 | undefined {
  const wrapper = tbsFields(cert).find(field => isContext(field, TBS_EXTENSIONS));
  const [list] = Array.isArray(wrapper?.value) ? wrapper.value : [];
  const found = sequenceItems(list)
    .map(sequenceItems)
    .find(([oid]) => oidText(oid) === EXTENSION[name]);
  // An extension is its OID, an optional "critical" flag, and its value as DER inside an OCTET STRING.
  const bytes = octetBytes(found?.at(-1));
  return bytes === null ? undefined : decodeDer(bytes, `the certificate's ${name}`);
}

/** The subject key identifier, which issued certificates refer to. Null if there is none. */
export function subjectKeyIdOf(cert: X509Certificate): Buffer | null {
  return octetBytes(extensionOf(cert, "subjectKeyId"));
}

/** The identifier of the authority's key. Null if the certificate does not have it. */
export function issuerKeyIdOf(cert: X509Certificate): Buffer | null {
  const [keyId] = sequenceItems(extensionOf(cert, "authorityKeyId"));
  return isContext(keyId, 0) && typeof keyId?.value === "string"
    ? Buffer.from(keyId.value, "latin1")
    : null;
}

/** The serial number as DER encodes it: with a leading zero byte if its first bit is set. */
export function serialBytesOf(cert: X509Certificate): Buffer {
  const bytes = Buffer.from(cert.serialNumber, "hex");
  return (bytes[0] ?? 0) > DER_POSITIVE_MAX ? Buffer.concat([Buffer.of(0), bytes]) : bytes;
}

/**
 * Checks that key, certificate and root belong together: the key matches the certificate, a root has
 * signed it, and it names a node. Throws data_loss with the name of the faulty part.
 */
export function checkBundle(
  bundle: { readonly certPem: string; readonly caPem: string },
  privateKey: Parameters<X509Certificate["checkPrivateKey"]>[0],
  what: { readonly cert: string; readonly key: string; readonly ca: string },
): { readonly name: NodeName; readonly validity: Validity } {
  const leaf = parseCertificate(bundle.certPem, what.cert);
  if (!leaf.checkPrivateKey(privateKey)) {
    throw new SwarmError("data_loss", `${what.key} is not the key of ${what.cert}`);
  }
  if (!splitCertificates(bundle.caPem, what.ca).some(root => leaf.verify(root.publicKey))) {
    throw new SwarmError("data_loss", `${what.cert} is not signed by a root of ${what.ca}`);
  }
  const name = nodeNameOfCertificate(leaf);
  if (name === null) {
    throw new SwarmError("data_loss", `${what.cert} is not the certificate of a node`);
  }
  return { name, validity: validityOf(leaf) };
}

/** Limit of roots in one file. A rotation needs two. */
const MAX_ROOTS = 8;

/** The roots in a PEM text. Throws data_loss if there is none, or more than the limit. */
export function splitCertificates(pem: string, what: string): readonly X509Certificate[] {
  const certificates = readCertificates(pem, what);
  if (certificates.length <= MAX_ROOTS) return certificates;
  throw new SwarmError("data_loss", `${what} contains ${certificates.length} certificates`);
}

const BEGIN = /-----BEGIN (?:(?:TRUSTED|X509) )?CERTIFICATE-----/g;

/**
 * All certificates in a PEM text. Throws data_loss if there is none, or if one is incomplete. TLS would
 * silently ignore an incomplete certificate, and with no root left it would trust the public CAs.
 */
export function readCertificates(pem: string, what: string): readonly X509Certificate[] {
  const starts = [...pem.matchAll(BEGIN)].map(({ index }) => index);
  if (starts.length === 0) throw new SwarmError("data_loss", `${what} contains no certificate`);
  return starts.map((start, i) => parseCertificate(pem.slice(start, starts[i + 1]), what));
}
