import { ipText, parseIp } from "../../model/text/ip.ts";

/** The part of DNS messages that the resolver of overlay networks needs (RFC 1035, RFC 6891). */

export const TYPE = { a: 1, ptr: 12, aaaa: 28, opt: 41, any: 255 } as const;
const CLASS_IN = 1;
export const RCODE = {
  ok: 0,
  formErr: 1,
  servFail: 2,
  nxDomain: 3,
  notImp: 4,
  refused: 5,
} as const;
const RCODE_MASK = 0x0f;
/** Six 16-bit fields: id, flags, and the counts of questions, answers, authority and additional records. */
const HEADER_BYTES = 12;
const MAX_LABEL_BYTES = 63;
const MAX_NAME_BYTES = 255;
/** Limit without EDNS (RFC 1035 section 4.2.1). */
const MAX_UDP_BYTES = 512;
/** Longest datagram that is sent, whatever the client accepts (DNS flag day 2020). */
const MAX_EDNS_BYTES = 1_232;
const FLAG_RESPONSE = 0x8000;
const FLAG_AUTHORITATIVE = 0x0400;
const FLAG_TRUNCATED = 0x0200;
const FLAG_RECURSION_DESIRED = 0x0100;
const FLAG_RECURSION_AVAILABLE = 0x0080;
const OPCODE_MASK = 0x7800;
/** A pointer to the name in the question, which follows the header. */
const NAME_POINTER = 0xc000 | HEADER_BYTES;

/** Result codes after which it is worth asking another server. */
const FAILURES: ReadonlySet<number> = new Set([RCODE.servFail, RCODE.notImp, RCODE.refused]);

/** The result code of an answer. */
export function rcodeOf(message: Uint8Array): number {
  return (message[3] ?? RCODE.formErr) & RCODE_MASK;
}

export function isFailure(answer: Uint8Array): boolean {
  return FAILURES.has(rcodeOf(answer));
}

/** A copy of the message with another id. */
export function withId(message: Uint8Array, id: number): Uint8Array {
  const copy = Uint8Array.from(message);
  new DataView(copy.buffer).setUint16(0, id);
  return copy;
}

export interface Query {
  readonly id: number;
  readonly flags: number;
  /** In lower case, without the final dot. */
  readonly name: string;
  readonly type: number;
  /** The question as received, because answers repeat it. */
  readonly question: Uint8Array;
  /** Longest datagram that the client accepts. */
  readonly maxUdpBytes: number;
}

/** Null unless the message is a query with one valid question of class IN. */
export function parseQuery(message: Uint8Array): Query | null {
  if (message.length < HEADER_BYTES) return null;
  const view = new DataView(message.buffer, message.byteOffset, message.byteLength);
  const flags = view.getUint16(2);
  if ((flags & (FLAG_RESPONSE | OPCODE_MASK)) !== 0 || view.getUint16(4) !== 1) return null;
  const name = readName(message);
  // The name is followed by its type and class, of two bytes each.
  if (name === null || name.end + 4 > message.length) return null;
  if (view.getUint16(name.end + 2) !== CLASS_IN) return null;
  return {
    id: view.getUint16(0),
    flags,
    name: name.text.toLowerCase(),
    type: view.getUint16(name.end),
    question: message.subarray(HEADER_BYTES, name.end + 4),
    maxUdpBytes: ednsBytes(view, name.end + 4),
  };
}

function readName(message: Uint8Array): { readonly text: string; readonly end: number } | null {
  const labels: string[] = [];
  let at = HEADER_BYTES;
  for (;;) {
    const length = message[at];
    if (length === undefined || length > MAX_LABEL_BYTES) return null;
    at += 1;
    if (length === 0) return { text: labels.join("."), end: at };
    if (at + length > message.length || at + length > HEADER_BYTES + MAX_NAME_BYTES) return null;
    labels.push(String.fromCharCode(...message.subarray(at, at + length)));
    at += length;
  }
}

/**
 * The longest datagram that the client accepts. A client with EDNS states it in an OPT record, which is
 * looked for only at `at`, directly after the question. Otherwise the limit is 512 bytes.
 */
function ednsBytes(view: DataView, at: number): number {
  // The header's counts of answers, authority records and additional records are at bytes 6, 8 and 10.
  const hasOnlyAdditional = view.getUint16(6) + view.getUint16(8) === 0 && view.getUint16(10) > 0;
  if (!hasOnlyAdditional || at + 5 > view.byteLength) return MAX_UDP_BYTES;
  // An OPT record has an empty name of one byte, its type, and then the size.
  if (view.getUint8(at) !== 0 || view.getUint16(at + 1) !== TYPE.opt) return MAX_UDP_BYTES;
  return Math.min(MAX_EDNS_BYTES, Math.max(MAX_UDP_BYTES, view.getUint16(at + 3)));
}

/** The addresses in the answer section of a message. A damaged record ends the list. */
export function addressesIn(message: Uint8Array): readonly string[] {
  const question = readName(message);
  if (question === null) return [];
  const view = new DataView(message.buffer, message.byteOffset, message.byteLength);
  const addrs: string[] = [];
  let at = question.end + 4;
  for (let left = view.getUint16(6); left > 0; left -= 1) {
    // After its name, a record has ten bytes that begin with its type and end with the length of its data.
    const data = endOfName(message, at) + 10;
    if (data > message.length) break;
    const [type, length] = [view.getUint16(data - 10), view.getUint16(data - 2)];
    at = data + length;
    if (at > message.length) break;
    const bytes = message.subarray(data, at);
    if (type === TYPE.a && length === 4) addrs.push(bytes.join("."));
    if (type === TYPE.aaaa && length === 16) addrs.push(ipText(BigInt(`0x${bytes.toHex()}`)));
  }
  return addrs;
}

/** A name ends with an empty label, or with a pointer of two bytes (RFC 1035 section 4.1.4). */
function endOfName(message: Uint8Array, start: number): number {
  for (let at = start; ;) {
    const length = message[at] ?? 0;
    if (length === 0) return at + 1;
    if (length > MAX_LABEL_BYTES) return at + 2;
    at += 1 + length;
  }
}

export type AnswerRecord =
  | { readonly type: typeof TYPE.a | typeof TYPE.aaaa; readonly addr: string }
  | { readonly type: typeof TYPE.ptr; readonly name: string };

export interface Answer {
  readonly rcode: number;
  readonly ttlS: number;
  readonly records: readonly AnswerRecord[];
}

/**
 * Encodes the answer. If it is longer than `maxBytes`, it has only the records that fit, and the
 * truncation flag.
 */
export function encodeAnswer(query: Query, answer: Answer, maxBytes = 0xffff): Uint8Array {
  const all = answer.records.map(record => encodeRecord(record, answer.ttlS));
  const records = whatFits(all, maxBytes - HEADER_BYTES - query.question.length, query.id);
  const truncated = records.length < all.length;
  const flags =
    FLAG_RESPONSE |
    FLAG_AUTHORITATIVE |
    FLAG_RECURSION_AVAILABLE |
    (query.flags & FLAG_RECURSION_DESIRED) |
    (truncated ? FLAG_TRUNCATED : 0) |
    answer.rcode;
  const header = new Uint8Array(HEADER_BYTES);
  const view = new DataView(header.buffer);
  view.setUint16(0, query.id);
  view.setUint16(2, flags);
  view.setUint16(4, 1);
  view.setUint16(6, records.length);
  return concat([header, query.question, ...records]);
}

/**
 * All records, or as many as fit, because some clients never retry over TCP. `start` rotates the
 * selection with each query, so that every record is used.
 */
function whatFits(
  records: readonly Uint8Array[],
  maxBytes: number,
  start: number,
): readonly Uint8Array[] {
  const total = records.reduce((sum, record) => sum + record.length, 0);
  if (total <= maxBytes) return records;
  const at = start % records.length;
  let left = maxBytes;
  return [...records.slice(at), ...records.slice(0, at)].filter(record => {
    left -= record.length;
    return left >= 0;
  });
}

function encodeRecord(record: AnswerRecord, ttlS: number): Uint8Array {
  const data = record.type === TYPE.ptr ? encodeName(record.name) : encodeAddress(record.addr);
  // A record begins with its name, type, class, lifetime and the length of its data (RFC 1035 section 4.1.3).
  const head = new Uint8Array(12);
  const view = new DataView(head.buffer);
  view.setUint16(0, NAME_POINTER);
  view.setUint16(2, record.type);
  view.setUint16(4, CLASS_IN);
  view.setUint32(6, ttlS);
  view.setUint16(10, data.length);
  return concat([head, data]);
}

export function encodeName(name: string): Uint8Array {
  const labels = name.split(".").filter(label => label !== "");
  const bytes: number[] = [];
  for (const label of labels) {
    const text = label.slice(0, MAX_LABEL_BYTES);
    bytes.push(text.length, ...[...text].map(char => char.charCodeAt(0) & 0xff));
  }
  return Uint8Array.from([...bytes, 0]);
}

function encodeAddress(addr: string): Uint8Array {
  if (!addr.includes(":")) return Uint8Array.from(addr.split(".").map(Number));
  const value = parseIp(addr) ?? 0n;
  return Uint8Array.from({ length: 16 }, (_, i) => Number((value >> BigInt(8 * (15 - i))) & 0xffn));
}

/**
 * The address in a PTR query (RFC 1035 section 3.5, RFC 3596 section 2.5); null for other names.
 */
export function reverseAddress(name: string): string | null {
  const v4 = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.in-addr\.arpa$/.exec(name);
  if (v4 !== null) return v4.slice(1).reverse().join(".");
  const v6 = /^((?:[0-9a-f]\.){32})ip6\.arpa$/.exec(name);
  if (v6 === null) return null;
  const digits = (v6[1] ?? "").split(".").reverse().join("");
  return ipText(BigInt(`0x${digits}`));
}

function concat(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
