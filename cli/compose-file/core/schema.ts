import {
  ANYTHING,
  arrayOf,
  BOOLEAN,
  DURATION,
  either,
  INTEGER,
  mappingTo,
  NOTHING,
  NUMBER,
  type Rule,
  STRING,
  STRINGS,
  UNIQUE_STRINGS,
} from "./rules.ts";
import {
  type Kind,
  type Leaf,
  PORT_SHAPE,
  SECTION_SHAPES,
  SERVICE_SHAPE,
  type Shape,
} from "./shapes.ts";

/** The last version of the format. A file without a version is read as this one. */
export const NEWEST_VERSION = "3.13";
const NEWEST_MINOR = 13;

const NAME = /^[a-zA-Z0-9._-]+$/;
const EXTENSION = /^x-/;

const COMMAND = either(STRING, STRINGS);
const STRING_OR_LIST = either(STRING, UNIQUE_STRINGS);
const LIST_OR_DICT = either(
  { types: ["object"], patterns: [[/.+/, { types: ["string", "number", "null"] }]], closed: true },
  UNIQUE_STRINGS,
);

type Versioned = (minor: number) => Rule;

const LEAVES: Readonly<Record<Leaf, Rule | Versioned>> = {
  text: STRING,
  boolean: BOOLEAN,
  integer: INTEGER,
  count: INTEGER,
  float32: NUMBER,
  duration: DURATION,
  bytes: STRING,
  swap: STRING,
  command: COMMAND,
  "text-or-list": STRING_OR_LIST,
  texts: UNIQUE_STRINGS,
  "number-texts": arrayOf({ types: ["string", "number"] }, true),
  "health-test": COMMAND,
  "text-map": mappingTo("string", "number"),
  labels: LIST_OR_DICT,
  environment: LIST_OR_DICT,
  hosts: LIST_OR_DICT,
  ulimit: either(INTEGER, {
    types: ["object"],
    properties: { hard: INTEGER, soft: INTEGER },
    closed: true,
    required: ["soft", "hard"],
  }),
  external: { types: ["boolean", "object"], properties: { name: STRING }, closed: true },
  ports,
  dependencies: UNIQUE_STRINGS,
};

function ports(minor: number): Rule {
  if (minor < 2) return arrayOf({ types: ["string", "number"], format: "ports" }, true);
  const short = (["number", "string"] as const).map(
    (type): Rule => ({ types: [type], format: "ports" }),
  );
  return arrayOf(either(...short, ruleOf(PORT_SHAPE, minor)), true);
}

function ruleOf(kind: Kind, minor: number): Rule {
  const rule = kind.accepts ?? ownRule(kind, minor);
  return typeof rule === "function" ? rule(minor) : rule;
}

function ownRule(kind: Kind, minor: number): Rule | Versioned {
  if (kind.is === "struct") return structRule(kind, minor);
  if (kind.is === "list") {
    const items = ruleOf(kind.of, minor);
    // Docker refuses a list of texts with two equal ones.
    return arrayOf(items, items === STRING);
  }
  return kind.is === "map" ? mapRule(kind, minor) : LEAVES[kind.is];
}

function mapRule(kind: Kind & { is: "map" }, minor: number): Rule {
  const value = ruleOf(kind.of, minor);
  if (kind.join === "replace") return { types: ["object"], patterns: [[/^[a-z]+$/, value]] };
  // A network needs no settings, so it may be a name in a list, or a name without a value.
  return either(UNIQUE_STRINGS, named(either(value, NOTHING)));
}

function structRule(shape: Shape, minor: number): Rule {
  const isText = shape.short !== undefined || shape.shortVolume === true;
  if (isText && minor < (shape.longSince ?? 0)) return STRING;
  const known = [...shape.fields, ...Object.entries(shape.dropped ?? {})]
    .filter(([, { since = 0 }]) => since <= minor)
    .map(([key, kind]) => [key, ruleOf(kind, minor)] as const);
  const long: Rule = {
    types: shape.nullable === true ? ["object", "null"] : ["object"],
    properties: Object.fromEntries(known),
    closed: minor < (shape.openSince ?? Number.POSITIVE_INFINITY),
    ...(shape.required === undefined ? {} : { required: shape.required }),
    ...(shape.extras === true ? extensions(minor, 7) : {}),
  };
  return isText ? either(STRING, long) : long;
}

/** From version 3.`since` on, the user's own keys (x-…) are allowed. */
function extensions(minor: number, since: number): Rule {
  return minor < since ? {} : { patterns: [[EXTENSION, ANYTHING]] };
}

function named(value: Rule, closed = true): Rule {
  return { types: ["object"], patterns: [[NAME, value]], closed };
}

function fileRule(minor: number): Rule {
  const sections = Object.entries({ services: SERVICE_SHAPE, ...SECTION_SHAPES })
    .filter(([, { since = 0 }]) => since <= minor)
    .map(([section, shape]) => {
      // Docker does not check the names of networks.
      return [section, named(ruleOf(shape, minor), section !== "networks")] as const;
    });
  return {
    types: ["object"],
    properties: { version: STRING, ...Object.fromEntries(sections) },
    closed: true,
    ...extensions(minor, 4),
  };
}

/**
 * The rules for version "3.N" of the format
 * (docs.docker.com/reference/compose-file/legacy-versions), derived from shapes.ts. Undefined for
 * other formats.
 */
export function composeSchema(version: string): Rule | undefined {
  const minor = /^3\.(\d|1\d)$/.exec(version)?.[1];
  if (minor === undefined || Number(minor) > NEWEST_MINOR) return undefined;
  return fileRule(Number(minor));
}
