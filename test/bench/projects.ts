import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { deepEqual } from "../../src/base/deep-equal.ts";
import { errorMessage } from "../../src/base/errors.ts";
import { Agency } from "../lab/agency.ts";
import { Lab, type LabHost } from "../lab/lab.ts";
import { buildSwarmd } from "../support/build.ts";
import { eventually } from "../support/eventually.ts";
import { call } from "./cluster/api.ts";
import { Cluster } from "./cluster/cluster.ts";
import { METRICS_ARGS } from "./cluster/health.ts";
import { loadNow } from "./cluster/machine.ts";
import { helpersMb, kilobytes } from "./cluster/memory.ts";
import { cpuNs, cpuPercent, readUse } from "./cluster/rest.ts";
import { median } from "./cluster/samples.ts";
import { SWARMD } from "./cluster/system.ts";
import { frozenBuild } from "./cluster.ts";
import { withPackagedNode } from "./packaged-node.ts";

const USAGE = "usage: npm run bench -- projects [--projects 50] [--rest SECONDS] [--this-node]";
const FEW = 5;
const [NAMED_SERVICES, NAMES_EACH] = [100, 50];
const CHANGES = 30;
/** Programs that the daemon keeps for further changes end within this time. */
const SETTLE_MS = 75_000;
const ONE_BY_ONE = 3;

export async function benchProjects(args: string[]): Promise<number> {
  const options = {
    projects: { type: "string", default: "50" },
    rest: { type: "string", default: "300" },
    "this-node": { type: "boolean" },
    help: { type: "boolean" },
  } as const;
  const { values } = parseArgs({ args, options });
  const [many, restMs] = [Number(values.projects), Number(values.rest) * 1_000];
  if (values.help || !(many > FEW && restMs > 0)) {
    console.log(USAGE);
    return values.help ? 0 : 2;
  }
  if (!values["this-node"]) return withPackagedNode("projects", args);
  const lab = Lab.open(join(tmpdir(), `swarmd-projects-${process.pid}`));
  let agency: Agency | undefined;
  try {
    await lab.up({
      managers: 3,
      workers: 0,
      daemonArgs: METRICS_ARGS,
      swarmdBin: await frozenBuild(lab.dir, await buildSwarmd()),
    });
    agency = new Agency(lab);
    await new Run(agency, new Cluster(lab, SWARMD), restMs).all(many);
  } finally {
    agency?.close();
    await lab.down();
    await rm(`${lab.dir}.build`, { recursive: true, force: true });
  }
  return 0;
}

async function secondsOf(work: () => Promise<unknown>, rounds = 1): Promise<number> {
  const times: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    const sinceMs = performance.now();
    await work();
    times.push(Math.round(performance.now() - sinceMs) / 1_000);
  }
  return median(times);
}

/** An election is a result, and must not end the run. The first attempt may have made the change. */
async function despiteElections(change: () => Promise<unknown>): Promise<void> {
  const attempt = async (): Promise<boolean> => {
    await change().catch((error: unknown) => {
      if (/: 40[49] /.test(errorMessage(error))) return;
      console.error(`repeated after: ${errorMessage(error)}`);
      throw error;
    });
    return true;
  };
  await eventually(attempt, { what: "a change", timeoutMs: 300_000 });
}

function named(Name: string, names: number) {
  const hosts = Array.from({ length: names }, (_, i) => `${Name}-${i}.test`);
  const TaskTemplate = { ContainerSpec: { Image: "busybox" } };
  return {
    Name,
    Labels: { "swarmd.host": hosts.join() },
    Mode: { Replicated: { Replicas: 0 } },
    TaskTemplate,
  };
}

class Run {
  readonly #agency: Agency;
  readonly #cluster: Cluster;
  readonly #restMs: number;

  constructor(agency: Agency, cluster: Cluster, restMs: number) {
    this.#agency = agency;
    this.#cluster = cluster;
    this.#restMs = restMs;
  }

  async all(many: number): Promise<void> {
    const cluster = this.#cluster;
    await this.#agency.open();
    await cluster.createService(named("changed", 1));
    await this.#grow(0, FEW);
    await this.#grow(FEW, many);
    const names = Array.from({ length: NAMED_SERVICES }, (_, i) => `named${i}`);
    await this.#silence("added", names, name => cluster.createService(named(name, NAMES_EACH)));
    await this.#figures(`${NAMED_SERVICES * NAMES_EACH} more names`);
    await this.#silence("removed", names, name => cluster.removeService(name));
    await this.#loss(cluster.lab.host("m3"));
  }

  async #grow(from: number, to: number): Promise<void> {
    let next = from;
    const deployer = async (): Promise<void> => {
      for (let n = ++next; n <= to; n = ++next)
        await despiteElections(() => this.#agency.deploy(n));
    };
    await Promise.all([deployer(), deployer(), deployer()]);
    await despiteElections(() => this.#agency.run("bucket", "backup"));
    await this.#figures(`${to} projects`);
  }

  async #leader(): Promise<LabHost> {
    return eventually(() => this.#cluster.leader(), { what: "a leader" });
  }

  async #figures(title: string): Promise<void> {
    await sleep(SETTLE_MS);
    const [agency, leader] = [this.#agency, await this.#leader()];
    const pid = (await leader.pid()) ?? 0;
    const before = await readUse(leader, pid);
    await sleep(this.#restMs);
    const rest = cpuPercent(
      (await readUse(leader, pid)).daemonTicks - before.daemonTicks,
      this.#restMs,
    );
    const figures = [
      `at rest ${rest.toFixed(2)} % of a core`,
      `memory ${kilobytes(pid, "status", "VmRSS").toFixed(0)} + ${helpersMb(pid).toFixed(1)} MB of helpers`,
      `anonymous ${kilobytes(pid, "status", "RssAnon").toFixed(0)} MB`,
      `CPU for a label ${await this.#changeMs(pid, n => ({ round: `${n}` }))} ms`,
      `for another name ${await this.#changeMs(pid, n => ({ "swarmd.host": `changed${n}.test` }))} ms`,
      `status ${await secondsOf(() => agency.manager.tryExec(["swarmd", "status"]), 7)} s`,
      `release ${await secondsOf(() => despiteElections(() => agency.deploy(1)), 3)} s`,
    ];
    if ((await this.#leader()).name !== leader.name) figures.push("but the leader has changed");
    console.log(`${title}: ${figures.join(", ")}; ${loadNow()}`);
  }

  async #changeMs(pid: number, labels: (n: number) => Record<string, string>): Promise<string> {
    const beforeNs = cpuNs(pid);
    for (let n = 0; n < CHANGES; n += 1) {
      await despiteElections(() =>
        this.#cluster.updateService("changed", spec => ({
          ...spec,
          Labels: { ...named("changed", 1).Labels, ...labels(n) },
        })),
      );
      await sleep(200);
    }
    return ((cpuNs(pid) - beforeNs) / 1e6 / CHANGES).toFixed(0);
  }

  async #silence(
    verb: string,
    names: readonly string[],
    change: (name: string) => Promise<unknown>,
  ): Promise<void> {
    const leader = await this.#leader();
    const termOf = async () =>
      Number(
        /^swarmd_raft_term (\d+)/m.exec(
          await leader.exec(["curl", "-s", "127.0.0.1:9323/metrics"]),
        )?.[1],
      );
    const term = await termOf();
    const pid = await leader.pid();
    let [longestS, mostNs, isOver] = [0, 0, false];
    const nodes = () => call(SWARMD.socket(leader), "GET", "/nodes");
    const ask = async (): Promise<void> => {
      for (; !isOver; await sleep(20)) {
        const beforeNs = cpuNs(pid);
        longestS = Math.max(
          longestS,
          await secondsOf(() => eventually(nodes, { what: "an answer" })),
        );
        // On a busy machine, most of a silence is the wait for a processor.
        mostNs = Math.max(mostNs, cpuNs(pid) - beforeNs);
      }
    };
    const changeAll = async (): Promise<void> => {
      try {
        for (const name of names) await despiteElections(() => change(name));
        await sleep(5_000);
      } finally {
        isOver = true;
      }
    };
    await Promise.all([ask(), changeAll()]);
    console.log(
      `names ${verb}: the leader's longest silence ${longestS} s, with at most ${(mostNs / 1e6).toFixed(0)} ms of CPU, ` +
        `${(await termOf()) - term} elections; ${loadNow()}`,
    );
  }

  async #loss(host: LabHost): Promise<void> {
    const agency = this.#agency;
    const volumes = await agency.volumesOn(host);
    const marks = await agency.marks(volumes);
    const status = await agency.lose(host);
    const left = [...volumes];
    const oneS = await secondsOf(
      () => agency.run("volume", "restore", "--yes", left.pop() ?? ""),
      ONE_BY_ONE,
    );
    const allS = await secondsOf(() => agency.run("volume", "restore", "--yes", host.name));
    if (!deepEqual(await agency.marks(volumes), marks))
      throw new Error("the restored data is wrong");
    console.log(
      `a lost host: ${status.match(/Next:/g)?.length} problems in status, one volume ${oneS} s, ` +
        `${left.length} volumes with one command ${allS} s, all data right; ${loadNow()}`,
    );
  }
}
