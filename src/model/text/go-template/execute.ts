import { BudgetFault, TemplateBudget } from "./budget.ts";
import { ARGUMENTS, BUILTINS, FunctionFault, type TemplateFunction, zeroOf } from "./functions.ts";
import { ROOT } from "./parser.ts";
import type { Command, Operand, Pipeline, Statement, Template } from "./syntax.ts";
import {
  isList,
  isMap,
  isStruct,
  isTrue,
  show,
  sortedEntries,
  typeName,
  type Value,
} from "./values.ts";

/**
 * Executes a parsed Go template. As in Go, `dot` is the current value, which a template writes as `.`. A
 * *pipeline* is a series of commands with `|` between them, and a *command* is a list of operands such as
 * `len .Name`. Users write these templates, so a *budget* limits the steps and the characters that they may
 * use.
 */

/** The caller's additional functions, its rules for the keys of maps, and its budget. */
export interface ExecuteOptions {
  readonly functions: ReadonlyMap<string, TemplateFunction>;
  /** The result for a key that a map does not have. */
  readonly missingKey: "error" | "no value";
  /** Finds `.Name` in a map. Default: by exactly this key. */
  readonly field?: (map: { readonly [key: string]: Value }, name: string) => Value;
  /** Default: a new budget for this execution alone. */
  readonly budget?: TemplateBudget;
}

/** The error of an execution. `at` and `text` say where it happened in the source. */
export class ExecutionFault extends Error {
  readonly at: number;
  readonly text: string;

  constructor(message: string, place: { readonly at: number; readonly text: string }) {
    super(message);
    this.at = place.at;
    this.text = place.text;
  }
}

const MAX_CALL_DEPTH = 100;
/** Functions that do not read all of a list or map, so that its size is not charged to the budget. */
const LOOKUPS: ReadonlySet<string> = new Set(["index", "len", "not"]);

/** A `break` or `continue` on its way out to the enclosing `range`. Null: the statements ran to their end. */
type Jump = "break" | "continue" | null;

export function execute(template: Template, data: Value, options: ExecuteOptions): string {
  const execution = new Execution(template, options);
  const variables = new Scope(null, new Map([[ROOT, data]]));
  try {
    execution.run(template.body, { dot: data, variables });
  } catch (error) {
    if (error instanceof BudgetFault) throw new ExecutionFault(error.message, NOWHERE);
    throw error;
  }
  return execution.output;
}

/** The variables, innermost first. */
class Scope {
  readonly #outer: Scope | null;
  readonly #values: Map<string, Value>;

  constructor(outer: Scope | null, values: Map<string, Value> = new Map()) {
    this.#outer = outer;
    this.#values = values;
  }

  get(name: string): Value {
    return this.#values.has(name) ? this.#values.get(name) : this.#outer?.get(name);
  }

  declare(name: string, value: Value): void {
    this.#values.set(name, value);
  }

  assign(name: string, value: Value): void {
    if (this.#values.has(name) || this.#outer === null) this.#values.set(name, value);
    else this.#outer.assign(name, value);
  }
}

interface Frame {
  readonly dot: Value;
  readonly variables: Scope;
}

class Execution {
  readonly #template: Template;
  readonly #options: ExecuteOptions;
  readonly #chunks: string[] = [];
  readonly #budget: TemplateBudget;
  #callDepth = 0;

  constructor(template: Template, options: ExecuteOptions) {
    this.#template = template;
    this.#options = options;
    this.#budget = options.budget ?? new TemplateBudget();
  }

  get output(): string {
    return this.#chunks.join("");
  }

  run(statements: readonly Statement[], frame: Frame): Jump {
    for (const statement of statements) {
      this.#budget.step();
      const jump = this.#statement(statement, frame);
      if (jump !== null) return jump;
    }
    return null;
  }

  #statement(statement: Statement, frame: Frame): Jump {
    switch (statement.kind) {
      case "text":
        this.#write(statement.text);
        return null;
      case "print": {
        const { pipeline } = statement;
        const value = this.#pipeline(pipeline, frame);
        // As in Go, an action that sets a variable prints nothing.
        if (pipeline.variables.length === 0) this.#write(printed(value));
        return null;
      }
      case "if":
      case "with":
        return this.#branch(statement, frame);
      case "range":
        return this.#range(statement, frame);
      case "break":
      case "continue":
        return statement.kind;
      case "template":
        this.#call(statement, frame);
        return null;
    }
  }

  #branch(statement: Extract<Statement, { kind: "if" | "with" | "range" }>, frame: Frame): Jump {
    const inner = { ...frame, variables: new Scope(frame.variables) };
    const value = this.#pipeline(statement.pipeline, inner);
    if (!isTrue(value)) return this.run(statement.otherwise, inner);
    return this.run(statement.body, statement.kind === "with" ? { ...inner, dot: value } : inner);
  }

  #range(statement: Extract<Statement, { kind: "if" | "with" | "range" }>, frame: Frame): Jump {
    const outer = { ...frame, variables: new Scope(frame.variables) };
    const { pipeline, body, otherwise } = statement;
    const value = this.#commands(pipeline, outer);
    const items = this.#itemsOf(value, pipeline);
    if (items.length === 0) return this.run(otherwise, outer);
    this.#budget.step(items.length);
    for (const [key, item] of items) {
      const variables = new Scope(outer.variables);
      const [first, second] = pipeline.variables;
      const set = (name: string, next: Value): void =>
        pipeline.assigns ? variables.assign(name, next) : variables.declare(name, next);
      // One variable gets the item. Two get the key and the item.
      if (first !== undefined) set(first, second === undefined ? item : key);
      if (second !== undefined) set(second, item);
      if (this.run(body, { dot: item, variables }) === "break") break;
    }
    return null;
  }

  #itemsOf(value: Value, { commands }: Pipeline): readonly (readonly [Value, Value])[] {
    if (value === null || value === undefined) return [];
    if (isList(value)) return [...value.entries()];
    if (isMap(value)) return sortedEntries(value);
    const place = commands.at(-1)?.operands[0] ?? NOWHERE;
    throw new ExecutionFault(`range can't iterate over ${show(value)}`, place);
  }

  #call(statement: Extract<Statement, { kind: "template" }>, frame: Frame): void {
    const { name, argument, at } = statement;
    const body = this.#template.defined.get(name);
    const place = { at, text: `{{template ${JSON.stringify(name)}}}` };
    if (body === undefined) throw new ExecutionFault(`template "${name}" not defined`, place);
    this.#callDepth += 1;
    if (this.#callDepth > MAX_CALL_DEPTH) {
      throw new ExecutionFault(`more than ${MAX_CALL_DEPTH} templates call each other`, place);
    }
    const dot = argument === null ? null : this.#pipeline(argument, frame);
    this.run(body, { dot, variables: new Scope(null, new Map([[ROOT, dot]])) });
    this.#callDepth -= 1;
  }

  #pipeline(pipeline: Pipeline, frame: Frame): Value {
    const value = this.#commands(pipeline, frame);
    for (const name of pipeline.variables) {
      if (pipeline.assigns) frame.variables.assign(name, value);
      else frame.variables.declare(name, value);
    }
    return value;
  }

  #commands({ commands }: Pipeline, frame: Frame): Value {
    // Each command gets the result of the one before as its last argument. The first gets none.
    let piped: readonly Value[] = [];
    for (const command of commands) piped = [this.#command(command, frame, piped)];
    return piped[0];
  }

  #command(command: Command, frame: Frame, piped: readonly Value[]): Value {
    const [first, ...rest] = command.operands;
    if (first === undefined) return undefined;
    if (first.value.kind === "nil") throw new ExecutionFault("nil is not a command", first);
    if (first.value.kind === "function") {
      const value = this.#invoke(first.value.name, { command, rest, piped }, frame);
      return this.#fields(first, value);
    }
    if (rest.length > 0 || piped.length > 0) {
      const problem =
        first.fields.length > 0
          ? `${first.fields.at(-1)} has arguments but cannot be invoked as function`
          : `can't give argument to non-function ${first.text}`;
      throw new ExecutionFault(problem, first);
    }
    return this.#operand(first, frame);
  }

  #operand(operand: Operand, frame: Frame): Value {
    const { value } = operand;
    switch (value.kind) {
      case "dot":
        return this.#fields(operand, frame.dot);
      case "nil":
        return null;
      case "literal":
        return value.literal;
      case "variable":
        return this.#fields(operand, frame.variables.get(value.name));
      case "pipeline":
        return this.#fields(operand, this.#pipeline(value.pipeline, frame));
      case "function":
        return this.#fields(operand, this.#invoke(value.name, { command: operand }, frame));
    }
  }

  #fields(operand: Operand, from: Value): Value {
    let value = from;
    for (const name of operand.fields) value = this.#field(value, name, operand);
    return value;
  }

  #field(value: Value, name: string, operand: Operand): Value {
    if (isStruct(value) && Object.hasOwn(value.fields, name)) return value.fields[name];
    if (isMap(value)) {
      const { field, missingKey } = this.#options;
      if (field !== undefined) return field(value, name);
      if (Object.hasOwn(value, name)) return value[name];
      if (missingKey === "no value") return zeroOf(value);
      throw new ExecutionFault(`map has no entry for key ${JSON.stringify(name)}`, operand);
    }
    if (this.#options.missingKey === "no value" && !isStruct(value)) return undefined;
    if (value === null || value === undefined) {
      throw new ExecutionFault(`nil data; no entry for key ${JSON.stringify(name)}`, operand);
    }
    throw new ExecutionFault(`can't evaluate field ${name} in type ${typeName(value)}`, operand);
  }

  #invoke(
    name: string,
    call: {
      readonly command: { readonly at: number; readonly text: string };
      readonly rest?: readonly Operand[];
      readonly piped?: readonly Value[];
    },
    frame: Frame,
  ): Value {
    this.#budget.step();
    const { command, rest = [], piped = [] } = call;
    this.#checkCount(name, rest.length + piped.length, command);
    if (name === "and" || name === "or") return this.#shortCircuit(name, rest, piped, frame);
    const args = [...rest.map(operand => this.#operand(operand, frame)), ...piped];
    for (const arg of args) {
      if (typeof arg === "string" || !LOOKUPS.has(name)) this.#budget.handle(arg);
    }
    const run = this.#options.functions.get(name) ?? BUILTINS.get(name);
    try {
      const result = run?.(args);
      if (typeof result === "string") this.#budget.handle(result);
      return result;
    } catch (error) {
      if (!(error instanceof FunctionFault)) throw error;
      throw new ExecutionFault(`error calling ${name}: ${error.message}`, command);
    }
  }

  /** The fewest and the most arguments that a function takes. */
  #argumentRange(name: string): readonly [number, number] {
    if (name === "and" || name === "or") return [1, Number.POSITIVE_INFINITY];
    const ofBuiltin = this.#options.functions.has(name) ? undefined : ARGUMENTS.get(name);
    return ofBuiltin ?? [0, Number.POSITIVE_INFINITY];
  }

  #checkCount(name: string, count: number, command: { at: number; text: string }): void {
    const [least, most] = this.#argumentRange(name);
    if (count >= least && count <= most) return;
    const wanted = least === most ? `want ${least}` : `want at least ${least}`;
    const problem = `wrong number of args for ${name}: ${wanted} got ${count}`;
    throw new ExecutionFault(problem, { at: command.at, text: name });
  }

  /**
   * `and` returns the first empty argument, `or` the first non-empty one. The arguments after it
   * are not evaluated.
   */
  #shortCircuit(
    name: "and" | "or",
    rest: readonly Operand[],
    piped: readonly Value[],
    frame: Frame,
  ): Value {
    let value: Value;
    for (const operand of rest) {
      value = this.#operand(operand, frame);
      if (isTrue(value) === (name === "or")) return value;
    }
    return piped.length > 0 ? piped[0] : value;
  }

  #write(text: string): void {
    this.#budget.handle(text);
    this.#chunks.push(text);
  }
}

const NOWHERE = { at: 0, text: "" };

function printed(value: Value): string {
  return value === null || value === undefined ? "<no value>" : show(value);
}
