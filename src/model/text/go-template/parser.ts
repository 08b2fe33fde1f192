import type { TemplateBudget } from "./budget.ts";
import { SyntaxFault, type Token, type TokenKind, tokenize } from "./lexer.ts";
import type { Command, Operand, OperandValue, Pipeline, Statement, Template } from "./syntax.ts";

/**
 * A recursive-descent parser for Go templates. Its error messages are those of Go's text/template. An
 * *action* is a part in `{{ }}`. It usually has a *pipeline*: commands with `|` between them. A *command*
 * is a list of *operands*, such as `len .Name`. A parameter `context` names the construct that is being
 * parsed, for error messages.
 */

/** Limit of nested blocks and parentheses. Go has none, but here the stack would overflow. */
const MAX_DEPTH = 100;
/** Every template has this variable. Its value is the argument of the execution. */
export const ROOT = "$";

export interface Syntax {
  readonly body: readonly Statement[];
  readonly defined: Template["defined"];
}

/**
 * Parses a template. `hasFunction` knows the names of functions. Throws SyntaxFault, and BudgetFault
 * if there are more tokens than the budget has steps.
 */
export function parse(
  source: string,
  hasFunction: (name: string) => boolean,
  budget?: TemplateBudget,
): Syntax {
  const tokens = tokenize(source);
  budget?.step(tokens.length);
  return new Parser(source, tokens, hasFunction).parse();
}

/** The end of a list of statements. */
type End = "end" | "else" | "end of file";

class Parser {
  readonly #source: string;
  readonly #tokens: readonly Token[];
  readonly #hasFunction: (name: string) => boolean;
  readonly #defined = new Map<string, readonly Statement[]>();
  /** The variables in scope. */
  #variables: string[] = [ROOT];
  #next = 0;
  #depth = 0;
  /** How many `range` blocks enclose the next token. */
  #loops = 0;

  constructor(source: string, tokens: readonly Token[], hasFunction: (name: string) => boolean) {
    this.#source = source;
    this.#tokens = tokens;
    this.#hasFunction = hasFunction;
  }

  parse(): Syntax {
    const { statements, end } = this.#statements();
    if (end !== "end of file") throw this.#fault(`unexpected {{${end}}}`);
    return { body: statements, defined: this.#defined };
  }

  #statements(): { readonly statements: readonly Statement[]; readonly end: End } {
    const statements: Statement[] = [];
    for (;;) {
      const token = this.#take();
      if (token.kind === "end of file") return { statements, end: "end of file" };
      if (token.kind === "text") {
        statements.push({ kind: "text", text: token.text });
        continue;
      }
      this.#skipSpace();
      const word = this.#peek();
      if (word.kind === "word" && (word.text === "end" || word.text === "else")) {
        this.#take();
        if (word.text === "end") this.#close("end");
        return { statements, end: word.text };
      }
      const statement = this.#action();
      if (statement !== null) statements.push(statement);
    }
  }

  /** Parses an action after its `{{`. Null for `define`, which only stores a template. */
  #action(): Statement | null {
    const word = this.#peek();
    switch (word.kind === "word" ? word.text : "") {
      case "if":
      case "with":
      case "range":
        this.#take();
        return this.#block(word.text as "if" | "with" | "range");
      case "break":
      case "continue":
        this.#take();
        if (this.#loops === 0) throw this.#fault(`{{${word.text}}} outside {{range}}`);
        this.#close(`{{${word.text}}}`);
        return { kind: word.text as "break" | "continue" };
      case "define":
        this.#take();
        this.#define(this.#name("define clause"), "define clause");
        return null;
      case "template":
      case "block":
        this.#take();
        return this.#call(word);
    }
    const pipeline = this.#pipeline("command");
    this.#close("command");
    return { kind: "print", pipeline };
  }

  /** Parses `if`, `with` or `range` after its keyword, with all `else` parts. */
  #block(kind: "if" | "with" | "range"): Statement {
    return this.#nested(() => {
      const scope = this.#variables;
      this.#variables = [...scope];
      const pipeline = this.#pipeline(kind);
      this.#close(kind);
      if (kind === "range") this.#loops += 1;
      const { statements: body, end } = this.#statements();
      if (kind === "range") this.#loops -= 1;
      const otherwise = end === "else" ? this.#otherwise(kind) : [];
      if (end === "end of file") throw this.#fault("unexpected EOF");
      this.#variables = scope;
      return { kind, pipeline, body, otherwise };
    });
  }

  /** Parses the rest of a block after the word `else`, including its `end`. */
  #otherwise(kind: "if" | "with" | "range"): readonly Statement[] {
    this.#skipSpace();
    const word = this.#peek();
    // `else if` and `else with` begin a nested block that shares the `end` of this one.
    if (word.kind === "word" && word.text === kind && kind !== "range") {
      this.#take();
      return [this.#block(kind)];
    }
    this.#close("else");
    const { statements, end } = this.#statements();
    if (end === "end of file") throw this.#fault("unexpected EOF");
    if (end === "else") throw this.#fault("expected end; found {{else}}");
    return statements;
  }

  /** Parses the body of `define` or `block`. Variables from outside are not visible there. */
  #define(name: string, context: string): void {
    this.#close(context);
    this.#nested(() => {
      const outerVariables = this.#variables;
      const outerLoops = this.#loops;
      this.#variables = [ROOT];
      this.#loops = 0;
      const { statements, end } = this.#statements();
      if (end !== "end") throw this.#fault(`unexpected ${end === "else" ? "{{else}}" : "EOF"}`);
      this.#variables = outerVariables;
      this.#loops = outerLoops;
      this.#defined.set(name, statements);
    });
  }

  /** Parses `template NAME VALUE`, or `block`, which also defines the template. */
  #call(word: Token): Statement {
    const context = `${word.text} clause`;
    this.#skipSpace();
    const { at } = this.#peek();
    const name = this.#name(context);
    this.#skipSpace();
    const argument = this.#peek().kind === "close" ? null : this.#pipeline(context);
    if (word.text === "template") this.#close(context);
    else if (argument === null) throw this.#fault(`missing value for ${context}`);
    else this.#define(name, context);
    return { kind: "template", name, argument, at };
  }

  #name(context: string): string {
    this.#skipSpace();
    const token = this.#take();
    if (token.kind === "string" && typeof token.value === "string") return token.value;
    throw this.#unexpected(token, context);
  }

  /** Parses commands with `|` between them, and the variables that get the result. */
  #pipeline(context: string): Pipeline {
    this.#skipSpace();
    const { variables, assigns } = this.#declarations(context);
    const commands: Command[] = [];
    for (;;) {
      this.#skipSpace();
      const token = this.#peek();
      if (token.kind === "close" || isSymbol(token, ")")) {
        if (commands.length === 0) throw this.#fault(`missing value for ${context}`);
        throw this.#fault("missing value for command");
      }
      const command = this.#command();
      if (commands.length > 0 && !isCallable(command)) {
        throw this.#fault(`non executable command in pipeline stage ${commands.length + 1}`);
      }
      commands.push(command);
      this.#skipSpace();
      if (!isSymbol(this.#peek(), "|")) return { variables, assigns, commands };
      this.#take();
    }
  }

  /** Parses `$x :=`, `$x =` or, for `range`, `$i, $x :=`. If there is none of these, it consumes nothing. */
  #declarations(context: string): Pick<Pipeline, "variables" | "assigns"> {
    const start = this.#next;
    const variables: string[] = [];
    while (this.#peek().kind === "variable") {
      variables.push(this.#take().text);
      this.#skipSpace();
      const sign = this.#peek();
      if (isSymbol(sign, ":=") || isSymbol(sign, "=")) {
        this.#take();
        if (variables.length > (context === "range" ? 2 : 1)) {
          throw this.#fault(`too many declarations in ${context}`);
        }
        if (sign.text === ":=") this.#variables.push(...variables);
        else for (const name of variables) this.#checkDeclared(name);
        return { variables, assigns: sign.text === "=" };
      }
      if (context !== "range" || !isSymbol(sign, ",")) break;
      this.#take();
      this.#skipSpace();
    }
    // These were operands and not declarations, so read them again.
    this.#next = start;
    return { variables: [], assigns: false };
  }

  #command(): Command {
    const operands: Operand[] = [];
    const at = this.#peek().at;
    let end = at;
    for (;;) {
      operands.push(this.#operand());
      end = this.#endOfLast();
      const spaced = this.#skipSpace();
      const token = this.#peek();
      if (token.kind === "close" || isSymbol(token, "|") || isSymbol(token, ")")) break;
      if (!spaced) throw this.#unexpected(token, "operand");
    }
    return { operands, at, text: this.#source.slice(at, end) };
  }

  #operand(): Operand {
    const start = this.#peek().at;
    const value = this.#value();
    const valueEnd = this.#endOfLast();
    const fields: string[] = [];
    let at = start;
    while (this.#peek().kind === "field") {
      const field = this.#take();
      // Go reports an error at the first field after a value, or else at the second field: at `.A` in
      // `$x.A`, and at `.B` in `.A.B`.
      const isSecondName = fields.length === 1 || value.kind !== "dot";
      if (isSecondName && at === start) at = field.at;
      fields.push(field.text.slice(1));
    }
    if (fields.length > 0 && (value.kind === "nil" || value.kind === "literal")) {
      const text = this.#source.slice(start, valueEnd);
      throw this.#fault(`unexpected . after term ${JSON.stringify(text)}`);
    }
    return { value, fields, at, text: this.#source.slice(start, this.#endOfLast()) };
  }

  #value(): OperandValue {
    // `.Name` is a field of the dot. The caller reads the field.
    if (this.#peek().kind === "field") return { kind: "dot" };
    const token = this.#take();
    switch (token.kind) {
      case "dot":
        return { kind: "dot" };
      case "string":
      case "number":
        return { kind: "literal", literal: token.value ?? "" };
      case "variable":
        this.#checkDeclared(token.text);
        return { kind: "variable", name: token.text };
      case "word":
        return this.#word(token);
      case "symbol":
        if (token.text === "(") return this.#parenthesized();
    }
    throw this.#unexpected(token, "operand");
  }

  #word({ text }: Token): OperandValue {
    if (text === "true" || text === "false") return { kind: "literal", literal: text === "true" };
    if (text === "nil") return { kind: "nil" };
    if (!this.#hasFunction(text)) throw this.#fault(`function ${JSON.stringify(text)} not defined`);
    return { kind: "function", name: text };
  }

  #parenthesized(): OperandValue {
    return this.#nested(() => {
      const pipeline = this.#pipeline("parenthesized pipeline");
      this.#skipSpace();
      const token = this.#take();
      if (!isSymbol(token, ")")) throw this.#unexpected(token, "parenthesized pipeline");
      return { kind: "pipeline", pipeline };
    });
  }

  #checkDeclared(variable: string): void {
    if (this.#variables.includes(variable)) return;
    throw this.#fault(`undefined variable ${JSON.stringify(variable)}`);
  }

  /** Consumes the `}}` that must end the action. */
  #close(context: string): void {
    this.#skipSpace();
    const token = this.#take();
    if (token.kind !== "close") throw this.#unexpected(token, context);
  }

  #nested<T>(parse: () => T): T {
    this.#depth += 1;
    if (this.#depth > MAX_DEPTH) throw this.#fault(`more than ${MAX_DEPTH} levels`);
    const result = parse();
    this.#depth -= 1;
    return result;
  }

  #peek(): Token {
    const token = this.#tokens[this.#next] ?? this.#tokens.at(-1);
    if (token === undefined) throw new SyntaxFault("unexpected EOF", 0);
    return token;
  }

  #take(): Token {
    const token = this.#peek();
    this.#next += 1;
    return token;
  }

  #skipSpace(): boolean {
    if (this.#peek().kind !== "space") return false;
    this.#next += 1;
    return true;
  }

  /** The position after the last token. */
  #endOfLast(): number {
    const token = this.#tokens[this.#next - 1];
    return token === undefined ? 0 : token.at + token.text.length;
  }

  #fault(message: string): SyntaxFault {
    return new SyntaxFault(message, this.#tokens[this.#next - 1]?.at ?? 0);
  }

  #unexpected(token: Token, context: string): SyntaxFault {
    const text = token.kind === "end of file" ? token.text : JSON.stringify(token.text);
    return new SyntaxFault(`unexpected ${text} in ${context}`, token.at);
  }
}

function isSymbol(token: Token, text: string): boolean {
  return token.kind === ("symbol" satisfies TokenKind) && token.text === text;
}

/** Only functions and fields accept the result of the previous command. */
function isCallable({ operands: [first] }: Command): boolean {
  return first !== undefined && (first.value.kind === "function" || first.fields.length > 0);
}
