import { spawn } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import t from "tap";
import { leftovers } from "../lab/down.ts";
import type { LabHost } from "../lab/lab.ts";
import { hostScope } from "../lab/plan.ts";
import { isRunning, namespaceOf } from "../lab/proc.ts";
import { plainEnv, type RunResult, run } from "../lab/run.ts";
import { labUnavailable } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { programCommand } from "../support/program.ts";
import { testLab } from "../support/test-labs.ts";

/** Tests the lab on real Engines, with another program instead of swarmd. */

const CHECKOUT = resolve(import.meta.dirname, "../..");
const MAIN = join(CHECKOUT, "test/lab/main.ts");
const STAND_IN = join(CHECKOUT, "test/lab/stand-in.mjs");
const UP = { managers: 2, workers: 1, mode: "bare", swarmdBin: STAND_IN } as const;

const lab = testLab("lab");
t.setTimeout(NO_TIMEOUT);
const skip = labUnavailable() ?? false;
t.teardown(() => lab.down());

async function pings(from: LabHost, to: LabHost): Promise<boolean> {
  const result = await from.tryExec(["busybox", "ping", "-c", "1", "-W", "1", to.addr]);
  return result.code === 0;
}

async function untilPings(from: LabHost, to: LabHost): Promise<void> {
  await eventually(() => pings(from, to), { what: `${from.name} reaches ${to.name}` });
}

/** Returns the number of echo requests since the host's start (RFC 1213 icmpInEchos). */
async function echoesIn(host: LabHost): Promise<number> {
  const lines = (await host.exec(["cat", "/proc/net/snmp"])).split("\n");
  const [names, values] = lines.filter(line => line.startsWith("Icmp:")).map(l => l.split(" "));
  return Number(values?.[names?.indexOf("InEchos") ?? -1]);
}

async function cli(...args: string[]): Promise<RunResult> {
  const env = { ...plainEnv(), SWARMD_LAB_DIR: lab.dir, SWARMD_BIN: STAND_IN };
  return run([...(await programCommand(MAIN)), ...args], { env });
}

t.test("up makes separate hosts", { skip }, async t => {
  await lab.up(UP);
  t.strictSame(
    lab.hosts().map(host => [host.name, host.addr]),
    [
      ["m1", "10.77.0.1"],
      ["m2", "10.77.0.2"],
      ["w1", "10.77.0.101"],
    ],
  );
  for (const host of lab.hosts()) {
    t.equal((await host.exec(["hostname"])).trim(), host.name);
    t.match(await host.exec(["ip", "-o", "-4", "addr", "show", "eth0"]), `${host.addr}/24`);
    const pid = await host.pid();
    t.equal(
      pid,
      Number(readFileSync(host.paths.pid, "utf8")),
      "the pid file has the number of the running daemon",
    );
    t.not(namespaceOf(pid ?? 0, "net"), namespaceOf(process.pid, "net"));
    const answer = await host.request("GET", "/info");
    t.match(answer, { status: 200, body: { docker: `unix://${host.dockerSocketPath}` } });
    t.match(readFileSync(host.logPath, "utf8"), /stand-in answers/);
    t.match(await host.docker(["images", "-q", "swarmd/web:1"]), /^[0-9a-f]{12}/);
  }
  await untilPings(lab.host("m1"), lab.host("w1"));
  await untilPings(lab.host("w1"), lab.host("m2"));
  await t.rejects(lab.up(UP), /is up already/);
});

t.test("the images work", { skip }, async t => {
  const host = lab.host("m1");
  const engine = (args: string): Promise<string> => host.docker(args.split(" "));
  await engine("run -d --name web -p 8080:80 -e X=1 swarmd/web:2");
  const answer = await eventually(
    async () =>
      (await lab.asClient(["busybox", "wget", "-qO-", `http://${host.addr}:8080/`])).stdout,
    { what: "the web service answers" },
  );
  t.match(answer, /^[0-9a-f]{12} v2 10\.77\.0\.254\n$/);
  await engine("run -d --name app swarmd/app:3");
  await engine("stop web app");
  t.equal(await engine("inspect -f {{.State.ExitCode}} web app"), "0\n0\n", "SIGTERM ends both");
  await t.rejects(engine("run --rm swarmd/app:fail"), /m1: .* exited with 1: .*app fails/s);
  t.match(await engine("run --rm swarmd/app:done"), /app vdone starts/);
  await engine("rm -f web app");
});

t.test("swarmd can be killed, stopped, started and paused", { skip }, async t => {
  const host = lab.host("m2");
  const first = await host.pid();
  await host.kill();
  t.equal(await host.pid(), null);
  t.notOk(isRunning(first ?? 0));
  await t.rejects(host.kill(), /m2: swarmd does not run/);
  await host.start();
  await t.rejects(host.start(), /m2: swarmd runs already/);
  await host.pause();
  t.ok(await host.isPaused());
  await t.rejects(host.request("GET", "/info", undefined, { timeoutMs: 200 }), /within 200 ms/);
  await t.rejects(host.stop(), /m2: swarmd is paused/);
  await host.resume();
  t.match(await host.request("GET", "/info"), { status: 200 });
  await host.stop();
  t.match(readFileSync(host.logPath, "utf8"), /stand-in stops\n$/);
  await host.start();
  await host.pause();
  await host.kill();
  await host.start();
});

t.test("the output of a program that fails at its start is shown", { skip }, async t => {
  const host = lab.host("m2");
  await host.stop();
  await host.exec(["mv", host.paths.data, `${host.paths.data}.away`]);
  await t.rejects(host.start(), /m2: swarmd ended at its start; .*ENOENT/s);
  await host.exec(["mv", `${host.paths.data}.away`, host.paths.data]);
  await host.start();
});

t.test("links can be cut and restored", { skip }, async t => {
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  await w1.cut();
  t.equal(await w1.link(), "down");
  t.notOk(await pings(m1, w1));
  await w1.heal();
  await untilPings(m1, w1);
});

t.test("pairs of hosts can be partitioned in one direction or both", { skip }, async t => {
  const [m1, m2, w1] = [lab.host("m1"), lab.host("m2"), lab.host("w1")];
  await untilPings(m2, m1);
  await lab.partition("m1", "m2", { oneWay: true });
  const before = [await echoesIn(m1), await echoesIn(m2)] as const;
  t.notOk(await pings(m1, m2));
  t.notOk(await pings(m2, m1));
  t.equal(await echoesIn(m2), before[1], "nothing gets from m1 to m2");
  t.equal(await echoesIn(m1), before[0] + 1, "packets get from m2 to m1");
  await lab.partition("m1", "m2");
  await pings(m2, m1);
  t.equal(await echoesIn(m1), before[0] + 1, "nothing gets from m2 to m1");
  await untilPings(m1, w1);
  await lab.unpartition("m2", "m1");
  await lab.unpartition("m2", "m1");
  await untilPings(m2, m1);
  await lab.partition("w1", "m1");
  await w1.cut();
  await lab.healNetwork();
  await untilPings(m1, w1);
  await t.rejects(lab.partition("m1", "m9"), /no host "m9": there are m1 m2 w1/);
  await t.rejects(lab.partition("m1", "m1"), /one host, not two/);
});

/** Counts the TCP segments with FIN or RST from a host's port at the switch. */
const FAREWELLS = `table bridge probe {
  chain seen {
    type filter hook prerouting priority -300;
    iifname "m2" tcp flags & (fin | rst) != 0 counter
  }
}
`;

async function farewells(): Promise<number> {
  const rules = await lab.asClient(["nft", "list", "chain", "bridge", "probe", "seen"]);
  return Number(/counter packets (\d+)/.exec(rules.stdout)?.[1]);
}

/** Opens a connection from m1 to a listener on m2. Resolves when it is established. */
async function connect(port: number): Promise<void> {
  const [m1, m2] = [lab.host("m1"), lab.host("m2")];
  const start = (host: LabHost, shell: string): void => {
    const [program = "", ...args] = host.execCommand(["sh", "-c", shell]);
    spawn(program, args, { env: plainEnv(), stdio: ["pipe", "ignore", "ignore"] }).unref();
  };
  start(m2, `echo $$ >/run/nc.pid; exec busybox nc -l -p ${port}`);
  const established = (host: LabHost): Promise<string> =>
    host.exec(["busybox", "netstat", "-tn"]).then(text => /ESTABLISHED/.exec(text)?.[0] ?? "");
  await eventually(
    async () => (await m2.exec(["busybox", "netstat", "-tln"])).includes(`:${port}`),
    {
      what: "the listener listens",
    },
  );
  start(m1, `exec busybox nc ${m2.addr} ${port}`);
  await eventually(() => established(m2), { what: "the connection is established" });
}

t.test("a loss of power ends all programs at once, and keeps the disk", { skip }, async t => {
  const host = lab.host("m2");
  await host.docker(["run", "-d", "--name", "kept", "swarmd/app:1"]);
  const inside = await host.docker(["inspect", "-f", "{{.State.Pid}}", "kept"]);
  const pids = [await host.pid(), await host.enginePid()];
  await lab.asClient(["nft", "-f", "-"], { input: FAREWELLS });
  await connect(7001);
  await host.exec(["sh", "-c", "kill -9 $(cat /run/nc.pid)"]);
  await eventually(async () => (await farewells()) > 0, { what: "a killed process says goodbye" });
  const said = await farewells();
  await connect(7002);
  await host.docker(["pause", "kept"]);
  await host.poweroff();
  t.equal(await farewells(), said, "a host without power cannot say farewell");
  t.notOk(host.isPoweredOn());
  t.strictSame(await Promise.all([host.pid(), host.enginePid(), host.link()]), [null, null, null]);
  t.notOk(pids.some(pid => pid !== null && isRunning(pid)));
  t.ok(Number(inside) > 0);
  t.notOk(existsSync(`/sys/fs/cgroup/memory/${hostScope(lab.dir, "m2")}`));
  await t.rejects(host.exec(["true"]), /m2 is powered off/);
  await t.rejects(host.poweroff(), /m2 is powered off already/);
  await host.poweron();
  await t.rejects(host.poweron(), /m2 is powered on already/);
  t.match(await host.docker(["ps", "-a", "--format", "{{.Names}} {{.Status}}"]), /kept Exited/);
  const starts = readFileSync(join(host.paths.data, "starts"), "utf8").trim().split("\n");
  t.ok(starts.length > 1, "swarmd's data outlived the power cycle");
  await untilPings(host, lab.host("m1"));
});

t.test("the client's MAC address does not leave with the port of a host", { skip }, async t => {
  const { stdout } = await lab.asClient(["ip", "link"]);
  const addresses = stdout.match(/link\/ether \S+/g) ?? [];
  t.ok(addresses.length > lab.hosts().length);
  t.strictSame([...new Set(addresses)], addresses);
});

t.test("a cut link remains cut after a restart of the host", { skip }, async t => {
  const host = lab.host("w1");
  await host.cut();
  await host.poweroff();
  await host.poweron();
  t.equal(await host.link(), "down");
  await host.heal();
  await untilPings(lab.host("m1"), host);
});

t.test("a host pulls what another one has published", { skip }, async t => {
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  await m1.docker(["tag", "swarmd/app:done", "published:1"]);
  await t.rejects(w1.docker(["pull", "published:1"]), /proxyconnect .*127\.0\.0\.1:9/);
  await m1.publish("published:1");
  t.equal(await w1.docker(["run", "--rm", "published:1"]), "app vdone starts\n");
});

t.test("a pull from a public registry ends on the host's loopback", { skip }, async t => {
  await t.rejects(
    lab.host("w1").docker(["pull", "registry.invalid/app"]),
    /proxyconnect .*127\.0\.0\.1:9/,
  );
});

t.test("the Engine can be stopped and started", { skip }, async t => {
  const host = lab.host("w1");
  await host.stopEngine();
  t.equal(await host.enginePid(), null);
  await t.rejects(host.stopEngine(), /w1: dockerd does not run/);
  await host.startEngine();
  const pid = await host.enginePid();
  await host.restartEngine();
  t.not(await host.enginePid(), pid);
  await host.killEngine();
  await host.startEngine();
  t.match(await host.docker(["run", "--rm", "busybox", "echo", "works"]), /works/);
});

t.test("the command line has different exit codes for failure and bad usage", { skip }, async t => {
  const expectations: readonly (readonly [string[], number, RegExp])[] = [
    [["status"], 0, /^m1 +10\.77\.0\.1 +on +up +up \(\d+\) +up \(\d+\) +inactive$/m],
    [["exec", "m1", "--", "sh", "-c", "hostname; exit 7"], 7, /^m1$/m],
    [["exec", "w1", "--", "sh", "-c", "command -v swarmd"], 0, /bin\/swarmd$/m],
    [["logs", "m1", "--lines", "1"], 0, /stand-in/],
    [["kill", "m1"], 0, /m1: swarmd killed/],
    [["kill", "m1"], 1, /m1: swarmd does not run/],
    [["start", "m1"], 0, /m1: swarmd started/],
    [["kill", "m7"], 2, /no host "m7"/],
    [["fly"], 2, /unknown verb/],
    [["up"], 1, /is up already/],
    [[], 2, /usage:/],
  ];
  for (const [args, code, output] of expectations) {
    const result = await cli(...args);
    t.equal(result.code, code, args.join(" "));
    t.match(`${result.stdout}${result.stderr}`, output);
  }
});

t.test("down removes everything of the lab, and nothing else", { skip }, async t => {
  const stranger = spawn("sleep", ["600"], { stdio: "ignore" });
  t.teardown(() => stranger.kill());
  const hosts = lab.hosts();
  const pids = await Promise.all(hosts.flatMap(host => [host.pid(), host.enginePid()]));
  await lab.down();
  t.strictSame(leftovers(lab.dir), []);
  t.notOk(pids.some(pid => pid === null || isRunning(pid)));
  t.ok(isRunning(stranger.pid ?? 0));
  await lab.down();
  t.strictSame(await lab.hosts(), []);
  t.throws(() => lab.host("m1"), /there is no lab/);
  t.match(await cli("status"), { code: 1, stdout: /no lab is up/ });
});

t.test("down removes an unfinished lab", { skip }, async t => {
  const size = ["--managers", "1", "--workers", "1"];
  const command = [...(await programCommand(MAIN)), "up", "--bare", ...size];
  for (const seen of ["init.json", "dockerd.pid", "swarmd.pid"]) {
    const env = { ...plainEnv(), SWARMD_LAB_DIR: lab.dir, SWARMD_BIN: STAND_IN };
    const up = spawn(command[0] ?? "", command.slice(1), { env, stdio: "ignore" });
    await eventually(() => existsSync(join(lab.dir, "m1", seen)), { what: seen });
    up.kill("SIGKILL");
    await lab.down();
    t.strictSame(leftovers(lab.dir), [], `a command interrupted at ${seen} leaves nothing behind`);
  }
});

t.test("down removes a lab without its records", { skip }, async t => {
  await lab.up({ ...UP, managers: 1, mode: "engines-only" });
  const host = lab.host("w1");
  const pid = await host.enginePid();
  rmSync(host.paths.init);
  rmSync(join(lab.dir, "lab.json"));
  await t.rejects(lab.down(), /is not a lab's folder/);
  t.notOk(isRunning(pid ?? 0));
  rmSync(lab.dir, { recursive: true });
  t.strictSame(leftovers(lab.dir), []);
});
