/**
 * The values that docker's reader (yaml.v3) gives to words without quotes. It mixes YAML 1.2 and
 * 1.1: octal numbers are 0400 and 0o400, and yes and no are texts.
 */
const WORDS: ReadonlyMap<string, null | boolean | number> = new Map<
  string,
  null | boolean | number
>([
  ["", null],
  ["~", null],
  ["null", null],
  ["Null", null],
  ["NULL", null],
  ["true", true],
  ["True", true],
  ["TRUE", true],
  ["false", false],
  ["False", false],
  ["FALSE", false],
  [".inf", Number.POSITIVE_INFINITY],
  ["+.inf", Number.POSITIVE_INFINITY],
  ["-.inf", Number.NEGATIVE_INFINITY],
  [".nan", Number.NaN],
]);

const INTEGERS: readonly (readonly [RegExp, number])[] = [
  [/^([-+]?)0b([01]+)$/, 2],
  [/^([-+]?)0o([0-7]+)$/, 8],
  [/^([-+]?)0([0-7]+)$/, 8],
  [/^([-+]?)0x([0-9a-fA-F]+)$/, 16],
  [/^([-+]?)(0|[1-9]\d*)$/, 10],
];
const PREFIXES: Readonly<Record<number, string>> = { 2: "0b", 8: "0o", 16: "0x" };
const FLOAT = /^[-+]?(\.\d+|\d+(\.\d*)?)([eE][-+]?\d+)?$/;

/**
 * A whole number that a float64 cannot represent becomes a bigint, so that ids and keys keep their
 * digits.
 */
export function plainScalar(text: string): null | boolean | number | bigint | string {
  const word = WORDS.get(text);
  if (word !== undefined) return word;
  if (!/^[-+.\d]/.test(text)) return text;
  const digits = text.replaceAll("_", "");
  for (const [pattern, base] of INTEGERS) {
    const [, sign = "", number = ""] = pattern.exec(digits) ?? [];
    if (number === "") continue;
    const value = Number.parseInt(sign + number, base);
    if (Number.isSafeInteger(value)) return value;
    const size = BigInt((PREFIXES[base] ?? "") + number);
    return sign === "-" ? -size : size;
  }
  return FLOAT.test(digits) ? Number(digits) : text;
}
