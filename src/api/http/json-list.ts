import type { ServerResponse } from "node:http";
import { jsonText } from "./json-text.ts";
import { writeChunk } from "./stream.ts";

/** After this many characters, the text is written and other work gets a turn. */
const PART_LENGTH = 64 * 1024;

/**
 * Writes a JSON array. A long one is written in parts, so it neither blocks the event loop nor
 * needs memory for the whole text: each task contains the spec of its service. It waits for slow
 * clients.
 */
export async function replyList<T>(
  response: ServerResponse,
  items: readonly T[],
  toJson: (item: T) => unknown,
): Promise<void> {
  const type = { "Content-Type": "application/json" };
  let part = "[";
  for (const [i, item] of items.entries()) {
    part += `${i === 0 ? "" : ","}${jsonText(toJson(item))}`;
    if (part.length < PART_LENGTH) continue;
    if (!response.headersSent) response.writeHead(200, type);
    if (!(await writeChunk(response, part))) return;
    part = "";
    await new Promise<void>(resolve => setImmediate(resolve));
  }
  const end = Buffer.from(`${part}]\n`);
  if (!response.headersSent) response.writeHead(200, { ...type, "Content-Length": end.length });
  response.end(end);
}
