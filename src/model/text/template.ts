import { SwarmError } from "../../base/errors.ts";
import { TemplateBudget } from "./go-template/budget.ts";
import { FunctionFault, type TemplateFunction } from "./go-template/functions.ts";
import { compileGoTemplate, TemplateFault } from "./go-template/template.ts";
import { GoStruct, type Value } from "./go-template/values.ts";

/** Expands the placeholders in a service's spec, such as `{{.Task.Slot}}`. */

/** Limit of characters in a template. Configs can be templates, and even the largest one fits. */
const TEMPLATE_LIMIT_CHARS = 1_024_000;

/** The values for the placeholders of a service (SwarmKit template/context.go). */
export interface PlaceholderFacts {
  readonly service: {
    readonly id: string;
    readonly name: string;
    readonly labels: Readonly<Record<string, string>>;
  };
  readonly node: {
    readonly id: string;
    readonly hostname: string;
    readonly os: string;
    readonly architecture: string;
  };
  readonly task: { readonly id: string; readonly name: string; readonly slot: string };
}

/**
 * The facts in the form for templates. The names of the types appear in Docker's error messages.
 */
export function placeholderContext({ service, node, task }: PlaceholderFacts): GoStruct {
  return new GoStruct("*template.Context", {
    Service: new GoStruct("struct { ID string; Name string; Labels map[string]string }", {
      ID: service.id,
      Name: service.name,
      Labels: service.labels,
    }),
    Node: new GoStruct("struct { ID string; Hostname string; Platform template.Platform }", {
      ID: node.id,
      Hostname: node.hostname,
      Platform: new GoStruct("template.Platform", {
        Architecture: node.architecture,
        OS: node.os,
      }),
    }),
    Task: new GoStruct("struct { ID string; Name string; Slot string }", {
      ID: task.id,
      Name: task.name,
      Slot: task.slot,
    }),
  });
}

const FUNCTIONS: ReadonlyMap<string, TemplateFunction> = new Map([["join", join]]);

export interface TemplateExtras {
  /** Functions in addition to Go's built-in ones and `join`. */
  readonly functions?: ReadonlyMap<string, TemplateFunction>;
  /** Limits the steps and characters of the evaluation. Default: a new budget for this template alone. */
  readonly budget?: TemplateBudget | undefined;
}

/**
 * Evaluates `text` as a Go template. Throws invalid_argument for an invalid template, and for one
 * that uses a missing field.
 */
export function expandTemplate(
  text: string,
  context: Value,
  { functions: extra = new Map(), budget }: TemplateExtras = {},
): string {
  if (!text.includes("{{")) return text;
  if (text.length > TEMPLATE_LIMIT_CHARS) {
    const limit = `${TEMPLATE_LIMIT_CHARS} characters`;
    throw new SwarmError("invalid_argument", `a template of more than ${limit} is too long`);
  }
  const functions = new Map([...FUNCTIONS, ...extra]);
  try {
    const options = {
      name: "expansion",
      functions,
      missingKey: "error" as const,
      ...(budget !== undefined && { budget }),
    };
    return compileGoTemplate(text, options).execute(context);
  } catch (error) {
    if (error instanceof TemplateFault) throw new SwarmError("invalid_argument", error.message);
    throw error;
  }
}

/**
 * Evaluates the template of a host name or a volume's name. The leader does this for each task, so
 * the limits are low.
 */
export function expandName(text: string, context: Value): string {
  if (!text.includes("{{")) return text;
  const budget = new TemplateBudget({ steps: 1_000, characters: 20_000 });
  return expandTemplate(text, context, { budget });
}

/** The variables (`NAME=value`) of a spec by name, with their placeholders replaced. */
export function expandEnvironment(
  entries: readonly string[],
  context: GoStruct,
  budget?: TemplateBudget,
): ReadonlyMap<string, string> {
  return new Map(
    entries.map(entry => {
      const [name = "", ...value] = expandTemplate(entry, context, { budget }).split("=");
      return [name, value.join("=")];
    }),
  );
}

/** `join SEPARATOR TEXT…` */
function join([separator, ...texts]: readonly Value[]): string {
  if (typeof separator !== "string" || !texts.every(text => typeof text === "string")) {
    throw new FunctionFault("needs a separator and strings");
  }
  return texts.join(separator);
}
