import { cp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { MS_PER_S } from "../../src/base/units.ts";
import { Lab } from "../lab/lab.ts";
import { importProgram } from "../lab/programs.ts";
import { buildSwarmd } from "../support/build.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { summary } from "./compose.ts";

const LAB_DIR = join(tmpdir(), "swarmd-takeover-bench");
const HELP = `usage: npm run bench -- takeover [--rounds N] [--lab DIR]

One server on this machine, as root. docker compose runs examples/shop on it. Measures how long the site
is down for docker compose down and up, for the move to swarmd, and for the move back, all as in
docs/deploy/compose.md. $DOCKER_COMPOSE names the program of docker compose (docker-compose).

  --rounds N  each with a new project (3)
  --lab DIR   directory of the lab it makes and removes (${LAB_DIR})
`;
const SHOP = join(import.meta.dirname, "../../examples/shop");
const PEER = process.env["DOCKER_COMPOSE"] ?? "docker-compose";
const TIMEOUT_MS = 900_000;
const PROBE_MS = 100;

/** Runs the benchmark; returns the exit code. */
export async function benchTakeover(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      rounds: { type: "string", default: "3" },
      lab: { type: "string", default: LAB_DIR },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const lab = Lab.open(values.lab);
  await lab.down();
  try {
    await lab.up({ managers: 1, workers: 0, swarmdBin: await buildSwarmd() });
    await importProgram("postgres", [lab.host("m1")], ["postgres:15"]);
    console.log(`${Object.values(await readMachine("of the lab")).join("; ")}; ${loadNow()}`);
    const rounds: Round[] = [];
    for (let i = 0; i < Number(values.rounds); i += 1) rounds.push(await round(lab, `shop${i}`));
    console.log(`docker compose down and up: ${summary(rounds.map(({ restart }) => restart))}`);
    console.log(`move to swarmd: ${summary(rounds.map(({ there }) => there))}`);
    console.log(`move back: ${summary(rounds.map(({ back }) => back))}; ${loadNow()}`);
  } finally {
    await lab.down();
  }
  return 0;
}

/** Seconds without an answer. */
type Round = Readonly<Record<"restart" | "there" | "back", number>>;

async function round(lab: Lab, project: string): Promise<Round> {
  const server = lab.host("m1");
  const cwd = join(lab.dir, project);
  await cp(SHOP, cwd, { recursive: true });
  const env = { ...server.loginEnv(), DOCKER_HOST: `unix://${server.dockerSocketPath}`, PEER };
  const shell = (script: string): Promise<string> =>
    server.exec(["env", "-C", cwd, "sh", "-ec", script], { env, timeoutMs: TIMEOUT_MS });
  const swarmd = `swarmd -H unix://${server.socketPath}`;
  const outage = (script: string): Promise<number> =>
    longestSilence(lab, `http://${server.addr}:8080/`, () => shell(script));
  const sql = "exec -T db psql -U postgres -Atc";
  const write = (compose: string, word: string): Promise<string> =>
    shell(`${compose} exec -T web sh -c 'echo ${word} >>/srv/uploads/words'
      ${compose} ${sql} "INSERT INTO orders (item) VALUES ('${word}')"`);

  await shell("$PEER up -d --build --wait web worker");
  await write("$PEER", "before");
  const restart = await outage("$PEER down; $PEER up -d");
  const plan = await shell(`${swarmd} compose up --no-start`);
  const there = await outage(`$PEER down; ${swarmd} compose up`);
  await write(`${swarmd} compose`, "after");
  const [, volume] = /uploads is volume ([\w-]+)/.exec(plan) ?? [];
  const back = await outage(`${swarmd} compose down
    ${swarmd} volume export ${volume} > uploads.tar
    mv uploads uploads.old; mkdir uploads; tar -C uploads --numeric-owner -xpf uploads.tar
    $PEER up -d`);
  const data = await shell(`cat uploads/words; $PEER ${sql} "SELECT item FROM orders"`);
  if (data !== "before\nafter\n".repeat(2)) throw new Error(`the data has changed: ${data}`);
  await shell("$PEER down");
  return { restart, there, back };
}

/** The longest time between two answers, from before the work until the first answer after it. */
async function longestSilence(
  lab: Lab,
  url: string,
  work: () => Promise<unknown>,
): Promise<number> {
  let [answeredMs, longestMs, endedMs] = [performance.now(), 0, Number.POSITIVE_INFINITY];
  const probe = async (): Promise<void> => {
    while (answeredMs < endedMs && performance.now() - answeredMs < TIMEOUT_MS) {
      const { code } = await lab.asClient([
        "curl",
        "-sf",
        "--connect-timeout",
        "0.3",
        "-m",
        "2",
        url,
      ]);
      if (code === 0) {
        longestMs = Math.max(longestMs, performance.now() - answeredMs);
        answeredMs = performance.now();
      }
      await sleep(PROBE_MS);
    }
    if (answeredMs < endedMs) throw new Error(`${url} does not answer again`);
  };
  const worked = work().then(
    () => {
      endedMs = performance.now();
    },
    (error: unknown) => {
      endedMs = 0;
      throw error;
    },
  );
  await Promise.all([worked, probe()]);
  return longestMs / MS_PER_S;
}
