import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t, { type Test } from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { readBytes } from "../../../src/base/read-bytes.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import type { Mount } from "../../../src/model/api/service-spec.ts";
import type { Change } from "../../../src/model/state/change.ts";
import { planOwnership } from "../../../src/worker/core/reconcile.ts";
import { DockerExecutor } from "../../../src/worker/docker/executor.ts";
import { TaskFileStore } from "../../../src/worker/docker/task-files.ts";
import { NoNetworks, type TaskNetworks } from "../../../src/worker/networks.ts";
import { FakeEngine } from "../../support/fake-engine.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import { aWorld, placements, settle } from "../../support/scheduler-world.ts";
import { aTask as anAssignedTask } from "../../support/tasks.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const MOUNTS: readonly (readonly [Mount, string])[] = [
  [{ Type: "bind", BindOptions: { ReadOnlyForceRecursive: true } }, "25.0.5"],
  [{ Type: "volume", VolumeOptions: { Subpath: "a" } }, "26.1.5+dfsg1"],
  [{ Type: "tmpfs", TmpfsOptions: { Options: [["noexec"]] } }, "27.0.1"],
  [{ Type: "image" }, "28.5.2"],
  [{ Type: "image" }, "dev"],
];

function nodeWith(id: string, engineVersion: string): Change {
  const row = aNode({ id });
  const description = row.description && { ...row.description, engineVersion };
  return { op: "create", table: "nodes", row: { ...row, description } };
}

function serviceWith(mount: Mount): Change[] {
  const spec = { Name: "s", TaskTemplate: { ContainerSpec: { Image: "a", Mounts: [mount] } } };
  const row = aTask({ id: "s.1", serviceId: "s", status: aStatus("pending") });
  return [...createService(aService({ id: "s", spec })), { op: "create", table: "tasks", row }];
}

t.test("tasks go to nodes whose Engine supports their options", async t => {
  for (const [mount, version] of MOUNTS) {
    const world = aWorld();
    world.store.put(nodeWith("old", "20.10.24"), nodeWith("older", "22.9"));
    world.store.put(...serviceWith(mount));
    settle(world);
    t.match(
      placements(world.store.view)[0],
      /^s.1 {2}pending no suitable node \(Docker Engine too/,
    );
    t.match(placements(world.store.view)[0], /needs Docker Engine \d\d, old has 20\.10\.24; /);
    world.store.put(nodeWith("new", version));
    settle(world);
    t.match(placements(world.store.view)[0], /^s.1 new assigned/);
  }
});

const WORK = {
  node: { clusterId: "c", nodeId: "n", hostname: "n", os: "linux", architecture: "x86_64" },
  files: [],
  registryAuth: "",
};

/** An executor with an Engine that answers from a table. */
async function anExecutor(
  t: Test,
  networks: TaskNetworks = new NoNetworks("this test has none"),
): Promise<{
  readonly engine: FakeEngine;
  readonly executor: DockerExecutor;
  readonly clock: VirtualClock;
}> {
  const engine = new FakeEngine();
  await engine.start();
  const dir = mkdtempSync(join(tmpdir(), "features-"));
  t.teardown(async () => {
    await engine.close();
    rmSync(dir, { recursive: true });
  });
  engine.json("GET /version", { ApiVersion: "1.41", MinAPIVersion: "1.12", Version: "20.10.24" });
  const clock = new VirtualClock();
  const executor = new DockerExecutor(
    { clusterId: "c" },
    {
      engine: new DockerEngine({ socketPath: engine.socketPath }, { clock }),
      files: new TaskFileStore({ dir }),
      networks,
      clock,
      logger: silentLogger,
      images: {
        pull: async () => undefined,
        fetchSpare: async () => undefined,
        onlyCopyOf: async () => null,
      },
    },
  );
  return { engine, executor, clock };
}

t.test(
  "a container that cannot be inspected is removed, and its anonymous volumes stay",
  async t => {
    const { engine, executor } = await anExecutor(t);
    engine.json("GET /containers/c1/json", { message: "readlink l: invalid argument" }, 500);
    let url = "";
    engine.on("DELETE /containers/c1", (request, response) => {
      url = request.url ?? "";
      response.writeHead(204).end();
    });
    await executor.remove("c1", "t1", new AbortController().signal);
    t.match(url, /\?v=false&force=true$/);
  },
);

t.test("a task mentions that somebody removed its volume", async t => {
  const { engine, executor } = await anExecutor(t);
  engine.json("POST /containers/create", { Id: "c1" }, 201);
  const mount = { Type: "volume", Source: "data-1", Target: "/data" } as const;
  const assigned = anAssignedTask({ container: { Mounts: [mount] } });
  const create = (knownVolumes: readonly string[]) => {
    const task = { ...assigned.task, knownVolumes };
    return executor.create(
      { ...WORK, assigned: { ...assigned, task } },
      new AbortController().signal,
    );
  };
  t.match(await create(["data-1"]), { note: /volume data-1 was removed from this node/ });
  t.equal((await create([])).note, undefined, "a task without an earlier volume has no note");
});

t.test("a container gets all its networks, also if the Engine fails in between", async t => {
  const endpoints = ["first", "second"].map((networkId, i) => ({
    networkId,
    endpoint: { IPAMConfig: { IPv4Address: `10.0.${i}.1` } },
  }));
  const networks: TaskNetworks = Object.assign(new NoNetworks(""), {
    prepare: async () => ({ endpoints, nameservers: [] }),
  });
  const { engine, executor } = await anExecutor(t, networks);
  const assigned = anAssignedTask();
  const attached = endpoints.map(({ networkId }) => ({ networkId, addresses: [], aliases: [] }));
  const task = { ...assigned.task, networks: attached };
  const work = { ...WORK, assigned: { ...assigned, task } };
  const { signal } = new AbortController();
  const connects = (): number =>
    engine.requests.filter(request => request === "POST /networks/second/connect").length;
  engine.json("POST /containers/create", { Id: "c1" }, 201);
  engine.json("POST /containers/c1/start", {}, 204);
  const Networks = { first: { NetworkID: "first", IPAMConfig: { IPv4Address: "10.0.0.1" } } };
  engine.json("GET /containers/c1/json", { Id: "c1", NetworkSettings: { Networks } });
  engine.json("POST /networks/second/connect", { message: "shutting down" }, 503);
  await t.rejects(executor.create(work, signal), { message: /shutting down/ });
  engine.json("POST /networks/second/connect", {});
  await executor.start("c1", work, signal);
  t.equal(connects(), 2, "the network that has failed is connected before the start");
  await executor.create(work, signal);
  await executor.start("c1", work, signal);
  t.equal(connects(), 3, "without a failure the network is connected once");
});

t.test("a node refuses options that its Engine would ignore", async t => {
  const { engine, executor } = await anExecutor(t);
  const mount = { Type: "volume", Target: "/a", VolumeOptions: { Subpath: "a" } } as const;
  const work = { ...WORK, assigned: anAssignedTask({ container: { Mounts: [mount] } }) };
  await t.rejects(executor.create(work, new AbortController().signal), {
    code: "invalid_argument",
    message: "a volume's subpath needs Docker Engine 26, this node has 20.10.24",
  });
  t.strictSame(engine.requests, ["GET /version"], "the node creates no container");
});

t.test("a replaced Engine is asked for its version again", async t => {
  const { engine, executor } = await anExecutor(t);
  const { signal } = new AbortController();
  const mount = { Type: "volume", Target: "/a", VolumeOptions: { Subpath: "a" } } as const;
  const work = { ...WORK, assigned: anAssignedTask({ container: { Mounts: [mount] } }) };
  engine.json("POST /containers/create", { Id: "c1" }, 201);
  engine.on("GET /events", (_request, response) => response.writeHead(200).end("\n"));
  const events = executor.watch(signal);
  t.match(await events.next(), { value: { kind: "connected" } });
  await t.rejects(executor.create(work, signal), { message: /needs Docker Engine 26/ });
  await t.rejects(events.next(), { code: "unavailable" });
  // systemd keeps the socket open, so no connection fails while the Engine is replaced.
  engine.json("GET /version", { ApiVersion: "1.52", MinAPIVersion: "1.44", Version: "29.0.0" });
  t.match(await executor.watch(signal).next(), { value: { kind: "connected" } });
  t.match(await executor.create(work, signal), { id: "c1" });
});

t.test("the start of the Engine is that of its default network", async t => {
  const { engine, executor } = await anExecutor(t);
  engine.on("GET /events", (_request, response) => response.writeHead(200).end("\n"));
  const connected = async () => {
    const first = await executor.watch(new AbortController().signal).next();
    return first.value;
  };
  t.match(await connected(), { engine: { startedAtMs: 0, keepsContainers: false } });
  engine.json("GET /networks/bridge", { Created: "2026-01-01T01:00:00.5+01:00" });
  engine.json("GET /info", { LiveRestoreEnabled: true });
  const startedAtMs = Date.UTC(2026, 0, 1, 0, 0, 0, 500);
  t.match(await connected(), { engine: { startedAtMs, keepsContainers: true } });
});

t.test("a container that was made in the dark finds its files when it starts", async t => {
  const { engine, executor, clock } = await anExecutor(t);
  const { signal } = new AbortController();
  const data = new TextEncoder().encode("key");
  const file = { kind: "config", id: "f", target: "/f", uid: 0, gid: 0, mode: 0o444 } as const;
  const work = { ...WORK, assigned: anAssignedTask(), files: [{ ...file, data }] };
  let source = "";
  const asked = Promise.withResolvers<void>();
  engine.on("POST /containers/create", async request => {
    const body = JSON.parse((await readBytes(request, 1e6, () => new Error())).toString());
    source = body.HostConfig.Mounts[0].Source;
    asked.resolve();
  });
  const creating = executor.create(work, signal);
  await asked.promise;
  clock.advance(60_000);
  await t.rejects(creating, { code: "deadline_exceeded" });
  let found = "";
  engine.on("POST /containers/c1/start", (_request, response) => {
    found = readFileSync(source, "utf8");
    response.writeHead(204).end();
  });
  engine.json("GET /containers/c1/json", { Id: "c1", NetworkSettings: {} });
  await executor.start("c1", work, signal);
  t.equal(found, "key");
});

t.test("a container made from an image of a task's container is not a task", async t => {
  const { engine, executor } = await anExecutor(t);
  // `docker commit` keeps the labels, and `docker run` takes them from the image.
  const Labels = {
    "swarmd.cluster.id": "c",
    "com.docker.swarm.task.id": "a",
    "com.docker.swarm.task.name": "web.1.a",
  };
  const item = { State: "running", Labels };
  engine.json("GET /containers/json", [
    { ...item, Id: "copy", Names: ["/debug"] },
    { ...item, Id: "own", Names: ["/other/link", "/web.1.a"] },
  ]);
  const found = await executor.list(new AbortController().signal);
  t.strictSame(
    planOwnership(() => [], found).orphans.map(({ id }) => id),
    ["own"],
    "only the task's own container would be removed",
  );
});
