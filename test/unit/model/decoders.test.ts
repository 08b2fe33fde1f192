import { deepStrictEqual, ok } from "node:assert/strict";
import * as fc from "fast-check";
import t from "tap";
import * as json from "../../../src/model/api/decoders.ts";
import { assertProperty } from "../../support/properties.ts";

const decodePart = json.object({
  kind: json.required(json.oneOf(["disk", "port"])),
  size: json.count(9),
});

const FIELDS = {
  name: json.text(4),
  atMs: json.time,
  isUp: json.boolean,
  isNew: json.flag,
  isFull: json.strictBoolean,
  role: json.oneOf(["manager"], "worker"),
  note: json.optional(json.text(4), json.isString),
  tags: json.nonEmpty(json.list(2, json.nonEmpty(json.text(4)))),
  labels: json.textMap(2),
  parts: json.list(3, decodePart),
  main: json.optional(decodePart),
  room: json.nullable(json.object({ size: json.count(9) })),
} satisfies json.FieldsOf<Host>;
const decodeHost = json.object(FIELDS);

interface Part {
  readonly kind: "disk" | "port";
  readonly size: number;
}

interface Host {
  readonly name: string;
  readonly atMs: number;
  readonly isUp: boolean;
  readonly isNew?: true;
  readonly isFull?: boolean;
  readonly role: "manager" | "worker";
  readonly note?: string;
  readonly tags?: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  readonly parts: readonly Part[];
  readonly main?: Part;
  readonly room: { readonly size: number } | null;
}

/** The compiler relates these two functions only if the types are identical, with their modifiers. */
type IsSame<A, B> =
  (<T>() => T extends A ? 1 : 0) extends <T>() => T extends B ? 1 : 0 ? true : false;
true satisfies IsSame<ReturnType<typeof decodeHost>, Host>;
true satisfies IsSame<ReturnType<typeof decodePart>, Part | null>;

const EMPTY: Host = {
  name: "",
  atMs: 0,
  isUp: false,
  role: "worker",
  labels: {},
  parts: [],
  room: null,
};

const word = fc.string({ minLength: 1, maxLength: 4 });
const size = fc.nat(9);
const PLAIN = { noNullPrototype: true };
const part = fc.record({ kind: fc.constantFrom("disk", "port"), size }, PLAIN);
const validHost = fc.record(
  {
    name: word,
    atMs: fc.nat(),
    isUp: fc.boolean(),
    isNew: fc.constant(true),
    isFull: fc.boolean(),
    role: fc.constantFrom("manager", "worker"),
    note: fc.string({ maxLength: 4 }),
    tags: fc.array(word, { minLength: 1, maxLength: 2 }),
    labels: fc.dictionary(word, word, { maxKeys: 2, ...PLAIN }),
    parts: fc.array(part, { maxLength: 3 }),
    main: part,
    room: fc.option(fc.record({ size }, PLAIN)),
  },
  { requiredKeys: ["name", "atMs", "isUp", "role", "labels", "parts", "room"], ...PLAIN },
);
const junk = fc.oneof(
  fc.jsonValue(),
  fc.string({ unit: "binary" }),
  fc.array(fc.oneof(part, word)),
);
const damage = fc.dictionary(fc.constantFrom(...Object.keys(FIELDS), "other"), junk);

t.test("a valid value stays as it is, and any other becomes a valid one", async () => {
  await assertProperty(
    fc.property(validHost, damage, (valid, damaged) => {
      deepStrictEqual(decodeHost(valid), valid);
      const asSent = (value: unknown) => decodeHost(JSON.parse(JSON.stringify(value)));
      const host = asSent({ ...valid, ...damaged });
      deepStrictEqual(asSent(host), host);
      for (const [key, value] of Object.entries(host)) {
        ok(key in FIELDS && value !== undefined, key);
        if (!(key in damaged)) deepStrictEqual(value, Reflect.get(valid, key));
      }
      const { name, note = "", tags = [], labels, parts } = host;
      ok([name, note, ...tags].every(text => Buffer.byteLength(text) <= 4));
      ok(tags.length <= 2 && Object.keys(labels).length <= 2 && parts.length <= 3);
      ok(parts.every(({ kind, size }) => ["disk", "port"].includes(kind) && size <= 9));
    }),
  );
});

t.test("what is missing or invalid becomes empty, or is absent", async t => {
  for (const value of [undefined, null, 1, "name", [], {}]) t.strictSame(decodeHost(value), EMPTY);
  const invalid = { isUp: 1, isNew: false, isFull: 0, role: "", note: 1, tags: [""], main: {} };
  t.strictSame(decodeHost(invalid), EMPTY);
});

t.test("a limit counts the items that were sent, also those that are dropped", async t => {
  const parts = [{ kind: "disk", size: 10 }, { size: 1 }, { kind: "tape" }, { kind: "port" }];
  t.strictSame(decodeHost({ parts }).parts, [{ kind: "disk", size: 0 }]);
});

t.test("a required field may be empty or null, but must be sent", async t => {
  const decode = json.object({
    facts: json.required(json.nullable(json.count())),
    names: json.required(json.names(1), Array.isArray),
  });
  t.strictSame(decode({ facts: null, names: [""] }), { facts: null, names: [] });
  t.equal(decode({ names: [] }), null);
  t.equal(decode({ facts: 1, names: "a" }), null);
});
