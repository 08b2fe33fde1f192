import { keyValue } from "../../base/text.ts";

/** Quotes around a whole word, as in CSV, or around its value. */
const QUOTED = /^([^"]*=|\s*)"((?:[^"]|"")*)"$/;

function unquoted(word: string): string {
  const [, before, inside] = QUOTED.exec(word) ?? [];
  return inside === undefined ? word : `${before}${inside.replaceAll('""', '"')}`;
}

/**
 * `a=b,c` as pairs; a word alone has an empty value. Double quotes around a word or a value protect
 * commas, and between them "" is a quote. All other quotes are part of the value.
 */
export function csvPairs(text: string): (readonly [string, string])[] {
  const words = text.match(/(?:"[^"]*"|[^,])+/g) ?? [];
  return words.map(word => {
    const [key, value] = keyValue(unquoted(word));
    return [key.trim(), value];
  });
}

/** Reads fields with commas between them. Quotes protect commas, "" is a quote. Null if invalid. */
export function csvFields(text: string): readonly string[] | null {
  if (text === "") return [];
  const fields: string[] = [];
  const field = /(?:"((?:[^"]|"")*)"|([^",]*))(?:,|$)/y;
  // A comma at the end is followed by one more, empty field.
  while (field.lastIndex < text.length || text[field.lastIndex - 1] === ",") {
    const match = field.exec(text);
    if (match === null) return null;
    fields.push(match[1]?.replaceAll('""', '"') ?? match[2] ?? "");
    if (!match[0].endsWith(",")) break;
  }
  return fields;
}

/** Writes fields with commas between them, and quotes where they are needed. */
export function csvText(fields: readonly string[]): string {
  return fields
    .map(field => (/[",]/.test(field) ? `"${field.replaceAll('"', '""')}"` : field))
    .join(",");
}
