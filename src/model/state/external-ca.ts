import type { Cluster } from "./rows.ts";

/** Finds the external CAs that sign the certificates of nodes (`CAConfig.ExternalCAs`). */

/** A root CA. The key is empty if an external CA has it. */
export type Root = Cluster["rootCa"];

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----\s*([A-Za-z0-9+/=\s]*?)\s*-----END \1-----/g;

/** Normalizes PEM blocks, so that they can be compared as strings. Empty if there are none. */
export function normalizePem(text: string): string {
  return [...text.matchAll(BLOCK)]
    .map(([, label, body = ""]) => {
      const lines = body.replace(/\s/g, "").match(/.{1,64}/g) ?? [];
      return `-----BEGIN ${label}-----\n${lines.join("\n")}\n-----END ${label}-----\n`;
    })
    .join("");
}

type ExternalCas = Cluster["spec"]["CAConfig"]["ExternalCAs"];

/**
 * URLs that sign certificates of the root `wantedPem`, in the order of the spec. An external CA
 * without a certificate belongs to the present root (SwarmKit ca/server.go, filterExternalCAURLS).
 */
export function externalCaUrls(
  authorities: ExternalCas,
  wantedPem: string,
  presentPem: string,
): readonly string[] {
  const wanted = normalizePem(wantedPem);
  return (authorities ?? [])
    .filter(authority => {
      const own = String(authority["CACert"] ?? "");
      return normalizePem(own === "" ? presentPem : own) === wanted;
    })
    .map(authority => String(authority["URL"] ?? ""));
}

/**
 * URLs that sign certificates for the cluster now. Without any, the cluster signs with its own key.
 */
export function signingUrls({ rootCa, nextRoot, spec }: Cluster): readonly string[] {
  const issuing = nextRoot ?? rootCa;
  return externalCaUrls(spec.CAConfig.ExternalCAs, issuing.certPem, rootCa.certPem);
}
