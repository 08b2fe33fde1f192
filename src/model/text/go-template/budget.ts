import { isStruct, type Value } from "./values.ts";

/** The error for templates that exceed their budget. */
export class BudgetFault extends Error {}

interface TemplateLimits {
  /** Statements, calls and rounds of loops. */
  readonly steps: number;
  /** Characters in the output, and in the arguments and results of functions. */
  readonly characters: number;
  /** The end of the error, for a budget of several templates. */
  readonly scope?: string;
}

const ONE_EXECUTION: TemplateLimits = { steps: 500_000, characters: 8_000_000 };

/**
 * Limits the work of one template, or of several together. Nested loops and wide texts can be slow in
 * a short template, and the leader executes the templates of every user who may create a service.
 */
export class TemplateBudget {
  readonly #limits: TemplateLimits;
  /** Caches the lengths of lists and maps, which are immutable. */
  readonly #lengths = new WeakMap<object, number>();
  #steps = 0;
  #characters = 0;

  constructor(limits: TemplateLimits = ONE_EXECUTION) {
    this.#limits = limits;
  }

  /** Counts steps. Throws BudgetFault. */
  step(count = 1): void {
    this.#steps += count;
    this.#check("takes", this.#steps, this.#limits.steps, "steps");
  }

  /** Counts the characters of a value. Throws BudgetFault. */
  handle(value: Value): void {
    this.#characters += this.#lengthOf(value);
    this.#check("makes", this.#characters, this.#limits.characters, "characters");
  }

  #check(verb: string, used: number, limit: number, unit: string): void {
    if (used <= limit) return;
    const { scope = "" } = this.#limits;
    throw new BudgetFault(`${verb} more than ${limit} ${unit}${scope}`);
  }

  #lengthOf(value: Value): number {
    if (typeof value === "string") return value.length;
    if (typeof value !== "object" || value === null) return 1;
    return this.#lengths.getOrInsertComputed(value, () => {
      const items = Object.entries(isStruct(value) ? value.fields : value);
      return items.reduce((sum, [key, item]) => sum + key.length + this.#lengthOf(item), 1);
    });
  }
}
