import { cp, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import t, { type Test } from "tap";
import { dateText } from "../../cli/format/backup-times.ts";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import { BareHosts } from "../lab/bare/hosts.ts";
import { DIGITALOCEAN, PUBLIC_NETWORK } from "../lab/bare/providers.ts";
import type { Lab, LabHost } from "../lab/lab.ts";
import { clientAddr, DEFAULT_NETWORK } from "../lab/plan.ts";
import { importProgram } from "../lab/programs.ts";
import { plainEnv } from "../lab/run.ts";
import type { AuthorityPlace } from "../support/acme-authority.ts";
import { api, must, nodeOf, nodesOf, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { type Machine, ManualReader, type Scene } from "../support/manual-reader.ts";
import { S3Server, s3Unavailable } from "../support/s3-server.ts";
import { installOnLaptop, serversUnavailable } from "../support/servers.ts";
import { untilStandby } from "../support/standbys.ts";
import { testFolder } from "../support/test-labs.ts";

/**
 * Causes each event of docs/operate/recovery.md, and runs its procedure as written. The first cluster also runs the
 * examples of the other pages about data, and leaves the bucket from which the later ones are restored.
 */

const COMPOSE_FILE = `name: shop
x-app: &app { build: ., restart: always }
services:
  web: { <<: *app, deploy: { replicas: 2 } }
  db: { <<: *app, volumes: ["db:/data"] }
  # On a busy machine, status would have a note about the length of the pause.
  media: { <<: *app, volumes: ["uploads:/data"], labels: { swarmd.backup.pause: 1m } }
volumes: { db: {}, uploads: {} }
`;
const POSTGRES_FILE = `name: shop
services:
  db:
    image: postgres:17
    restart: always
    environment: { POSTGRES_PASSWORD: secret }
    volumes: ["db:/var/lib/postgresql/data"]
volumes: { db: {} }
`;
const FILL_DB = "echo first >/data/orders; head -c 40000000 /dev/urandom >/data/pages";
const FILL_UPLOADS = "mkdir /data/2026; head -c 3000000 /dev/urandom >/data/2026/logo.png";
const SAVED = testFolder("runbook-bucket");
const WAIT = { timeoutMs: 300_000 };

const reader = new ManualReader();

function machineOf(host: LabHost, HOME: string): Machine {
  return { wrap: command => host.execCommand(command), env: { ...host.loginEnv(), HOME } };
}

/** These hosts have no ssh, so m1 stands in for the laptop. */
async function sceneOf(lab: Lab): Promise<Scene> {
  const m1 = lab.host("m1");
  const cwd = join(lab.dir, "shop");
  await mkdir(cwd);
  const hosts = Object.fromEntries(lab.hosts().map(host => [host.name, machineOf(host, lab.dir)]));
  const values = new Map([
    ["203.0.113.7", m1.addr],
    ["/run/swarmd/swarmd.sock", m1.socketPath],
  ]);
  return { machines: { ...hosts, laptop: machineOf(m1, lab.dir) }, cwd, values };
}

function placeIn(lab: Lab): AuthorityPlace {
  const command = lab.clientCommand.bind(lab);
  return { addr: clientAddr(DEFAULT_NETWORK), dir: join(lab.dir, "s3"), command };
}

/** Serves a copy of the first cluster's bucket, and puts its recovery file into `home`. */
async function serveSavedBucket(t: Test, place: AuthorityPlace, home: string): Promise<void> {
  await cp(join(SAVED, "objects"), join(place.dir, "objects/backups"), { recursive: true });
  const s3 = await S3Server.start(place);
  t.teardown(() => s3.stop());
  const text = await readFile(join(SAVED, "shop.recovery"), "utf8");
  await writeFile(join(home, "shop.recovery"), text.replace(/s3:http[^']+/, s3.address));
}

async function setAvailability(via: LabHost, value: string, ...names: string[]): Promise<void> {
  for (const name of names) await must(via, "node", "update", "--availability", value, name);
}

function inTask(via: LabHost, service: string, script: string): Promise<string> {
  const exec = ["exec", `${service}.1`, "sh", "-c", `${script}; echo`];
  return until(`${service} runs`, () => must(via, ...exec));
}

/** Old copies would lengthen the lists, and m1 could not have the standby beside one. */
async function removeLeftVolumes(via: LabHost): Promise<void> {
  await until("no volume is left", async () => {
    const all = await api<VolumeView[]>(via, "GET", "/swarmd/v1/volumes");
    const left = all.filter(({ state }) => state === "left");
    for (const { hostname, name } of left) await must(via, "volume", "rm", `${hostname}/${name}`);
    return left.length === 0;
  });
}

async function ordersOf(via: LabHost): Promise<string> {
  return (await inTask(via, "shop_db", "cat /data/orders")).trim();
}

async function psql(via: LabHost, args: string, service = "shop_db"): Promise<string> {
  const command = `PGPASSWORD=secret psql -h 127.0.0.1 -U postgres -At ${args}`;
  return (await inTask(via, service, `set -e; ${command}`)).trim();
}

/** Returns a time for `--at`. */
async function backUpToDirectory(lab: Lab): Promise<string> {
  const [m1, bucket] = [lab.host("m1"), join(lab.dir, "bucket")];
  await mkdir(bucket);
  await must(m1, "bucket", "set", bucket, "--recovery-file", join(lab.dir, "shop.recovery"));
  await must(m1, "bucket", "backup");
  return dateText(Date.now());
}

async function readme(t: Test): Promise<void> {
  const lab = await startLab(t, "runbook", { managers: 1, workers: 1, mode: "bare" });
  const m1 = lab.host("m1");
  const scene = await sceneOf(lab);
  await reader.follow(t, scene, "README.md: The core", "swarmd init");
  scene.values
    .set("TOKEN", (await must(m1, "join-token", "-q", "worker")).trim())
    .set("nginx:1.29", "swarmd/web:1")
    .set("nginx:1.30", "swarmd/web:2");
  await reader.follow(t, scene, "README.md: The core");
  const running = ["--filter", "desired-state=running", "--format", "{{.Node}} {{.Image}}"];
  const tasks = await must(m1, "service", "ps", ...running, "web");
  t.match(tasks, /^(?:w1 swarmd\/web:2\S*\s*){4}$/, "the worker runs all replicas, updated");
}

async function threeManagers(t: Test): Promise<void> {
  const lab = await startLab(t, "runbook", { managers: 3, workers: 0 });
  const [m1, m2, m3] = [lab.host("m1"), lab.host("m2"), lab.host("m3")];
  const scene = await sceneOf(lab);
  const { cwd, values } = scene;
  const follow = (section: string, last?: string) => reader.follow(t, scene, section, last);
  values.set("IMAGE", "--no-resolve-image swarmd/app:1");
  await follow("stateful.md: Create a stateful service");
  await must(m1, "service", "rm", "db");
  for (const name of ["data-1", "data-2", "data-3"])
    await until(`${name} is removed`, () => must(m1, "volume", "rm", name));
  await follow("disks.md: Free space");

  const s3 = await S3Server.start(placeIn(lab));
  t.teardown(() => s3.stop());
  await cp(s3.credentialsFile, join(lab.dir, "s3.env"));
  await writeFile(join(cwd, "compose.yaml"), COMPOSE_FILE);
  await writeFile(join(cwd, "Dockerfile"), "FROM swarmd/app:1\nLABEL shop=1\n");
  await setAvailability(m1, "pause", "m2", "m3");
  await m1.exec(["env", "-C", cwd, "swarmd", "compose", "up"], WAIT);
  await setAvailability(m1, "active", "m2", "m3");
  await inTask(m1, "shop_db", FILL_DB);
  await inTask(m1, "shop_media", FILL_UPLOADS);

  values.set("s3:https://s3.example.com/shop", s3.address);
  await follow("backups.md: Turn on backups");
  await follow("volumes.md: Move a volume");
  await follow("volumes.md: Where the data is");
  await removeLeftVolumes(m1);
  await follow("backups.md: Back up now, and list the backups");
  await rm(SAVED, { recursive: true, force: true });
  await must(m1, "bucket", "backup");
  await cp(s3.dir, join(SAVED, "objects"), { recursive: true });
  await cp(join(lab.dir, "shop.recovery"), join(SAVED, "shop.recovery"));

  values.set("--at 14:00", `--at '${dateText(Date.now())}'`);
  await inTask(m1, "shop_db", "echo damaged >/data/orders");
  await follow("recovery.md: Data was deleted or damaged");
  t.equal(await ordersOf(m1), "first", "the damage is undone");
  await follow("recovery.md: Get single files");
  t.equal((await readFile(join(cwd, "2026/logo.png"))).length, 3_000_000);
  await follow("volumes.md: Export and import");
  t.equal(await ordersOf(m1), "first", "the import has the data of the export");
  await removeLeftVolumes(m1);

  await setAvailability(m1, "pause", "m1");
  await m2.poweroff();
  await follow("recovery.md: The host of a volume is lost");
  await setAvailability(m1, "active", "m1");
  t.equal(await ordersOf(m1), "first", "the data is back without its host");
  await follow("recovery.md: A host is lost");

  await m2.reinstall();
  const token = (await must(m1, "join-token", "-q", "manager")).trim();
  await must(m2, "join", "--token", token, `${m1.addr}:2377`);
  await until("shop_db is on m2", () => must(m1, "volume", "move", "--yes", "shop_db", "m2"));
  await setAvailability(m1, "pause", "m3");
  await until("the old copy is removed", () => must(m1, "volume", "rm", "m3/shop_db"));
  await must(m1, "service", "update", "--label-add", "swarmd.data=standby", "shop_db");
  await untilStandby(lab, m1, "shop_db");
  await setAvailability(m1, "active", "m3");
  await follow("standby.md: Turn it on");
  await inTask(m1, "shop_db", "echo second >/data/orders");
  await untilStandby(lab, m1, "shop_db");

  await Promise.all([m2.poweroff(), m3.poweroff()]);
  await follow("recovery.md: The quorum is lost");
  await follow("recovery.md: A standby does not fail over");
  t.equal(await ordersOf(m1), "second", "the standby has newer data than the backup");
  await Promise.all([m2.poweron(), m3.poweron()]);
  await follow("recovery.md: The old managers return");
  await until("three managers are back", async () => {
    const nodes = await nodesOf(m1);
    return nodes.every(({ ManagerStatus }) => ManagerStatus?.Reachability === "reachable");
  });
}

async function oneManager(t: Test): Promise<void> {
  const lab = await startLab(t, "runbook", { managers: 1, workers: 2, mode: "bare" });
  const [m1, w2] = [lab.host("m1"), lab.host("w2")];
  const scene = await sceneOf(lab);
  const { cwd, values } = scene;
  const follow = (section: string, last?: string) => reader.follow(t, scene, section, last);
  await serveSavedBucket(t, placeIn(lab), lab.dir);

  await follow("recovery.md: Restore without ssh", "swarmd restore");
  const token = (await must(m1, "join-token", "-q", "worker")).trim();
  values.set("TOKEN", token);
  await follow("recovery.md: Restore without ssh", "swarmd join ");
  await must(w2, "join", "--token", token, `${m1.addr}:2377`);
  const { ID: first } = await nodeOf(m1, "m1");
  await setAvailability(m1, "pause", first, "w2");
  await follow("recovery.md: Restore without ssh");
  t.equal(await ordersOf(m1), "first", "the data is back on new hosts");
  await setAvailability(m1, "active", first, "w2");
  await must(m1, "bucket", "resume");

  await follow("recovery.md: Save the state to a file");
  const images = await must(m1, "backup", join(cwd, "again.backup"));
  await m1.exec(["env", "-C", cwd, "sh", "-c", /docker save .*/.exec(images)?.[0] ?? "false"]);
  await must(m1, "volume", "move", "--yes", "shop_db", "w2");
  await inTask(m1, "shop_db", "echo moved >/data/orders");
  values.set("c0sc88s29rkg4ihrdq9v9cqfw", first);
  await m1.poweroff();
  await m1.reinstall();
  await follow("recovery.md: All managers are lost");
  await follow("recovery.md: Volumes that have moved since the backup");
  t.equal(await ordersOf(m1), "moved", "the service has the newer copy");

  const moved = "10.77.0.33";
  await w2.exec(["ip", "addr", "del", `${w2.addr}/24`, "dev", "eth0"]);
  await w2.exec(["ip", "addr", "add", `${moved}/24`, "dev", "eth0"]);
  await w2.stop();
  await w2.start();
  await until("w2 has its new address", async () => (await nodeOf(m1, "w2")).Status.Addr === moved);
  await follow("recovery.md: A host gets another address");
}

async function droppedTable(t: Test): Promise<void> {
  const lab = await startLab(t, "runbook", { managers: 1, workers: 0 });
  const m1 = lab.host("m1");
  const scene = await sceneOf(lab);
  const { cwd, values } = scene;
  const follow = (section: string, last?: string) => reader.follow(t, scene, section, last);
  const sql = psql.bind(null, m1);
  const counts = () => sql("shop -c 'select count(*) from orders' -c 'select count(*) from notes'");
  await importProgram("postgres", [m1], ["postgres:17"]);
  await writeFile(join(cwd, "compose.yaml"), POSTGRES_FILE);
  await m1.exec(["env", "-C", cwd, "swarmd", "compose", "up"], WAIT);
  await sql("-c 'create user shop superuser' -c 'create database shop'");
  await sql("shop -c 'create table orders as select 1; create table notes as select 1'");
  const at = await backUpToDirectory(lab);
  values.set("m3/", "m1/");

  await sql("shop -c 'drop table orders; insert into notes select 2'");
  values.set("--at 14:00", `--at '${at}'`).set("sudo ", "");
  await follow("recovery.md: Get a single table", "docker run");
  await until("the copy is ready", () => m1.exec(["docker", "exec", "old", "pg_isready"]));
  await follow("recovery.md: Get a single table");
  t.equal(await counts(), "1\n2", "the table is back, and the other one has its newer row");

  const restored = await must(m1, "volume", "restore", "--yes", "shop_db", "--at", at);
  t.equal(await counts(), "1\n1", "a restore discards that row");
  values.set("before-20260301-141954", /before-[\d-]+/.exec(restored)?.[0] ?? "");
  await follow("recovery.md: Undo the restore of a volume");
  t.equal(await counts(), "1\n2", "and its undo brings the row back");
}

async function dumps(t: Test): Promise<void> {
  const lab = await startLab(t, "runbook", { managers: 1, workers: 1 });
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  const scene = await sceneOf(lab);
  const { cwd, values } = scene;
  await importProgram("postgres", [m1, w1], ["postgres:17"]);
  const [, recipe = ""] =
    /```yaml\n(.*?)```/s.exec(await readFile("docs/data/backups.md", "utf8")) ?? [];
  // The lab's image has only the default user and database.
  await writeFile(join(cwd, "compose.yaml"), recipe.replace(/POSTGRES_(USER|DB): shop, /g, ""));
  await setAvailability(m1, "pause", "m1");
  await m1.exec(["env", "-C", cwd, "DB_PASSWORD=secret", "swarmd", "compose", "up"], WAIT);
  await setAvailability(m1, "active", "m1");
  await psql(m1, "-c 'create table orders as select 1'");
  values.set("--at 14:00", `--at '${await backUpToDirectory(lab)}'`);

  await psql(m1, "-c 'delete from orders'");
  await must(m1, "bucket", "backup");
  await reader.follow(t, scene, "backups.md: Go back to an earlier dump");
  t.equal(await psql(m1, "-c 'table orders'"), "1", "the deleted row is back");

  await psql(m1, "-c 'insert into orders select 2'");
  await must(m1, "bucket", "backup");
  await w1.poweroff();
  await until("w1 is down", async () => (await nodeOf(m1, "w1")).Status.State === "down");
  await reader.follow(t, scene, "backups.md: Restore a dump");
  t.equal(await psql(m1, "-c 'table orders'"), "1\n2", "the rows are back without their host");
}

async function newServers(t: Test): Promise<void> {
  const lab = await BareHosts.create(testFolder("runbook-servers"), DIGITALOCEAN);
  t.teardown(() => lab.down());
  const [first, second, program] = await Promise.all([
    lab.boot(),
    lab.boot(),
    installOnLaptop(lab),
  ]);
  const wrap = lab.laptopCommand.bind(lab);
  const place = { addr: clientAddr(PUBLIC_NETWORK), dir: join(lab.dir, "s3"), command: wrap };
  await serveSavedBucket(t, place, lab.home);
  const env = plainEnv({ HOME: "/root", PATH: `${dirname(program)}:${plainEnv()["PATH"]}` });
  const values = new Map([
    ["203.0.113.20", first.addr],
    ["203.0.113.21", second.addr],
  ]);
  const scene = { machines: { laptop: { wrap, env } }, cwd: "/root", values };
  await reader.follow(t, scene, "recovery.md: All servers are lost");
  const read = [program, "exec", "shop_db.1", "cat", "/data/orders"];
  const orders = () => until("shop_db runs", async () => (await lab.onLaptop(read)).stdout);
  t.equal(await orders(), "first\n", "the data is back on a new server");
  await reader.follow(t, scene, "recovery.md: Add a replacement host");
  values.set(" m2", ` ${first.name}`).set(" m4", ` ${second.name}`);
  await reader.follow(t, scene, "hosts.md: Replace a host that has data");
  t.equal(await orders(), "first\n", "the data has outlived that server");
}

t.setTimeout(NO_TIMEOUT);

t.test("the runbook", { skip: serversUnavailable() ?? s3Unavailable() ?? false }, async t => {
  await t.test("the README forms a cluster, and updates a service", readme);
  await t.test("a cluster loses data, a host and its quorum", threeManagers);
  await t.test("a cluster is restored without ssh, and loses its manager", oneManager);
  await t.test("a table is dropped", droppedTable);
  await t.test("a database is backed up as a dump", dumps);
  await t.test("all servers are lost", newServers);
  t.strictSame(reader.unread, [], "all commands have run");
});
