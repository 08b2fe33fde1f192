import type { Expectation } from "./case-file.ts";
import { indented, inOneLine, isEmpty, type Json, parseJson } from "./json.ts";

/** Compares the output of a step with what its case expects. */

const INDENTED_JSON = /^[[{]\n.*?^[\]}]$/gms;
const PICKED_JSON = /(?<=^\S* = )[[{].*$/gm;

/** Gives JSON one layout, whether it is the whole output or single lines of it. */
export function withSortedJson(output: string): string {
  const whole = /^\s*[[{]/.test(output) ? parseJson(output) : undefined;
  if (whole !== undefined) return indented(whole);
  return output.replace(/^[[{].*$/gm, line => reprint(line, indented));
}

/** Describes the first line that differs in a way that matters to clients. Null if there is none. */
export function difference(recorded: string, masked: string): string | null {
  const [wanted, found] = [essentialLines(recorded), essentialLines(masked)];
  const longer = wanted.length > found.length ? wanted : found;
  const at = longer.findIndex((_, i) => wanted[i] !== found[i]);
  if (at === -1) return null;
  return `wanted: ${wanted[at] ?? "(the end)"}\nfound:  ${found[at] ?? "(the end)"}`;
}

/** An empty first line is what `sort` leaves of the masked warning about a registry. */
function essentialLines(text: string): string[] {
  return text
    .replace(/^\n/, "")
    .replace(/rpc error: code = \w+ desc = /g, "")
    .replace(INDENTED_JSON, json => reprint(json, value => indented(pruned(value))))
    .replace(PICKED_JSON, json => reprint(json, value => inOneLine(pruned(value))))
    .split("\n");
}

function reprint(text: string, print: (value: Json) => string): string {
  const value = parseJson(text);
  return value === undefined ? text : print(value);
}

/** Without empty members, and without the VXLAN IDs of Docker's own network driver. */
function pruned(value: Json): Json {
  if (value === null || typeof value !== "object") return value;
  if (Array.isArray(value)) return value.map(pruned);
  const members = Object.entries(value).map(([key, item]) => [key, pruned(item)] as const);
  return Object.fromEntries(
    members.filter(([key, item]) => !isEmpty(item) && !key.endsWith("vxlanid_list")),
  );
}

export function meets(
  output: string,
  { pattern, isNegated }: Expectation,
  env: NodeJS.ProcessEnv,
): boolean {
  const [prefix = "", flags = ""] = /^\(\?([is]+)\)/.exec(pattern) ?? [];
  const source = pattern
    .slice(prefix.length)
    .replaceAll("\\A", "(?<![^])")
    .replaceAll("\\Z", "(?![^])")
    .replace(/\$\{(\w+)\}/g, (_, name: string) => RegExp.escape(env[name] ?? ""));
  // For the patterns, a carriage return is white space that does not end a line.
  return new RegExp(source, `m${flags}`).test(output.replaceAll("\r", "\f")) !== isNegated;
}
