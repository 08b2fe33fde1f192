import { setTimeout as sleep } from "node:timers/promises";
import { MS_PER_S } from "../../../src/base/units.ts";
import type { LabHost } from "../../lab/lab.ts";
import type { Cluster } from "./cluster.ts";
import { residentMb } from "./memory.ts";
import { processesOf, readEach, ticksOf } from "./processes.ts";
import type { Recorder } from "./samples.ts";
import { appService } from "./services.ts";

/** After the last change, so that its work has ended. */
const SETTLE_MS = 20_000;
/**
 * It contains all regular work, also the recheck of the networks. In half a minute, a single
 * garbage collection would double the result.
 */
const WATCH_MS = 300_000;
const TASKS = 20;
const PORT = 18_080;
/** Linux counts processor time in hundredths of a second (`USER_HZ`). */
const TICKS_PER_S = 100;

/** Measures what a cluster with running tasks, but without any change, costs its hosts. */
export async function measureRest(cluster: Cluster, recorder: Recorder): Promise<void> {
  const network = await cluster.on<{ readonly Id: string }>(
    cluster.first,
    "POST",
    "/networks/create",
    { Name: "rest", Driver: "overlay" },
  );
  const app = appService("rest", TASKS);
  const id = await cluster.createService({
    ...app,
    TaskTemplate: { ...app.TaskTemplate, Networks: [{ Target: network.Id }] },
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: PORT }] },
  });
  await cluster.untilRunning(id, TASKS);
  await sleep(SETTLE_MS);
  const roles = await cluster.roles();
  await Promise.all(roles.map(([host, who]) => watch(cluster, recorder, host, who)));
  await cluster.removeService(id);
  await cluster.untilNoContainers();
}

async function watch(
  cluster: Cluster,
  recorder: Recorder,
  host: LabHost,
  who: string,
): Promise<void> {
  const readTicks = async () => ({
    host: ticksOf(await processesOf(host)),
    daemon: ticksOf(await cluster.daemonProcesses(host)),
  });
  const before = await readTicks();
  await sleep(WATCH_MS);
  const after = await readTicks();
  for (const part of ["host", "daemon"] as const)
    recorder.add(`idle CPU of ${who}'s ${part}`, "%", percentOfCore(after[part] - before[part]));
  const pids = await processesOf(host);
  recorder.add(`memory of ${who}'s host`, "MB", residentMb(readEach(pids, "smaps")));
  const programs = readEach(pids, "comm").map(name => name.trim());
  console.log(`counted on ${host.name} with ${cluster.system.id}: ${programs.join(", ")}`);
}

function percentOfCore(ticks: number): number {
  return (ticks / TICKS_PER_S / (WATCH_MS / MS_PER_S)) * 100;
}
