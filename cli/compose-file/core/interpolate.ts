import { errorMessage } from "../../../src/base/errors.ts";
import { type Dict, dictOf, isDict } from "./dict.ts";
import { composeError, quoted } from "./errors.ts";
import type { Faults, Path } from "./faults.ts";

/** Returns a variable of the caller's environment. Undefined if it is not set. */
export type LookUp = (name: string) => string | undefined;

export interface Variables {
  readonly lookUp: LookUp;
  /** Told of a variable that has neither a value nor a default. It becomes an empty text. */
  onUnset(name: string): void;
  /**
   * The dialect of `docker compose`: a dollar that begins no variable is text, a default may have
   * braces, and all values stay strings.
   */
  readonly isCompose?: boolean;
  /** Errors leave out the string, which may be a password. */
  readonly hidesValues?: boolean;
}

interface Filling extends Variables {
  /** Throws docker's error for a part that is not a variable, or for a missing one. */
  refuse(template: string): never;
  /** Throws the error for a required variable without a value. */
  miss(message: string): never;
}

/** The part behind a name in braces, such as `:-default`. */
const OPERATION = /^(:?)([-?+])(.*)$/s;

function nameAt(text: string, at: number): string {
  const name = /[_a-z][_a-z0-9]*/iy;
  name.lastIndex = at;
  return name.exec(text)?.[0] ?? "";
}

/** The position of the brace that closes a variable. Variables inside it have their own braces. */
function closingBrace(text: string, from: number): number {
  let inner = 0;
  for (let at = from; at < text.length; at += 1) {
    if (text.startsWith("${", at)) inner += 1;
    else if (text[at] === "}" && inner === 0) return at;
    else if (text[at] === "}") inner -= 1;
  }
  return -1;
}

/** The same for `docker compose`. It counts all braces, but not one that follows an opening brace. */
function matchingBrace(text: string, from: number): number {
  let inner = 0;
  for (let at = from; at < text.length; at += 1) {
    if (text[at] === "}" && inner === 0) return at;
    if (text[at] === "}") inner -= 1;
    if (text[at] !== "{") continue;
    inner += 1;
    at += 1;
  }
  const last = text.lastIndexOf("}");
  return last < from ? -1 : last;
}

function plain(name: string, { lookUp, onUnset }: Variables): string {
  const value = lookUp(name);
  if (value === undefined) onUnset(name);
  return value ?? "";
}

/** With a colon, an empty variable counts as missing. */
function operated(name: string, operation: string, filling: Filling): string | null {
  const [, colon, operator, rest = ""] = OPERATION.exec(operation) ?? [];
  const value = filling.lookUp(name);
  const isMissing = value === undefined || (colon === ":" && value === "");
  if (operator === "+") return isMissing ? "" : filled(rest, filling);
  if (operator === "-") return isMissing ? filled(rest, filling) : value;
  if (operator !== "?") return null;
  return isMissing ? filling.miss(`required variable ${name} is missing a value: ${rest}`) : value;
}

/** Reads what follows a dollar. Returns its value, and the position behind it. */
function variableAt(
  text: string,
  start: number,
  filling: Filling,
): readonly [value: string, next: number] {
  if (text[start] === "$") return ["$", start + 1];
  const isBraced = text[start] === "{";
  const name = nameAt(text, isBraced ? start + 1 : start);
  if (name === "" && !isBraced && filling.isCompose === true) return ["$", start];
  if (name === "") return filling.refuse(text);
  if (!isBraced) return [plain(name, filling), start + name.length];
  const end = start + 1 + name.length;
  const close = (filling.isCompose === true ? matchingBrace : closingBrace)(text, end);
  if (close === end) return [plain(name, filling), close + 1];
  const value = close < 0 ? null : operated(name, text.slice(end, close), filling);
  return value === null ? filling.refuse(text) : [value, close + 1];
}

function filled(text: string, filling: Filling): string {
  let result = "";
  let at = 0;
  for (let dollar = text.indexOf("$"); dollar >= 0; dollar = text.indexOf("$", at)) {
    const [value, next] = variableAt(text, dollar + 1, filling);
    result += text.slice(at, dollar) + value;
    at = next;
  }
  return result + text.slice(at);
}

/** Replaces the variables in one string. `path` names its place in errors. */
export function substitute(text: string, path: string, variables: Variables): string {
  const refuse = (template: string): never => {
    const shown = variables.hidesValues === true ? "" : `: ${quoted(template)}`;
    throw composeError(
      `invalid interpolation format for ${path}${shown}; you may need to escape any $ with another $`,
    );
  };
  const miss = (message: string): never => {
    if (variables.isCompose !== true) return refuse(message);
    throw composeError(`${path}: ${message.replace(/: $/, "")}`);
  };
  return filled(text, { ...variables, refuse, miss });
}

type Cast = (text: string) => unknown;

function toInt(text: string): number {
  if (/^[+-]?\d+$/.test(text)) return Number(text);
  throw composeError(`strconv.Atoi: parsing ${quoted(text)}: invalid syntax`);
}

function toFloat(text: string): number {
  if (/^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(text)) return Number(text);
  throw composeError(`strconv.ParseFloat: parsing ${quoted(text)}: invalid syntax`);
}

/** Null for a text that is not a boolean. */
export function booleanOf(text: string): boolean | null {
  const word = text.toLowerCase();
  if (["y", "yes", "true", "on"].includes(word)) return true;
  return ["n", "no", "false", "off"].includes(word) ? false : null;
}

function toBoolean(text: string): boolean {
  const value = booleanOf(text);
  if (value === null) throw composeError(`invalid boolean: ${text}`);
  return value;
}

/** Converts the text of a variable if the schema wants another type. `*` stands for any name. */
const CASTS: readonly (readonly [string, Cast])[] = [
  ["services.*.configs.[].mode", toInt],
  ["services.*.secrets.[].mode", toInt],
  ["services.*.healthcheck.retries", toInt],
  ["services.*.healthcheck.disable", toBoolean],
  ["services.*.deploy.replicas", toInt],
  ["services.*.deploy.update_config.parallelism", toInt],
  ["services.*.deploy.update_config.max_failure_ratio", toFloat],
  ["services.*.deploy.rollback_config.parallelism", toInt],
  ["services.*.deploy.rollback_config.max_failure_ratio", toFloat],
  ["services.*.deploy.restart_policy.max_attempts", toInt],
  ["services.*.deploy.placement.max_replicas_per_node", toInt],
  ["services.*.ports.[].target", toInt],
  ["services.*.ports.[].published", toInt],
  ["services.*.scale", toInt],
  ["services.*.ulimits.*", toInt],
  ["services.*.ulimits.*.hard", toInt],
  ["services.*.ulimits.*.soft", toInt],
  ["services.*.privileged", toBoolean],
  ["services.*.oom_score_adj", toInt],
  ["services.*.read_only", toBoolean],
  ["services.*.stdin_open", toBoolean],
  ["services.*.tty", toBoolean],
  ["services.*.volumes.[].read_only", toBoolean],
  ["services.*.volumes.[].volume.nocopy", toBoolean],
  ["networks.*.enable_ipv4", toBoolean],
  ["networks.*.enable_ipv6", toBoolean],
  ["networks.*.external", toBoolean],
  ["networks.*.internal", toBoolean],
  ["networks.*.attachable", toBoolean],
  ["volumes.*.external", toBoolean],
  ["secrets.*.external", toBoolean],
  ["configs.*.external", toBoolean],
];

function castOf(path: string): Cast | undefined {
  const parts = path.split(".");
  return CASTS.find(([pattern]) => {
    const wanted = pattern.split(".");
    return (
      wanted.length === parts.length && wanted.every((part, i) => part === "*" || part === parts[i])
    );
  })?.[1];
}

/** A place in the file. Docker writes it with `[]` for any item of a list. */
interface Place {
  readonly path: Path;
  readonly shown: string;
}

function interpolateText(text: string, { shown }: Place, variables: Variables): unknown {
  const value = substitute(text, shown, variables);
  const cast = value === text || variables.isCompose === true ? undefined : castOf(shown);
  if (cast === undefined) return value;
  try {
    return cast(value);
  } catch (error) {
    const why = errorMessage(error);
    throw composeError(
      `error while interpolating ${shown}: failed to cast to expected type: ${why}`,
    );
  }
}

function interpolateValue(
  value: unknown,
  place: Place,
  variables: Variables,
  faults: Faults,
): unknown {
  if (typeof value === "string") {
    return faults.attempt(place.path, () => interpolateText(value, place, variables), value);
  }
  const isList = Array.isArray(value);
  if (!isList && !isDict(value)) return value;
  const entries = Object.entries(value).map(([key, item]): [string, unknown] => {
    const shown = [...(place.shown === "" ? [] : [place.shown]), isList ? "[]" : key].join(".");
    return [key, interpolateValue(item, { path: [...place.path, key], shown }, variables, faults)];
  });
  return isList ? entries.map(([, item]) => item) : Object.fromEntries(entries);
}

/**
 * Replaces the variables in all values, but not in keys: $V, ${V}, ${V:-d}, ${V-d}, ${V:?why},
 * ${V?why}, ${V:+d}, ${V+d}. A default may contain variables. $$ becomes a dollar. A changed value
 * gets the type for its place, such as a number.
 *
 * The reader of `docker stack` takes the first `-` anywhere for the operator, also behind $V. It
 * reads "${V:?not-set}" as "set" and "$V-alpine" as "$V", so this follows `docker compose`.
 */
export function interpolate(file: Dict, variables: Variables, faults: Faults): Dict {
  return dictOf(interpolateValue(file, { path: [], shown: "" }, variables, faults));
}
