import { createPublicKey, type KeyObject, type X509Certificate } from "node:crypto";
import type { Clock } from "../base/clock.ts";
import { assert } from "../base/errors.ts";
import type { IdSource } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import { type Asn1, decodeDer, der, encodeDer, encodePem } from "./asn1.ts";
import {
  parseCertificate,
  rootDigestHex,
  subjectDer,
  subjectKeyIdOf,
  validityOf,
} from "./certificate.ts";
import { planNodeCertificate, ROOT_BACKDATE_MS, ROOT_CA_LIFE_MS } from "./core/csr-policy.ts";
import { formatJoinToken } from "./core/join-token.ts";
import { CA_COMMON_NAME, type NodeName } from "./core/names.ts";
import { keyId, loadCaKey, newKeyPair, spkiDer } from "./keys.ts";
import { checkRootCa, pathLengthOf, unusable } from "./root-check.ts";
import { signatureAlgorithm, signedDer } from "./signing.ts";
import { leafExtensions, nameNode, rootExtensions } from "./x509-parts.ts";

/** X.509 counts its versions from 0. */
const X509_V3 = 2;
const SERIAL_WORDS = 4;

/** A root certificate and its private key. The key is empty if only an external CA has it. */
export interface RootCa {
  readonly certPem: string;
  readonly keyPem: string;
}

/**
 * A *rotation* replaces the cluster's root with a new one. Meanwhile the new root has `crossSignedPem`: a
 * certificate with its name and key, signed by the previous root.
 */
export interface SigningRoot extends RootCa {
  readonly crossSignedPem?: string;
}

/** The fields of a certificate that its issuer signs (TBSCertificate, RFC 5280 4.1). */
interface Tbs {
  readonly issuer: Asn1;
  readonly subject: Asn1;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** The public key. */
  readonly spki: Buffer;
  readonly extensions: Asn1;
}

/** Creates a self-signed root: P-256, 20 years, CN `swarm-ca` by default. */
export async function createRootCa(deps: {
  readonly nowMs: number;
  readonly rng: Rng;
  readonly name?: Asn1;
}): Promise<RootCa> {
  const { privateKey, keyPem } = await newKeyPair();
  const spki = spkiDer(createPublicKey(privateKey));
  const name = deps.name ?? nameNode({ commonName: CA_COMMON_NAME });
  const tbs = {
    issuer: name,
    subject: name,
    notBeforeMs: deps.nowMs - ROOT_BACKDATE_MS,
    notAfterMs: deps.nowMs + ROOT_CA_LIFE_MS,
    spki,
    extensions: rootExtensions(keyId(spki), null),
  };
  return { certPem: issue(tbs, privateKey, deps.rng), keyPem };
}

/**
 * Signs the next root's name and key with the current root. With this certificate, nodes that know only
 * the current root can verify certificates that the next root has issued.
 */
function crossSignRoot(next: RootCa, present: RootCa, rng: Rng): string {
  const nextCert = parseCertificate(next.certPem, "the next root certificate");
  const cert = parseCertificate(present.certPem, "the root certificate");
  const tbs = {
    issuer: decodeDer(subjectDer(cert), "the root's subject"),
    subject: decodeDer(subjectDer(nextCert), "the next root's subject"),
    notBeforeMs: validityOf(nextCert).notBeforeMs,
    notAfterMs: Math.min(validityOf(nextCert).notAfterMs, validityOf(cert).notAfterMs),
    spki: spkiDer(nextCert.publicKey),
    extensions: rootExtensions(subjectKeyIdOf(nextCert), subjectKeyIdOf(cert)),
  };
  return issue(tbs, loadCaKey(present.keyPem, "the root key"), rng);
}

/**
 * Chooses the subject of the root that follows `present`. Cross-signing puts the next root between `present`
 * and the node certificates, which leads to two special cases:
 * - If `present` limits the path length, the next root takes the same name, because a certificate whose
 *   subject equals its issuer does not count towards that limit (RFC 5280 4.2.1.9).
 * - Otherwise, if `present` has no key identifier, the names must differ, so that nodes can tell the two
 *   roots apart.
 */
function nameAfter(present: X509Certificate): Asn1 {
  const name = nameNode({ commonName: CA_COMMON_NAME });
  const before = subjectDer(present);
  if (pathLengthOf(present) !== null) return decodeDer(before, "the root's subject");
  const isSameName = encodeDer(name).equals(before);
  return isSameName && subjectKeyIdOf(present) === null
    ? nameNode({ commonName: `${CA_COMMON_NAME}-2` })
    : name;
}

/** Signs the next root's name and key with the present root. */
export type CrossSign = (next: RootCa, present: RootCa) => Promise<string>;

/**
 * Prepares the next root: `given`, whose key may be with an external CA, or else a newly created root.
 * It is cross-signed by `crossSign`, or by default with the key of the current root.
 */
export async function nextRoot(
  present: RootCa,
  given: RootCa | null,
  deps: { readonly clock: Clock; readonly rng: Rng; readonly crossSign?: CrossSign },
): Promise<RootCa & { readonly crossSignedPem: string }> {
  const { clock, rng } = deps;
  const presentCert = parseCertificate(present.certPem, "the root certificate");
  if (given !== null) checkGiven(given, presentCert);
  const name = nameAfter(presentCert);
  const next = given ?? (await createRootCa({ nowMs: clock.nowMs(), rng, name }));
  const { certPem, keyPem } = next;
  const crossSign = deps.crossSign ?? (async () => crossSignRoot(next, present, rng));
  return { certPem, keyPem, crossSignedPem: await crossSign(next, present) };
}

/** Throws unless a user's root is usable, and nodes can tell it from the present root. */
function checkGiven(given: RootCa, present: X509Certificate): void {
  checkRootCa(given);
  const next = parseCertificate(given.certPem, "the next root certificate");
  const isSameName = subjectDer(next).equals(subjectDer(present));
  if (!isSameName) return;
  const haveKeyIds = subjectKeyIdOf(next) !== null && subjectKeyIdOf(present) !== null;
  if (haveKeyIds) return;
  throw unusable(
    "it has the name of the current root, and they cannot be told apart unless both have a subject " +
      "key identifier: give it another name",
  );
}

/**
 * Signs a node's certificate, in PEM. The node chooses only the public key, which comes from
 * `publicKeyOfCsr`. Throws failed_precondition if the root has expired.
 */
export function signNodeCertificate(
  request: {
    readonly publicKey: KeyObject;
    readonly name: NodeName;
    readonly expiryMs: number;
    readonly nowMs: number;
    /**
     * The current time on the slowest clock of the cluster, on which the certificate must be valid too.
     * Absent if no other clock is known yet.
     */
    readonly slowestClockMs?: number;
  },
  root: SigningRoot,
  rng: Rng,
): string {
  const rootCert = parseCertificate(root.certPem, "the root certificate");
  const rootKey = loadCaKey(root.keyPem, "the root key");
  assert(rootCert.checkPrivateKey(rootKey), "the root key belongs to the root certificate");
  const plan = planNodeCertificate({
    name: request.name,
    nowMs: request.nowMs,
    slowestClockMs: request.slowestClockMs ?? Number.NEGATIVE_INFINITY,
    expiryMs: request.expiryMs,
    rootNotAfterMs: validityOf(rootCert).notAfterMs,
  });
  const spki = spkiDer(request.publicKey);
  const tbs = {
    issuer: decodeDer(subjectDer(rootCert), "the root's subject"),
    subject: nameNode(plan),
    notBeforeMs: plan.notBeforeMs,
    notAfterMs: plan.notAfterMs,
    spki,
    extensions: leafExtensions({
      keyId: keyId(spki),
      issuerKeyId: subjectKeyIdOf(parseCertificate(issuerPemOf(root), "the issuer")),
      uses: ["server", "client"],
      names: plan.dnsNames,
    }),
  };
  return issue(tbs, rootKey, rng);
}

/**
 * The certificate whose key identifier goes into node certificates. During a rotation this is the
 * cross-signed certificate, because nodes that have not renewed know only the previous root.
 */
export function issuerPemOf({ certPem, crossSignedPem = "" }: SigningRoot): string {
  return crossSignedPem || certPem;
}

/** Signs a server or client certificate for `subject`, in PEM. */
export function signLeaf(
  request: {
    readonly publicKey: KeyObject;
    readonly subject: string;
    readonly use: "server" | "client";
    /** Host names and IP addresses. */
    readonly names: readonly string[];
    readonly notBeforeMs: number;
    readonly notAfterMs: number;
  },
  root: RootCa,
  rng: Rng,
): string {
  const { publicKey, subject, use, names, notBeforeMs, notAfterMs } = request;
  const issuer = parseCertificate(root.certPem, "the root certificate");
  const spki = spkiDer(publicKey);
  const tbs = {
    issuer: decodeDer(subjectDer(issuer), "the root's subject"),
    subject: nameNode({ commonName: subject }),
    notBeforeMs,
    notAfterMs: Math.min(notAfterMs, validityOf(issuer).notAfterMs),
    spki,
    extensions: leafExtensions({
      keyId: keyId(spki),
      issuerKeyId: subjectKeyIdOf(issuer),
      uses: [use],
      names,
    }),
  };
  return issue(tbs, loadCaKey(root.keyPem, "the root key"), rng);
}

/** Builds a certificate with a random serial number, signs it, and returns it in PEM. */
function issue(parts: Tbs, signer: KeyObject, rng: Rng): string {
  const tbs = der.sequence(
    der.explicit(0, der.smallInteger(X509_V3)),
    der.integer(newSerial(rng)),
    signatureAlgorithm(signer),
    parts.issuer,
    der.sequence(der.time(parts.notBeforeMs), der.time(parts.notAfterMs)),
    parts.subject,
    decodeDer(parts.spki, "the public key"),
    der.explicit(3, parts.extensions),
  );
  return encodePem("CERTIFICATE", signedDer(tbs, signer));
}

/** A serial number of 126 random bits. The top bits are 01, so it is positive and has a fixed length. */
function newSerial(rng: Rng): Buffer {
  const serial = Buffer.alloc(SERIAL_WORDS * 4);
  for (let word = 0; word < SERIAL_WORDS; word += 1) serial.writeUInt32BE(rng.uint32(), word * 4);
  serial.writeUInt8((serial.readUInt8(0) & 0x3f) | 0x40, 0);
  return serial;
}

/** Creates a join token for this root. */
export function newJoinToken(caPem: string, ids: IdSource): string {
  return formatJoinToken({ rootDigestHex: rootDigestHex(caPem), secret: ids.newId() });
}
