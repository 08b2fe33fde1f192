import { formatDuration } from "../../../src/model/text/quantities.ts";
import { sayDependsOn } from "./depends-on.ts";
import { type Dict, dictOf, isDict, listOf } from "./dict.ts";
import type { ComposeFile } from "./model.ts";
import {
  FILE_OBJECT_SHAPE,
  type Kind,
  NETWORK_SHAPE,
  PORT_SHAPE,
  SERVICE_SHAPE,
  type Shape,
  VOLUME_SHAPE,
} from "./shapes.ts";

/**
 * The output of `stack config`. A mapping is a list of pairs in the order of printing. Absent zero
 * values, empty lists and empty mappings are left out.
 */
export type Printed =
  | null
  | boolean
  | number
  | bigint
  | string
  | readonly Printed[]
  | { readonly pairs: readonly (readonly [string, Printed])[] };

type Pairs = readonly (readonly [string, Printed])[];

function isDigit(char: string | undefined): boolean {
  return char !== undefined && char >= "0" && char <= "9";
}

function isLetter(char: string | undefined): boolean {
  return char !== undefined && /\p{L}/u.test(char);
}

/** The number that begins at `at`, combined with the digits before it. */
function numberAt(text: string, at: number, before: string): readonly [number, number] {
  let end = at;
  while (isDigit(text[end])) end += 1;
  return [Number(before + text.slice(at, end)), end];
}

/** Zeros count only after another digit: "a100" comes after "a11", but "a01" before "a1". */
function digitsBefore(text: string, at: number): string {
  return /[1-9]\d*$/.test(text.slice(0, at)) ? "1" : "0";
}

/** The order of keys in docker's YAML: letters by code, digits as numbers. */
function naturally(a: string, b: string): number {
  const shared = Math.min(a.length, b.length);
  let afterDigit = false;
  for (let i = 0; i < shared; i += 1) {
    const [x = "", y = ""] = [a[i], b[i]];
    if (x === y) {
      afterDigit = isDigit(x);
      continue;
    }
    const [xIsLetter, yIsLetter] = [isLetter(x), isLetter(y)];
    if (xIsLetter && yIsLetter) return x < y ? -1 : 1;
    if (xIsLetter || yIsLetter) return xIsLetter === afterDigit ? -1 : 1;
    const before = x === "0" || y === "0" ? digitsBefore(a, i) : "0";
    const [xNumber, xEnd] = numberAt(a, i, before);
    const [yNumber, yEnd] = numberAt(b, i, before);
    if (xNumber !== yNumber) return xNumber - yNumber;
    if (xEnd !== yEnd) return xEnd - yEnd;
    return x < y ? -1 : 1;
  }
  return a.length - b.length;
}

function sorted(dict: Dict, print: (value: unknown) => Printed): Printed {
  const names = Object.keys(dict).sort(naturally);
  return { pairs: names.map(name => [name, print(dict[name])] as const) };
}

/** A value of the user's own keys, unchanged. */
function plain(value: unknown): Printed {
  if (Array.isArray(value)) return value.map(plain);
  if (isDict(value)) return sorted(value, plain);
  switch (typeof value) {
    case "string":
    case "number":
    case "bigint":
    case "boolean":
      return value;
    default:
      return null;
  }
}

function isEmpty(value: Printed): boolean {
  if (value === null || value === "" || value === 0 || value === false) return true;
  if (Array.isArray(value)) return value.length === 0;
  return typeof value === "object" && "pairs" in value && value.pairs.length === 0;
}

function pairsOf(shape: Shape, dict: Dict): Pairs {
  const pairs: (readonly [string, Printed])[] = [];
  for (const [key, kind] of shape.fields) {
    if (dict[key] === undefined) continue;
    const value = print(kind, dict[key]);
    if (kind.withZero === true || !isEmpty(value)) pairs.push([key, value]);
  }
  const extras = dictOf(dict["extras"]);
  for (const key of Object.keys(extras).sort(naturally)) pairs.push([key, plain(extras[key])]);
  return pairs;
}

function print(kind: Kind, value: unknown): Printed {
  if (kind.is === "struct") return { pairs: pairsOf(kind, dictOf(value)) };
  if (kind.is === "list") return listOf(value).map(item => print(kind.of, item));
  if (kind.is === "map") {
    return sorted(dictOf(value), item => (item === null ? null : print(kind.of, item)));
  }
  if (kind.is === "dependencies") return plain(sayDependsOn(value));
  if (kind.is === "ports") return listOf(value).map(port => print(PORT_SHAPE, port));
  if (
    kind.is === "duration" &&
    typeof value === "number" &&
    (kind.withZero === true || value !== 0)
  ) {
    return formatDuration(value);
  }
  if (kind.is === "ulimit" && isDict(value)) {
    return { pairs: ["soft", "hard"].map(key => [key, plain(value[key] ?? 0)] as const) };
  }
  if (["bytes", "swap"].includes(kind.is) && typeof value === "number")
    return value === 0 ? 0 : String(value);
  return plain(value);
}

function part(shape: Shape, objects: Readonly<Record<string, Dict>>): Printed {
  return sorted(objects, object => ({ pairs: pairsOf(shape, dictOf(object)) }));
}

/** Doubles each `$`, so that a printed file can be loaded again. */
export function withEscapedDollars(value: Printed): Printed {
  if (typeof value === "string") return value.replaceAll("$", "$$$$");
  if (typeof value !== "object" || value === null) return value;
  if (!("pairs" in value)) return value.map(withEscapedDollars);
  return { pairs: value.pairs.map(([key, pair]) => [key, withEscapedDollars(pair)] as const) };
}

/**
 * The output uses long forms of ports (version 3.2), names of volumes (3.4), and names of secrets
 * and configs (3.5).
 */
const LEAST_PRINTED_MINOR = 5;

function printedVersion(version: string): string {
  const minor = Number(version.split(".")[1] ?? 0);
  return minor < LEAST_PRINTED_MINOR ? `3.${LEAST_PRINTED_MINOR}` : version;
}

/** The whole file in docker's order: version, services, and the other sections that exist. */
export function printFile(file: ComposeFile): Printed {
  const rest: readonly (readonly [string, Printed])[] = [
    ["networks", part(NETWORK_SHAPE, file.networks)],
    ["volumes", part(VOLUME_SHAPE, file.volumes)],
    ["secrets", part(FILE_OBJECT_SHAPE, file.secrets)],
    ["configs", part(FILE_OBJECT_SHAPE, file.configs)],
  ];
  const extras = Object.keys(file.extras).sort(naturally);
  return {
    pairs: [
      ["version", printedVersion(file.version)],
      ["services", part(SERVICE_SHAPE, file.services)],
      ...rest.filter(([, value]) => !isEmpty(value)),
      ...extras.map(key => [key, plain(file.extras[key])] as const),
    ],
  };
}
