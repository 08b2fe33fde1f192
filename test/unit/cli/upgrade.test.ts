import t, { type Test } from "tap";
import { ApiClient } from "../../../cli/client.ts";
import { SSH_LABEL } from "../../../cli/hosts/core/ssh-label.ts";
import { FACTS_SCRIPT } from "../../../cli/hosts/facts-script.ts";
import { PackageSource } from "../../../cli/hosts/packages.ts";
import { RemoteHost } from "../../../cli/hosts/remote-host.ts";
import { RESUME_DAEMON } from "../../../cli/hosts/steps.ts";
import { addCommands } from "../../../cli/program.ts";
import type { SshHost } from "../../../cli/ssh/address.ts";
import { SshConnection, SshError } from "../../../cli/ssh/connection.ts";
import { CLUSTER_VERSION_HEADER } from "../../../src/model/api/answer-notes.ts";
import { minorOf, OWN_VERSION, PREVIOUS_VERSION } from "../../../src/model/state/versions.ts";
import { fakeDaemon, runProgram, type Seen } from "../../support/cli-rig.ts";

const NEW = `${OWN_VERSION}.2`;
const PREVIOUS = `${PREVIOUS_VERSION}.0`;
const OLDER = "0.5.0";

interface Host {
  version: string;
  /** The note of `pauseDaemon`. Empty while the daemon runs. */
  paused: string;
  isDown: boolean;
  /** The step that fails there, or `ssh`. */
  fails: string;
}

/** The step of an upgrade that a script carries out. */
function stepOf(script: string): string {
  if (script === RESUME_DAEMON) return "start";
  if (script.includes("# paused")) return "stop";
  if (script.includes("--download-only")) return "prepare";
  if (script.includes("--allow-downgrades")) return "downgrade";
  return script.includes("install --reinstall") ? "install" : "";
}

/** The manager m1 and the workers w1 and w2, on hosts that only note their steps. */
async function clusterOf(t: Test, version: string, unlockKey = "") {
  process.env["XDG_CACHE_HOME"] = t.testdir();
  const aHost = (): Host => ({ version, paused: "", isDown: false, fails: "" });
  const hosts = { m1: aHost(), w1: aHost(), w2: aHost() };
  const hostOf = (name: string): Host => hosts[name as keyof typeof hosts];
  const nodes = () =>
    Object.entries(hosts).map(([ID, { isDown }]) => ({
      ID,
      Spec: { Role: ID === "m1" ? "manager" : "worker", Labels: { [SSH_LABEL]: ID } },
      Status: { State: isDown ? "down" : "ready" },
      ...(ID === "m1" && { ManagerStatus: { Leader: true, Reachability: "reachable" } }),
    }));
  let [steps, isLocked] = [[] as string[], false];
  const { socket, server } = await fakeDaemon(t, {
    "GET /swarm": { ID: "c1", Spec: {} },
    "GET /info": () => ({ Swarm: { LocalNodeState: isLocked ? "locked" : "active" } }),
    "GET /nodes": nodes,
    "GET /nodes/w1": nodes()[1],
    "GET /swarm/unlockkey": { UnlockKey: unlockKey },
    "POST /swarm/unlock": ({ body }: Seen) => {
      steps.push(`unlock ${JSON.stringify(body)}`);
      isLocked = false;
      return {};
    },
  });
  const stored = { version: "" };
  server.prependListener("request", (_request, response) => {
    if (hosts.m1.paused !== "" && !steps.some(step => step.startsWith("start")))
      steps.push("ask a stopped daemon");
    const old = Object.values(hosts).find(host => host.version !== NEW && !host.isDown);
    response.setHeader("Server", `swarmd/${hosts.m1.version} (linux)`);
    response.setHeader(CLUSTER_VERSION_HEADER, stored.version || `${minorOf(old?.version ?? NEW)}`);
  });
  const client = new ApiClient(`unix://${socket}`);
  t.teardown(() => client.close());
  t.capture(PackageSource.prototype, "build", async () => ({ version: NEW, id: `of${NEW}` }));
  t.capture(PackageSource.prototype, "debian", async () => "swarmd.deb");
  t.capture(SshConnection, "open", async ({ host }: SshHost) => {
    if (hostOf(host).fails === "ssh") throw new SshError("No route to host");
    return {
      run: async () => ({ code: 0, stdout: "root" }),
      hold: async () => ({ line: "locked" }),
      close: () => undefined,
    };
  });
  t.capture(RemoteHost.prototype, "client", async () => client);
  t.capture(RemoteHost.prototype, "upload", async () => undefined);
  t.capture(RemoteHost.prototype, "run", async function (this: RemoteHost, script: string) {
    const [host, step] = [hostOf(this.name), stepOf(script)];
    if (script === FACTS_SCRIPT) return factsOf(this.name, host);
    if (step === "") return "";
    if (step === host.fails) throw new Error("No space left on device");
    steps.push(`${step} ${this.name}`);
    if (step === "install" || step === "downgrade") host.version = NEW;
    if (step === "stop") host.paused = /# paused (.*)/.exec(script)?.[1] ?? "";
    if (step === "start") host.paused = "";
    if (step === "start" && this.name === "m1") isLocked = unlockKey !== "";
    return "";
  });
  const run = async (line: string) => {
    steps = [];
    const { error, out, err } = await runProgram(socket, line.split(" "), addCommands);
    return { steps: steps.join(", "), error: error?.message ?? "", said: out + err };
  };
  return { ...hosts, stored, run };
}

function factsOf(NodeID: string, { version, paused }: Host): string {
  const Swarm = { NodeID, LocalNodeState: "active", ControlAvailable: NodeID === "m1" };
  return `kernel=Linux\nmachine=x86_64\nhas=systemd\nhas=apt\nhas=package\nfreeKib=99999999
seconds=${Date.now() / 1000}\nengine=running\nswarmd=${version}\nbuild=of${version}\npaused=${paused}
swarmdInfo=${paused === "" ? JSON.stringify({ Swarm }) : ""}`;
}

for (const [what, line, fails, steps, error] of [
  ["all hosts, the leader last", "-y", "", "install w1, install w2, install m1", ""],
  ["only the named hosts", "-y w1 w1", "", "install w1", ""],
  ["nothing in a dry run", "--dry-run", "", "", ""],
  ["the hosts that it reaches", "-y", "ssh", "install w1, install m1", "1 of 3 hosts were skipped"],
  ["no host after one has failed", "-y", "install", "install w1", "No space left on device"],
] as const) {
  t.test(`a rolling upgrade changes ${what}`, async t => {
    const { w2, run } = await clusterOf(t, PREVIOUS);
    w2.fails = fails;
    t.hasStrict(await run(`upgrade ${line}`), { steps, error });
  });
}

t.test("an upgrade of some hosts says that commands need all of them", async t => {
  const { run } = await clusterOf(t, PREVIOUS);
  t.match((await run("upgrade -y w1")).said, /only when all nodes run/);
});

t.test("an upgrade fails if the cluster's version does not rise", async t => {
  const { stored, run } = await clusterOf(t, PREVIOUS);
  stored.version = PREVIOUS_VERSION;
  t.match((await run("upgrade -y")).error, /timed out .* the cluster's version must rise/);
});

const on = (step: string): string => `${step} m1, ${step} w1, ${step} w2`;
const TOGETHER = `${on("prepare")}, ${on("stop")}, ${on("install")}, start w1, start w2, start m1`;

t.test("from an older release, managers stop first and start last", async t => {
  const { run } = await clusterOf(t, OLDER);
  const plan = await run("upgrade --dry-run");
  t.equal(plan.steps, "");
  t.match(
    plan.said,
    /stop swarmd, upgrade swarmd from 0.5.0 to .*standby.*stop answering.*unlock-key/s,
  );
  t.hasStrict(await run("upgrade -y"), { steps: TOGETHER, error: "" });
  t.hasStrict(await run("upgrade -y"), { steps: "", error: "" });
});

t.test("one host of an older release stops the daemons of the previous one, too", async t => {
  const { w2, run } = await clusterOf(t, PREVIOUS);
  w2.version = OLDER;
  t.hasStrict(await run("upgrade -y"), { steps: TOGETHER, error: "" });
});

t.test("managers are unlocked with the key from before the stop", async t => {
  const { run } = await clusterOf(t, OLDER, "KEY");
  const steps = `${TOGETHER}, unlock {"UnlockKey":"KEY"}`;
  t.hasStrict(await run("upgrade -y"), { steps, error: "" });
});

t.test("no daemon stops unless all can, except those of nodes that are down", async t => {
  const { w2, run } = await clusterOf(t, OLDER);
  t.match(await run("upgrade -y w1"), { steps: /^$/, error: /stop together, also on m1, w2/ });
  w2.fails = "ssh";
  t.match(await run("upgrade -y"), { steps: /^$/, error: /stop together, also on w2/ });
  w2.fails = "prepare";
  t.match(await run("upgrade -y"), { steps: /^prepare m1, prepare w1$/, error: /^w2: No space/ });
  Object.assign(w2, { fails: "ssh", isDown: true });
  t.match(await run("upgrade -y"), { steps: /start w1, start m1$/, error: /1 of 3 hosts/ });
});

t.test("nodes that return late are upgraded in turn, and stay stopped at no time", async t => {
  const { w1, w2, stored, run } = await clusterOf(t, NEW);
  [w1.version, w2.version, stored.version] = [OLDER, OLDER, OWN_VERSION];
  t.hasStrict(await run("upgrade -y"), { steps: "install w1, install w2", error: "" });
});

t.test("a repeated upgrade of some hosts fails, and forgets none of the others", async t => {
  const { m1, w2, run } = await clusterOf(t, OLDER);
  w2.fails = "install";
  await run("upgrade -y");
  w2.fails = "";
  t.match(await run("upgrade -y w1"), {
    steps: /start w1$/,
    said: /may stay stopped on m1, w2/,
    error: /not finished on m1, w2/,
  });
  t.match(await run("upgrade -y"), { steps: /^prepare m1.*start w2, start m1$/, error: /^$/ });
  t.equal(m1.paused, "");
});

for (const fails of ["stop", "install", "start"]) {
  t.test(`an upgrade that has failed to ${fails} is finished without a manager`, async t => {
    const { m1, w2, run } = await clusterOf(t, OLDER);
    w2.fails = fails;
    t.match((await run("upgrade -y")).error, /^w2: No space.*repeat this command/s);
    t.equal(m1.paused, "manager m1");
    w2.fails = "ssh";
    t.match(await run("upgrade -y"), { steps: /^$/, error: /name the others: m1 w1/ });
    w2.fails = "";
    const again = await run("upgrade -y");
    t.equal(again.error, "");
    t.match(again.steps, /^prepare m1, .*install w2, .*start w2, start m1$/);
    t.match((await run("upgrade nobody")).error, /no such thing/, "the manager is asked again");
  });
}

t.test("up finishes an interrupted upgrade only with --upgrade", async t => {
  const { w2, run } = await clusterOf(t, OLDER);
  w2.fails = "install";
  await run("upgrade -y");
  w2.fails = "";
  const up = "up --context no-such-context -y m1 w1 w2";
  t.match(await run(up), { steps: /^$/, error: /add --upgrade/ });
  t.equal((await run(`${up} --upgrade`)).steps, TOGETHER);
});

t.test("up changes no cluster of another release", async t => {
  const { run } = await clusterOf(t, PREVIOUS);
  const up = "up --context no-such-context -y m1 w1 w2";
  t.match(await run(up), { steps: /^$/, error: /swarmd upgrade/ });
  t.hasStrict(await run(`${up} --upgrade --dry-run`), { steps: "", error: "" });
});

t.test("a downgrade is refused unless it is asked for", async t => {
  const { run } = await clusterOf(t, `${OWN_VERSION}.10`);
  const refused = { steps: /^$/, error: /would be a downgrade/ };
  t.match(await run("upgrade -y"), refused);
  t.match(await run("up --context no-such-context -y --upgrade m1"), refused);
  const steps = "downgrade w1, downgrade w2, downgrade m1";
  t.hasStrict(await run("upgrade -y --allow-downgrade"), { steps, error: "" });
});

t.test("a release candidate is older than its release", async t => {
  const { run } = await clusterOf(t, `${NEW}-rc.1`);
  t.equal((await run("upgrade -y")).steps, "install w1, install w2, install m1");
});

t.test("no host goes below the cluster's version", async t => {
  const { run } = await clusterOf(t, "0.99.0");
  t.match(await run("upgrade -y --allow-downgrade"), { steps: /^$/, error: /needs a backup/ });
});
