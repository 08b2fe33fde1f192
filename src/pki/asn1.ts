import type forge from "node-forge";
import asn1 from "node-forge/lib/asn1.js";
import { SwarmError } from "../base/errors.ts";

/** A DER node. As usual in node-forge, values are binary strings with one character per byte. */
export type Asn1 = forge.asn1.Asn1;

/** Classes of ASN.1 tags: those of the standard types, and the context-specific ones, written `[n]`. */
const UNIVERSAL = 0x00;
const CONTEXT = 0x80;
/**
 * The format of times changes with this year (RFC 5280 4.1.2.5): UTCTime, with two digits for the year,
 * before it, and GeneralizedTime from then on.
 */
const FIRST_GENERALIZED_YEAR = 2050;
/** Without `decodeBitStrings: false`, forge tries to parse keys and signatures as DER, and mostly throws. */
const PARSING = { strict: true, parseAllBytes: true, decodeBitStrings: false };

const TAG = {
  boolean: 1,
  integer: 2,
  bitString: 3,
  octetString: 4,
  null: 5,
  oid: 6,
  utf8: 12,
  sequence: 16,
  set: 17,
  utcTime: 23,
  generalizedTime: 24,
} as const;

function primitive(tag: number, bytes: string): Asn1 {
  return asn1.create(UNIVERSAL, tag, false, bytes);
}

function binary(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

/** Creates DER nodes. There is a function for each type that swarmd uses. */
export const der = {
  sequence: (...items: Asn1[]): Asn1 => asn1.create(UNIVERSAL, TAG.sequence, true, items),
  set: (...items: Asn1[]): Asn1 => asn1.create(UNIVERSAL, TAG.set, true, items),
  oid: (dotted: string): Asn1 => primitive(TAG.oid, asn1.oidToDer(dotted).getBytes()),
  boolean: (value: boolean): Asn1 => primitive(TAG.boolean, value ? "\xff" : "\x00"),
  smallInteger: (value: number): Asn1 =>
    primitive(TAG.integer, asn1.integerToDer(value).getBytes()),
  /** `bytes` is big-endian. Its first bit must be 0, because the number must not be negative. */
  integer: (bytes: Uint8Array): Asn1 => primitive(TAG.integer, binary(bytes)),
  null: (): Asn1 => primitive(TAG.null, ""),
  octets: (bytes: Uint8Array): Asn1 => primitive(TAG.octetString, binary(bytes)),
  /** `unusedBits` is the number of unused bits in the last byte. */
  bits: (bytes: Uint8Array, unusedBits = 0): Asn1 =>
    primitive(TAG.bitString, String.fromCharCode(unusedBits) + binary(bytes)),
  utf8: (text: string): Asn1 => primitive(TAG.utf8, binary(Buffer.from(text, "utf8"))),
  time: (epochMs: number): Asn1 => timeNode(epochMs),
  /** `[n] EXPLICIT`. */
  explicit: (n: number, inner: Asn1): Asn1 => asn1.create(CONTEXT, n, true, [inner]),
  /** `[n] IMPLICIT` over raw bytes. */
  implicit: (n: number, bytes: Uint8Array): Asn1 => asn1.create(CONTEXT, n, false, binary(bytes)),
  /** `[n] IMPLICIT` over a SET or SEQUENCE OF. */
  implicitList: (n: number, ...items: Asn1[]): Asn1 => asn1.create(CONTEXT, n, true, items),
};

function timeNode(epochMs: number): Asn1 {
  const iso = new Date(epochMs).toISOString();
  const digits = iso.slice(0, 19).replaceAll(/[-:T]/g, "");
  return Number(iso.slice(0, 4)) < FIRST_GENERALIZED_YEAR
    ? primitive(TAG.utcTime, `${digits.slice(2)}Z`)
    : primitive(TAG.generalizedTime, `${digits}Z`);
}

export function encodeDer(node: Asn1): Buffer {
  return Buffer.from(asn1.toDer(node).getBytes(), "latin1");
}

/**
 * Parses canonical DER: the result must encode to the same bytes. That refuses BER lengths, padding and
 * trailing bytes. So a signature can be verified over a re-encoded part instead of the received bytes.
 */
export function decodeDer(bytes: Uint8Array, what: string): Asn1 {
  let node: Asn1;
  let same: boolean;
  try {
    node = asn1.fromDer(binary(bytes), PARSING);
    same = encodeDer(node).equals(bytes);
  } catch (error) {
    throw new SwarmError("invalid_argument", `${what} is not valid DER`, {}, error);
  }
  if (!same) throw new SwarmError("invalid_argument", `${what} is not in canonical DER`);
  return node;
}

/** The children of a SEQUENCE; empty for any other node. */
export function sequenceItems(node: Asn1 | undefined): readonly Asn1[] {
  if (node === undefined || node.tagClass !== UNIVERSAL || node.type !== TAG.sequence) return [];
  return Array.isArray(node.value) ? node.value : [];
}

/** The OID with dots. Empty for other nodes. */
export function oidText(node: Asn1 | undefined): string {
  if (node === undefined || node.tagClass !== UNIVERSAL || node.type !== TAG.oid) return "";
  return typeof node.value === "string" ? asn1.derToOid(node.value) : "";
}

/** The bytes of a BIT STRING without unused bits. Null for other nodes. */
export function bitStringBytes(node: Asn1 | undefined): Buffer | null {
  if (node === undefined || node.tagClass !== UNIVERSAL || node.type !== TAG.bitString) return null;
  const { value } = node;
  // The first byte is the number of unused bits.
  return typeof value === "string" && value[0] === "\0"
    ? Buffer.from(value.slice(1), "latin1")
    : null;
}

/** The bytes of an OCTET STRING. Null for other nodes. */
export function octetBytes(node: Asn1 | undefined): Buffer | null {
  if (node === undefined || node.tagClass !== UNIVERSAL || node.type !== TAG.octetString) {
    return null;
  }
  return typeof node.value === "string" ? Buffer.from(node.value, "latin1") : null;
}

/** Whether the node has the context-specific tag `[n]`. */
export function isContext(node: Asn1 | undefined, n: number): boolean {
  return node !== undefined && node.tagClass === CONTEXT && Number(node.type) === n;
}

const PEM_LINE = 64;

export function encodePem(label: string, bytes: Uint8Array): string {
  const lines = Buffer.from(bytes)
    .toString("base64")
    .match(new RegExp(`.{1,${PEM_LINE}}`, "g"));
  return `-----BEGIN ${label}-----\n${(lines ?? []).join("\n")}\n-----END ${label}-----\n`;
}

/** The content of the first PEM block with this label. Throws invalid_argument if there is none. */
export function decodePem(label: string, text: string, what: string): Buffer {
  const begin = `-----BEGIN ${label}-----`;
  const start = text.indexOf(begin);
  const end = start < 0 ? -1 : text.indexOf(`-----END ${label}-----`, start);
  const body = end < 0 ? "" : text.slice(start + begin.length, end).replaceAll(/\s/g, "");
  if (body === "" || !/^[A-Za-z0-9+/]+={0,2}$/.test(body)) {
    throw new SwarmError("invalid_argument", `${what} is not a PEM ${label}`);
  }
  return Buffer.from(body, "base64");
}
