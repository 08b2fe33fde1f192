import { SwarmError } from "../../base/errors.ts";

/** One message of a container's log. */
export interface LogRecord {
  readonly stream: "stdout" | "stderr";
  /** Nanoseconds since 1970; 0 if unknown. */
  readonly timestampNs: bigint;
  /** Includes the newline, if there is one. Long lines arrive in parts. */
  readonly data: Uint8Array;
  readonly attrs: Readonly<Record<string, string>>;
}

/** The messages that were read together, possibly none. */
export type LogRecords = readonly LogRecord[];

/** Larger frames are damaged, because the Engine splits long lines. */
const LOG_FRAME_LIMIT_BYTES = 4 * 1024 * 1024;
/** The Engine splits longer lines into messages of this size (moby daemon/logger/copier.go). */
const PART_BYTES = 16 * 1024;
/** The Engine writes all times with nine decimals, as `2026-01-02T15:04:05.000000000Z`. */
const STAMP_BYTES = 30;
/** The length of such a time up to its decimals. */
const SECOND_BYTES = 20;
const HEADER_BYTES = 8;
/**
 * By the number in a frame's header. 0 is stdin, which counts as stdout. "engine" has the Engine's errors.
 */
const STREAMS = ["stdout", "stdout", "stderr", "engine"] as const;
/** Begins the Engine's own errors (moby api/server/httputils/write_log_stream.go). */
const ENGINE_ERROR_TEXT = "Error grabbing logs: ";
const NEWLINE = 10;
const SPACE = 32;
const DOT = 46;
const ZERO = 48;
const UTC_MARK = 90;
const NO_ATTRS: LogRecord["attrs"] = {};

/**
 * Cuts the Engine's log stream into messages. A message is a line with its newline, or a part of a long
 * line. Without a TTY each one is in a frame: an 8-byte header (stream, three zeros, length as 32 bits
 * big-endian) and the payload (Docker API, `ContainerAttach`). With a TTY they follow one another without a
 * mark. The log must be requested with the options `timestamps` and `details`, so that each message has the
 * form `TIMESTAMP ATTRIBUTES DATA`.
 */
export class LogDecoder {
  readonly #tty: boolean;
  readonly #text = new TextDecoder();
  #rest: Uint8Array = new Uint8Array(0);
  #engineError: string | null = null;
  /** Nearly every message has the second and the attributes of the one before it. */
  readonly #secondNs = rememberLast(bytes => parseTimestampNs(`${this.#text.decode(bytes)}0Z`));
  readonly #attrs = rememberLast(bytes => parseAttrs(this.#text.decode(bytes)));

  constructor(options: { readonly tty: boolean }) {
    this.#tty = options.tty;
  }

  /**
   * Returns the messages that `chunk` completes. Their data are views of it, so it must not change. Throws
   * data_loss for a frame beyond the limit.
   */
  push(chunk: Uint8Array): LogRecords {
    const buffer = concat(this.#rest, chunk);
    const view = new DataView(buffer.buffer, buffer.byteOffset, buffer.length);
    const records: LogRecord[] = [];
    let at = 0;
    for (;;) {
      const cut = this.#tty ? this.#cutTerminal(buffer, at) : cutFrame(view, at);
      if (cut === null) break;
      this.#add(records, buffer, cut);
      at = cut.end;
    }
    if (buffer.length - at > LOG_FRAME_LIMIT_BYTES) throw tooLong(buffer.length - at);
    this.#rest = buffer.subarray(at);
    return records;
  }

  /**
   * Returns the rest at the end of the stream, a last line without a newline. Throws data_loss if the
   * Engine could not read its log.
   */
  end(): LogRecords {
    const payload = this.#rest;
    this.#rest = new Uint8Array(0);
    const records: LogRecord[] = [];
    if (this.#tty && payload.length > 0) {
      this.#add(records, payload, { stream: "stdout", start: 0, end: payload.length });
    }
    if (this.#engineError === null) return records;
    throw new SwarmError("data_loss", `the Docker Engine cannot read it: ${this.#engineError}`);
  }

  /**
   * Parses one message, `TIMESTAMP ATTRIBUTES DATA`, into `records`, or remembers it as the Engine's
   * error.
   */
  #add(records: LogRecord[], buffer: Uint8Array, { stream, start, end }: Cut): void {
    const stampEnd = spaceIn(buffer, start, end);
    const stamp = stampEnd < 0 ? null : this.#timeOf(buffer, start, stampEnd);
    if (stamp === null) {
      const text = this.#string(buffer, start, end);
      // Only a message without a timestamp can be an error of the Engine.
      if (stream === "engine" || (this.#tty && text.startsWith(ENGINE_ERROR_TEXT))) {
        this.#engineError ||= text.replace(ENGINE_ERROR_TEXT, "").trim() || null;
        return;
      }
    }
    // Without a timestamp, the whole payload is data. Attributes may be empty, or missing with their space.
    const attrsEnd = stamp === null ? -1 : spaceIn(buffer, stampEnd + 1, end);
    const hasAttrs = attrsEnd >= 0;
    const prefixEnd = hasAttrs ? attrsEnd : stampEnd;
    const dataStart = stamp === null ? start : prefixEnd + 1;
    records.push({
      stream: stream === "stderr" ? "stderr" : "stdout",
      timestampNs: stamp ?? 0n,
      data: new Uint8Array(buffer.buffer, buffer.byteOffset + dataStart, end - dataStart),
      attrs: attrsEnd > stampEnd + 1 ? this.#attrs(buffer, stampEnd + 1, attrsEnd) : NO_ATTRS,
    });
  }

  /** Null if these bytes are not a time. */
  #timeOf(buffer: Uint8Array, start: number, end: number): bigint | null {
    const decimals = start + SECOND_BYTES;
    const hasUsualForm =
      end - start === STAMP_BYTES && buffer[decimals - 1] === DOT && buffer[end - 1] === UTC_MARK;
    if (!hasUsualForm) return parseTimestampNs(this.#string(buffer, start, end));
    let fractionNs = 0;
    for (let at = decimals; at < end - 1; at += 1) {
      const digit = (buffer[at] ?? 0) - ZERO;
      if (digit < 0 || digit > 9) return null;
      fractionNs = fractionNs * 10 + digit;
    }
    const secondNs = this.#secondNs(buffer, start, decimals);
    return secondNs === null ? null : secondNs + BigInt(fractionNs);
  }

  /**
   * Cuts off one TTY message; null if it is incomplete. Usually it ends with a newline. But the Engine
   * splits a long line into parts of `PART_BYTES` without one. So if the data has no newline by then
   * (`partEnd`) and another timestamp follows, the message ends there.
   */
  #cutTerminal(buffer: Uint8Array, start: number): Cut | null {
    const attrsStart = Math.max(start, buffer.indexOf(SPACE, start) + 1);
    const partEnd = Math.max(start, buffer.indexOf(SPACE, attrsStart) + 1) + PART_BYTES;
    const newline = buffer.indexOf(NEWLINE, start);
    // 0 while the message is incomplete.
    let end = newline + 1;
    if (newline < 0 || newline >= partEnd) {
      const stampEnd = partEnd + STAMP_BYTES;
      if (buffer.length <= stampEnd) return null;
      const stampFollows =
        buffer[stampEnd] === SPACE && this.#timeOf(buffer, partEnd, stampEnd) !== null;
      if (stampFollows) end = partEnd;
    }
    return end === 0 ? null : { stream: "stdout", start, end };
  }

  #string(bytes: Uint8Array, from: number, to: number): string {
    return this.#text.decode(bytes.subarray(from, to));
  }
}

/** The place of one message in a buffer, without its header. */
interface Cut {
  readonly stream: LogRecord["stream"] | "engine";
  readonly start: number;
  readonly end: number;
}

function cutFrame(view: DataView, at: number): Cut | null {
  const start = at + HEADER_BYTES;
  if (view.byteLength < start) return null;
  const size = view.getUint32(at + 4);
  if (size > LOG_FRAME_LIMIT_BYTES) throw tooLong(size);
  if (view.byteLength < start + size) return null;
  return { stream: STREAMS[view.getUint8(at)] ?? "stdout", start, end: start + size };
}

/** The index of the first space in this range, or -1. */
function spaceIn(buffer: Uint8Array, start: number, end: number): number {
  for (let at = start; at < end; at += 1) if (buffer[at] === SPACE) return at;
  return -1;
}

/** Returns a parser of a buffer's range, which calls `parse` only if the bytes differ from the last ones. */
function rememberLast<T>(
  parse: (bytes: Uint8Array) => T,
): (buffer: Uint8Array, start: number, end: number) => T {
  let last: { readonly bytes: Uint8Array; readonly value: T } | undefined;
  return (buffer, start, end) => {
    if (last?.bytes.length !== end - start || !standsAt(last.bytes, buffer, start)) {
      const bytes = Uint8Array.from(buffer.subarray(start, end));
      last = { bytes, value: parse(bytes) };
    }
    return last.value;
  };
}

function standsAt(part: Uint8Array, buffer: Uint8Array, start: number): boolean {
  for (let i = 0; i < part.length; i += 1) if (part[i] !== buffer[start + i]) return false;
  return true;
}

function concat(a: Uint8Array, b: Uint8Array): Uint8Array {
  if (a.length === 0) return b;
  const whole = new Uint8Array(a.length + b.length);
  whole.set(a);
  whole.set(b, a.length);
  return whole;
}

function tooLong(bytes: number): SwarmError {
  const limit = LOG_FRAME_LIMIT_BYTES;
  return new SwarmError("data_loss", `log frame of ${bytes} bytes is over the limit of ${limit}`);
}

/** `key=value,…`, both URL-encoded (the Engine's `details`). */
function parseAttrs(text: string): Readonly<Record<string, string>> {
  const attrs: Record<string, string> = {};
  for (const pair of text.split(",")) {
    const [key, value] = pair.split("=");
    if (key === undefined || key === "" || value === undefined) continue;
    attrs[urlDecode(key)] = urlDecode(value);
  }
  return attrs;
}

function urlDecode(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll("+", " "));
  } catch {
    return text;
  }
}

const RFC3339 = /^(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d):(\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/;

/** Converts RFC 3339 to nanoseconds since 1970. Null if the text is not a time. */
export function parseTimestampNs(text: string): bigint | null {
  const match = RFC3339.exec(text);
  if (match === null) return null;
  const [, year, month, day, hour, minute, second, fraction, zone] = match;
  const days = daysFromCivil(Number(year), Number(month), Number(day));
  const seconds =
    days * 86_400 + Number(hour) * 3600 + Number(minute) * 60 + Number(second) - offsetS(zone);
  return BigInt(seconds) * 1_000_000_000n + BigInt((fraction ?? "").padEnd(9, "0"));
}

function offsetS(zone: string | undefined): number {
  if (zone === undefined || zone === "Z") return 0;
  const sign = zone.startsWith("-") ? -1 : 1;
  return sign * (Number(zone.slice(1, 3)) * 3600 + Number(zone.slice(4, 6)) * 60);
}

/** Days since 1970-01-01 (Howard Hinnant, "chrono-compatible low-level date algorithms"). */
function daysFromCivil(year: number, month: number, day: number): number {
  const y = month <= 2 ? year - 1 : year;
  const era = Math.floor(y / 400);
  const yearOfEra = y - era * 400;
  const dayOfYear = Math.floor((153 * (month + (month > 2 ? -3 : 9)) + 2) / 5) + day - 1;
  const dayOfEra =
    yearOfEra * 365 + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100) + dayOfYear;
  return era * 146_097 + dayOfEra - 719_468;
}
