import type { MutantArguments } from "../args.ts";
import { MUTANTS, type Mutant } from "./catalog.ts";
import { copyWith, removeCopy } from "./copy.ts";
import { PROJECT_MUTANTS } from "./project.ts";
import { STANDBY_MUTANTS } from "./standby.ts";
import { byGolden, bySimulator, byUnitTests, type SimLimits, type Verdict } from "./suites.ts";

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

function row(cells: readonly string[]): string {
  return `| ${cells.join(" | ")} |`;
}

/** The unchanged source, in which no suite may find a fault. */
const SOUND = { name: "none", what: "the source as it is", edits: [] } as const;

interface Suite {
  readonly name: string;
  readonly title: string;
  /** `dir` is a copy of the source with the edits. */
  readonly find: (dir: string, edits: Mutant["edits"]) => Promise<Verdict>;
}

function suitesOf(limits: SimLimits): readonly Suite[] {
  const title = `simulator, of ${limits.seeds} seeds`;
  return [
    { name: "sim", title, find: (_dir, edits) => bySimulator(edits, limits) },
    { name: "golden", title: "golden", find: byGolden },
    { name: "unit", title: "unit", find: byUnitTests },
  ];
}

/** Returns the named mutants, or all if there are no names. Throws for an unknown name. */
function chosenFrom<T extends { readonly name: string }>(
  all: readonly T[],
  names: readonly string[],
): readonly T[] {
  const unknown = names.find(wanted => all.every(({ name }) => name !== wanted));
  if (unknown !== undefined) {
    throw new Error(`no ${unknown}; there are: ${all.map(({ name }) => name).join(", ")}`);
  }
  return names.length === 0 ? all : all.filter(({ name }) => names.includes(name));
}

function cell(verdict: Verdict): string {
  return verdict ?? "-";
}

/** Prints a row. Returns false if no suite finds the bug. */
async function judge(
  { name, what, edits }: Pick<Mutant, "name" | "what" | "edits">,
  suites: readonly Suite[],
): Promise<boolean> {
  const dir = await copyWith(edits);
  try {
    const verdicts: Verdict[] = [];
    for (const { find } of suites) verdicts.push(await find(dir, edits));
    print(row([name, what, ...verdicts.map(cell)]));
    return verdicts.some(verdict => verdict !== null);
  } finally {
    await removeCopy(dir);
  }
}

/**
 * Prints a table of the mutants and the suites that find them. The column of the simulator has the
 * number of seeds and the broken rule. Returns the number of mutants that no suite finds.
 */
export async function mutantsTable(args: MutantArguments): Promise<number> {
  const mutants = chosenFrom(
    args.project ? PROJECT_MUTANTS : args.standby ? STANDBY_MUTANTS : MUTANTS,
    args.only,
  );
  const suites = chosenFrom(suitesOf(args), args.project || args.standby ? ["sim"] : args.suites);
  print(row(["mutant", "the bug", ...suites.map(({ title }) => title)]));
  print(row(["---", "---", ...suites.map(() => "---")]));
  if (await judge(SOUND, suites)) {
    throw new Error("a suite fails without any bug: what it says of mutants means nothing");
  }
  let missed = 0;
  for (const mutant of mutants) if (!(await judge(mutant, suites))) missed += 1;
  print(`${mutants.length - missed} found, ${missed} missed`);
  return missed;
}
