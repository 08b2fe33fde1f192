import { SwarmError } from "../../base/errors.ts";
import type { Config, Secret } from "../state/rows.ts";
import type { TemplateBudget } from "../text/go-template/budget.ts";
import { FunctionFault, type TemplateFunction } from "../text/go-template/functions.ts";
import type { GoStruct } from "../text/go-template/values.ts";
import { expandEnvironment, expandTemplate } from "../text/template.ts";

/** The only template driver. It evaluates Go templates. */
const DRIVER = "golang";

type PayloadSpec = Secret["spec"] | Config["spec"];

/** A secret or config that a task gets as a file. */
export interface PayloadFile {
  readonly kind: "secret" | "config";
  /** The name of the file in the service's spec. */
  readonly name: string;
  readonly spec: PayloadSpec;
}

export interface PayloadContext {
  /** The values that a template can read, such as `.Service.Name` and `.Task.Slot`. */
  readonly placeholders: GoStruct;
  /** The variables in the spec of the service (`NAME=value`). */
  readonly env: readonly string[];
  /** Limits the work of all templates together. Without it, each template has a limit of its own. */
  readonly budget?: TemplateBudget;
}

/**
 * The data of the secrets and configs of one task. With a template driver, it is evaluated with the
 * task's placeholders and the functions `env`, `secret` and `config` (SwarmKit template/context.go
 * PayloadContext). Each secret and config is decoded and evaluated once, however often the task refers
 * to it.
 */
export class Payloads {
  /** By kind and name. */
  readonly #files: ReadonlyMap<string, PayloadFile>;
  readonly #context: PayloadContext;
  readonly #decoded = new Map<PayloadSpec, Uint8Array>();
  readonly #expanded = new Map<PayloadSpec, Uint8Array>();
  readonly #functions = new Map<string, TemplateFunction>([
    ["env", lookup(name => this.#environment().get(name) ?? "")],
    ["secret", lookup(name => this.#textOf("secret", name))],
    ["config", lookup(name => this.#textOf("config", name))],
  ]);
  #variables: ReadonlyMap<string, string> | null = null;

  constructor(files: readonly PayloadFile[], context: PayloadContext) {
    this.#files = new Map(files.map(file => [`${file.kind} ${file.name}`, file]));
    this.#context = context;
  }

  /** Throws invalid_argument for a template that cannot be evaluated. */
  dataOf({ spec }: PayloadFile): Uint8Array {
    return this.#expanded.getOrInsertComputed(spec, () => this.#expand(spec));
  }

  #expand(spec: PayloadSpec): Uint8Array {
    const driver = spec.Templating?.Name ?? "";
    if (driver === "") return this.#decode(spec);
    if (driver !== DRIVER) {
      throw new SwarmError("invalid_argument", `unrecognized template driver: ${driver}`);
    }
    const { placeholders, budget } = this.#context;
    const text = new TextDecoder().decode(this.#decode(spec));
    const extras = { functions: this.#functions, budget };
    return new TextEncoder().encode(expandTemplate(text, placeholders, extras));
  }

  #decode(spec: PayloadSpec): Uint8Array {
    return this.#decoded.getOrInsertComputed(spec, () => Uint8Array.fromBase64(spec.Data ?? ""));
  }

  #environment(): ReadonlyMap<string, string> {
    const { env, placeholders, budget } = this.#context;
    this.#variables ??= expandEnvironment(env, placeholders, budget);
    return this.#variables;
  }

  /** The data of another file of the task. Templates in it are not evaluated. */
  #textOf(kind: PayloadFile["kind"], name: string): string {
    const file = this.#files.get(`${kind} ${name}`);
    if (file !== undefined) return new TextDecoder().decode(this.#decode(file.spec));
    throw new FunctionFault(`${kind} target ${name} not found`);
  }
}

/** Makes a template function that takes one name, as in `{{ secret "password" }}`. */
function lookup(find: (name: string) => string): TemplateFunction {
  return args => {
    const [name] = args;
    if (args.length !== 1 || typeof name !== "string") throw new FunctionFault("needs one name");
    return find(name);
  };
}
