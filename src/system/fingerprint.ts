import { createHash } from "node:crypto";

const CHARS = 16;

/**
 * A short hash of parsed JSON. The order of keys and empty values do not count, because they differ between
 * versions of Docker Engine.
 */
export function fingerprint(value: unknown): string {
  return createHash("sha256").update(canonicalText(value)).digest("hex").slice(0, CHARS);
}

function canonicalText(value: unknown): string {
  if (typeof value !== "object" || value === null) return value ? JSON.stringify(value) : "";
  const fields = Object.entries(value).flatMap(([key, field]) => {
    const text = canonicalText(field);
    return text === "" ? [] : `${JSON.stringify(key)}:${text}`;
  });
  return fields.length === 0 ? "" : `{${fields.sort().join()}}`;
}
