import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { needsAttention, type Problem } from "../../src/model/answers/problem.ts";
import { HEALTH_PATH } from "../../src/model/state/edge.ts";
import { Lab, type LabHost } from "../lab/lab.ts";
import { SICKNESS_NAMES, SICKNESSES, type Sickness } from "../lab/sickness.ts";
import { api, httpGet, must } from "../support/e2e.ts";
import { eventually } from "../support/eventually.ts";
import { call } from "./cluster/api.ts";
import { Cluster } from "./cluster/cluster.ts";
import { loadNow } from "./cluster/machine.ts";
import { cpuNs } from "./cluster/rest.ts";
import { DOCKER, SWARMD, type System } from "./cluster/system.ts";

const PARTS = [...SICKNESS_NAMES, "busy", "rest"] as const;
const USAGE = `usage: npm run bench -- sick [--peer] [--only PART,…]
  PART is a fault of the leader's host (${SICKNESS_NAMES.join(", ")}), or
  busy   ten minutes in which all cores and the disk are busy: counts the conditions
  rest   the processor time at rest. Run it again with SWARMD_BIN to compare with another release`;

/** Swarm mode has no proxy and no daemon of its own, and examines neither packets nor memory. */
const OF_SWARM_MODE: readonly string[] = [
  "hung-disk",
  "read-only-disk",
  "hung-engine",
  "hung-containerd",
];
const LIMIT_MS = 90_000;
const BUSY_S = 600;
const REST_MS = 300_000;

export async function benchSick(args: string[]): Promise<number> {
  const options = {
    peer: { type: "boolean" },
    only: { type: "string" },
    help: { type: "boolean" },
  } as const;
  const { values } = parseArgs({ args, options });
  const wanted = values.only?.split(",") ?? SICKNESS_NAMES;
  const parts = PARTS.filter(part => wanted.includes(part as Sickness));
  if (values.help || parts.length < wanted.length) {
    console.log(USAGE);
    return values.help ? 0 : 2;
  }
  for (const part of parts) {
    for (const system of values.peer && OF_SWARM_MODE.includes(part)
      ? [SWARMD, DOCKER]
      : [SWARMD]) {
      const figures = await inFreshCluster(system, part.endsWith("-disk"), cluster => {
        if (part === "busy") return whileBusy(cluster);
        return part === "rest" ? atRest(cluster) : afterFault(cluster, part);
      });
      console.log(`${part.padEnd(16)}${system.title.padEnd(19)}${figures}; ${loadNow()}`);
    }
  }
  return 0;
}

/** The first host leads. */
async function inFreshCluster(
  system: System,
  needsDisk: boolean,
  measure: (cluster: Cluster) => Promise<string>,
) {
  const lab = Lab.open(join(tmpdir(), `swarmd-sick-${process.pid}`));
  try {
    await lab.up({ managers: 3, workers: 0, mode: system.mode });
    const cluster = new Cluster(lab, system);
    const { first } = cluster;
    if (needsDisk) await first.useOwnDisk();
    await cluster.init(first);
    for (const host of cluster.hosts.slice(1)) await cluster.join(host, await cluster.token(host));
    await cluster.untilWhole();
    if (system === SWARMD) {
      await must(first, "edge", "on", "--no-certificates");
      const site = ["--name", "web", "--replicas", "3", "--label", "swarmd.host=web.test"];
      await must(first, "service", "create", ...site, "--no-resolve-image", "swarmd/web:1");
    }
    return await measure(cluster);
  } finally {
    await lab.down();
  }
}

async function problemsAt(host: LabHost): Promise<readonly Problem[]> {
  return (await api<Problem[]>(host, "GET", "/swarmd/v1/problems")).filter(needsAttention);
}

/** A service with three replicas is created right after the fault, so one of them goes to the sick host. */
async function afterFault(cluster: Cluster, fault: Sickness): Promise<string> {
  const { lab, system, first: sick } = cluster;
  const other = lab.host("m2");
  await SICKNESSES[fault].cause(sick);
  const sinceMs = Date.now();
  const timeOf = (what: string, probe: () => Promise<unknown>) =>
    eventually(probe, { what, timeoutMs: LIMIT_MS, everyMs: 500 }).then(
      () => `${what} ${((Date.now() - sinceMs) / 1_000).toFixed(1)} s`,
      () => `${what} > ${LIMIT_MS / 1_000} s`,
    );
  const spec = {
    Name: "new",
    TaskTemplate: { ContainerSpec: { Image: "swarmd/app:1" } },
    Mode: { Replicated: { Replicas: 3 } },
  };
  // An attempt without an answer may have created it.
  const create = () =>
    call(system.socket(other), "POST", "/services/create", spec, 5_000).catch(() =>
      cluster.on(other, "GET", "/services/new"),
    );
  const isNamed = async () => {
    if (system === DOCKER) return !(await cluster.isReady(sick, other));
    const problems = await problemsAt(other);
    // A manager that is only called unreachable has no cause yet.
    return problems.some(({ text }) => text.includes(sick.name) && !text.endsWith("unreachable"));
  };
  const serves = async () => (await httpGet(lab, `http://${sick.addr}${HEALTH_PATH}`)).code === 0;
  const runs = (count: number) => async () => (await cluster.running("new", other)).length >= count;
  const figures = await Promise.all([
    fault === "hung-proxy" ? timeOf("replaced", serves) : timeOf("named", isNamed),
    timeOf("a write", create),
    timeOf("a new task", runs(1)),
    timeOf("all three", runs(3)),
  ]);
  return figures.join(", ");
}

/** Each host spins on all cores, and overwrites a file of 1 GB again and again. */
async function whileBusy({ hosts, first }: Cluster): Promise<string> {
  const load = `for i in $(seq $(nproc)); do while :; do :; done & done
    while :; do dd if=/dev/zero of="$0/load" bs=1M count=1000 conv=fsync status=none; done`;
  const loads = hosts.map(host =>
    host.tryExec(["timeout", `${BUSY_S}`, "sh", "-c", load, host.paths.docker], {
      timeoutMs: 2_000 * BUSY_S,
    }),
  );
  const seen = new Set<string>();
  for (const untilMs = Date.now() + 1_000 * BUSY_S; Date.now() < untilMs; await sleep(3_000)) {
    for (const { kind, text } of await problemsAt(first)) seen.add(`${kind}: ${text}`);
  }
  await Promise.all(loads);
  return `problems: ${[...seen].join("; ") || "none"}`;
}

async function atRest({ hosts }: Cluster): Promise<string> {
  const read = () =>
    Promise.all(hosts.map(async host => cpuNs(await host.pid()) + cpuNs(await host.enginePid())));
  await sleep(60_000);
  const before = await read();
  await sleep(REST_MS);
  const shares = (await read()).map((ns, i) =>
    ((ns - (before[i] ?? 0)) / 1e4 / REST_MS).toFixed(2),
  );
  return `daemon and Engine, the leader first: ${shares.join(" %, ")} % of a core`;
}
