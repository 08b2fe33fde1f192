import { X509Certificate } from "node:crypto";
import { rootCertificates } from "node:tls";

const PEM_CERTIFICATES = /-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----/gs;

export function splitChain(chainPem: string): readonly string[] {
  return chainPem.match(PEM_CERTIFICATES) ?? [];
}

/** Tells whether browsers know the authority of a certificate. They do not know staging authorities. */
export class PublicTrust {
  readonly #roots: readonly X509Certificate[];
  /** Caches `#isBelowRoot` by the PEM of an intermediate certificate, which many chains share. */
  readonly #known = new Map<string, boolean>();

  constructor(rootPems: readonly string[] = rootCertificates) {
    this.#roots = rootPems.map(pem => new X509Certificate(pem));
  }

  /** Whether a public root has signed one of the chain's intermediate certificates. */
  has(chainPem: string): boolean {
    return splitChain(chainPem)
      .slice(1)
      .some(pem => this.#isBelowRoot(pem));
  }

  #isBelowRoot(pem: string): boolean {
    const known = this.#known.get(pem);
    if (known !== undefined) return known;
    const signer = new X509Certificate(pem);
    const found = this.#roots.some(
      root => signer.checkIssued(root) && signer.verify(root.publicKey),
    );
    this.#known.set(pem, found);
    return found;
  }
}
