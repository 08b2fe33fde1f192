import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** Reads cases. README.md describes their language. */

const STATES = ["none", "fresh", "swarm", "multi", "multi3m"] as const;
export type State = (typeof STATES)[number];

export interface Suite {
  readonly name: string;
  readonly hosts: number;
  readonly defaultState: State;
}

export const SUITES: readonly Suite[] = [
  { name: "api", hosts: 1, defaultState: "swarm" },
  { name: "cli", hosts: 1, defaultState: "swarm" },
  { name: "multi", hosts: 3, defaultState: "multi" },
  { name: "restart", hosts: 3, defaultState: "fresh" },
];

/** What a real Engine has answered to a command, in masked lines. */
export interface Golden {
  readonly cmd: string;
  readonly rc: number;
  readonly out: readonly string[];
  readonly err: readonly string[];
}

export interface Expectation {
  readonly pattern: string;
  readonly isNegated: boolean;
}

export type Step = { readonly command: string } & (
  | { readonly kind: "succeed" | "try" }
  | { readonly kind: "compare"; readonly golden: Golden | undefined }
  | { readonly kind: "capture"; readonly variable: string }
  | ({ readonly kind: "match"; readonly code: number | null } & Expectation)
  | ({ readonly kind: "wait"; readonly seconds: number } & Expectation)
);

export interface Case {
  readonly name: string;
  readonly state: State;
  /** Whether the next case needs a new cluster. */
  readonly isDirty: boolean;
  readonly steps: readonly Step[];
}

export function readCases(suite: Suite): Case[] {
  const dir = join(import.meta.dirname, "cases", suite.name);
  const goldensOf = (name: string): readonly Golden[] => {
    const file = join(dir, "goldens", `${name}.json`);
    return existsSync(file) ? JSON.parse(readFileSync(file, "utf8")).steps : [];
  };
  return readdirSync(dir)
    .filter(file => file.endsWith(".case"))
    .sort()
    .flatMap(file =>
      parseCases(readFileSync(join(dir, file), "utf8"), suite.defaultState, goldensOf),
    );
}

export function parseCases(
  text: string,
  defaultState: State,
  goldensOf: (name: string) => readonly Golden[],
): Case[] {
  const [before = [], ...blocks] = text
    .split(/^=== /m)
    .map(block => block.split("\n").filter(line => !/^(#|\s*$)/.test(line)));
  if (before.length > 0) throw new Error(`a step is outside of a case: ${before[0]}`);
  return blocks.map(([heading = "", ...lines]) => {
    const [name = "", ...options] = heading.split(" ");
    const [, wanted = defaultState] = / state=(\S+)/.exec(heading) ?? [];
    const state = STATES.find(one => one === wanted);
    if (state === undefined)
      throw new Error(`${name}: the state must be one of ${STATES.join(", ")}`);
    const isDirty = options.includes("dirty") || state === "none" || state === "fresh";
    const goldens = [...goldensOf(name)];
    // A recording may have results of steps that the case checks with a pattern.
    const next = (command: string): Golden | undefined =>
      goldens.splice(0, goldens.findIndex(({ cmd }) => cmd === command) + 1).at(-1);
    return {
      name,
      state,
      isDirty,
      steps: lines.map(line => parseStep(line, next)),
    };
  });
}

function parseStep(line: string, nextGolden: (command: string) => Golden | undefined): Step {
  const [, sign = "", command = ""] = /^(\S+)\s+(.*)$/.exec(line) ?? [];
  if (sign === "%") return { kind: "succeed", command };
  if (sign === "!") return { kind: "try", command };
  if (sign === "$") return { kind: "compare", command, golden: nextGolden(command) };
  if (sign === "=") {
    const [variable = "", ...words] = command.split(" ");
    return { kind: "capture", variable, command: words.join(" ") };
  }
  const [, asked, arrow, pattern] = /^(.*) (!?~>)(.+)$/.exec(command) ?? [];
  if (!/^(\?\d*|~\d+)$/.test(sign) || asked === undefined || pattern === undefined)
    throw new Error(`not a valid step: ${line}`);
  const common = { command: asked.trim(), pattern: pattern.trim(), isNegated: arrow === "!~>" };
  const number = Number(sign.slice(1));
  if (sign.startsWith("~")) return { kind: "wait", seconds: number, ...common };
  return { kind: "match", code: sign === "?" ? null : number, ...common };
}
