import type { Machine } from "../cluster/machine.ts";
import type { FiguresBySide } from "./sides.ts";
import { TABLES, tableText } from "./table.ts";

export const PAGES = ["README.md", "docs/reference/benchmarks.md"];

const BLOCK = /(?<=<!--bench:(\S+)-->\n).*?(?=<!--\/bench-->)/gs;

/** The texts that pages can have, by name. */
export function blocksOf(machine: Machine, figures: FiguresBySide): ReadonlyMap<string, string> {
  const { commit, date, cpu, memory, kernel, engine, node } = machine;
  const programs = `Linux ${/^\d+\.\d+/.exec(kernel)}, Docker Engine ${engine}, Node.js ${node}`;
  const versions = { "swarm mode": engine };
  return new Map([
    ["commit", `Measured at commit ${commit}.`],
    ["machine", `Commit ${commit}, ${date}: ${cpu}, ${memory}, ${programs}.`],
    ...Object.entries(TABLES).map(
      ([name, table]) => [name, tableText(table, figures, versions)] as const,
    ),
  ]);
}

/** Replaces what stands between `<!--bench:NAME,…-->` and `<!--/bench-->`. */
export function withBlocks(page: string, blocks: ReadonlyMap<string, string>): string {
  const textOf = (name: string): string => {
    const text = blocks.get(name);
    if (text !== undefined) return `${text}\n\n`;
    throw new Error(`no block "${name}": use one of ${[...blocks.keys()].join(", ")}`);
  };
  return page.replace(BLOCK, (_, names: string) => `\n${names.split(",").map(textOf).join("")}`);
}
