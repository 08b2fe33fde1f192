import * as fc from "fast-check";
import t from "tap";
import { readDotenv } from "../../../cli/compose-file/core/project/dotenv.ts";
import { isSwarmError } from "../../../src/base/errors.ts";
import { assertProperty } from "../../support/properties.ts";

function read(text: string, caller: Readonly<Record<string, string>> = {}): Map<string, string> {
  const values = new Map<string, string>();
  const given = new Map(Object.entries(caller));
  readDotenv({ name: ".env", text }, values, {
    lookUp: name => given.get(name),
    onUnset: () => undefined,
  });
  return values;
}

const NAME = fc.stringMatching(/^[A-Za-z_][A-Za-z0-9_.]{0,8}$/);
const AWKWARD = fc.string({ unit: fc.constantFrom(..."a1 \t\n\r#$'\"\\{}=:-é") });

function doubleQuoted(value: string): string {
  return `"${value.replaceAll(/["\\$]/g, "\\$&").replaceAll("\r", "\\r")}"`;
}

/** A value, and one of the ways to write it. */
const WRITTEN = fc.oneof(
  AWKWARD.map(value => ({ value, text: doubleQuoted(value) })),
  AWKWARD.filter(value => !/[\\\r]/.test(value)).map(value => ({
    value,
    text: `'${value.replaceAll("'", "\\'")}'`,
  })),
  fc
    .stringMatching(/^[\w$/]([\w$'"\\=:{} ]*[\w$#])?$/)
    .filter(value => !value.includes(" #"))
    .map(value => ({
      value,
      text: value.replaceAll("$", "$$$$"),
    })),
);

const ASSIGNMENT = fc.record({
  before: fc.constantFrom("", "  ", "export ", "\n", "# it's a comment\n"),
  name: NAME,
  sign: fc.constantFrom("=", " = ", ": "),
  written: WRITTEN,
  after: fc.constantFrom("", "  ", ' # a "comment'),
});

t.test("each way to write and save a value gives that value, and the last one wins", async () => {
  const saved = [fc.constantFrom("\n", "\r\n", "\r"), fc.constantFrom("", "\ufeff")] as const;
  await assertProperty(
    fc.property(fc.array(ASSIGNMENT), ...saved, (all, lineEnd, mark) => {
      const lines = all.map(one => one.before + one.name + one.sign + one.written.text + one.after);
      const found = read(mark + lines.join("\n").replaceAll("\n", lineEnd));
      const wanted = new Map(all.map(({ name, written }) => [name, written.value]));
      return JSON.stringify([...found]) === JSON.stringify([...wanted]);
    }),
  );
});

t.test("a variable gives its value unchanged, and the caller's wins", async () => {
  await assertProperty(
    fc.property(AWKWARD, AWKWARD, (own, caller) => {
      const text = `A=${doubleQuoted(own)}\nB=$A`;
      return read(text).get("B") === own && read(text, { A: caller }).get("B") === caller;
    }),
  );
});

t.test("any text is read, or refused with its line", async () => {
  await assertProperty(
    fc.property(AWKWARD, text => {
      try {
        return [...read(text).keys()].every(name => /^[^\s=]+$/.test(name));
      } catch (error) {
        return isSwarmError(error) && /\.env: line \d+/.test(error.message);
      }
    }),
    { numRuns: 1000 },
  );
});

t.test("errors name the line, but no value", async t => {
  const faults = [
    ['A="1\n2"\nB="hunter2', ".env: line 3: the value of B has no closing quote"],
    [
      "A=1\nhunter2+/\n",
      ".env: line 2: invalid line. Write NAME=VALUE, and put several lines in quotes",
    ],
    [
      "A=hunter2$" + "{",
      "invalid interpolation format for .env: line 1; you may need to escape any $ with another $",
    ],
  ] as const;
  for (const [text, message] of faults) t.throws(() => read(text), { message });
});
