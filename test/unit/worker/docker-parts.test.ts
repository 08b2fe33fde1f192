import { chown, mkdir, mkdtemp, readdir, readFile, rm, stat } from "node:fs/promises";
import { createServer, type RequestListener } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import * as fc from "fast-check";
import t from "tap";
import { Semaphore } from "../../../src/base/semaphore.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { engineError, refusalError } from "../../../src/engine/engine-error.ts";
import { readJsonLines } from "../../../src/engine/json-lines.ts";
import { pullQuery } from "../../../src/images/core/pull-query.ts";
import { registryAuthOf } from "../../../src/worker/core/credentials.ts";
import {
  LogDecoder,
  type LogRecord,
  parseTimestampNs,
} from "../../../src/worker/core/log-frames.ts";
import { planAssignments, planOwnership } from "../../../src/worker/core/reconcile.ts";
import { containerView, nodeDescription } from "../../../src/worker/docker/answers.ts";
import { MemoryFolder } from "../../../src/worker/docker/memory-folder.ts";
import { TaskFileStore } from "../../../src/worker/docker/task-files.ts";
import { LevelLocalStore, type TaskRecord } from "../../../src/worker/local-store.ts";
import { exactly } from "../../support/exactly.ts";
import { assertProperty } from "../../support/properties.ts";
import { assign, aTask, unassign } from "../../support/tasks.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { settle } from "../../support/virtual-run.ts";

/** The id of an ordinary user. */
const NOBODY = 65_534;

function text(record: LogRecord): string {
  return `${record.stream} ${record.timestampNs} ${new TextDecoder().decode(record.data)}`;
}

function frame(stream: number, payload: string): Uint8Array {
  const body = Buffer.from(payload);
  const header = Buffer.alloc(8);
  header[0] = stream;
  header.writeUInt32BE(body.length, 4);
  return Buffer.concat([header, body]);
}

t.test("log frames can be cut at any place", async t => {
  const stream = Buffer.concat([
    frame(1, "2023-11-14T22:13:20.000000001Z a=b,c=d%20e hello world\n"),
    frame(2, "2023-11-14T22:13:21.5Z  oops\n"),
    frame(1, "no stamp"),
  ]);
  const expected = [
    "stdout 1700000000000000001 hello world\n",
    "stderr 1700000001500000000 oops\n",
    "stdout 0 no stamp",
  ];
  await assertProperty(
    fc.property(fc.array(fc.nat(stream.length), { maxLength: 8 }), cuts => {
      const decoder = new LogDecoder({ tty: false });
      const ends = [...cuts].sort((a, b) => a - b).concat(stream.length);
      const records: LogRecord[] = [];
      let from = 0;
      for (const to of ends) {
        records.push(...decoder.push(stream.subarray(from, to)));
        from = to;
      }
      return (
        JSON.stringify(records.map(text)) === JSON.stringify(expected) &&
        JSON.stringify(records[0]?.attrs) === '{"a":"b","c":"d e"}'
      );
    }),
  );
  const tty = new LogDecoder({ tty: true });
  const lines = tty.push(Buffer.from("2023-11-14T22:13:20Z  one\r\n2023-11-14T22:13:20Z  tw"));
  t.strictSame([...lines, ...tty.end()].map(text), [
    "stdout 1700000000000000000 one\r\n",
    "stdout 1700000000000000000 tw",
  ]);
  const huge = Buffer.alloc(8);
  huge.writeUInt32BE(0xff000000, 4);
  t.throws(() => new LogDecoder({ tty: false }).push(huge), { code: "data_loss" });
});

t.test("timestamps equal those of the platform", async t => {
  await assertProperty(
    fc.property(fc.date({ noInvalidDate: true, min: new Date(0) }), date => {
      if (date.getUTCFullYear() > 9999) return true;
      return parseTimestampNs(date.toISOString()) === BigInt(date.getTime()) * 1_000_000n;
    }),
  );
  t.equal(parseTimestampNs("1970-01-01T01:00:00+01:00"), 0n);
  t.equal(parseTimestampNs("yesterday"), null);
});

t.test("the request of a pull", async t => {
  t.strictSame(pullQuery("busybox"), { fromImage: "busybox", tag: "latest" });
  t.strictSame(pullQuery("host:5000/a/b"), { fromImage: "host:5000/a/b", tag: "latest" });
  t.strictSame(pullQuery("host:5000/a/b:v1"), { fromImage: "host:5000/a/b", tag: "v1" });
  t.strictSame(pullQuery("a:v1@sha256:00"), { fromImage: "a:v1@sha256:00" });
});

function httpError(statusCode: number, message: string): Error {
  return refusalError(statusCode, `${JSON.stringify({ message })}\n`);
}

t.test("the meaning of the Engine's errors", async t => {
  const of = (error: unknown): string => {
    const { code, message, details } = engineError(error, "/run/x.sock");
    return [code, details["missing"] ?? "", message].join("|");
  };
  t.equal(of(httpError(404, "No such image: a:1")), "not_found|image|No such image: a:1");
  t.equal(of(httpError(404, "No such container: b")), "not_found|container|No such container: b");
  t.equal(of(httpError(404, "network x not found")), "not_found|other|network x not found");
  t.equal(of(httpError(400, "bad mount")), "invalid_argument||bad mount");
  t.equal(of(httpError(409, "name in use")), "already_exists||name in use");
  t.equal(of(httpError(500, "oci error")), "internal||oci error");
  t.equal(of(refusalError(502, "Bad Gateway\n")), "internal||Bad Gateway", "plain text");
  t.equal(of(refusalError(500, "null")), "internal||null", "JSON without a message");
  t.match(of(httpError(409, "removal of container a is already in progress")), /^unavailable/);
  t.match(of(httpError(503, "busy")), /^unavailable/);
  const replaced = "client version 1.41 is too old. Minimum supported API version is 1.44";
  t.match(of(httpError(400, replaced)), /^unavailable/);
  const missing = (program: string): string =>
    `OCI runtime create failed: exec: "${program}": stat ${program}: no such file: unknown`;
  t.equal(of(httpError(400, missing("/app"))), `invalid_argument||${missing("/app")}`);
  const whole = httpError(400, missing("/app --password secret"));
  t.equal(
    of(whole),
    `invalid_argument||${missing("/app …")}`,
    "the error does not contain the arguments of the program",
  );
  const refused = Object.assign(new Error("connect ECONNREFUSED"), { code: "ECONNREFUSED" });
  t.match(of(refused), /^unavailable\|\|the Docker Engine does not answer at \/run\/x.sock/);
});

t.test("answers of the Engine", async t => {
  const state = {
    Status: "running",
    Pid: 9,
    ExitCode: 0,
    OOMKilled: false,
    Error: "",
    FinishedAt: "0001-01-01T00:00:00Z",
    Health: { Status: "healthy" },
  };
  const answer = {
    Id: "c1",
    State: state,
    Config: { Labels: {}, Tty: false },
    NetworkSettings: {
      Ports: {
        "80/tcp": [
          { HostIp: "0.0.0.0", HostPort: "8080" },
          { HostIp: "::", HostPort: "8080" },
        ],
        "53/udp": null,
      },
    },
  };
  const view = containerView(answer);
  t.match(view, { phase: "running", health: "healthy", pid: 9, finishedAtMs: 0 });
  t.strictSame(view.ports, [
    { Protocol: "tcp", TargetPort: 80, PublishedPort: 8080, PublishMode: "host" },
  ]);
  const phaseOf = (Status: string, Pid: number): string =>
    containerView({ ...answer, State: { ...state, Status, Pid } }).phase;
  t.equal(phaseOf("a state of a later Engine", 9), "running");
  t.equal(phaseOf("a state of a later Engine", 0), "exited");
  const healthOf = (Status: string, FailingStreak: number): string =>
    containerView({
      ...answer,
      State: { ...state, Status, Health: { Status: "unhealthy", FailingStreak } },
    }).health;
  t.strictSame(
    [healthOf("paused", 0), healthOf("running", 2), healthOf("running", 3)],
    ["unsure", "unsure", "unhealthy"],
    "the Engine says unhealthy during a pause, and after it",
  );
  const description = nodeDescription({
    Name: "h",
    Architecture: "x86_64",
    OSType: "linux",
    NCPU: 2,
    MemTotal: 5,
    ServerVersion: "20.10.24",
    Labels: ["disk=ssd", "bare", "a=b=c"],
    Plugins: { Volume: ["local"], Log: ["syslog", "json-file"], Authorization: null },
    GenericResources: [{ DiscreteResourceSpec: { Kind: "fpga", Value: 2 } }],
  });
  t.strictSame(description.engineLabels, { disk: "ssd", bare: "", a: "b=c" });
  t.strictSame(
    description.plugins.map(({ type, name }) => `${type}/${name}`),
    ["Log/json-file", "Log/syslog", "Volume/local"],
  );
  t.equal(description.resources.nanoCpus, 2e9);
});

t.test("JSON lines can cross chunks", async t => {
  const values: unknown[] = [];
  const chunks = ['{"a":', "1}\n\n{", '"b":"é"}', "\n", "[3]"].map(part => Buffer.from(part));
  for await (const value of readJsonLines(Readable.from(chunks))) values.push(value);
  t.strictSame(values, [{ a: 1 }, { b: "é" }, [3]]);
});

t.test("reconciliation", async t => {
  const kinds = (known: string[], complete: boolean): string[] =>
    planAssignments(
      new Set(known),
      [assign(aTask({ id: "a" })), assign(aTask({ id: "b" })), unassign("b"), unassign("x")],
      complete,
    ).map(
      action => `${action.kind} ${"taskId" in action ? action.taskId : action.assigned.task.id}`,
    );
  t.strictSame(kinds(["b", "c"], false), ["add a", "drop b"], "the last change of a task counts");
  t.strictSame(kinds(["a", "c"], true), ["update a", "drop c"]);
  const found = (id: string, taskId: string) => {
    return { id, name: id, taskId, phase: "running" } as const;
  };
  const renamed = (id: string, taskId: string) =>
    ({ ...found(id, taskId), hasOtherName: true }) as const;
  const all = [found("1", "a"), found("2", "ghost"), renamed("3", "b")];
  const ofUsers = [renamed("4", "a"), renamed("5", "ghost")];
  const idsOf = (taskId: string) => ({ a: [""], b: ["3"] })[taskId] ?? [];
  const { containers, orphans } = planOwnership(idsOf, [...all, ...ofUsers]);
  t.strictSame(
    [...containers.values()].map(({ id }) => id),
    ["1", "3"],
  );
  t.strictSame(orphans, [found("2", "ghost")], "a container with another name is never removed");
});

t.test("a semaphore grants its places in order", async t => {
  const semaphore = new Semaphore({ slots: 2 });
  const never = new AbortController().signal;
  const order: number[] = [];
  const open: (() => void)[] = [];
  const enter = (n: number, signal = never): Promise<void> =>
    semaphore.use(signal, async () => {
      order.push(n);
      await new Promise<void>(resolve => open.push(resolve));
    });
  const leaving = new AbortController();
  const all = [enter(1), enter(2), enter(3, leaving.signal), enter(4)];
  await settle();
  t.strictSame(order, [1, 2]);
  leaving.abort(new Error("not any more"));
  await t.rejects(all[2] ?? Promise.resolve(), { message: "not any more" });
  open[0]?.();
  await settle();
  t.strictSame(order, [1, 2, 4]);
  for (const leave of open) leave();
  await Promise.all([all[0], all[1], all[3]]);
});

t.test("files of a task", async t => {
  const dir = await mkdtemp(join(tmpdir(), "swarmd-files-"));
  t.teardown(() => rm(dir, { recursive: true }));
  const store = new TaskFileStore({ dir: join(dir, "tasks") });
  const uid = process.getuid?.() ?? 0;
  const gid = process.getgid?.() ?? 0;
  const file = {
    kind: "secret",
    id: "s",
    target: "/run/secrets/k",
    uid,
    gid,
    mode: 0o440,
  } as const;
  for (const data of ["one", "two"]) {
    const [mount] = await store.write("t1", [{ ...file, data: Buffer.from(data) }]);
    t.equal(mount?.target, "/run/secrets/k");
    t.equal(await readFile(mount?.hostPath ?? "", "utf8"), data);
    t.equal((await stat(mount?.hostPath ?? "")).mode & 0o777, 0o440);
  }
  t.equal((await stat(join(dir, "tasks/t1"))).mode & 0o777, 0o700);
  await store.remove("t1");
  await t.rejects(stat(join(dir, "tasks/t1")), { code: "ENOENT" });
});

t.test("files of a task without root", async t => {
  const dir = await mkdtemp(join(tmpdir(), "swarmd-files-"));
  t.teardown(() => rm(dir, { recursive: true }));
  if (process.getuid?.() === 0) {
    await chown(dir, NOBODY, NOBODY);
    process.seteuid?.(NOBODY);
    t.teardown(() => process.seteuid?.(0));
  }
  const store = new TaskFileStore({ dir: join(dir, "tasks") });
  const file = { kind: "secret", id: "s", target: "/run/secrets/k", mode: 0o440 } as const;
  const data = Buffer.from("one");
  const [mount] = await store.write("t1", [{ ...file, uid: 0, gid: 0, data }]);
  t.equal(await readFile(mount?.hostPath ?? "", "utf8"), "one", "the Engine can read the file");
  await t.rejects(store.write("t2", [{ ...file, uid: 4000, gid: 0, data }]), {
    code: "failed_precondition",
    message:
      /^cannot change the owner of \/run\/secrets\/k to user 4000 and group 0: swarmd does not run as root/,
  });
});

t.test("secrets are written to memory only", async t => {
  const dir = await mkdtemp(join(tmpdir(), "swarmd-files-"));
  t.teardown(() => rm(dir, { recursive: true }));
  const [DISK, TMPFS] = [0xef53, 0x01021994];
  let type = DISK;
  let mayMount = false;
  const secrets = new MemoryFolder(join(dir, "secrets"), {
    statfs: async () => ({ type }),
    mountTmpfs: async () => {
      if (!mayMount) throw new Error("mount: permission denied");
      type = TMPFS;
    },
  });
  const store = new TaskFileStore({ dir: join(dir, "tasks"), secrets });
  const owner = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0, mode: 0o400 };
  const config = {
    kind: "config",
    id: "c",
    target: "/c",
    data: Buffer.from("c"),
    ...owner,
  } as const;
  const secret = { ...config, kind: "secret", id: "s", target: "/s" } as const;
  await store.write("plain", [config]);
  t.strictSame(await readdir(join(dir, "tasks")), ["plain"], "a config may be stored on a disk");
  await t.rejects(store.write("t1", [config, secret]), {
    code: "failed_precondition",
    message:
      /secrets are kept in memory only, and .* is on a disk .*permission denied.*: run swarmd/,
  });
  t.strictSame(await readdir(join(dir, "secrets")), []);
  mayMount = true;
  await store.write("t1", [config, secret]);
  t.strictSame(await readdir(join(dir, "secrets/t1")), ["0-config-c", "1-secret-s"]);
  // An earlier version wrote all files here.
  await mkdir(join(dir, "tasks/old"));
  await store.retain(taskId => taskId === "t1");
  t.strictSame(await readdir(join(dir, "tasks")), []);
  t.strictSame(await readdir(join(dir, "secrets")), ["t1"]);
  await store.remove("t1");
  t.strictSame(await readdir(join(dir, "secrets")), []);
});

t.test("the worker's database", async t => {
  const dir = await mkdtemp(join(tmpdir(), "swarmd-worker-"));
  t.teardown(() => rm(dir, { recursive: true }));
  const path = join(dir, "worker");
  const store = await LevelLocalStore.open(path);
  const inUse = { code: "unavailable", message: /worker.* already held/ };
  await t.rejects(LevelLocalStore.open(path), inUse, "the second program may try again later");
  const assigned = aTask({ id: "a" });
  const record = {
    assigned,
    goal: "running",
    status: assigned.task.status,
    stopReason: null,
  } as const;
  const other = { ...record, assigned: aTask({ id: "b" }) };
  const writes = ["accepted", "preparing", "ready"].map(state => {
    const status = { ...record.status, state: state as "ready" };
    return store.save([{ ...record, status }], []);
  });
  await Promise.all([...writes, store.save([other], []), store.save([], ["b"])]);
  await store.close();
  const again = await LevelLocalStore.open(path);
  t.match(
    await again.load(),
    exactly([{ goal: "running", status: { state: "ready" } }]),
    "the last goal and the last status are stored",
  );
  t.equal(await again.loadDescription(), null);
  await again.clear();
  t.strictSame(await again.load(), []);
  await again.close();
});

t.test("the worker's database works again after a failure of the disk", async t => {
  const dir = t.testdir();
  const store = await LevelLocalStore.open(dir);
  // LevelDB cannot create its next table, as on a full disk.
  const tables = [4, 5, 6, 7].map(number => join(dir, `00000${number}.ldb`));
  for (const table of tables) await mkdir(table);
  const assigned = aTask({ container: { Env: ["x".repeat(1_000_000)] } });
  const { status } = assigned.task;
  const save = (): Promise<void> =>
    store.save([{ assigned, goal: "running", status, stopReason: null }], []);
  const saveMany = async (): Promise<void> => {
    for (let i = 0; i < 12; i += 1) await save();
  };
  await t.rejects(saveMany(), /IO error/);
  await t.rejects(save(), /IO error/);
  for (const table of tables) await rm(table, { recursive: true });
  await t.resolves(saveMany());
  t.equal((await store.load()).length, 1);
  await store.close();
});

t.test("credentials of registries are not on the worker's disk", async t => {
  const dir = await mkdtemp(join(tmpdir(), "swarmd-worker-"));
  t.teardown(() => rm(dir, { recursive: true }));
  const onDisk = async (): Promise<boolean> => {
    const names = await readdir(dir);
    const files = await Promise.all(names.map(name => readFile(join(dir, name), "latin1")));
    return files.some(text => text.includes("cGFzc3dvcmQ"));
  };
  const auth = { PullOptions: { RegistryAuth: "cGFzc3dvcmQ" } };
  const recordOf = (id: string): TaskRecord => {
    const assigned = aTask({ id, container: auth });
    return { assigned, goal: "running", status: assigned.task.status, stopReason: null };
  };
  const store = await LevelLocalStore.open(dir);
  await store.save([recordOf("b")], []);
  await store.close();
  t.notOk(await onDisk());
  const again = await LevelLocalStore.open(dir);
  t.strictSame(
    (await again.load()).map(({ assigned }) => registryAuthOf(assigned)),
    [null],
    "the credentials are not stored",
  );
  await again.close();
  t.equal(registryAuthOf(aTask({ id: "c" })), "", "a task without credentials needs none");
});

/** An HTTP server on a unix socket in place of the Engine. */
async function fakeEngine(
  handler: RequestListener,
): Promise<{ path: string; close(): Promise<void> }> {
  const dir = await mkdtemp(join(tmpdir(), "swarmd-fake-"));
  const path = join(dir, "docker.sock");
  const server = createServer(handler);
  await new Promise<void>(resolve => server.listen(path, resolve));
  return {
    path,
    close: async () => {
      server.closeAllConnections();
      await new Promise(resolve => server.close(resolve));
      await rm(dir, { recursive: true });
    },
  };
}

t.test("the API version follows the Engine", async t => {
  let version = { ApiVersion: "1.41", MinAPIVersion: "1.12" };
  const seen: string[] = [];
  const fake = await fakeEngine((request, response) => {
    seen.push(request.url ?? "");
    if (request.url === "/version") response.end(JSON.stringify(version));
    else if (request.url?.endsWith("/busy")) response.writeHead(503).end('{"message":"busy"}');
    else response.end('{"ok":true}');
  });
  t.teardown(() => fake.close());
  const clock = new VirtualClock();
  const signal = new AbortController().signal;
  const engine = new DockerEngine({ socketPath: fake.path }, { clock });
  const docker = engine.docker(signal);
  t.strictSame(await docker.info(), { ok: true });
  await docker.info();
  await t.rejects(docker.getVolume("busy").inspect(), { code: "unavailable", message: "busy" });
  version = { ApiVersion: "1.55", MinAPIVersion: "1.44" };
  await docker.info();
  t.strictSame(seen, [
    "/version",
    "/v1.41/info",
    "/v1.41/info",
    "/v1.41/volumes/busy",
    "/version",
    "/v1.52/info",
  ]);
  const old = new DockerEngine({ socketPath: fake.path }, { clock });
  version = { ApiVersion: "1.40", MinAPIVersion: "1.12" };
  await t.rejects(old.docker(signal).info(), {
    code: "failed_precondition",
    message: /supports API 1.40, swarmd needs 1.41/,
  });
  const nowhere = new DockerEngine({ socketPath: join(fake.path, "no") }, { clock });
  await t.rejects(nowhere.docker(signal).info(), { code: "unavailable" });
});
