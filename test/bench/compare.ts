import { readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { besideEtcd, largeCluster } from "./compare/others.ts";
import { blocksOf, PAGES, withBlocks } from "./compare/pages.ts";
import { besideProxies } from "./compare/proxies.ts";
import { Results } from "./compare/results.ts";
import { besideSwarmMode, CLUSTER_PARTS, comparedEngine } from "./compare/swarm-mode.ts";
import { readCount, readNames } from "./flags.ts";
import { withPackagedNode } from "./packaged-node.ts";

const OTHER_PARTS = { proxy: besideProxies, raft: besideEtcd, nodes: largeCluster };
const PARTS = [...CLUSTER_PARTS, ...Object.keys(OTHER_PARTS)];
const LAB = join(tmpdir(), "swarmd-compare");
const HELP = `usage: npm run bench -- compare [flags]

Measures all headline figures, in turn with Docker's swarm mode, Traefik, Caddy, HAProxy and etcd. It
needs root and an idle machine, for about twenty minutes. The figures of each finished part are
kept for the commit, so --only can repeat a part that has failed.

  --write      put the tables into ${PAGES.join(" and ")}
  --only LIST  ${PARTS.join(",")} (all)
  --rounds N   how often a figure is taken; short ones more often, long ones less (5)
  --this-node  use the running Node.js instead of the one in swarmd's packages
  --lab DIR    the start of the names of the labs' folders and the file of figures (${LAB})
`;

/** Runs the benchmark; returns the exit code. */
export async function benchCompare(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      only: { type: "string", default: PARTS.join(",") },
      rounds: { type: "string", default: "5" },
      "this-node": { type: "boolean", default: false },
      write: { type: "boolean", default: false },
      lab: { type: "string", default: LAB },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const [rounds, parts] = [
    readCount("rounds", values.rounds),
    new Set(readNames("only", values.only, PARTS)),
  ];
  if (!values["this-node"]) return withPackagedNode("compare", argv);
  const machine = await readMachine(await comparedEngine());
  const file = `${values.lab}-${machine.commit.replaceAll(" ", "-")}-${machine.node}.json`;
  console.log(`${loadNow()}; every figure goes to ${file}`);
  const results = new Results(file, console.log);
  const options = { rounds, lab: values.lab };
  await besideSwarmMode(results, parts, options);
  for (const [name, part] of Object.entries(OTHER_PARTS)) {
    if (parts.has(name)) await results.measure(name, sides => part(sides, options));
  }
  const blocks = blocksOf(machine, results.figures);
  for (const text of blocks.values()) console.log(`\n${text}`);
  for (const page of values.write ? PAGES : []) {
    await writeFile(page, withBlocks(await readFile(page, "utf8"), blocks));
  }
  if (results.failed.length === 0) return 0;
  console.error(`\nSome parts have failed. Repeat them with --only ${results.failed.join(",")}`);
  return 1;
}
