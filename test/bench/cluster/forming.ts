import type { Cluster } from "./cluster.ts";
import type { Recorder } from "./samples.ts";

/** Measures `init` and the joins, each until its answer and until the node is ready. */
export async function formOnce(cluster: Cluster, recorder: Recorder): Promise<void> {
  const [first, ...others] = cluster.hosts;
  if (first === undefined) throw new Error("a cluster needs a host");
  await recorder.timed("init, node ready", async () => {
    await recorder.timed("init, answered", () => cluster.init(first));
    await cluster.untilReady(first);
  });
  for (const host of others) {
    const token = await cluster.token(host);
    await recorder.timed(`${host.role} join, node ready`, async () => {
      await recorder.timed(`${host.role} join, answered`, () => cluster.join(host, token));
      await cluster.untilReady(host);
    });
  }
  await cluster.untilWhole();
}

/** Makes all hosts leave by force, workers first. */
export async function disband(cluster: Cluster): Promise<void> {
  for (const host of [...cluster.hosts].reverse()) await cluster.leave(host);
}
