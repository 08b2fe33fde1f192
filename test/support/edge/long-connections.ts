import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { SeededRng } from "../../../src/base/rng.ts";
import type { Lab, LabHost } from "../../lab/lab.ts";
import { importProgram } from "../../lab/programs.ts";
import { AcmeAuthority } from "../acme-authority.ts";
import { leaderOf, must, until } from "../e2e.ts";
import { programCommand } from "../program.ts";
import { SiteBursts } from "./site-bursts.ts";
import { hasReached, lostVisits, type Outage, Reporter, type Visit } from "./visitors.ts";

/**
 * Keeps connections to two services open through the edge, while parts of the cluster fail and other
 * sites change.
 */

export const WEB = "live.example.com";
const GRPC = "streams.example.com";
const SERVICES = [
  { name: "live", site: `${WEB}:8080`, protocol: "http" },
  { name: "streams", site: `${GRPC}:8081`, protocol: "h2c" },
] as const;

const BURSTS_PER_ROUND = 3;

export interface Judgement {
  /** What is wrong with the sites that change, and the number of their answers. */
  readonly sites: { readonly faults: readonly string[]; readonly answers: number };
  readonly lost: readonly Visit[];
  readonly requests: number;
  /** Long connections that are open at the end. */
  readonly open: number;
}

export interface LongOptions {
  /** Rounds begin until this time has passed. There is at least one. */
  readonly forMs: number;
  readonly seed: number;
  readonly say: (text: string) => void;
}

export async function watchConnections(lab: Lab, options: LongOptions): Promise<Judgement> {
  const hosts = lab.hosts();
  const safe = hosts.findLast(({ role }) => role === "manager") as LabHost;
  const authority = await AcmeAuthority.start(
    {
      addr: safe.addr,
      dir: join(safe.paths.dir, "acme"),
      command: command => safe.execCommand(command),
    },
    safe.addr,
  );
  let visitors: Reporter<Visit> | null = null;
  let sites: SiteBursts | null = null;
  try {
    await startServices(lab, safe, authority);
    const where = { addrs: hosts.map(({ addr }) => addr), web: WEB, grpc: GRPC };
    visitors = await Reporter.start<Visit>(lab, "visitors-main.ts", where);
    sites = await SiteBursts.start(lab, safe, new SeededRng(options.seed));
    const outages: Outage[] = [];
    const startedMs = Date.now();
    for (let round = 1; round === 1 || Date.now() < startedMs + options.forMs; round += 1) {
      const say = (text: string): void => options.say(`${round}: ${text}`);
      for (let burst = 0; burst < BURSTS_PER_ROUND; burst += 1) await sites.burst();
      say("sites were created, renamed and removed");
      outages.push(...(await breakThings(lab, safe, visitors.lines, say)));
    }
    const tasks = await containersOf(hosts);
    return { ...judge(visitors.lines, outages, tasks), sites: await sites.judge() };
  } finally {
    visitors?.stop();
    sites?.stop();
    authority.stop();
  }
}

function judge(
  visits: readonly Visit[],
  outages: readonly Outage[],
  tasks: ReadonlySet<string>,
): Omit<Judgement, "sites"> {
  const long = visits.filter(({ kind }) => kind !== "request");
  const began = long.filter(({ endedMs }) => endedMs === 0).length;
  return {
    lost: lostVisits(visits, outages, tasks),
    requests: visits.length - long.length,
    open: 2 * began - long.length,
  };
}

async function startServices(lab: Lab, safe: LabHost, authority: AcmeAuthority): Promise<void> {
  const hosts = lab.hosts();
  await importProgram("nodejs", hosts, ["nodejs:1"]);
  for (const host of hosts) {
    await host.exec(["sh", "-c", `echo "${safe.addr} ${WEB} ${GRPC}" >>/etc/hosts`]);
  }
  const [, , program = ""] = await programCommand(join(import.meta.dirname, "echo-main.ts"));
  await safe.exec(["swarmd", "config", "create", "echo", "-"], {
    input: await readFile(program, "utf8"),
  });
  await must(safe, "edge", "on", ...authority.flags);
  for (const { name, site, protocol } of SERVICES) {
    await must(
      ...([safe, "service", "create", "--quiet", "--name", name, "--replicas", "2"] as const),
      ...["--config", "source=echo,target=/echo.mjs", "--stop-grace-period", "5s"],
      ...["--update-monitor", "1s"],
      ...["--label", `swarmd.host=${site}`, "--label", `swarmd.host.protocol=${protocol}`],
      ...["nodejs:1", "node", "/echo.mjs"],
    );
  }
  for (const { addr } of hosts) {
    for (const name of [WEB, GRPC]) {
      await until(`${name} has a certificate at ${addr}`, () => serialAt(lab, addr, name));
    }
  }
}

/** The serial number of the certificate; empty if there is none. */
async function serialAt(lab: Lab, addr: string, name: string): Promise<string> {
  const ask = `openssl s_client -connect ${addr}:443 -servername ${name} </dev/null 2>/dev/null`;
  const { stdout } = await lab.asClient([
    ...["sh", "-c", `${ask} | openssl x509 -noout -serial 2>/dev/null`],
  ]);
  return stdout.trim();
}

/** One failure of each kind. Returns when a task and a host were lost. */
async function breakThings(
  lab: Lab,
  safe: LabHost,
  visits: readonly Visit[],
  say: (text: string) => void,
): Promise<readonly Outage[]> {
  const before = await serialAt(lab, safe.addr, WEB);
  await must(safe, "edge", "retry", WEB);
  await until("the certificate is renewed", async () => {
    return (await serialAt(lab, safe.addr, WEB)) !== before;
  });
  say("the certificate is renewed");

  const leader = await leaderOf(lab);
  await leader.kill();
  const rest = lab.hosts().filter(({ name }) => name !== leader.name);
  await leaderOf(lab, rest);
  await leader.start();
  say(`the leader ${leader.name} was killed`);

  const killMs = Date.now();
  for (const host of lab.hosts()) {
    const [victim] = await containersOf([host], "--filter=name=^live", "--filter=name=^streams");
    if (victim === undefined) continue;
    await host.docker(["kill", victim]);
    break;
  }
  const killed = { addr: "", fromMs: killMs, goneMs: Date.now(), toMs: Date.now() };
  say("a task was killed");

  for (let update = 0; update < 2; update += 1) {
    await Promise.all(
      SERVICES.map(({ name }) => must(safe, "service", "update", "--quiet", "--force", name)),
    );
  }
  say("the services were updated twice");

  const host = lab.hosts().find(({ name }) => name !== safe.name) as LabHost;
  const fromMs = Date.now();
  await host.poweroff();
  const goneMs = Date.now();
  await leaderOf(
    lab,
    lab.hosts().filter(({ name }) => name !== host.name),
  );
  await until("visitors use the other hosts", () => hasReached(visits, safe.addr, fromMs));
  await host.poweron();
  const upMs = Date.now();
  await until(`visitors use ${host.name} again`, () => hasReached(visits, host.addr, upMs));
  say(`the host ${host.name} lost power`);
  return [killed, { addr: host.addr, fromMs, goneMs, toMs: Date.now() }];
}

/** The host names of all running containers, which are the beginnings of their ids. */
async function containersOf(
  hosts: readonly LabHost[],
  ...filters: string[]
): Promise<ReadonlySet<string>> {
  const lists = await Promise.all(hosts.map(host => host.docker(["ps", "-q", ...filters])));
  return new Set(lists.flatMap(list => list.split("\n")).filter(id => id !== ""));
}
