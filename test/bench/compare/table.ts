import { isRate, shownMedian } from "../cluster/report.ts";
import { medianInterval, type Samples } from "../cluster/samples.ts";
import { COMPRESSION_ROWS, UNCOMPRESSED } from "../edge/compression.ts";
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
  "memory of the leader's host",
  "memory of a worker's host",
];

function beside(peer: string, rows: readonly Row[]): Table {
  return { peers: [peer], ratios: { ratio: [peer] }, rows };
}

/** By the names with which pages ask for them. */
export const TABLES: Readonly<Record<string, Table>> = {
  headlines: { peers: ["swarm mode"], rows: HEADLINES },
  "swarm-mode": beside("swarm mode", [
    ...HEADLINES,
    "idle CPU of the leader's host",
    "idle CPU of a worker's host",
    ["init, answered", "`init`"],
    ["manager join, answered", "a manager joins"],
    ["worker join, node ready", "a worker joins"],
    "20 to 50 replicas",
    ["removal of 50", "50 replicas removed"],
    ["throughput", "throughput between containers"],
    ["new connections", "new connections between containers"],
    ["look-ups of a name", "name look-ups"],
  ]),
  // No page has this table. It shows changes between releases that the rest of a host would hide.
  daemons: {
    rows: [
      "memory of the leader's daemon",
      "memory of a worker's daemon",
      "idle CPU of the leader's daemon",
      "idle CPU of a worker's daemon",
    ],
  },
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
  "proxy-compression": beside(UNCOMPRESSED, Object.values(COMPRESSION_ROWS)),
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
  versions: Readonly<Record<string, string>> = {},
): string {
  const named = peers.map(peer => (peer in versions ? `${peer} ${versions[peer]}` : peer));
  const titles = ["", peers.length === 0 ? "" : "swarmd", ...named, ...Object.keys(ratios)];
  const lines = rows.map(row => {
    const [id, title] = typeof row === "string" ? [row, row] : row;
    const of = (sides: readonly string[]): Samples[] =>
      sides.flatMap(side => figures[side]?.[id] ?? []);
    const [own] = of(["swarmd"]);
    if (own === undefined || of(peers).length < peers.length) return line([title, "not measured"]);
    return line([
      title,
      ...[own, ...of(peers)].map(samples => shownMedian(samples).text),
      ...Object.values(ratios).map(sides => ratioText(own, of(sides))),
    ]);
  });
  return [line(titles), `${"|---".repeat(titles.length)}|`, ...lines].join("\n");
}

function line(cells: readonly string[]): string {
  return `| ${cells.join(" | ")} |`.replaceAll("  ", " ");
}

/** The ratio of the figures that the table shows, and the interval of the ratios in single turns. */
function ratioText(own: Samples, peers: readonly Samples[]): string {
  const timesBetter = (mine: number, theirs: number): number =>
    isRate(own) ? mine / theirs : theirs / mine;
  const ratioTo = (peer: Samples): number =>
    timesBetter(shownMedian(own).value, shownMedian(peer).value);
  const best = peers.reduce((a, b) => (ratioTo(a) <= ratioTo(b) ? a : b));
  const interval = medianInterval(
    own.values.map((mine, turn) => timesBetter(mine, best.values[turn] ?? Number.NaN)),
  );
  const text = (ratio: number): string => ratio.toFixed(ratio < 10 ? 2 : 0);
  return text(ratioTo(best)) + (interval === null ? "" : ` (${interval.map(text).join("–")})`);
}
