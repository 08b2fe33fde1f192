import { ifValid } from "../../../src/base/errors.ts";
import { isDuration } from "../../../src/model/text/quantities.ts";
import { type Dict, isDict } from "./dict.ts";
import { composeError } from "./errors.ts";
import type { Faults, Path } from "./faults.ts";
import { parsePortMappings } from "./ports.ts";
import type { Rule, TypeName } from "./rules.ts";
import { composeSchema } from "./schema.ts";

/**
 * Checks a file against the format, and reports its most specific fault with docker's text. If
 * several forms are allowed and none fits, docker reports the fault of the form with the best
 * score. A successful check adds one to the score, and a fault subtracts two.
 */
interface Fault {
  readonly kind: "type" | "one-of" | "other";
  readonly path: Path;
  readonly text: string;
  /** The allowed types, in a fault of kind "type". */
  readonly wanted?: readonly TypeName[];
  /** The name of an unknown key. */
  readonly key: string | null;
}

interface Outcome {
  readonly faults: Fault[];
  score: number;
}

interface Place {
  readonly path: Path;
  readonly outcome: Outcome;
}

function newOutcome(): Outcome {
  return { faults: [], score: 0 };
}

function fault(
  { path, outcome }: Place,
  kind: Fault["kind"],
  text: string,
  key: string | null = null,
): void {
  outcome.faults.push({ kind, path, text, key });
  outcome.score -= 2;
}

function take(outcome: Outcome, other: Outcome): void {
  outcome.faults.push(...other.faults);
  outcome.score += other.score;
}

function typeOf(value: unknown): TypeName {
  if (value === null || value === undefined) return "null";
  if (Array.isArray(value)) return "array";
  if (typeof value === "number") return Number.isInteger(value) ? "integer" : "number";
  if (typeof value === "bigint") return "integer";
  if (typeof value === "string") return "string";
  return typeof value === "boolean" ? "boolean" : "object";
}

function alone(schema: Rule, value: unknown, path: readonly string[]): Outcome {
  const outcome = newOutcome();
  check(schema, value, { path, outcome });
  return outcome;
}

function check(schema: Rule, value: unknown, place: Place): void {
  const given = typeOf(value);
  const { types } = schema;
  const fits =
    types === undefined ||
    types.includes(given) ||
    (given === "integer" && types.includes("number"));
  if (!fits) {
    const expected = types.length > 1 ? `[${types.join(",")}]` : types.join();
    const text = `Invalid type. Expected: ${expected}, given: ${given}`;
    place.outcome.faults.push({ kind: "type", path: place.path, text, wanted: types, key: null });
    place.outcome.score -= 2;
    return;
  }
  checkAlternatives(schema, value, place);
  if (Array.isArray(value)) checkArray(schema, value, place);
  if (isDict(value)) checkKeys(schema, value, place);
  if (typeof value === "number" || typeof value === "bigint") {
    checkNumber(schema, Number(value), place);
  }
  checkAllowed(schema, value, place);
  if (typeof value === "string") checkText(schema, value, place);
  if (isDict(value)) checkProperties(schema, value, place);
  place.outcome.score += 1;
}

function checkAlternatives(schema: Rule, value: unknown, place: Place): void {
  place.outcome.score += 1;
  if (schema.oneOf === undefined) return;
  let valid = 0;
  let best: Outcome | null = null;
  for (const rule of schema.oneOf) {
    const tried = alone(rule, value, place.path);
    if (tried.faults.length === 0) valid += 1;
    else if (valid === 0 && (best === null || tried.score > best.score)) best = tried;
  }
  if (valid === 1) return;
  fault(place, "one-of", "Must validate one and only one schema (oneOf)");
  if (valid === 0 && best !== null) take(place.outcome, best);
}

function checkArray(schema: Rule, items: readonly unknown[], place: Place): void {
  const { items: rule } = schema;
  if (rule !== undefined) {
    items.forEach((item, i) => {
      take(place.outcome, alone(rule, item, [...place.path, String(i)]));
    });
  }
  if (schema.unique === true) {
    const seen = new Map<string, number>();
    items.forEach((item, j) => {
      const text = JSON.stringify(item, (_key, item) =>
        typeof item === "bigint" ? String(item) : item,
      );
      const i = seen.get(text);
      if (i !== undefined) fault(place, "other", `array items[${i},${j}] must be unique`);
      seen.set(text, j);
    });
  }
  place.outcome.score += 1;
}

function checkKeys(schema: Rule, dict: Dict, place: Place): void {
  for (const key of schema.required ?? []) {
    if (key in dict) place.outcome.score += 1;
    else fault(place, "other", `${key} is required`);
  }
  for (const [key, value] of Object.entries(dict)) {
    const patterns = (schema.patterns ?? []).filter(([pattern]) => pattern.test(key));
    for (const [, rule] of patterns) {
      take(place.outcome, alone(rule, value, [...place.path, key]));
    }
    const known = schema.properties !== undefined && Object.hasOwn(schema.properties, key);
    if (patterns.length > 0) place.outcome.score += 1;
    else if (!known && schema.closed === true) {
      fault(place, "other", `Additional property ${key} is not allowed`, key);
    }
  }
  place.outcome.score += 1;
}

function checkProperties(schema: Rule, dict: Dict, place: Place): void {
  for (const [key, rule] of Object.entries(schema.properties ?? {})) {
    if (!Object.hasOwn(dict, key)) continue;
    check(rule, dict[key], { path: [...place.path, key], outcome: place.outcome });
  }
}

function checkNumber(schema: Rule, value: number, place: Place): void {
  if (schema.least !== undefined && value < schema.least) {
    fault(place, "other", `Must be greater than or equal to ${schema.least}`);
  }
  if (schema.format === "ports" && !isPorts(String(Math.trunc(value)))) {
    fault(place, "other", "Does not match format 'ports'");
  }
  place.outcome.score += 1;
}

function checkAllowed(schema: Rule, value: unknown, place: Place): void {
  const { allowed } = schema;
  if (allowed !== undefined && !allowed.some(choice => choice === value)) {
    const list = allowed.map(choice => JSON.stringify(choice)).join(", ");
    fault(place, "other", `${fieldOf(place.path)} must be one of the following: ${list}`);
  }
  place.outcome.score += 1;
}

function checkText(schema: Rule, text: string, place: Place): void {
  const { format } = schema;
  const fits = format === undefined || (format === "ports" ? isPorts(text) : isDuration(text));
  if (!fits) fault(place, "other", `Does not match format '${format}'`);
  place.outcome.score += 1;
}

function isPorts(text: string): boolean {
  return ifValid(() => parsePortMappings(text)) !== null;
}

function fieldOf(path: readonly string[]): string {
  return path.length === 0 ? "(root)" : path.join(".");
}

const HUMAN_NAMES: Readonly<Partial<Record<TypeName, string>>> = {
  object: "mapping",
  array: "list",
};

function humanNames(types: readonly TypeName[]): string {
  const names = types.map(type => HUMAN_NAMES[type] ?? type);
  const last = names.at(-1) ?? "";
  return names.length > 1 ? `${names.slice(0, -1).join(", ")} or ${last}` : last;
}

/** The deepest fault wins, then one of kind "type". */
function worst(faults: readonly Fault[]): { readonly path: Path; readonly message: string } | null {
  const depth = (fault: Fault): number => Math.max(1, fault.path.join(".").split(".").length);
  let at = 0;
  faults.forEach((fault, i) => {
    const held = faults[at] ?? fault;
    const deeper = depth(fault) > depth(held);
    const typed = depth(fault) === depth(held) && fault.kind === "type" && held.kind !== "type";
    if (deeper || typed) at = i;
  });
  const chosen = faults[at];
  if (chosen === undefined) return null;
  const { path, wanted, kind } = chosen;
  const field = fieldOf(path);
  if (wanted !== undefined) return { path, message: `${field} must be a ${humanNames(wanted)}` };
  const { text, key } = (kind === "one-of" ? faults[at + 1] : undefined) ?? chosen;
  return { path: key === null ? path : [...path, key], message: `${field} ${text}` };
}

/**
 * Splits faults into independent ones. The faults of an alternative follow that of the choice, and
 * are below its path.
 */
function independent(faults: readonly Fault[]): readonly (readonly Fault[])[] {
  const groups: Fault[][] = [];
  for (const fault of faults) {
    const group = groups.at(-1);
    const first = group?.[0];
    const isInside =
      first?.kind === "one-of" && first.path.every((part, i) => part === fault.path[i]);
    if (isInside) group?.push(fault);
    else groups.push([fault]);
  }
  return groups;
}

/**
 * Adds docker's error for each place that does not have the form that the file's version allows.
 * Throws if the version is unknown.
 */
export function validateFile(file: Dict, version: string, faults: Faults): void {
  const schema = composeSchema(version);
  if (schema === undefined) throw composeError(`unsupported Compose file version: ${version}`);
  for (const group of independent(alone(schema, file, []).faults)) {
    const chosen = worst(group);
    if (chosen !== null) faults.add(chosen.path, chosen.message);
  }
}
