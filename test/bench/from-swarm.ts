import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { MS_PER_S } from "../../src/base/units.ts";
import { type BareHost, BareHosts } from "../lab/bare/hosts.ts";
import { DIGITALOCEAN } from "../lab/bare/providers.ts";
import { DockerSwarm } from "../support/docker-swarm.ts";
import { eventually } from "../support/eventually.ts";
import { installOnLaptop } from "../support/servers.ts";
import { logIn, openShop } from "../support/swarm-shop.ts";
import { loadNow } from "./cluster/machine.ts";

const LAB_DIR = join(tmpdir(), "swarmd-from-swarm-bench");

const HELP = `usage: npm run bench -- from-swarm [--rounds N] [--engine RELEASE] [--lab DIR]

Four servers on this machine, as root. Measures how long a web service and a database are down when a swarm
is taken over and given back, and when swarm mode itself stops and starts the same tasks.
  --rounds N         how often (3)
  --engine RELEASE   the Engine of this Debian release, instead of 20.10
  --lab DIR          directory of the lab it makes and removes (${LAB_DIR})
`;

const WAIT = { timeoutMs: 900_000, everyMs: 100 };
const WATCHED = ["shop_web", "shop_db"];

export async function benchFromSwarm(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      rounds: { type: "string", default: "3" },
      engine: { type: "string", default: "" },
      lab: { type: "string", default: LAB_DIR },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const lab = await BareHosts.create(values.lab, DIGITALOCEAN);
  try {
    const [program] = await Promise.all([
      installOnLaptop(lab),
      lab.boot(),
      lab.boot(),
      lab.boot(),
      lab.boot(),
    ]);
    const swarm = await DockerSwarm.form(lab, 3, values.engine);
    await openShop(lab, swarm);
    await logIn(swarm);
    const up = async (...flags: string[]): Promise<void> => {
      const hosts = lab.hosts.map(({ addr }) => `root@${addr}`);
      const { code, stderr } = await lab.onLaptop(
        [program, "up", "--from-swarm", "--yes", ...flags, ...hosts],
        WAIT,
      );
      if (code !== 0) throw new Error(stderr);
    };
    const [first, second, , worker] = lab.hosts as [BareHost, BareHost, BareHost, BareHost];
    for (let round = 0; round < Number(values.rounds); round += 1) {
      await measure("switch", worker, () => up("--socket", "swarmd"));
      await measure("way back", worker, () => up("--back"));
      await measure("swarm mode's own stop and start", worker, () =>
        restart(swarm, [first, second, worker]),
      );
    }
    console.log(loadNow());
    return 0;
  } finally {
    await lab.down();
  }
}

/** By hand, and without any care for where the tasks start. */
async function restart(swarm: DockerSwarm, hosts: readonly BareHost[]): Promise<void> {
  for (const availability of ["pause", "drain", "active"]) {
    for (const { name } of hosts)
      await swarm.docker("node", "update", "--availability", availability, name);
    const isEmpty = async (host: BareHost): Promise<boolean> =>
      (await host.exec(["docker", "ps", "-q", "-f", "label=com.docker.swarm.task.id"])) === "";
    if (availability !== "drain") continue;
    for (const host of hosts)
      await eventually(() => isEmpty(host), { what: "the tasks stop", ...WAIT });
  }
  await swarm.untilReplicas({ shop_web: "1/1", shop_db: "1/1" });
}

/** From the first signal to a container until the start of its successor, by the Engine's own events. */
async function measure(what: string, host: BareHost, work: () => Promise<void>): Promise<void> {
  const since = Date.now() / MS_PER_S;
  await work();
  const until = Date.now() / MS_PER_S;
  const format =
    '{{.Action}} {{index .Actor.Attributes "com.docker.swarm.service.name"}} {{.TimeNano}}';
  const span = ["--since", String(since), "--until", String(until), "-f", "type=container"];
  const lines = (await host.exec(["docker", "events", ...span, "--format", format])).split("\n");
  const secondOf = (start: string): number =>
    Number(lines.find(line => line.startsWith(start))?.split(" ")[2]) / 1e9;
  const down = WATCHED.map(
    name => `${name} ${(secondOf(`start ${name} `) - secondOf(`kill ${name} `)).toFixed(1)} s`,
  );
  console.log(
    `${what}: down: ${down.join(", ")}; the whole command ${(until - since).toFixed(1)} s`,
  );
}
