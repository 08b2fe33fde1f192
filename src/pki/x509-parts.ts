import { familyOf, parseIp } from "../model/text/ip.ts";
import { type Asn1, der, encodeDer } from "./asn1.ts";

const ATTRIBUTE = { commonName: "2.5.4.3", organization: "2.5.4.10", unit: "2.5.4.11" } as const;

export const EXTENSION = {
  subjectKeyId: "2.5.29.14",
  keyUsage: "2.5.29.15",
  subjectAltName: "2.5.29.17",
  basicConstraints: "2.5.29.19",
  authorityKeyId: "2.5.29.35",
  extendedKeyUsage: "2.5.29.37",
} as const;

/** The extended key usages of a leaf certificate (RFC 5280 4.2.1.12). */
const USES = { server: "1.3.6.1.5.5.7.3.1", client: "1.3.6.1.5.5.7.3.2" } as const;
/** The tags of a DNS name and an IP address in the subject alternative names (RFC 5280 4.2.1.6). */
const SAN_DNS = 2;
const SAN_IP = 7;
const IPV4_BYTES = 4;
const IPV6_BYTES = 16;

/**
 * Values of the KeyUsage bit string (RFC 5280 4.2.1.3): its only byte, and the number of zero bits at its
 * end, which DER declares as unused.
 */
const DIGITAL_SIGNATURE = { byte: 0x80, unused: 7 };
const CERT_AND_CRL_SIGN = { byte: 0x06, unused: 1 };

/** A Name with its attributes in the order O, OU, CN. */
export function nameNode(name: {
  readonly commonName: string;
  readonly organizationalUnit?: string;
  readonly organization?: string;
}): Asn1 {
  const parts: [string, string | undefined][] = [
    [ATTRIBUTE.organization, name.organization],
    [ATTRIBUTE.unit, name.organizationalUnit],
    [ATTRIBUTE.commonName, name.commonName],
  ];
  const sets = parts.flatMap(([oid, text]) =>
    text === undefined ? [] : [der.set(der.sequence(der.oid(oid), der.utf8(text)))],
  );
  return der.sequence(...sets);
}

/** A verifier must refuse a certificate with a `critical` extension that it does not understand. */
function extension(oid: string, { critical }: { readonly critical: boolean }, value: Asn1): Asn1 {
  const body = der.octets(encodeDer(value));
  return critical
    ? der.sequence(der.oid(oid), der.boolean(true), body)
    : der.sequence(der.oid(oid), body);
}

function keyUsage(usage: { readonly byte: number; readonly unused: number }): Asn1 {
  return extension(
    EXTENSION.keyUsage,
    { critical: true },
    der.bits(Uint8Array.of(usage.byte), usage.unused),
  );
}

/** The value of the extension that marks a CA. */
export function basicConstraintsOfRoot(): Asn1 {
  return der.sequence(der.boolean(true));
}

/**
 * The extensions of a root. The path length is unlimited, because during a rotation this root signs the next
 * root, which then signs the nodes. With `keyId` null the root has no key identifier, so verifiers match it
 * by its name alone.
 */
export function rootExtensions(keyId: Uint8Array | null, issuerKeyId: Uint8Array | null): Asn1 {
  return der.sequence(
    extension(EXTENSION.basicConstraints, { critical: true }, basicConstraintsOfRoot()),
    keyUsage(CERT_AND_CRL_SIGN),
    ...(keyId === null ? [] : [subjectKey(keyId)]),
    ...authorityKey(issuerKeyId),
  );
}

export function subjectKey(keyId: Uint8Array): Asn1 {
  return extension(EXTENSION.subjectKeyId, { critical: false }, der.octets(keyId));
}

/** The authority key identifier; none if the issuer has no key identifier (RFC 5280 4.2.1.1). */
function authorityKey(keyId: Uint8Array | null): readonly Asn1[] {
  if (keyId === null) return [];
  return [
    extension(EXTENSION.authorityKeyId, { critical: false }, der.sequence(der.implicit(0, keyId))),
  ];
}

/** The extensions of a certificate that is not a CA. */
export function leafExtensions(options: {
  readonly keyId: Uint8Array;
  readonly issuerKeyId: Uint8Array | null;
  readonly uses: readonly (keyof typeof USES)[];
  /** Host names and IP addresses. */
  readonly names: readonly string[];
}): Asn1 {
  return der.sequence(
    extension(EXTENSION.basicConstraints, { critical: true }, der.sequence()),
    keyUsage(DIGITAL_SIGNATURE),
    extension(
      EXTENSION.extendedKeyUsage,
      { critical: false },
      der.sequence(...options.uses.map(use => der.oid(USES[use]))),
    ),
    subjectKey(options.keyId),
    ...authorityKey(options.issuerKeyId),
    ...(options.names.length === 0 ? [] : [alternativeNames(options.names)]),
  );
}

/** The extension with the host names and IP addresses of a certificate. */
export function alternativeNames(names: readonly string[]): Asn1 {
  const items = names.map(name => {
    const address = parseIp(name);
    return address === null
      ? der.implicit(SAN_DNS, Buffer.from(name, "ascii"))
      : der.implicit(SAN_IP, addressBytes(name, address));
  });
  return extension(EXTENSION.subjectAltName, { critical: false }, der.sequence(...items));
}

function addressBytes(text: string, address: bigint): Buffer {
  const all = Buffer.from(address.toString(16).padStart(IPV6_BYTES * 2, "0"), "hex");
  return familyOf(text) === "ipv4" ? all.subarray(-IPV4_BYTES) : all;
}
