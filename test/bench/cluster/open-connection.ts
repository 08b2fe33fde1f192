import { containersOf } from "../../support/e2e.ts";
import { eventually } from "../../support/eventually.ts";
import { networkOf, startTcpClients, TCP_ECHO } from "../../support/tcp-clients.ts";
import { type Cluster, LIST_POLL_MS } from "./cluster.ts";
import type { Recorder } from "./samples.ts";

/** Measures how long a client waits whose open connection leads to a host without power. */
export async function measureOpenConnection(
  cluster: Cluster,
  recorder: Recorder,
  trials: number,
): Promise<void> {
  const { first } = cluster;
  await cluster.on(first, "POST", "/networks/create", { Name: "pool", Driver: "overlay" });
  const start = async (Name: string, constraint: string): Promise<string> => {
    const ContainerSpec = { Image: "busybox", Args: TCP_ECHO, Init: true };
    const place = { Networks: [{ Target: "pool" }], Placement: { Constraints: [constraint] } };
    const Mode = { Replicated: { Replicas: 1 } };
    const id = await cluster.createService({
      Name,
      TaskTemplate: { ContainerSpec, ...place },
      Mode,
    });
    await cluster.untilRunning(id, 1);
    return id;
  };
  const db = await start("db", "node.role==worker");
  const app = await start("app", `node.hostname==${first.name}`);
  const [container] = await containersOf(first);
  const format = "{{range .Endpoint.VirtualIPs}}{{.Addr}}{{end}}";
  const [vip = ""] = (await first.swarmDocker(["service", "inspect", "-f", format, db])).split("/");
  const client = startTcpClients(await networkOf(first, container?.id ?? ""), [vip]);
  const answers = (): number => client.events[vip]?.filter(one => one === "answer").length ?? 0;
  const timeOf = async (what: string, isSo: () => boolean | Promise<boolean>): Promise<number> => {
    await eventually(isSo, { what, everyMs: LIST_POLL_MS });
    return performance.now();
  };
  await timeOf("the first answer", () => answers() === 1);
  for (let trial = 1; trial <= trials; trial++) {
    await cluster.untilWhole();
    const lost = (await cluster.running(db))[0]?.NodeID;
    const node = (await cluster.nodes()).find(({ ID }) => ID === lost);
    const host = cluster.lab.host(node?.Description?.Hostname ?? "");
    const offMs = performance.now();
    const [readyMs, answeredMs] = await Promise.all([
      timeOf("a new task", async () =>
        (await cluster.running(db)).some(one => one.NodeID !== lost),
      ),
      timeOf("an answer", () => answers() > trial),
      host.poweroff(),
    ]);
    recorder.add("power-off to a client's answer", "ms", answeredMs - offMs);
    recorder.add("replacement to a client's answer", "ms", answeredMs - readyMs);
    await host.poweron();
    await cluster.untilReady(host);
    await cluster.untilRunning(db, 1);
  }
  client.stop();
  for (const id of [db, app]) await cluster.removeService(id);
  await cluster.untilNoContainers();
}
