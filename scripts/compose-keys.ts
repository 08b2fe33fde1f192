import { readFileSync } from "node:fs";

/**
 * Prints the key paths of Compose's JSON schema, for test/golden/compose-keys.txt. `[]` stands for an item
 * of a list, and `*` for a name in a mapping. Each path is followed by the first type of its value.
 *
 *     node scripts/compose-keys.ts compose-go/schema/compose-spec.json v2.18.0
 */

interface Schema {
  readonly $ref?: string;
  readonly $defs?: Readonly<Record<string, Schema>>;
  readonly type?: string | readonly string[];
  readonly allOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly anyOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
}

const [file = "", version = ""] = process.argv.slice(2);
const root: Schema = JSON.parse(readFileSync(file, "utf8"));

function formsOf(schema: Schema): readonly Schema[] {
  const { $ref, allOf = [], oneOf = [], anyOf = [] } = schema;
  const named = $ref === undefined ? [] : (root.$defs?.[$ref.replace("#/$defs/", "")] ?? []);
  return [schema, ...[named, allOf, oneOf, anyOf].flat().flatMap(formsOf)];
}

function linesBelow(schema: Schema, path: string): readonly string[] {
  return formsOf(schema).flatMap(({ properties = {}, patternProperties = {}, items }) => [
    ...Object.entries(properties).flatMap(([key, value]) => {
      const own = path === "" ? key : `${path}.${key}`;
      const [type = "string"] = formsOf(value).flatMap(form => form.type ?? []);
      return [`${own} ${type}`, ...linesBelow(value, own)];
    }),
    ...Object.values(patternProperties).flatMap(value => linesBelow(value, `${path}.*`)),
    ...(items === undefined ? [] : linesBelow(items, `${path}.[]`)),
  ]);
}

// The section `jobs` repeats the keys of services, and is refused as a whole.
const lines = linesBelow(root, "").filter(line => !line.startsWith("jobs."));
const source = `# github.com/compose-spec/compose-go ${version}, schema/compose-spec.json (Apache-2.0)`;
process.stdout.write(`${[source, ...[...new Set(lines)].sort()].join("\n")}\n`);
