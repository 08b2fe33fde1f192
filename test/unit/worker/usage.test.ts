import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { cpus } from "node:os";
import t from "tap";
import { withSignal } from "../../../src/base/async.ts";
import { decodeNodeUsage, usageById } from "../../../src/model/node/usage.ts";
import { awaitedPorts } from "../../../src/worker/core/start-up.ts";
import { readCgroupUsage } from "../../../src/worker/docker/cgroup-usage.ts";
import { listensOn } from "../../../src/worker/docker/processes.ts";
import { busyNsOf, readHostUsage } from "../../../src/worker/docker/usage-readings.ts";
import {
  type Reading,
  type RunningContainer,
  UsageMeter,
} from "../../../src/worker/usage-meter.ts";
import { exactly } from "../../support/exactly.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { drive } from "../../support/virtual-run.ts";

const NS_PER_S = 1e9;
const container = (containerId: string) => ({ containerId, pid: 1 });
const never = new AbortController().signal;

/** A host on which each task keeps one processor busy. */
function busyHost({ readsPorts } = { readsPorts: true }) {
  const clock = new VirtualClock();
  const running = new Map<string, RunningContainer>([["t1", container("c1")]]);
  const listening = new Set<string>();
  let reads = 0;
  const reading = (): Reading => ({ cpuNs: (clock.monoMs() / 1_000) * NS_PER_S, memoryBytes: 7 });
  const meter = new UsageMeter({
    clock,
    containers: () => running,
    readContainer: async ({ containerId: id }, signal) => {
      reads += 1;
      if (id === "hangs") return withSignal(new Promise(() => undefined), signal);
      return id === "ended" ? null : reading();
    },
    readHost: async () => reading(),
    ...(readsPorts && { listensOn: async (_, ports) => ports.some(port => listening.has(port)) }),
  });
  const read = () => drive(clock, meter.read(never));
  return { clock, running, listening, read, meter, reads: () => reads };
}

t.test(
  "the first answer measures a short time, and later ones the time since the last",
  async t => {
    const { clock, running, read } = busyHost();
    const busy = { cpus: 1, memoryBytes: 7 };
    t.strictSame(await read(), { host: busy, tasks: [{ taskId: "t1", ...busy }] });
    running.set("t2", container("c2")).set("t3", container("ended"));
    clock.advance(5_000);
    t.match(
      (await read()).tasks,
      exactly([
        { taskId: "t1", cpus: 1 },
        { taskId: "t2", cpus: 0 },
      ]),
    );
  },
);

t.test("memory alone is read without waiting", async t => {
  const idle = { cpus: 0, memoryBytes: 7 };
  t.strictSame(await busyHost().meter.readMemory(never), {
    host: idle,
    tasks: [{ taskId: "t1", ...idle }],
  });
});

t.test("a task is starting until a whole measurement follows its first open port", async t => {
  const { clock, running, listening, read } = busyHost();
  running.set("t1", { ...container("c1"), awaitedPorts: ["80/tcp"] });
  const isStarting = async (): Promise<boolean> => {
    clock.advance(15_000);
    return decodeNodeUsage(await read())?.tasks[0]?.isStarting === true;
  };
  t.ok(await isStarting());
  listening.add("80/tcp");
  t.strictSame([await isStarting(), await isStarting()], [true, false]);
  listening.clear();
  t.strictSame([await isStarting(), await isStarting()], [false, false], "it starts once");
});

t.test("a meter that reads no ports measures a task whose port is closed", async t => {
  const { running, read } = busyHost({ readsPorts: false });
  running.set("t1", { ...container("c1"), awaitedPorts: ["80/tcp"] });
  t.strictSame((await read()).tasks, [{ taskId: "t1", cpus: 1, memoryBytes: 7 }]);
});

t.test("a task without a check is awaited on the ports of its service, for a while", async t => {
  const EndpointSpec = { Ports: [{ TargetPort: 53, Protocol: "udp" } as const] };
  const spec = { EndpointSpec, Labels: { "swarmd.host": "a.example.com:3000" } };
  t.strictSame(awaitedPorts(spec, 70_000), ["53/udp", "3000/tcp"]);
  t.strictSame(awaitedPorts(spec, 600_000), []);
  t.strictSame(awaitedPorts({ ...spec, Labels: { "swarmd.ready": "tcp://:80" } }, 0), []);

  // A listener on loopback would not count. Nothing connects to it.
  const server = createServer().listen(0, "0.0.0.0");
  t.teardown(() => server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  t.ok(await listensOn(process.pid, ["0/tcp", `${port}/tcp`]));
  t.notOk(await listensOn(process.pid, ["0/tcp", `${port}/sctp`]));
});

t.test("several readers share a measurement", async t => {
  const { meter, clock, reads } = busyHost();
  const answers = Promise.all([meter.read(never), meter.read(never), meter.read(never)]);
  t.equal((await drive(clock, answers)).length, 3);
  t.equal(reads(), 2, "two readings of one container");
});

t.test("an Engine that hangs does not hide the load of the host", async t => {
  const { clock, running, read, reads } = busyHost();
  running.set("t2", container("hangs"));
  const { host, tasks } = await read();
  t.equal(host.memoryBytes, 7);
  t.strictSame(
    tasks.map(({ taskId }) => taskId),
    ["t1"],
  );
  t.equal(reads(), 4);
  t.ok(clock.monoMs() < 3_000, "managers still wait for the answer");
});

t.test("a reader that leaves does not spoil the answer for others", async t => {
  const { meter, clock } = busyHost();
  const leaves = new AbortController();
  const first = meter.read(leaves.signal);
  const second = meter.read(never);
  leaves.abort(new Error("gone"));
  await t.rejects(first, { message: "gone" });
  t.match(await drive(clock, second), { tasks: exactly([{ taskId: "t1" }]) });
});

t.test("invalid values of a node do not spoil the answer", async t => {
  const odd = { host: null, tasks: [null, { taskId: 1 }, { taskId: "t1", cpus: -1 }] };
  const nothing = { cpus: 0, memoryBytes: 0 };
  t.strictSame(decodeNodeUsage(odd), { host: nothing, tasks: [{ taskId: "t1", ...nothing }] });
  t.equal(decodeNodeUsage({ plain: [] }), null, "the answer to another question");
});

t.test("the answers of all nodes by id", async t => {
  const task = { taskId: "t1", cpus: 1, memoryBytes: 2 };
  const { hosts, tasks } = usageById({ nodes: { n1: { host: task, tasks: [task] } } });
  t.strictSame([[...hosts.keys()], [...tasks.keys()]], [["n1"], ["t1"]]);
});

t.test("the load of a container comes from the kernel, wherever its accounts are", async t => {
  const one = { containerId: "c0ffee", pid: 7 };
  const unified = {
    "cpu.stat": "usage_usec 1500\nuser_usec 1000\n",
    "memory.current": "9000\n",
    "memory.stat": "anon 1\ninactive_file 2000\n",
  };
  const version2 = t.testdir({
    proc: { 7: { cgroup: "0::/system.slice/docker-c0ffee.scope\n" } },
    sys: { fs: { cgroup: { "system.slice": { "docker-c0ffee.scope": unified } } } },
  });
  t.strictSame(await readCgroupUsage(one, version2), { cpuNs: 1_500_000, memoryBytes: 7_000 });
  const memory = {
    "memory.usage_in_bytes": "5000\n",
    "memory.stat": "inactive_file 1\ntotal_inactive_file 1000\n",
  };
  const cpuacct = { "cpuacct.usage": "42\n" };
  const version1 = t.testdir({
    proc: {
      7: { cgroup: "4:memory:/docker/c0ffee\n2:cpu,cpuacct:/docker/c0ffee\n0::/\n" },
      8: { cgroup: "4:memory:/user.slice\n2:cpu,cpuacct:/user.slice\n0::/\n" },
    },
    sys: {
      fs: {
        cgroup: {
          memory: { docker: { c0ffee: memory } },
          cpuacct: { docker: { c0ffee: cpuacct } },
        },
      },
    },
  });
  t.strictSame(await readCgroupUsage(one, version1), { cpuNs: 42, memoryBytes: 4_000 });
  t.equal(await readCgroupUsage({ ...one, pid: 8 }, version1), null, "others share the account");
  t.equal(await readCgroupUsage({ ...one, pid: 9 }, version1), null, "the container has ended");
});

t.test("a host is busy with programs and interrupts, not while it waits", async t => {
  const stat = "cpu  100 20 3 7000 500 4 60 90 0 0\ncpu0 50 10 1 3500 250 2 30 45 0 0\n";
  t.equal(busyNsOf(stat), 1.27 * NS_PER_S);
});

t.test("the host's processor time is the one that Node.js reads", async t => {
  const busyMs = (): number =>
    cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0);
  // Node.js adds four times for each processor, which the kernel has rounded down to 10 ms.
  const roundingMs = cpus().length * 4 * 10;
  const before = busyMs();
  const readMs = (await readHostUsage()).cpuNs / 1e6;
  t.ok(readMs >= before && readMs <= busyMs() + roundingMs, `${readMs} ms after ${before} ms`);
});
