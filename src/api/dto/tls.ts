import { X509Certificate } from "node:crypto";
import type { Roots } from "../../control/views.ts";
import { subjectDer } from "../../pki/certificate.ts";

/** Docker's `TLSInfo`. */
export interface TlsInfo {
  readonly TrustRoot: string;
  readonly CertIssuerSubject: string;
  readonly CertIssuerPublicKey: string;
}

/** The size of each cache. The same few certificates are shown again and again. */
const MAX_CACHED = 64;
const ROOTS = new Map<string, TlsInfo | null>();
const ISSUED = new Map<string, boolean>();

function remember<V>(cache: Map<string, V>, key: string, make: () => V): V {
  return cache.getOrInsertComputed(key, () => {
    if (cache.size >= MAX_CACHED) cache.clear();
    return make();
  });
}

/** The root that the cluster trusts, with its subject and its public key (DER in base64). */
function tlsInfoDto(rootCertPem: string): TlsInfo | object {
  const info = remember(ROOTS, rootCertPem, () => readRoot(rootCertPem));
  if (info !== null) return info;
  return rootCertPem === "" ? {} : { TrustRoot: rootCertPem };
}

function readRoot(rootCertPem: string): TlsInfo | null {
  try {
    const root = new X509Certificate(rootCertPem);
    const publicKey = root.publicKey.export({ type: "spki", format: "der" });
    return {
      TrustRoot: rootCertPem,
      CertIssuerSubject: subjectDer(root).toString("base64"),
      CertIssuerPublicKey: publicKey.toString("base64"),
    };
  } catch {
    // Several certificates, or damaged ones, are shown without subject and key.
    return null;
  }
}

/**
 * The root of a node's certificate. If the certificate is not of the present root, the answer has
 * no issuer, and clients show "needs rotation". `nextRootCertPem` is empty unless a rotation runs.
 */
export function tlsInfoOfNode(certificatePem: string, roots: Roots): object {
  const { rootCertPem, nextRootCertPem } = roots;
  // A node whose certificate is not known is shown with the present root.
  if (certificatePem === "") return tlsInfoDto(rootCertPem);
  if (nextRootCertPem !== "" && isIssuedByCached(certificatePem, nextRootCertPem)) {
    return tlsInfoOfSwarm(roots);
  }
  return isIssuedByCached(certificatePem, rootCertPem)
    ? tlsInfoDto(rootCertPem)
    : { TrustRoot: rootCertPem };
}

/** The cluster's `TLSInfo`. During a rotation the next root is the issuer, but the old root is trusted. */
export function tlsInfoOfSwarm({ rootCertPem, nextRootCertPem }: Roots): object {
  if (nextRootCertPem === "") return tlsInfoDto(rootCertPem);
  return { ...tlsInfoDto(nextRootCertPem), TrustRoot: rootCertPem };
}

function isIssuedByCached(certificatePem: string, rootCertPem: string): boolean {
  return remember(ISSUED, `${certificatePem}\n${rootCertPem}`, () =>
    isIssuedBy(certificatePem, rootCertPem),
  );
}

function isIssuedBy(certificatePem: string, rootCertPem: string): boolean {
  try {
    const certificate = new X509Certificate(certificatePem);
    return certificate.verify(new X509Certificate(rootCertPem).publicKey);
  } catch {
    // A certificate that cannot be read has no known issuer.
    return false;
  }
}
