import type { Machine } from "../cluster/machine.ts";
import type { FiguresBySide } from "./sides.ts";
import { TABLES, tableText } from "./table.ts";

export const BENCHMARKS_PAGE = "docs/reference/benchmarks.md";
export const PAGES = ["README.md", BENCHMARKS_PAGE];

export function machineText({ commit, date, cpu, memory, kernel, engine, node }: Machine): string {
  const programs = `Linux ${/^\d+\.\d+/.exec(kernel)}, Docker Engine ${engine}, Node.js ${node}`;
  return `Commit ${commit}, ${date}: ${cpu}, ${memory}, ${programs}.`;
}

/** The texts that pages can have, by name. */
export function blocksOf(machine: Machine, figures: FiguresBySide): ReadonlyMap<string, string> {
  const { commit, engine } = machine;
  const versions = { "swarm mode": engine };
  return new Map([
    ["commit", `Measured at commit ${commit}.`],
    ["machine", machineText(machine)],
    ...Object.entries(TABLES).map(
      ([name, table]) => [name, tableText(table, figures, versions)] as const,
    ),
  ]);
}

/** Replaces what stands between `<!--TAG:NAME,…-->` and `<!--/TAG-->`. */
export function withBlocks(
  page: string,
  blocks: ReadonlyMap<string, string>,
  tag = "bench",
): string {
  const block = new RegExp(`(?<=<!--${tag}:(\\S+)-->\\n).*?(?=<!--/${tag}-->)`, "gs");
  const textOf = (name: string): string => {
    const text = blocks.get(name);
    if (text !== undefined) return `${text}\n\n`;
    throw new Error(`no block "${name}": use one of ${[...blocks.keys()].join(", ")}`);
  };
  return page.replace(block, (_, names: string) => `\n${names.split(",").map(textOf).join("")}`);
}
