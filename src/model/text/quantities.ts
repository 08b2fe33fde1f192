import { ifValid } from "../../base/errors.ts";
import { goQuote } from "../../base/go-text.ts";
import { badRequest } from "../api/validate-errors.ts";

/** Reads and writes durations, sizes and CPUs like Go's libraries. */
const NS_PER_UNIT: ReadonlyMap<string, number> = new Map([
  ["ns", 1],
  ["us", 1e3],
  ["\u00b5s", 1e3],
  ["\u03bcs", 1e3],
  ["ms", 1e6],
  ["s", 1e9],
  ["m", 60e9],
  ["h", 3_600e9],
]);
const DURATION_PART = /^(\d+\.?\d*|\.\d+)([^\d.]*)/;

/** Reads a Go duration ("1m30s") in nanoseconds. Throws the error of time.ParseDuration. */
export function parseDuration(text: string): number {
  const sign = text.startsWith("-") ? -1 : 1;
  let rest = text.replace(/^[+-]/, "");
  if (rest === "0") return 0;
  if (rest === "") throw badRequest(`time: invalid duration ${goQuote(text)}`);
  let ns = 0;
  while (rest !== "") {
    const [part = "", digits = "", unit = ""] = DURATION_PART.exec(rest) ?? [];
    if (part === "") throw badRequest(`time: invalid duration ${goQuote(text)}`);
    if (unit === "") throw badRequest(`time: missing unit in duration ${goQuote(text)}`);
    const factor = NS_PER_UNIT.get(unit);
    if (factor === undefined) {
      throw badRequest(`time: unknown unit ${goQuote(unit)} in duration ${goQuote(text)}`);
    }
    ns += Number(digits) * factor;
    rest = rest.slice(part.length);
  }
  return sign * Math.trunc(ns);
}

export function isDuration(text: string): boolean {
  return ifValid(() => parseDuration(text)) !== null;
}

/** Writes a duration like Go: "1h0m0s", "1.5s", "20ms". */
export function formatDuration(ns: number): string {
  if (ns === 0) return "0s";
  const sign = ns < 0 ? "-" : "";
  const size = Math.abs(ns);
  if (size < 1e3) return `${sign}${size}ns`;
  if (size < 1e6) return `${sign}${decimal(size, 1e3)}\u00b5s`;
  if (size < 1e9) return `${sign}${decimal(size, 1e6)}ms`;
  const minutes = Math.floor(size / 60e9);
  const seconds = `${decimal(size - minutes * 60e9, 1e9)}s`;
  if (minutes === 0) return `${sign}${seconds}`;
  const hours = Math.floor(minutes / 60);
  return `${sign}${hours === 0 ? "" : `${hours}h`}${minutes % 60}m${seconds}`;
}

/** `ns / unit` as a decimal without trailing zeros. `unit` is a power of ten. */
function decimal(ns: number, unit: number): string {
  const whole = Math.floor(ns / unit);
  const digits = String(unit).length - 1;
  const rest = String(ns - whole * unit)
    .padStart(digits, "0")
    .replace(/0+$/, "");
  return rest === "" ? String(whole) : `${whole}.${rest}`;
}

/** The first letters of the units, from 1024^1 to 1024^5. */
const BINARY = "kmgtp";
/**
 * What may follow the letter of a unit, as in `64mb` and `64MiB`. Unlike Docker, this also accepts `64Mi`.
 */
const SUFFIX_ENDS: readonly string[] = ["", "b", "i", "ib"];
const GO_FLOAT = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;

/**
 * Reads "64M", "1.5 GiB" or a plain number in bytes. Units are powers of 1024 (units.RAMInBytes).
 */
export function parseSize(text: string): number {
  // As in Docker, the number ends at the last digit, dot or space, and the rest is the unit.
  const at = Math.max(...[..."0123456789. "].map(char => text.lastIndexOf(char)));
  if (at < 0) throw badRequest(`invalid size: '${text}'`);
  const number = text.slice(0, text[at] === " " ? at : at + 1);
  const suffix = text.slice(at + 1);
  if (!GO_FLOAT.test(number)) {
    throw badRequest(`strconv.ParseFloat: parsing ${goQuote(number)}: invalid syntax`);
  }
  const size = Number(number);
  if (size < 0) throw badRequest(`invalid size: '${text}'`);
  return Math.trunc(size * suffixFactor(suffix));
}

function suffixFactor(suffix: string): number {
  const lower = suffix.toLowerCase();
  if (lower === "" || lower === "b") return 1;
  const power = BINARY.indexOf(lower[0] ?? "") + 1;
  if (power === 0 || !SUFFIX_ENDS.includes(lower.slice(1))) {
    throw badRequest(`invalid suffix: '${suffix.length > 3 ? suffix : lower}'`);
  }
  return 1024 ** power;
}

const NANO_DIGITS = 9;

/** Reads "0.5" CPUs in units of 10^-9 (opts.ParseCPUs). */
export function parseCpus(text: string): number {
  const [, sign = "", whole = "", fraction = "", exponent = "0"] =
    /^([+-]?)(\d*)\.?(\d*)(?:e([+-]?\d+))?$/i.exec(text) ?? [];
  if (whole === "" && fraction === "") {
    throw badRequest(`failed to parse ${text} as a rational number`);
  }
  // Move the decimal point in the text, because a multiplication of floats would round.
  const shift = NANO_DIGITS + Number(exponent) - fraction.length;
  const digits = whole + fraction;
  const cut = shift < 0 ? digits.slice(shift) : "";
  if (/[1-9]/.test(cut)) throw badRequest("value is too precise");
  const nano = shift < 0 ? digits.slice(0, shift) : digits + "0".repeat(shift);
  return Number(`${sign}${nano === "" ? "0" : nano}`);
}

const FLOAT32_DIGITS = 9;

/** The shortest decimal that gives the same float32. Go prints a float32 this way. */
export function shortFloat32(value: number): number {
  const target = Math.fround(value);
  for (let digits = 1; digits < FLOAT32_DIGITS; digits += 1) {
    const short = Number(target.toPrecision(digits));
    if (Math.fround(short) === target) return short;
  }
  return Number(target.toPrecision(FLOAT32_DIGITS));
}
