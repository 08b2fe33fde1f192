import type { X509Certificate } from "node:crypto";
import {
  type Asn1,
  decodeDer,
  der,
  encodeDer,
  encodePem,
  isContext,
  oidText,
  sequenceItems,
} from "./asn1.ts";
import { splitCertificates, subjectKeyIdOf } from "./certificate.ts";
import { commonKeyId, keyId, spkiDer } from "./keys.ts";
import { EXTENSION, subjectKey } from "./x509-parts.ts";

/** The tag of the extensions among the signed fields of a certificate (TBSCertificate, RFC 5280 4.1). */
const TBS_EXTENSIONS = 3;
const KEY_IDS: readonly string[] = [EXTENSION.subjectKeyId, EXTENSION.authorityKeyId];

/**
 * The trusted roots, for the `ca` option of TLS. Some issuers compute the authority key identifier from
 * the root's key, instead of copying it from the root's certificate: older releases, and external CAs
 * during a rotation. OpenSSL would then not find the root. So the result also has copies of each root
 * with those identifiers. A copy's own signature is invalid, but a trust anchor is only a name and a
 * key (RFC 5280 6.1.1). Signatures of issued certificates are checked as usual.
 */
export function trustAnchors(caPem: string): string {
  const copies = splitCertificates(caPem, "the trusted roots").flatMap(copiesOf);
  return [caPem.trim(), ...copies].join("\n");
}

function copiesOf(root: X509Certificate): readonly string[] {
  const own = subjectKeyIdOf(root);
  // A root without a key identifier matches any identifier, and so needs no copies.
  if (own === null) return [];
  const spki = spkiDer(root.publicKey);
  return [keyId(spki), commonKeyId(spki)]
    .filter(id => !id.equals(own))
    .map(id => copyWithKeyId(root, id));
}

function copyWithKeyId(root: X509Certificate, id: Uint8Array): string {
  const [tbs, ...signature] = sequenceItems(decodeDer(root.raw, "the root certificate"));
  const fields = sequenceItems(tbs).map(field =>
    isContext(field, TBS_EXTENSIONS) ? withKeyId(field, id) : field,
  );
  return encodePem("CERTIFICATE", encodeDer(der.sequence(der.sequence(...fields), ...signature)));
}

/** The extensions with `id` as the subject key identifier, and without an authority key identifier. */
function withKeyId(extensions: Asn1, id: Uint8Array): Asn1 {
  const [list] = Array.isArray(extensions.value) ? extensions.value : [];
  const others = sequenceItems(list).filter(
    extension => !KEY_IDS.includes(oidText(sequenceItems(extension)[0])),
  );
  return der.explicit(TBS_EXTENSIONS, der.sequence(...others, subjectKey(id)));
}
