import { indented, inOneLine, type Json, parseJson, sortedBy } from "./json.ts";

/** How the command `api` prints a body. Lists are sorted, because the API promises no order. */

const STREAMS = ["in", "out", "err"];
const FRAME_HEADER_BYTES = 8;
const FRAME_LENGTH_OFFSET = 4;
const SLOT_DIGITS = 5;

interface Selection {
  readonly paths: readonly string[] | undefined;
  readonly onlyMessage: boolean;
}

/** The body is one JSON value, one on each line, or other text. */
export function bodyLines(body: string, { paths, onlyMessage }: Selection): string[] {
  const texts = parseJson(body) === undefined ? body.split("\n") : [body];
  const values = texts.filter(text => text.trim() !== "").map(parseJson);
  if (!values.every(value => value !== undefined)) return [body.trimEnd()];
  return values.flatMap(value => {
    if (onlyMessage) return `message: ${pick(value, "message")}`;
    const sorted = Array.isArray(value) ? sortedBy(value, nameOf) : value;
    return paths?.map(path => pickedLine(sorted, path)) ?? indented(sorted);
  });
}

export function logLines(body: Buffer): string[] {
  if (body.length < FRAME_HEADER_BYTES) return [];
  const end = FRAME_HEADER_BYTES + body.readUInt32BE(FRAME_LENGTH_OFFSET);
  const text = body.toString("utf8", FRAME_HEADER_BYTES, end).trimEnd();
  return [`${STREAMS[body.readUInt8()]}| ${text}`, ...logLines(body.subarray(end))];
}

function pickedLine(value: Json, path: string): string {
  const part = pick(value, path);
  const isUnordered = Array.isArray(part) && path.startsWith("[]");
  return `${path} = ${inOneLine(isUnordered ? sortedBy(part, inOneLine) : part)}`;
}

/** Follows keys and indexes between dots. After `[]`, it follows the rest in each item. */
function pick(value: Json, path: string): Json {
  if (path === "") return value;
  const [key = "", ...others] = path.split(".");
  const rest = others.join(".");
  if (key.endsWith("[]")) {
    const list = pick(value, key.replace("[]", "")) ?? [];
    return Array.isArray(list) ? list.map(item => pick(item, rest)) : null;
  }
  if (value === null || typeof value !== "object") return pick(null, rest);
  return pick((Array.isArray(value) ? value[Number(key)] : value[key]) ?? null, rest);
}

function nameOf(object: Json): string {
  const name = ["Names", "Spec.Name", "Name", "Description.Hostname"]
    .map(path => pick(object, path))
    .find(Boolean);
  const slot = String(pick(object, "Slot") ?? 0).padStart(SLOT_DIGITS, "0");
  return [pick(object, "ServiceID"), name, slot].join(" ");
}
