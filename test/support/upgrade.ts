import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Test } from "tap";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import { OWN_VERSION, PREVIOUS_VERSION } from "../../src/model/state/versions.ts";
import type { RootCa } from "../../src/pki/ca.ts";
import { formCluster } from "../lab/cluster.ts";
import type { Lab, LabHost } from "../lab/lab.ts";
import { AcmeAuthority } from "./acme-authority.ts";
import {
  api,
  type Container,
  census,
  disturbances,
  labUnavailable,
  leaderOf,
  must,
  nodeOf,
  startLab,
  swarmd,
  until,
  untilRunning,
  words,
} from "./e2e.ts";
import { CurlVisitor } from "./edge/curl-visitor.ts";
import { arrive, PEOPLE_PORT } from "./laptop.ts";
import { requestMany, requestsDuring, startUdpEcho, startUdpFlow, type UdpFlow } from "./load.ts";
import { PAGE } from "./overlay-rig.ts";
import { buildRelease, type Release, releaseUnavailable } from "./releases.ts";
import { SteadyWriter } from "./steady-writer.ts";
import { TestCa } from "./test-ca.ts";

/** Tests the upgrade of a cluster from the last release, one host after the other. */

const PRESENT = process.env["SWARMD_BIN"] ?? resolve(import.meta.dirname, "../../dist/swarmd.js");
const WRITE_EVERY_MS = 100;
/** The test freezes a leader, and on a busy machine the election may need several rounds. */
const LONGEST_GAP_MS = 20_000;
const PORT = 8_080;
const SITE = "shop.example.com";

/**
 * From now on, daemons and `host.swarmd` start this program. The command of `must` stays that of the
 * release with which the lab began.
 */
function startAs(program: string): void {
  process.env["SWARMD_BIN"] = program;
}

async function temporaryFolder(t: Test): Promise<string> {
  const dir = await mkdtemp(join(tmpdir(), "swarmd-upgrade-"));
  t.teardown(() => rm(dir, { recursive: true, force: true }));
  return dir;
}

/** Replaces the root certificate by that of a user, and waits until all nodes have it. */
async function rotateTo(t: Test, host: LabHost, root: RootCa): Promise<void> {
  const dir = await temporaryFolder(t);
  const [cert, key] = [join(dir, "root.pem"), join(dir, "root.key")];
  await writeFile(cert, root.certPem);
  await writeFile(key, root.keyPem);
  await host.swarmDocker(["swarm", "ca", "--rotate", "--ca-cert", cert, "--ca-key", key]);
}

/**
 * On a busy machine, the start of a daemon may take longer than the default time until a node is
 * down.
 */
async function patience(host: LabHost): Promise<void> {
  await host.swarmDocker(["swarm", "update", "--dispatcher-heartbeat", "60s"]);
}

interface Listed {
  readonly ID?: string;
  readonly Id?: string;
  readonly Spec?: unknown;
  readonly Name?: string;
  readonly Options?: unknown;
  readonly IPAM?: unknown;
}

/** Returns the objects of users from a manager. */
async function objectsOf(host: LabHost): Promise<unknown> {
  const objects = [];
  for (const path of ["/services", "/secrets", '/networks?filters={"scope":["swarm"]}']) {
    const listed = await api<Listed[]>(host, "GET", encodeURI(path));
    const rows = listed.map(({ ID, Id, Spec, Name, Options, IPAM }) => {
      return { id: ID ?? Id ?? "", Spec, Name, Options, IPAM };
    });
    objects.push(rows.sort((a, b) => a.id.localeCompare(b.id)));
  }
  return objects;
}

async function untilBack(lab: Lab, host: LabHost): Promise<void> {
  await until(`${host.name} is back`, async () => {
    const { Status, ManagerStatus } = await nodeOf(await leaderOf(lab), host.name);
    const isReachable = host.role === "worker" || ManagerStatus?.Reachability === "reachable";
    return Status.State === "ready" && isReachable;
  });
}

async function upgrade(lab: Lab, host: LabHost): Promise<void> {
  if ((await host.pid()) !== null) await host.stop();
  await host.start();
  await untilBack(lab, host);
}

function pagesOf(lab: Lab): string[] {
  return lab.hosts().map(({ addr }) => `http://${addr}:${PORT}${PAGE}`);
}

/** Creates services, a network and a secret in a cluster with a user's root certificate. */
async function settle(t: Test, lab: Lab): Promise<void> {
  const m1 = lab.host("m1");
  await formCluster(lab.hosts());
  await patience(m1);
  await rotateTo(t, m1, (await TestCa.create()).root);
  const network = ["network", "create", "-d", "overlay", "--opt", "encrypted", "sealed"];
  await m1.swarmDocker(network);
  await api(m1, "POST", "/secrets/create", { Name: "word", Data: "eA==" });
  const create = (name: string, replicas: number, ...args: string[]): Promise<string> =>
    must(m1, "service", "create", "-d", "--name", name, "--replicas", `${replicas}`, ...args);
  await create("app", 2, "swarmd/app:1");
  const site = ["--network", "sealed", "--secret", "word", "-p", `${PORT}:80`, "swarmd/web:1"];
  await create("site", 2, ...site);
  await create("notes", 1, "--mount", "source=notes,target=/data", "swarmd/app:1");
  await untilRunning(m1, "notes", 1);
  await untilRunning(m1, "app", 2);
  await untilRunning(m1, "site", 2);
  await until("every host answers", async () => {
    const { failed } = await requestMany(lab, pagesOf(lab), lab.hosts().length);
    return failed === 0;
  });
}

const PROJECT = `services:
  runs: {image: busybox, init: true, command: sleep 1d}
  rests: {image: busybox, init: true, command: sleep 1d}`;

/** Deploys a project, and stops one of its services. Returns the test of both after the upgrade. */
async function addProject(lab: Lab): Promise<(t: Test) => Promise<void>> {
  const file = join(lab.dir, "compose.yaml");
  await writeFile(file, PROJECT);
  const compose = (line: string): Promise<string> =>
    lab.host("m1").swarmd(["compose", "-p", "shop", "-f", file, ...line.split(" ")]);
  await compose("up");
  await compose("exec -T rests touch /own");
  await compose("restart rests");
  await compose("stop rests");
  return async t => {
    t.equal(await compose("ps -q rests"), "", "the service is still stopped");
    await compose("start rests");
    t.equal(await compose("exec -T rests ls /own"), "/own\n", "it has its old container");
    await compose("restart rests");
    t.equal(await compose("exec -T rests ls /own"), "/own\n", "also after a restart");
    const containers = await compose("ps -q");
    t.match(await compose("up"), /runs: restart policy\n/, "a worker loses its implied restarts");
    t.equal(await compose("ps -q"), containers);
    t.match(await compose("up"), "No changes");
  };
}

/** A host of the old release gets an image from a manager of the new one. */
async function ownImage(from: LabHost, to: LabHost): Promise<void> {
  const container = (await from.docker(["create", "busybox"])).trim();
  await from.docker(["commit", container, "own:1"]);
  await from.docker(["rm", container]);
  const there = ["--constraint", `node.hostname==${to.name}`];
  await must(from, "service", "create", "-d", "--name", "own", ...there, "own:1", "sleep", "99999");
  await untilRunning(from, "own", 1);
  await must(from, "service", "rm", "own");
}

async function versionOf(host: LabHost): Promise<string> {
  return (await api<{ cluster: string }>(host, "GET", "/swarmd/v1/versions")).cluster;
}

/** The hosts that `node ls` shows with the old release. */
async function oldHostsIn(host: LabHost): Promise<readonly string[]> {
  const lines = (await host.swarmd(["node", "ls"])).trim().split("\n");
  const old = lines.filter(line => line.endsWith(` ${PREVIOUS_VERSION}`));
  return old.map(line => /\b[mw]\d\b/.exec(line)?.[0] ?? line);
}

/** What is new in this release is refused as long as the manager `old` has the previous one. */
async function mixedCluster(t: Test, host: LabHost, old: LabHost): Promise<void> {
  await until("the other nodes have reported to the new leader", async () =>
    isDeepStrictEqual(await oldHostsIn(host), [old.name]),
  );
  t.equal(await versionOf(host), PREVIOUS_VERSION);
  const create =
    "service create -d -p 80 --label swarmd.publish.address=:80=127.0.0.1 swarmd/app:1";
  await t.rejects(host.swarmDocker(create.split(" ")), /node m3 runs an older swarmd/);
}

/** The new leader starts what the old one has stopped, and stops it so that all managers know. */
async function mixedStop(t: Test, lab: Lab, old: LabHost): Promise<void> {
  await must(old, "service", "scale", "-d", "shop_rests=1");
  await untilRunning(old, "shop_rests", 1);
  const kept = (await census(lab.hosts())).find(({ name }) => name.includes("rests"));
  const own = kept && (await lab.host(kept.host).docker(["exec", kept.id, "ls", "/own"]));
  t.equal(own, "/own\n", "it has its old container");
  await must(old, "service", "scale", "-d", "shop_rests=0");
  await untilRunning(old, "shop_rests", 0);
  const Spec = { Labels: { "swarmd.compose.stopped": "1" }, Mode: { Replicated: { Replicas: 0 } } };
  for (const manager of lab.hosts().filter(({ role }) => role === "manager"))
    t.hasStrict(await api(manager, "GET", "/services/shop_rests"), { Spec }, manager.name);
}

/** The new release leads, while a manager of the old one follows. */
async function upgradeInTurn(t: Test, lab: Lab): Promise<void> {
  const [m1, m2, m3, w1] = [lab.host("m1"), lab.host("m2"), lab.host("m3"), lab.host("w1")];
  t.equal((await leaderOf(lab)).name, "m1");
  await upgrade(lab, w1);
  await upgrade(lab, m2);
  await ownImage(m2, m3);
  await must(m3, "service", "scale", "-d", "app=3");
  await untilRunning(m1, "app", 3);
  await upgrade(lab, m1);
  // A leader that does not answer is replaced.
  await m3.pause();
  const leads = async (): Promise<boolean> => (await leaderOf(lab, [m1, m2])).name !== "m3";
  await until("the new release leads", leads);
  await m3.resume();
  t.ok(await leads(), "the manager of the old release can lead");
  await must(m3, "service", "scale", "-d", "app=4");
  await untilRunning(m3, "app", 4);
  await t.test("a mixed cluster", t => mixedCluster(t, m1, m3));
  await t.test("a stop in a mixed cluster", t => mixedStop(t, lab, m3));
  await upgrade(lab, m3);
  await until("the cluster's version rises", async () => (await versionOf(m1)) === OWN_VERSION);
  t.notMatch(await m1.swarmd(["node", "ls"]), "SWARMD VERSION");
  const author = await api(m3, "GET", "/swarmd/v1/services/app/author");
  t.match(author, { by: "a user of m3's socket" }, "the old release has kept who scaled it");
}

/** Sends datagrams from one task to another over the encrypted network. */
async function sealedFlow(t: Test, lab: Lab, all: readonly Container[]): Promise<UdpFlow> {
  const isSite = ({ labels }: Container): boolean =>
    labels["com.docker.swarm.service.name"] === "site";
  const [from, to] = all.filter(isSite);
  if (from === undefined || to === undefined) throw new Error("the service site has two tasks");
  const format = "{{.NetworkSettings.Networks.sealed.IPAddress}}";
  const addr = (await lab.host(to.host).docker(["inspect", "-f", format, to.id])).trim();
  const echo = await startUdpEcho(lab, to);
  t.teardown(() => echo.stop());
  await until("the hosts have met", async () => {
    const { received } = await (await startUdpFlow(lab, from, addr)).end();
    return received > 0;
  });
  return startUdpFlow(lab, from, addr);
}

async function rollingUpgrade(t: Test, lab: Lab): Promise<void> {
  const hosts = lab.hosts();
  const managers = hosts.filter(({ role }) => role === "manager");
  const before = await census(hosts);
  const flow = await sealedFlow(t, lab, before);
  const sockets = managers.map(({ socketPath }) => socketPath);
  const writer = new SteadyWriter({ sockets, everyMs: WRITE_EVERY_MS });
  const startMs = performance.now();
  writer.start();
  startAs(PRESENT);
  const load = await requestsDuring(lab, pagesOf(lab), () => upgradeInTurn(t, lab));
  const { sent, received } = await flow.end();
  await writer.stop();
  const m1 = lab.host("m1");
  await m1.swarmd(["service", "update", "-d", "--label-add", "swarmd.data=keep", "notes"]);
  const home = before.find(({ name }) => name.startsWith("notes."))?.host;
  await until("the volume has its home", async () => {
    const [volume] = await api<VolumeView[]>(m1, "GET", "/swarmd/v1/volumes");
    return volume?.hostname === home && volume?.state === "in use";
  });
  t.strictSame(await disturbances(lab, before), [], "the upgrade stops no container");
  t.strictSame(
    [load.failed, load.errors],
    [0, []],
    `none of ${load.answers.length} requests fails`,
  );
  t.equal(sent - received, 0, `none of ${sent} datagrams between tasks is lost`);
  const gapMs = Math.round(writer.longestGapAfter(startMs));
  t.ok(gapMs < LONGEST_GAP_MS, `the longest time without a successful write is ${gapMs} ms`);
  // A write may be carried out after its client has given up.
  await until("all managers have the same state", async () => {
    const [first, ...others] = await Promise.all(managers.map(objectsOf));
    return others.every(other => isDeepStrictEqual(other, first));
  });
}

/**
 * Gives the cluster a site and a key of a person. Returns the test of both after the upgrade. The site's
 * certificate is imported, because authorities refuse the requests of the old release.
 */
async function addSiteAndKey(t: Test, lab: Lab): Promise<(t: Test) => Promise<void>> {
  const m1 = lab.host("m1");
  const place = { addr: m1.addr, dir: join(lab.dir, "acme"), command: m1.execCommand.bind(m1) };
  const authority = await AcmeAuthority.start(place, m1.addr);
  t.teardown(() => authority.stop());
  const [cert, key] = [join(lab.dir, "site.pem"), join(lab.dir, "site.key")];
  const request = `req -x509 -nodes -newkey rsa:2048 -subj /CN=${SITE} -out ${cert} -keyout ${key}`;
  await m1.exec(["openssl", ...request.split(" ")]);
  await must(m1, "edge", "on", ...authority.flags);
  await must(m1, "edge", "import", SITE, "--cert", cert, "--key", key);
  const labels = [`swarmd.host=${SITE}`, "swarmd.publish.address=0.0.0.0"];
  await must(m1, "service", "update", ...labels.flatMap(label => ["--label-add", label]), "site");
  const addrs = lab.hosts().map(({ addr }) => addr);
  const untilServed = async (name: string, ...flags: string[]): Promise<void> => {
    for (const addr of addrs) {
      const curl = [
        "curl",
        "-sf",
        ...flags,
        "--resolve",
        `${name}:443:${addr}`,
        `https://${name}/`,
      ];
      await until(`${addr} serves ${name}`, async () => (await lab.asClient(curl)).code === 0);
    }
  };
  await untilServed(SITE, "--cacert", cert);
  const laptop = await arrive(lab, m1, "ci", ["operate", "--project", "site"]);
  const visitor = new CurlVisitor(lab.clientCommand.bind(lab), SITE, addrs);
  return async t => {
    const answers = await visitor.stop();
    t.strictSame(
      [...new Set(answers)],
      ["200"],
      `none of ${answers.length} requests to the site fails`,
    );
    t.equal(await laptop.must("docker", "service", "ls", "--format", "{{.Name}}"), "site");
    const next = `new.${SITE}`;
    await m1.exec([
      "swarmd",
      "service",
      "update",
      "--label-add",
      `swarmd.host=${SITE},${next}`,
      "site",
    ]);
    await until("the order", async () => (await swarmd(m1, ["edge", "retry", next])).code === 0);
    await untilServed(next, "--cacert", authority.issuingRoot);
  };
}

/** Hosts come back with the old release, after the cluster's version has risen. */
async function lateHosts(t: Test, lab: Lab, released: string): Promise<void> {
  const [m1, m3, w1] = [lab.host("m1"), lab.host("m3"), lab.host("w1")];
  const before = await census(lab.hosts());
  startAs(released);
  await upgrade(lab, w1);
  await m3.stop();
  const flags = `--data-dir ${m3.paths.data} --socket ${m3.socketPath} --docker-host ${m3.dockerSocketPath}`;
  // The output goes to a file, because the stand-in that the daemon leaves behind would keep a pipe open.
  const log = join(lab.dir, "old-manager.log");
  const { code } = await m3.tryExec(["sh", "-c", `swarmd daemon ${flags} >${log} 2>&1`]);
  t.equal(code, 3, "the old manager stops");
  t.match(words(await readFile(log, "utf8")), `holds "swarmd ${OWN_VERSION}"`);
  startAs(PRESENT);
  await upgrade(lab, m3);
  t.strictSame(await oldHostsIn(m1), ["w1"]);
  const { stdout } = await m1.tryExec([process.execPath, PRESENT, "status"]);
  t.match(words(stdout), `Host w1 runs swarmd ${PREVIOUS_VERSION}`);
  t.equal(await versionOf(m1), OWN_VERSION);
  await upgrade(lab, w1);
  t.strictSame(await disturbances(lab, before), [], "both keep their containers");
}

async function restoreBackup(t: Test, lab: Lab, file: string, objects: unknown): Promise<void> {
  const w1 = lab.host("w1");
  await w1.swarmd(["leave", "--force"]);
  for (const host of lab.hosts()) if (host.role === "manager") await host.stop();
  await w1.swarmd(["restore", file, "--advertise-addr", w1.addr]);
  t.equal(await versionOf(w1), OWN_VERSION);
  t.strictSame(await objectsOf(w1), objects);
  await untilRunning(w1, "app", 2);
  await untilRunning(w1, "site", 2);
}

export async function testUpgrade(t: Test, release: Release): Promise<void> {
  const reason = labUnavailable() ?? (await releaseUnavailable(release));
  await t.test(`from release ${release.name}`, { skip: reason ?? false }, async t => {
    const released = await buildRelease(release, join(await temporaryFolder(t), "release"));
    startAs(released);
    const daemonArgs = [`--api-addr=0.0.0.0:${PEOPLE_PORT}`];
    const lab = await startLab(t, "upgrade", { mode: "bare", workers: 1, daemonArgs });
    await settle(t, lab);
    const testProject = await addProject(lab);
    const testSiteAndKey = await addSiteAndKey(t, lab);
    const file = join(lab.dir, "cluster.backup");
    await must(lab.host("m1"), "backup", file);
    const objects = await objectsOf(lab.host("m1"));
    await t.test("one host after the other, under load", t => rollingUpgrade(t, lab));
    await t.test("sites and keys of people", testSiteAndKey);
    await t.test("a project with a stopped service", testProject);
    await t.test("hosts that return late", t => lateHosts(t, lab, released));
    await t.test("a backup", t => restoreBackup(t, lab, file, objects));
  });
}
