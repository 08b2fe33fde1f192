import type { TemplateFunction } from "../../src/model/text/go-template/functions.ts";
import { compileGoTemplate, TemplateFault } from "../../src/model/text/go-template/template.ts";
import { isList, show, type Value } from "../../src/model/text/go-template/values.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";

/** The functions that docker adds to those of Go, for `--format`. */
const FUNCTIONS: ReadonlyMap<string, TemplateFunction> = new Map<string, TemplateFunction>([
  ["json", ([value]) => JSON.stringify(value ?? null)],
  ["join", ([list, separator]) => (isList(list) ? list.map(show).join(show(separator)) : "")],
  ["split", ([text, separator]) => show(text).split(show(separator))],
  ["upper", ([text]) => show(text).toUpperCase()],
  ["lower", ([text]) => show(text).toLowerCase()],
  ["title", ([text]) => show(text).replace(/\b\p{Ll}/gu, letter => letter.toUpperCase())],
  ["pad", ([text, before, after]) => padded(show(text), Number(before), Number(after))],
  ["truncate", ([text, length]) => show(text).slice(0, Math.max(0, Number(length)))],
]);
/** Go refuses wider fields in its own formats, too. */
const MAX_PAD = 1_000_000;

function padded(text: string, before: number, after: number): string {
  if (text === "") return text;
  const spaces = (count: number): string => " ".repeat(Math.min(Math.max(0, count), MAX_PAD));
  return spaces(before) + text + spaces(after);
}

/** docker's objects have Go names. Names in JSON differ only in upper and lower case. */
function anyCase(map: { readonly [key: string]: Value }, name: string): Value {
  if (Object.hasOwn(map, name)) return map[name];
  const wanted = name.toLowerCase();
  return Object.entries(map).find(([key]) => key.toLowerCase() === wanted)?.[1];
}

function fault(error: unknown): unknown {
  if (!(error instanceof TemplateFault)) return error;
  return new CliError(`template parsing error: ${error.message}`, EXIT_USAGE);
}

/** Lists have a fixed set of fields, so another name is a mistake and no missing value. */
function oneOfFields(fields: readonly string[]): typeof anyCase {
  return (map, name) => {
    const value = anyCase(map, name);
    if (value !== undefined) return value;
    const usage = `there is no field .${name}: use .${fields.join(", .")}`;
    throw new CliError(`template parsing error: ${usage}`, EXIT_USAGE);
  };
}

/**
 * Compiles the argument of `--format`. Throws CliError (exit code 2) if it is not a template. With
 * `fields`, the result throws one for any other field.
 */
export function compileTemplate(
  source: string,
  { fields }: { readonly fields?: readonly string[] } = {},
): (data: unknown) => string {
  const unescaped = source.replaceAll("\\n", "\n").replaceAll("\\t", "\t");
  const field = fields === undefined ? anyCase : oneOfFields(fields);
  const options = { functions: FUNCTIONS, missingKey: "no value", field } as const;
  try {
    const template = compileGoTemplate(unescaped, { name: "", ...options });
    return data => {
      try {
        return template.execute(data as Value);
      } catch (error) {
        throw fault(error);
      }
    };
  } catch (error) {
    throw fault(error);
  }
}
