import { isRate, single } from "../cluster/report.ts";
import { median, medianInterval, type Samples } from "../cluster/samples.ts";
import { REQUESTS } from "../edge/load.ts";
import type { FiguresBySide } from "./sides.ts";

/** The name of a figure, and its title if that differs. */
type Row = string | readonly [id: string, title: string];

export interface Table {
  /** The columns after swarmd's. */
  readonly peers?: readonly string[];
  /** Further columns, by title: how many times better swarmd is than the best of these peers. */
  readonly ratios?: Readonly<Record<string, readonly string[]>>;
  readonly rows: readonly Row[];
}

const HEADLINES: readonly Row[] = [
  ["leader SIGKILL to next write", "leader killed, until the next write"],
  ["leader cut off to next write", "leader cut off, until the next write"],
  ["update of 10 by 2", "rolling update of 10 tasks, 2 at a time"],
  "20 replicas running",
  [
    "memory of the leader with its helpers, after load",
    "leader's memory (swarmd: with its helpers, without its Engine)",
  ],
  ["memory of a worker with its helpers, after load", "worker's memory (likewise)"],
];

function beside(peer: string, rows: readonly Row[]): Table {
  return { peers: [peer], ratios: { ratio: [peer] }, rows };
}

/** By the names with which pages ask for them. */
export const TABLES: Readonly<Record<string, Table>> = {
  headlines: { peers: ["swarm mode"], rows: HEADLINES },
  "swarm-mode": beside("swarm mode", [
    ...HEADLINES,
    ["CPU of the leader at rest", "leader's idle CPU (likewise)"],
    ["CPU of a worker at rest", "worker's idle CPU (likewise)"],
    ["init, answered", "`init`"],
    ["manager join, answered", "a manager joins"],
    ["worker join, node ready", "a worker joins"],
    "20 to 50 replicas",
    ["removal of 50", "50 replicas removed"],
    ["throughput", "throughput between containers"],
    ["new connections", "new connections between containers"],
    ["look-ups of a name", "name look-ups"],
  ]),
  power: {
    rows: [
      ["worker power-off to replacement", "a worker"],
      ["leader power-off to replacement", "the leader"],
    ],
  },
  proxy: {
    peers: ["Traefik", "Caddy", "HAProxy"],
    ratios: {
      "ratio to the better of Traefik and Caddy": ["Traefik", "Caddy"],
      "to HAProxy": ["HAProxy"],
    },
    rows: [...Object.keys(REQUESTS), "GET, p99", "GET, CPU time"],
  },
  "proxy-memory": { rows: ["proxy's memory without clients", "for each idle TLS connection"] },
  raft: beside("etcd", [
    ["write, 1 in flight", "one write at a time"],
    ["write, 16 in flight", "16 writes in flight"],
    ["read, 16 in flight", "16 reads in flight"],
  ]),
  nodes: { rows: ["1,000 nodes ready", "10,000 tasks running on them", "memory of their leader"] },
  version: {
    rows: ["`node -e 0`", "`swarmd --version`", "`swarmd version`", "of that, the Engine's answer"],
  },
};

/** Returns the medians in Markdown. A row without all its figures says so. */
export function tableText(
  { peers = [], ratios = {}, rows }: Table,
  figures: FiguresBySide,
): string {
  const titles = ["", peers.length === 0 ? "" : "swarmd", ...peers, ...Object.keys(ratios)];
  const lines = rows.map(row => {
    const [id, title] = typeof row === "string" ? [row, row] : row;
    const of = (sides: readonly string[]): Samples[] =>
      sides.flatMap(side => figures[side]?.[id] ?? []);
    const [own] = of(["swarmd"]);
    if (own === undefined || of(peers).length < peers.length) return line([title, "not measured"]);
    return line([
      title,
      ...[own, ...of(peers)].map(({ values, unit }) => single(median(values), unit)),
      ...Object.values(ratios).map(sides => ratioText(own, of(sides))),
    ]);
  });
  return [line(titles), `${"|---".repeat(titles.length)}|`, ...lines].join("\n");
}

function line(cells: readonly string[]): string {
  return `| ${cells.join(" | ")} |`.replaceAll("  ", " ");
}

function ratioText(own: Samples, peers: readonly Samples[]): string {
  const [ratios = []] = peers
    .map(peer => timesBetter(own, peer))
    .sort((a, b) => median(a) - median(b));
  const text = (ratio: number): string => ratio.toFixed(ratio < 10 ? 2 : 0);
  const interval = medianInterval(ratios);
  return text(median(ratios)) + (interval === null ? "" : ` (${interval.map(text).join("–")})`);
}

/** Compares each figure with the one that the peer had in the same turn. */
function timesBetter(own: Samples, peer: Samples): readonly number[] {
  return own.values.map((mine, i) => {
    const theirs = peer.values[i] ?? Number.NaN;
    return isRate(own) ? mine / theirs : theirs / mine;
  });
}
