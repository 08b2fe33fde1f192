import type { ChildProcess } from "node:child_process";
import { signal } from "../../lab/proc.ts";
import { eventually } from "../../support/eventually.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { familyOf } from "../cluster/processes.ts";
import type { Recorder } from "../cluster/samples.ts";
import { appService } from "../cluster/services.ts";
import { ask, resolverOf } from "../overlay/names.ts";
import { type Place, placeOf } from "../overlay/places.ts";
import { answers, connections, startServers, throughput } from "../overlay/traffic.ts";

const NETWORK = "traffic";
const WAY_TIMEOUT_MS = 60_000;
/** The kernel chooses a core for each program, so many short ones say more than a long one. */
const STREAM_SECONDS = 1;

/** A client and a server in containers of two hosts, on a network of the cluster. */
export interface Pair {
  readonly client: Place;
  readonly address: string;
  readonly resolver: string;
  readonly servers: readonly ChildProcess[];
}

export async function startPair(cluster: Cluster): Promise<Pair> {
  const [one, other] = cluster.workers;
  if (one === undefined || other === undefined) throw new Error("traffic needs two workers");
  const { Id } = await cluster.on<{ readonly Id: string }>(
    cluster.first,
    "POST",
    "/networks/create",
    { Name: NETWORK, Driver: "overlay" },
  );
  for (const [name, host] of [
    ["client", one],
    ["server", other],
  ] as const) {
    const app = appService(name, 1);
    const Placement = { Constraints: [`node.hostname==${host.name}`] };
    const TaskTemplate = { ...app.TaskTemplate, Networks: [{ Target: Id }], Placement };
    await cluster.createService({ ...app, TaskTemplate });
  }
  const [client, server] = [await placeOf(one, "client"), await placeOf(other, "server")];
  const format = `{{(index .NetworkSettings.Networks "${NETWORK}").IPAddress}}`;
  const address = (await other.docker(["inspect", "-f", format, server.id])).trim();
  const servers = await startServers(server);
  await eventually(async () => (await answers(client, address)) || null, {
    what: "the way from container to container",
    timeoutMs: WAY_TIMEOUT_MS,
  });
  return { client, address, resolver: await resolverOf(client), servers };
}

export async function endPair(cluster: Cluster, { servers }: Pair): Promise<void> {
  // Each server is a child of nsenter. If it stayed, it would count as memory of its host.
  const pids = servers.flatMap(({ pid }) => (pid === undefined ? [] : familyOf(pid)));
  for (const pid of pids) signal(pid, "SIGKILL");
  for (const name of ["client", "server"]) await cluster.removeService(name);
  await cluster.untilNoContainers();
}

export async function measureTraffic(
  { client, address, resolver }: Pair,
  recorder: Recorder,
): Promise<void> {
  recorder.add("throughput", "Gbit/s", await throughput(client, address, STREAM_SECONDS));
  recorder.add("new connections", "/s", await connections(client, address));
  const { perS } = await ask({ from: client, server: resolver, name: "server" });
  recorder.add("look-ups of a name", "/s", perS);
}
