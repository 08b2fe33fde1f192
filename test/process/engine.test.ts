import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t from "tap";
import { silentLogger } from "../../src/base/logger.ts";
import { DockerEngine } from "../../src/engine/docker-engine.ts";
import type { ContainerSpec } from "../../src/model/api/service-spec.ts";
import { realClock } from "../../src/system/real.ts";
import { DockerExecutor } from "../../src/worker/docker/executor.ts";
import { TaskFileStore } from "../../src/worker/docker/task-files.ts";
import { NoNetworks } from "../../src/worker/networks.ts";
import { eventually } from "../support/eventually.ts";
import { executorConformance, type WorkKind } from "../support/executor-conformance.ts";
import { lonePuller } from "../support/lone-puller.ts";
import { aTask } from "../support/tasks.ts";
import { ProcessEngine } from "./engine/engine.ts";
import { EngineServer } from "./engine/server.ts";

/** Tests that the Engine of processes behaves like a real one. */

const NS_PER_MS = 1_000_000;
const NODE = {
  nodeId: "node1",
  clusterId: "c1",
  hostname: "h",
  os: "linux",
  architecture: "x86_64",
};
const COMMANDS: Readonly<Record<WorkKind, ContainerSpec>> = {
  forever: {},
  stubborn: { Args: ["sh", "-c", "trap '' TERM; echo ready; while :; do sleep 1000; done"] },
  exit0: { Args: ["true"] },
  exit3: { Args: ["sh", "-c", "exit 3"] },
  healthy: { Healthcheck: { Test: ["CMD", "true"], Interval: 200 * NS_PER_MS } },
  unhealthy: { Healthcheck: { Test: ["CMD", "false"], Interval: 200 * NS_PER_MS, Retries: 1 } },
  talks: { Args: ["sh", "-c", "echo one; echo two; echo three; exec sleep 1000"] },
  missingImage: { Image: "nope:latest" },
  badCommand: { Command: ["/no/such/command"] },
};

t.test("executor conformance", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-engine-"));
  const socketPath = join(dir, "docker.sock");
  const engine = new ProcessEngine({ name: "m1", host: "127.0.0.1", dir });
  const server = new EngineServer(engine);
  await server.listen(socketPath);
  t.teardown(async () => {
    engine.endAll();
    await server.close();
    rmSync(dir, { recursive: true, force: true });
  });
  const executor = new DockerExecutor(
    { clusterId: NODE.clusterId },
    {
      engine: new DockerEngine({ socketPath }, { clock: realClock }),
      files: new TaskFileStore({ dir: join(dir, "files") }),
      networks: new NoNetworks("this test has none"),
      clock: realClock,
      logger: silentLogger,
      images: lonePuller(new DockerEngine({ socketPath }, { clock: realClock })),
    },
  );
  await executorConformance(t, {
    executor,
    work: (kind, id) => ({
      assigned: aTask({ id, container: COMMANDS[kind] }),
      node: NODE,
      files: [],
      registryAuth: "",
    }),
    atWork: async (kind, id) => {
      // The kernel does not protect this process before it has set its trap, unlike the first
      // process of a container.
      if (kind !== "stubborn") return;
      const signal = new AbortController().signal;
      const log = { stdout: true, stderr: true, follow: true, tail: -1, sinceMs: 0 };
      for await (const records of executor.logs(id, log, signal)) if (records.length > 0) return;
    },
    wait: promise => promise,
    until: async (probe, what) => void (await eventually(probe, { what })),
  });
});

t.test("the list of networks is filtered, as stack rm needs it", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-engine-"));
  const socketPath = join(dir, "docker.sock");
  const server = new EngineServer(new ProcessEngine({ name: "m1", host: "127.0.0.1", dir }));
  await server.listen(socketPath);
  t.teardown(async () => {
    await server.close();
    rmSync(dir, { recursive: true, force: true });
  });
  const engine = new DockerEngine({ socketPath }, { clock: realClock });
  const signal = new AbortController().signal;
  const names = async (filters: object): Promise<readonly string[]> => {
    const found = await engine.docker(signal).listNetworks({ filters: JSON.stringify(filters) });
    return found.map(({ Name }) => Name);
  };
  t.strictSame(await names({ label: ["com.docker.stack.namespace=s"] }), []);
  t.strictSame(await names({ name: ["host"] }), ["host"]);
  t.strictSame(await names({}), ["bridge", "host", "none", "docker_gwbridge"]);
});
