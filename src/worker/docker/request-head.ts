import type { Duplex } from "node:stream";
import { SwarmError } from "../../base/errors.ts";
import { nextEvent } from "../../rpc/tunnel/stream.ts";

const MAX_HEAD_BYTES = 64 * 1024;
const LINE_END = "\r\n";
const HEAD_END = "\r\n\r\n";
const REQUEST_LINE = /^([A-Z]+) (?:\/v(\d+\.\d+))?(\/[^ ?]*)([^ ]*) HTTP\/1\.[01]$/;

/** The head of an HTTP/1 request, and the part of the body that arrived with it. */
export interface RequestHead {
  readonly method: string;
  /** API version; null if the request has none. */
  readonly version: string | null;
  /** Without version and query. */
  readonly path: string;
  readonly query: string;
  readonly headers: readonly string[];
  readonly body: Buffer;
}

/**
 * Reads the head of a request. Some of the body may come with it. Throws invalid_argument for an
 * invalid head.
 */
export async function readRequestHead(stream: Duplex): Promise<RequestHead> {
  let seen: Buffer = Buffer.alloc(0);
  for (;;) {
    const end = seen.indexOf(HEAD_END);
    if (end >= 0)
      return parse(seen.toString("latin1", 0, end), seen.subarray(end + HEAD_END.length));
    if (seen.length > MAX_HEAD_BYTES) throw malformed("its head is too long");
    const chunk = stream.read() as Buffer | null;
    if (chunk !== null) seen = Buffer.concat([seen, chunk]);
    else if (stream.readableEnded || stream.destroyed) throw malformed("it ended early");
    else await nextEvent(stream);
  }
}

export function formatRequestHead(head: RequestHead): Buffer {
  const version = head.version === null ? "" : `/v${head.version}`;
  const line = `${head.method} ${version}${head.path}${head.query} HTTP/1.1`;
  const text = [line, ...head.headers].join(LINE_END) + HEAD_END;
  return Buffer.concat([Buffer.from(text, "latin1"), head.body]);
}

function parse(text: string, body: Buffer): RequestHead {
  const [line = "", ...headers] = text.split(LINE_END);
  const match = REQUEST_LINE.exec(line);
  if (match === null) throw malformed("its first line is wrong");
  const [, method = "", version = null, path = "", query = ""] = match;
  return { method, version, path, query, headers, body };
}

function malformed(why: string): SwarmError {
  return new SwarmError("invalid_argument", `invalid HTTP request: ${why}`);
}
