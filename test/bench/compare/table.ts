import { cell, type Figures, isRate } from "../cluster/report.ts";
import { median, medianInterval, type Samples } from "../cluster/samples.ts";
import { ON_NETWORK } from "../cluster/services.ts";

/** Follows the name of a row whose figures were taken under load. */
export const BUSY = ", busy";

interface Row {
  readonly id: string;
  readonly title?: string;
  /** How many times better swarmd should be. Default: as good. */
  readonly aim?: number;
}

/** Replicas should take at most 0.95 times as long. */
const FASTER = 1 / 0.95;

/** The lines of the report in order, by peer. A line without a measurement is left out. */
const ROWS: Readonly<Record<string, readonly Row[]>> = {
  "Docker's swarm mode": [
    { id: "CPU of the leader at rest" },
    { id: "CPU of a manager at rest", title: "CPU of other managers at rest" },
    { id: "CPU of a worker at rest" },
    { id: "RSS of the leader, after load", title: "memory of the leader after load" },
    { id: "RSS of a manager, after load", title: "memory of other managers after load" },
    { id: "RSS of a worker, after load", title: "memory of a worker after load" },
    { id: "anonymous memory of a worker, after load", title: "the same without mapped files" },
    ...["", BUSY].flatMap(when => [
      { id: `init, answered${when}`, title: `\`init\`${when}` },
      { id: `manager join, answered${when}`, title: `a manager joins${when}` },
      { id: `worker join, node ready${when}`, title: `a worker joins and is ready${when}` },
    ]),
    ...["", ON_NETWORK].flatMap(where => [
      { id: `20 replicas running${where}`, aim: FASTER },
      { id: `20 to 50 replicas${where}`, aim: FASTER },
      { id: `removal of 50${where}`, title: `50 replicas removed${where}` },
    ]),
    ...["", BUSY].flatMap(when => [
      { id: `throughput${when}`, title: `container to container${when}` },
      { id: `new connections${when}`, title: `new connections to a container${when}` },
      { id: `look-ups of a name${when}` },
    ]),
  ],
  etcd: [
    { id: "write, 1 in flight", title: "one write at a time" },
    { id: "write, 16 in flight", title: "16 writes in flight" },
    { id: "read, 16 in flight", title: "16 reads in flight" },
  ],
  "the last release": [{ id: "1,000 nodes ready", aim: 2 }, { id: "CPU of their leader at rest" }],
  "`node -e 0`": [{ id: "version", title: "`swarmd version`", aim: 1 / 1.5 }],
};

/** Returns a table in Markdown. */
export function comparison(own: Figures, peer: Figures): string {
  const lines = Object.entries(ROWS).flatMap(([name, rows]) => {
    const measured = rows.flatMap(row => lineOf(row, own[row.id], peer[row.id]));
    return measured.length === 0 ? [] : [`| **Beside ${name}** | | | | |`, ...measured];
  });
  const head = ["| | swarmd | beside it | times better | aim |", "|---|---|---|---|---|"];
  return [...head, ...lines].join("\n");
}

function lineOf({ id, title = id, aim = 1 }: Row, own?: Samples, peer?: Samples): string[] {
  if (own === undefined || peer === undefined) return [];
  const ratios = timesBetter(own, peer);
  const interval = medianInterval(ratios);
  const range = interval === null ? "" : ` (${interval.map(end => end.toFixed(2)).join(" to ")})`;
  const middle = median(ratios);
  const cells = [
    title,
    cell(own),
    cell(peer),
    `${middle.toFixed(2)}${range}`,
    `${aim.toFixed(2)}: ${verdict(interval ?? [middle, middle], aim)}`,
  ];
  return [`| ${cells.join(" | ")} |`];
}

function verdict([low, high]: readonly [number, number], aim: number): string {
  if (low >= aim) return "met";
  return high < aim ? "**missed**" : "within noise";
}

/** Compares each figure with the one that the peer had in the same turn. */
function timesBetter(own: Samples, peer: Samples): readonly number[] {
  return own.values.map((mine, i) => {
    const theirs = peer.values[i] ?? Number.NaN;
    return isRate(own) ? mine / theirs : theirs / mine;
  });
}
