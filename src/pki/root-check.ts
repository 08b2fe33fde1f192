import type { KeyObject, X509Certificate } from "node:crypto";
import { errorMessage, SwarmError } from "../base/errors.ts";
import { MS_PER_DAY } from "../base/units.ts";
import { sequenceItems } from "./asn1.ts";
import {
  extensionOf,
  signatureOid,
  splitCertificates,
  subjectDer,
  subjectKeyIdOf,
  validityOf,
} from "./certificate.ts";
import { loadCaKey } from "./keys.ts";
import { canSign } from "./signing.ts";

/** A root from a user. The key is empty if an external CA has it. */
interface GivenRoot {
  readonly certPem: string;
  readonly keyPem: string;
}

const YEAR_MS = 365 * MS_PER_DAY;
/** The length in DER of a subject without any attribute, which is an empty SEQUENCE. */
const EMPTY_NAME_BYTES = 2;
/** OpenSSL 3 and Go refuse certificates with these signature algorithms. */
const WEAK_SIGNATURES: Readonly<Record<string, string>> = {
  "1.2.840.113549.1.1.4": "MD5",
  "1.2.840.113549.1.1.5": "SHA-1",
  "1.2.840.10045.4.1": "SHA-1",
};

/**
 * Checks a root that a user wants the cluster to change to. The errors have the texts of SwarmKit's
 * (controlapi/ca_rotation.go).
 */
export function checkDesiredRoot(given: GivenRoot, nowMs: number): void {
  const refuse = (text: string): never => {
    throw new SwarmError("invalid_argument", text, { rpc: "InvalidArgument" });
  };
  const [cert, ...others] = certificatesOf(given);
  if (others.length > 0) refuse("the desired CA certificate cannot contain multiple certificates");
  checkRootCa(given);
  if (cert === undefined) return;
  const { notBeforeMs, notAfterMs } = validityOf(cert);
  if (notBeforeMs > nowMs) refuse(`CA certificate is not valid before ${cert.validFrom}`);
  if (notAfterMs < nowMs + YEAR_MS) {
    refuse(
      `CA certificate expires too soon: on ${cert.validTo}, but it must be valid for at least a year`,
    );
  }
}

/** Throws invalid_argument unless the certificate is a root's and the key belongs to it. */
export function checkRootCa(given: GivenRoot): void {
  const why = rootFault(given);
  if (why !== null) throw unusable(why);
}

/** The error for a root that a cluster cannot use. */
export function unusable(why: string): SwarmError {
  return new SwarmError("invalid_argument", `the given CA cannot be used: ${why}`, {
    rpc: "InvalidArgument",
  });
}

/** The maximum number of CAs between this CA and a node (RFC 5280 4.2.1.9). Null: no limit. */
export function pathLengthOf(cert: X509Certificate): number | null {
  const [, length] = sequenceItems(extensionOf(cert, "basicConstraints"));
  return typeof length?.value === "string"
    ? Buffer.from(length.value, "latin1").readUInt8(0)
    : null;
}

function certificatesOf({ certPem }: GivenRoot): readonly X509Certificate[] {
  try {
    return splitCertificates(certPem, "the certificate");
  } catch (error) {
    throw unusable(errorMessage(error));
  }
}

function rootFault(given: GivenRoot): string | null {
  try {
    const [cert] = certificatesOf(given);
    if (cert === undefined) return "it has no certificate";
    const fault = certificateFault(cert);
    // There is no key to check if an external CA has it.
    if (fault !== null || given.keyPem === "") return fault;
    return keyFault(cert, loadCaKey(given.keyPem, "its key file"));
  } catch (error) {
    return errorMessage(error);
  }
}

function certificateFault(cert: X509Certificate): string | null {
  if (!cert.ca) {
    // `cert.ca` is false if the CA flag is missing, or if the key usage forbids signing certificates. Find
    // out which. DER omits the flag if it is false.
    const [isCa] = sequenceItems(extensionOf(cert, "basicConstraints"));
    return isCa === undefined
      ? "its certificate is not a CA certificate"
      : "the key usage of its certificate does not include the signing of certificates";
  }
  if (!cert.verify(cert.publicKey)) {
    return "its certificate is not a root certificate: another CA has signed it";
  }
  const weak = WEAK_SIGNATURES[signatureOid(cert)];
  if (weak !== undefined) return `its certificate is signed with ${weak}, which is not accepted`;
  if (subjectDer(cert).length <= EMPTY_NAME_BYTES) return "its certificate has no subject";
  // With a path length of 0, the next root must have the same name (`nameAfter` in ca.ts). Only key
  // identifiers could then tell the two apart.
  if (pathLengthOf(cert) === 0 && subjectKeyIdOf(cert) === null) {
    return (
      "its certificate has a path length of 0 and no subject key identifier: no other root could " +
      "ever follow it"
    );
  }
  return null;
}

function keyFault(cert: X509Certificate, key: KeyObject): string | null {
  if (!cert.checkPrivateKey(key)) return "its key does not match its certificate";
  return canSign(key) ? null : `its key has an unsupported type: ${key.asymmetricKeyType}`;
}
