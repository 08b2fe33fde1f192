import { cp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { MS_PER_S } from "../../src/base/units.ts";
import { Lab, type LabHost } from "../lab/lab.ts";
import { importProgram } from "../lab/programs.ts";
import { buildSwarmd } from "../support/build.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { quantile } from "./cluster/samples.ts";
import { measureUndo } from "./compose-undo.ts";

const LAB_DIR = join(tmpdir(), "swarmd-compose-bench");
const HELP = `usage: npm run bench -- compose [--only deploy|undo] [--peer] [--mb N] [--rounds N] [--lab DIR]

Three managers and a laptop on this machine, as root.

deploy: the laptop deploys examples/shop with a task of web on each host and without a monitor period:
unchanged, and with one changed source file.

undo: a project has PostgreSQL with a standby, and uploads on another host. It measures how long a release
waits for its backup, and rollback --data after a migration has dropped a table: its whole time, and how long
the site is down. The bucket is a directory.
At the end it removes the standby, and measures the wait for the backup again.

  --peer      in turn with docker compose, and restic, on the laptop. $DOCKER_COMPOSE names its
              program (docker-compose)
  --mb N      size of the database (1000)
  --rounds N  measurements of each kind (5)
  --lab DIR   directory of the lab it makes and removes (${LAB_DIR})
`;
const SHOP = join(import.meta.dirname, "../../examples/shop");
const TIMEOUT_MS = 900_000;

/** Uploads would tie all tasks of web to one host. */
const ON_THREE_HOSTS = `services:
  web:
    volumes: !override [./config/settings.json:/etc/shop/settings.json:ro]
    deploy: { replicas: 3, update_config: { monitor: 1ms, parallelism: 0 } }
  worker:
    deploy: { update_config: { monitor: 1ms } }
`;

interface Contender {
  readonly name: string;
  readonly command: readonly string[];
  /** Where the site answers. */
  readonly hosts: readonly LabHost[];
  readonly times: { readonly same: number[]; readonly changed: number[] };
}

/** Runs the benchmark; returns the exit code. */
export async function benchCompose(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      only: { type: "string" },
      mb: { type: "string", default: "1000" },
      peer: { type: "boolean", default: false },
      rounds: { type: "string", default: "5" },
      lab: { type: "string", default: LAB_DIR },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const parts = ["deploy", "undo"].filter(part => part === (values.only ?? part));
  if (parts.length === 0) throw new Error("--only takes deploy or undo");
  const [lab, rounds] = [Lab.open(values.lab), Number(values.rounds)];
  const peer = values.peer ? (process.env["DOCKER_COMPOSE"] ?? "docker-compose") : null;
  for (const part of parts) {
    await lab.down();
    try {
      await lab.up({ managers: 3, workers: 1, swarmdBin: await buildSwarmd() });
      console.log(`${Object.values(await readMachine("of the lab")).join("; ")}; ${loadNow()}`);
      await lab.host("w1").exec(["swarmd", "leave"]);
      if (part === "deploy") await compare(lab, peer, rounds);
      else {
        const figures = await measureUndo(lab, { mb: Number(values.mb), rounds, peer });
        for (const [name, seconds] of figures) console.log(`${name}: ${summary(seconds)}`);
      }
      console.log(loadNow());
    } finally {
      await lab.down();
    }
  }
  return 0;
}

async function compare(lab: Lab, program: string | null, rounds: number): Promise<void> {
  const laptop = lab.host("w1");
  const managers = lab.hosts().filter(({ role }) => role === "manager");
  await importProgram("postgres", [laptop], ["postgres:15"]);
  const cwd = join(lab.dir, "shop");
  await cp(SHOP, cwd, { recursive: true });
  await writeFile(join(cwd, "cluster.yaml"), ON_THREE_HOSTS);
  const files = ["-f", "compose.yaml", "-f", "cluster.yaml"];
  const own = ["swarmd", "-H", `unix://${lab.host("m1").socketPath}`, "compose", ...files, "up"];
  const peer = [program ?? "", "up", "-d", "--build", "--wait"];
  const contenders = [
    { name: "swarmd compose", command: own, hosts: managers },
    ...(program !== null ? [{ name: "docker compose", command: peer, hosts: [laptop] }] : []),
  ].map((one): Contender => ({ ...one, times: { same: [], changed: [] } }));
  const env = { ...laptop.loginEnv(), DOCKER_HOST: `unix://${laptop.dockerSocketPath}` };
  const deploy = async ({ name, command, hosts }: Contender, text: string): Promise<number> => {
    await writeFile(join(cwd, "app/index.html"), text);
    const startedMs = performance.now();
    await laptop.exec(["env", "-C", cwd, ...command], { env, timeoutMs: TIMEOUT_MS });
    const seconds = (performance.now() - startedMs) / MS_PER_S;
    for (const { addr } of hosts) {
      const { stdout } = await lab.asClient(["curl", "-s", `http://${addr}:8080/`]);
      if (stdout !== text) throw new Error(`after ${name}, ${addr} answers "${stdout}"`);
    }
    return seconds;
  };
  for (const one of contenders) await deploy(one, "first");
  for (let round = 0; round < rounds; round += 1) {
    for (const one of contenders) {
      // Neither finds the other's build in the cache.
      const text = `${one.name} ${round}`;
      one.times.changed.push(await deploy(one, text));
      one.times.same.push(await deploy(one, text));
    }
  }
  for (const { name, times } of contenders) {
    console.log(`${name}: unchanged ${summary(times.same)}; one file ${summary(times.changed)}`);
  }
}

/** The median, and the range. */
export function summary(seconds: readonly number[]): string {
  const [least, median, most] = [0, 0.5, 1].map(part => quantile(seconds, part).toFixed(2));
  return `${median} s (${least} to ${most})`;
}
