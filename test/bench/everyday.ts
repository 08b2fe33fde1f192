import { appendFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { sleep } from "../../src/base/clock.ts";
import { MS_PER_S } from "../../src/base/units.ts";
import { realClock } from "../../src/system/real.ts";
import { Lab } from "../lab/lab.ts";
import { compose, type Line, namespaceOf, type Side, visit } from "../support/django.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { summary } from "./cluster/report.ts";
import { distantSsh, roundTrips } from "./distance.ts";
import { sidesOf, startLab } from "./guestbook-lab.ts";

const LAB_DIR = join(tmpdir(), "swarmd-everyday-bench");
const SSH_ROUND_TRIP_MS = 50;
const HELP = `usage: npm run bench -- everyday [--ssh] [--rounds N] [--lab DIR] [--keep]

The commands of a day on examples/django, in turns with docker compose ($DOCKER_COMPOSE names its program).
A command that starts the site counts until it has ended and the page answers.

  --ssh       both reach their server by ssh, with a round trip of ${SSH_ROUND_TRIP_MS} ms
  --rounds N  runs of each command (3)
  --lab DIR   directory of the lab (${LAB_DIR})
  --keep      leave the lab running, and use the one that an earlier run has left
`;
const VISIT_EVERY_MS = 100;
const PAGE_LIMIT_MS = 60_000;
/** After `up -d`, the release continues without the command. */
const SETTLING_MS = 8_000;

interface DailyCommand {
  readonly name: string;
  readonly args: (side: Side) => readonly string[];
  readonly startsSite?: true;
  readonly countsTrips?: true;
}

const words = (line: string) => (): readonly string[] => line.split(" ");
const up = ({ flags }: Side): readonly string[] => ["up", ...flags];
const NEW_VARIABLE = "up -d with a new variable";
const COMMANDS: readonly DailyCommand[] = [
  { name: "ps", args: words("ps"), countsTrips: true },
  { name: "logs", args: words("logs --tail 20"), countsTrips: true },
  { name: "exec", args: words("exec -T web true"), countsTrips: true },
  { name: "run", args: words("run --rm -T --entrypoint true worker"), countsTrips: true },
  { name: "up without a change", args: up, countsTrips: true },
  { name: "restart web", args: words("restart web"), startsSite: true },
  { name: NEW_VARIABLE, args: words("up -d"), startsSite: true },
  { name: "stop", args: words("stop") },
  { name: "start", args: words("start"), startsSite: true },
  { name: "down", args: words("down") },
  { name: "up after down", args: up, startsSite: true },
];

interface Run {
  readonly side: Side;
  readonly name: string;
  readonly startMs: number;
  readonly seconds: number;
  readonly lines: readonly Line[];
}

/** Runs the benchmark; returns the exit code. */
export async function benchEveryday(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      ssh: { type: "boolean", default: false },
      rounds: { type: "string", default: "3" },
      lab: { type: "string", default: LAB_DIR },
      keep: { type: "boolean", default: false },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const lab = Lab.open(values.lab);
  try {
    const isFresh = !(values.keep && lab.isUp());
    if (isFresh) await startLab(lab, 1);
    const [own, peer] = sidesOf(lab);
    for (const side of [own, peer]) await compose(side, up(side));
    // The first backup creates the repositories.
    if (isFresh) await compose(own, ["backup"]);
    console.log(Object.values(await readMachine("of the lab")).join("; "));
    const rounds = Number(values.rounds);
    await (values.ssh
      ? measureBySsh(own, peer, join(lab.dir, "ssh"), rounds)
      : measure([own, peer], rounds));
    await printRoundTrips(own);
  } finally {
    if (!values.keep) await lab.down();
  }
  return 0;
}

function withHost(own: Side, host: string): Side {
  return { ...own, program: ["swarmd", "-H", host, "compose"] };
}

async function measureBySsh(own: Side, peer: Side, dir: string, rounds: number): Promise<void> {
  const server = await distantSsh(dir, peer.server.dockerSocketPath, SSH_ROUND_TRIP_MS);
  const PATH = `${dir}:${own.laptop.loginEnv()["PATH"]}`;
  const sides = [
    { ...withHost(own, `ssh://root@server${own.server.socketPath}`), env: { PATH } },
    { ...peer, env: { PATH, DOCKER_HOST: "ssh://root@server" } },
  ];
  await measure(sides, rounds).finally(() => server.close());
}

async function measure(sides: readonly Side[], rounds: number): Promise<void> {
  const runs: Run[] = [];
  console.log(`Before: ${loadNow()}`);
  for (let round = 0; round < rounds; round += 1)
    for (const side of sides) for (const command of COMMANDS) runs.push(await run(side, command));
  console.log(`After: ${loadNow()}\n\n| command | ${sides.map(({ name }) => name).join(" | ")} |`);
  for (const { name } of COMMANDS) {
    const secondsOf = (side: Side): readonly number[] =>
      runs
        .filter(other => other.name === name && other.side === side)
        .map(({ seconds }) => seconds);
    console.log(`| ${name} | ${sides.map(side => summary(secondsOf(side))).join(" | ")} |`);
  }
  const last = runs.filter(({ side }) => side === sides[0]).slice(-COMMANDS.length);
  for (const { name, startMs, lines, seconds } of last.filter(({ seconds }) => seconds > 1)) {
    console.log(`\nThe phases of the last ${name}, which took ${seconds.toFixed(1)} s`);
    for (const { atMs, text } of lines)
      console.log(`${((atMs - startMs) / MS_PER_S).toFixed(1).padStart(6)} ${text}`);
  }
}

async function run(side: Side, { name, args, startsSite }: DailyCommand): Promise<Run> {
  if (name === NEW_VARIABLE) await appendFile(join(side.dir, ".env"), `ROUND=${Date.now()}\n`);
  const namespace = await namespaceOf(side);
  const startMs = Date.now();
  const lines = await compose(side, args(side));
  while (startsSite && (await visit(namespace)).status !== 200) {
    if (Date.now() - startMs > PAGE_LIMIT_MS)
      throw new Error(`${side.name}: no page after ${name}`);
    await sleep(realClock, VISIT_EVERY_MS);
  }
  const seconds = (Date.now() - startMs) / MS_PER_S;
  if (name === NEW_VARIABLE) await sleep(realClock, SETTLING_MS);
  return { side, name, startMs, seconds, lines };
}

async function printRoundTrips(own: Side): Promise<void> {
  console.log("\nRound trips in a row:");
  for (const { name, args } of COMMANDS.filter(({ countsTrips }) => countsTrips)) {
    const count = await roundTrips(own.server.socketPath, path =>
      compose(withHost(own, `unix://${path}`), args(own)),
    );
    console.log(`  ${name}: ${count}`);
  }
}
