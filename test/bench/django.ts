import { readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { MB, MS_PER_S, NS_PER_MS } from "../../src/base/units.ts";
import { Lab, type LabHost } from "../lab/lab.ts";
import {
  BASE,
  COMMAND_LIMIT_MS,
  compose,
  type Release,
  release,
  type Side,
} from "../support/django.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { summary } from "./cluster/report.ts";
import { machineText, PAGES, withBlocks } from "./compare/pages.ts";
import { djangoTables, type Round, type RoundsBySide } from "./django-table.ts";
import { exportingSide } from "./exporting-laptop.ts";
import { sidesOf, startLab } from "./guestbook-lab.ts";
import { withPackagedNode } from "./packaged-node.ts";
import { memoryLimit, watchMemory } from "./small-server.ts";

const LAB_DIR = join(tmpdir(), "swarmd-django-bench");
const HELP = `usage: npm run bench -- django [--hosts N] [--peer] [--export] [--large] [--rounds N]
                              [--memory N] [--this-node] [--lab DIR] [--keep] [--write]

A laptop releases one changed line of examples/django, with the defaults and a directory as the bucket.
A visitor asks for the page four times a second. SWARMD_LAB_ENGINE=sid:29 chooses containerd's store.

  --hosts N   managers (1)
  --peer      in turn with docker compose on the laptop. $DOCKER_COMPOSE names its program
  --export    in turn with a laptop that must export its images and sends them by TCP, as a Mac does
  --large     afterwards, swarmd again with a base image of 1 GB
  --rounds N  releases of each kind (5)
  --memory N  the server has N MiB and no swap. Prints its peak and the kills, and fails after a kill
  --this-node with --memory: use the running Node.js instead of the one in swarmd's packages
  --lab DIR   directory of the lab (${LAB_DIR})
  --keep      leave the lab running, and use the one that an earlier run has left
  --write     with --peer and --export: put the tables into ${PAGES.join(" and ")}
`;
const LARGE_MB = 1_000;
const SEND_PHASE = "phase 2, send";
const WAIT = { timeoutMs: COMMAND_LIMIT_MS };

/** Runs the benchmark; returns the exit code. */
export async function benchDjango(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      hosts: { type: "string", default: "1" },
      peer: { type: "boolean", default: false },
      export: { type: "boolean", default: false },
      large: { type: "boolean", default: false },
      rounds: { type: "string", default: "5" },
      memory: { type: "string" },
      "this-node": { type: "boolean", default: false },
      lab: { type: "string", default: LAB_DIR },
      keep: { type: "boolean", default: false },
      write: { type: "boolean", default: false },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const limit = values.memory === undefined ? undefined : memoryLimit(values.memory);
  const isAsPublished = values.peer && values.export && values.hosts === "1" && limit === undefined;
  if (values.write && !isAsPublished)
    throw new Error("--write needs --peer and --export, and neither --hosts nor --memory");
  if (limit !== undefined && values.keep) throw new Error("--memory needs a new lab: omit --keep");
  if (limit !== undefined && !values["this-node"]) return withPackagedNode("django", argv);
  const [lab, rounds] = [Lab.open(values.lab), Number(values.rounds)];
  try {
    const isFresh = !(values.keep && lab.isUp());
    if (isFresh) await startLab(lab, Number(values.hosts), limit);
    const [own, peer] = sidesOf(lab);
    const ours = values.export ? [own, await exportingSide(own)] : [own];
    const sides = values.peer ? [...ours, peer] : ours;
    const work = async (): Promise<void> => {
      for (const side of sides) await compose(side, ["up", ...side.flags]);
      // The first backup creates the repositories.
      if (isFresh) await compose(own, ["backup"]);
      const machine = await readMachine(
        (await own.server.docker(["version", "--format={{.Server.Version}}"])).trim(),
      );
      console.log(Object.values(machine).join("; "));
      const [linux = [], exporting = [], ofPeer = []] = await measure(own, sides, rounds);
      if (values.write) await writePages({ linux, exporting, peer: ofPeer }, machineText(machine));
      if (values.large) {
        await enlargeBase(own.laptop);
        await compose(own, ["up"]);
        await measure(own, ours, rounds);
      }
    };
    await (limit === undefined ? work() : watchMemory(lab, own.server.name, limit, work));
  } finally {
    if (!values.keep) await lab.down();
  }
  return 0;
}

async function writePages(sides: RoundsBySide, machine: string): Promise<void> {
  const blocks = new Map([...djangoTables(sides), ["machine", machine]]);
  for (const page of PAGES)
    await writeFile(page, withBlocks(await readFile(page, "utf8"), blocks, "django"));
}

/** The size of its files. containerd's store would report that of the compressed layers too. */
async function baseMb(laptop: LabHost): Promise<number> {
  const sizes = await laptop.docker(["history", "--human=false", "--format={{.Size}}", BASE]);
  return Math.round(sizes.split("\n").reduce((sum, size) => sum + Number(size), 0) / MB);
}

/** Adds files of 100 kB that cannot be compressed. */
async function enlargeBase(laptop: LabHost): Promise<void> {
  const count = (LARGE_MB - (await baseMb(laptop))) * 10;
  const fill = `import os\nfor i in range(${count}): open(f"/usr/share/{i}", "wb").write(os.urandom(100000))`;
  await laptop.docker(["run", "--name=large", "--network=none", BASE, "python", "-c", fill], WAIT);
  await laptop.docker(["commit", "large", BASE], WAIT);
  await laptop.docker(["rm", "large"], WAIT);
}

/** Returns the rounds that count, for each of the sides. */
async function measure(own: Side, sides: readonly Side[], rounds: number): Promise<Round[][]> {
  console.log(`\nA base image of ${await baseMb(own.laptop)} MB; ${loadNow()}`);
  const isOurs = (side: Side): boolean => side.server === own.server;
  const all: (Release & { readonly side: Side; readonly times: Times })[] = [];
  for (let round = 0; round < rounds; round += 1) {
    for (const side of sides) {
      // No build finds an earlier one in the cache.
      const one = await release(side, `Guestbook ${Date.now()}`);
      if (one.newPageMs !== null) {
        const phases = isOurs(side) && (await phasesOf(one, own.server));
        all.push({ ...one, side, times: { ...timesOf(one), ...phases } });
      } else if (isOurs(side)) throw new Error("the visitor has not got the new page");
      else {
        console.log(`${side.name}: the new page never came, so this round does not count`);
        await compose(side, ["restart", "nginx"]);
      }
    }
  }
  for (const side of sides) {
    const releases = all.filter(one => one.side === side);
    const failed = releases.map(
      ({ visits }) => `${visits.filter(({ status }) => status !== 200).length} of ${visits.length}`,
    );
    const visits = releases.flatMap(one => one.visits);
    const total = `${visits.filter(({ status }) => status !== 200).length} of ${visits.length}`;
    console.log(`${side.name}:\n  failed requests: ${failed.join(", ")}; in all ${total}`);
    if (isOurs(side)) console.log(`  lines: ${releases.map(one => one.lines.length).join(", ")}`);
    for (const name of Object.keys(releases[0]?.times ?? {}))
      console.log(`  ${name}: ${summary(releases.map(one => Number(one.times[name]) / MS_PER_S))}`);
  }
  const { lines = [], startMs = 0 } = all.findLast(({ side }) => side === own) ?? {};
  console.log(`The last release of swarmd; ${loadNow()}`);
  for (const { atMs, text } of lines)
    console.log(`${((atMs - startMs) / MS_PER_S).toFixed(1).padStart(6)} ${text}`);
  return sides.map(side =>
    all.filter(one => one.side === side).map(one => roundOf(one, one.times[SEND_PHASE] ?? null)),
  );
}

function roundOf({ startMs, endMs, newPageMs, visits }: Release, sendMs: number | null): Round {
  return {
    failedRequests: visits.filter(({ status }) => status !== 200).length,
    slowestRequestMs: Math.max(...visits.map(one => one.endMs - one.startMs)),
    newPageMs: Number(newPageMs) - startMs,
    commandMs: endMs - startMs,
    sendMs,
  };
}

/** In milliseconds, by their names. */
type Times = Readonly<Record<string, number>>;

function timesOf(one: Release): Times {
  const { newPageMs, commandMs, slowestRequestMs } = roundOf(one, null);
  return {
    "until the new page": newPageMs,
    "until the command ends": commandMs,
    "slowest request": slowestRequestMs,
  };
}

/** The command does not say when it has sent a small image, but the manager's Engine does. */
async function phasesOf(
  { startMs, endMs, newPageMs, lines }: Release,
  server: LabHost,
): Promise<Times> {
  const printedMs = (start: string): number =>
    Number(lines.find(({ text }) => text.startsWith(start))?.atMs);
  const span = [`--since=${startMs / MS_PER_S}`, `--until=${endMs / MS_PER_S}`];
  const loads = await server.docker(["events", ...span, "-f=event=load", "--format={{.TimeNano}}"]);
  const sentMs = Number.parseFloat(loads) / NS_PER_MS;
  const [plannedMs, deployedMs] = [printedMs("Project "), printedMs("Deploying release")];
  return {
    "phase 1, build and check": plannedMs - startMs,
    [SEND_PHASE]: sentMs - plannedMs,
    "phase 3, back up and deploy": deployedMs - sentMs,
    "phase 4, replace": Number(newPageMs) - deployedMs,
    "phase 5, monitor": endMs - Number(newPageMs),
  };
}
