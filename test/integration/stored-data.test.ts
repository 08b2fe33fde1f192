import { createHash } from "node:crypto";
import { createReadStream, existsSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { ContainerInfo, ImageInfo } from "dockerode";
import t, { type Test } from "tap";
import { orMissing } from "../../src/base/errors.ts";
import { silentLogger as logger } from "../../src/base/logger.ts";
import { workerDirOf } from "../../src/daemon/disk/folders.ts";
import type { DockerEngine } from "../../src/engine/docker-engine.ts";
import { isVolumeHold } from "../../src/engine/volume-hold.ts";
import { Directory } from "../../src/features/project-files/host/directory.ts";
import { storedManifest } from "../../src/features/project-files/host/volume-manifest.ts";
import { type LastImage, LastImages } from "../../src/images/last-images.ts";
import { PulledImages } from "../../src/images/pulled-images.ts";
import { PushedTags } from "../../src/images/pushed-tags.ts";
import { HOST_STEPS } from "../../src/migrations/host/steps.ts";
import { ROW_STEPS } from "../../src/migrations/rows/steps.ts";
import { MANIFEST } from "../../src/model/project-files/fill-manifest.ts";
import type { StateView } from "../../src/model/state/view.ts";
import { loadBackup } from "../../src/recovery/backup.ts";
import { realClock as clock } from "../../src/system/real.ts";
import { LevelLocalStore } from "../../src/worker/local-store.ts";
import { calendarUnavailable } from "../lab/calendar.ts";
import { isInstalled } from "../lab/preflight.ts";
import { differences } from "../stored/differences.ts";
import { DESCRIBE, PROJECT, type Recording, recordingOf, SECRET, SITE } from "../stored/fixture.ts";
import { prepareNamespaces, type StoredHost, Unpacked } from "../stored/unpacked.ts";
import { api, labUnavailable, nodesOf, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { PEOPLE_PORT } from "../support/laptop.ts";
import { NO_ENGINE } from "../support/no-engine.ts";
import { restartWithOwnMounts } from "../support/own-mounts.ts";
import { RELEASES } from "../support/releases.ts";

/**
 * What each release has stored opens with today's program (test/stored/README.md). Arguments choose
 * releases by the start of their names, such as `0.3`.
 */

const skip =
  labUnavailable() ??
  calendarUnavailable() ??
  (isInstalled("restic") ? false : "restic is missing");
if (!skip) {
  restartWithOwnMounts("--net", "--pid", "--kill-child", "--mount-proc");
  await prepareNamespaces();
}
t.setTimeout(NO_TIMEOUT);

/** What a restored cluster has, although its hosts are lost. */
const WITHOUT_HOSTS =
  /^\/(services|secrets|configs|networks)|\/(access|cron|author|receivers|releases|bucket\/keys)$|\/bucket\/volumes\//;

async function compareAnswers(t: Test, host: StoredHost, { answers }: Recording, only = /./) {
  const paths = Object.keys(answers).filter(path => only.test(path));
  for (const path of paths) {
    const present = await api(host, "GET", path);
    t.strictSame(differences(answers[path], present, `${path} `), [], path);
  }
}

async function stateOf(fixture: Unpacked, manager: StoredHost): Promise<StateView> {
  await manager.sh("rm -f present.backup; swarmd backup present.backup");
  const file = createReadStream(join(fixture.dir, "present.backup"));
  return (await loadBackup(file, "", { clock, logger })).view;
}

async function checkMigrated(t: Test, fixture: Unpacked, manager: StoredHost): Promise<void> {
  const view = await until("the leader has run all migrations", async () => {
    const present = await stateOf(fixture, manager);
    const [cluster] = present.table("cluster").all();
    return cluster?.lastMigration === ROW_STEPS.length ? present : null;
  });
  const left = ROW_STEPS.flatMap(step => step.changes(view));
  t.strictSame(left, [], "no row is left in an old form");
}

/** The API shows neither the content of a secret nor a private key, so this uses them. */
async function checkSecrets(t: Test, fixture: Unpacked, manager: StoredHost): Promise<void> {
  const view = await stateOf(fixture, manager);
  const secret = view
    .table("secrets")
    .unordered()
    .find(({ spec }) => spec.Name === SECRET.name);
  t.equal(secret?.spec.Data, btoa(SECRET.data), "the secret has its content");
  if (!existsSync(join(fixture.dir, "key.tar"))) return;
  const curl = fixture.calendar.command(["curl", "-sS"]).join(" ");
  const services = await until("the user's key is accepted", () =>
    manager.sh(`tar -xf key.tar; cd tls/docker; ${curl} --fail --cacert ca.pem --cert cert.pem \\
      --key key.pem https://${manager.addr}:${PEOPLE_PORT}/services`),
  );
  const names = (JSON.parse(services) as { Spec: { Name: string } }[]).map(({ Spec }) => Spec.Name);
  t.strictSame(names, ["office_notes"], "the key opens its project, and no other");
  const visit = `${curl} --cacert site.pem --resolve ${SITE}:443:${manager.addr} https://${SITE}`;
  const verdict = await until("the site answers", () =>
    manager.sh(`${visit} -o /dev/null -w '%{ssl_verify_result}'`),
  );
  t.equal(verdict, "0", "the site has its certificate");
}

async function checkManifest(t: Test, folder: string): Promise<void> {
  const { sent } = (await Directory.use(folder, storedManifest)) ?? {};
  const files = [...(sent ?? [])].map(([path, { hash }]) => [path, hash]);
  const hash = createHash("sha256").update("v1\n").digest("hex");
  t.strictSame(
    files,
    [["app", hash]],
    "the manifest has the project's file, and not the container's",
  );
}

const isOfProjectFiles = (volume: string): boolean => volume.startsWith(`${PROJECT}_dist`);

async function testDataDirectories(t: Test, recording: Recording): Promise<void> {
  const fixture = await Unpacked.open(t, recording);
  const m1 = await fixture.recordedHost("m1");
  const w1 = await fixture.recordedHost("w1");
  await until("both nodes answer the leader", async () => {
    const { silent } = await api<{ silent: string[] }>(
      m1,
      "GET",
      "/swarmd/v1/history/figures?kind=host",
    );
    return (
      silent.length === 0 && (await nodesOf(m1)).every(({ Status }) => Status.State === "ready")
    );
  });
  await checkMigrated(t, fixture, m1);
  for (const { name, dir } of [m1, w1]) {
    const { format, lastMigration } = JSON.parse(
      await readFile(join(dir, "data/format.json"), "utf8"),
    );
    t.strictSame([format, lastMigration], [1, HOST_STEPS.length], `${name} is migrated`);
  }
  await checkSecrets(t, fixture, m1);
  await compareAnswers(t, m1, recording);
  for (const volume of Object.keys(recording.volumes).filter(isOfProjectFiles)) {
    const folder = m1.folderOf(volume);
    await until(
      "containers see no manifest",
      async () => !(await readdir(folder)).includes(MANIFEST),
    );
    await checkManifest(t, folder);
  }
  for (const { name, engine } of [m1, w1])
    t.strictSame(engine.disturbances, [], `no container of ${name} is stopped or replaced`);
}

/** A daemon takes an unreadable list for an empty one, and gets its tasks again. So this asks the readers. */
async function testRecordsOfNode(t: Test, recording: Recording, name: string): Promise<void> {
  const fixture = await Unpacked.open(t, recording);
  const dir = workerDirOf(join(fixture.dir, name, "data"));
  const containers = (await fixture.engineAnswers(name))["/containers/json"] as ContainerInfo[];
  const running = containers.filter(one => one.State === "running" && !isVolumeHold(one));
  const store = await LevelLocalStore.open(dir);
  const records = await store.load().finally(() => store.close());
  t.strictSame(
    records.flatMap(({ status }) => (status.state === "running" ? status.containerId : [])).sort(),
    running.map(({ Id }) => Id).sort(),
    "each container that runs has a task",
  );

  const written = async <T>(file: string): Promise<T[]> =>
    JSON.parse((await orMissing(readFile(join(dir, file), "utf8"))) ?? "[]");
  const pulled = new PulledImages(join(dir, "pulled-images.json"), {
    engine: NO_ENGINE as unknown as DockerEngine,
    clock,
    logger,
  });
  for (const image of await written<{ id: string }>("pulled-images.json"))
    t.strictSame(await pulled.find(image.id), image, "a pulled image");
  const last = new LastImages(join(dir, "last-images.json"), logger);
  for (const entry of await written<LastImage>("last-images.json")) {
    const found = (await last.named(entry.image)).find(({ service }) => service === entry.service);
    t.strictSame(found, entry, "the last image of a service");
  }
  const pushed = new PushedTags(join(dir, "pushed-images.json"), logger);
  for (const tag of await written<{ ownName: string }>("pushed-images.json"))
    t.strictSame(await pushed.goingWith(tag.ownName), [tag], "a pushed tag");
}

async function testBackupFile(t: Test, recording: Recording): Promise<void> {
  const fixture = await Unpacked.open(t, recording);
  const host = await fixture.newHost();
  await host.sh(`swarmd restore cluster.backup --advertise-addr ${host.addr}`);
  await checkMigrated(t, fixture, host);
  await checkSecrets(t, fixture, host);
  await compareAnswers(t, host, recording, WITHOUT_HOSTS);
}

async function testBucket(t: Test, recording: Recording): Promise<void> {
  const fixture = await Unpacked.open(t, recording);
  const host = await fixture.newHost();
  const bucket = () => host.sh(`set -- bucket; ${DESCRIBE}`);
  const before = await bucket();
  await host.sh(`swarmd restore recovery --advertise-addr ${host.addr}`);
  await checkMigrated(t, fixture, host);
  const images = (await fixture.engineAnswers("m1"))["/images/json"] as ImageInfo[];
  for (const { name } of recording.answers["/swarmd/v1/images"] as { name: string }[]) {
    const id = images.find(({ RepoTags }) => RepoTags?.includes(name))?.Id.replace("sha256:", "");
    t.ok(id && host.engine.loaded.some(archive => archive.includes(id)), `the image ${name}`);
  }
  await compareAnswers(t, host, recording, WITHOUT_HOSTS);
  // `swarmd bucket restore` would also wait for containers, which this Engine cannot start.
  await api(host, "POST", "/swarmd/v1/bucket/recover");
  for (const [volume, files] of Object.entries(recording.volumes)) {
    const isRestored = async (): Promise<boolean> => {
      const moves = await api<{ volumes: string[]; phase: string }[]>(
        host,
        "GET",
        "/swarmd/v1/moves",
      );
      return moves.some(({ volumes, phase }) => volumes.includes(volume) && phase === "done");
    };
    // The volumes of a service are restored together.
    if (!(await isRestored()))
      await api(host, "POST", `/swarmd/v1/bucket/volumes/${volume}/restore`);
    await until(`${volume} is restored`, isRestored);
    const folder = host.folderOf(volume);
    const restored = (await host.sh(`set -- ${folder}; ${DESCRIBE}`)).trim().split("\n");
    const isData = (line: string): boolean => !line.includes(MANIFEST);
    t.strictSame(restored.filter(isData), files.filter(isData), `the files of ${volume}`);
    if (isOfProjectFiles(volume)) await checkManifest(t, folder);
  }
  t.equal(await bucket(), before, "nothing in the bucket is rewritten");
}

const wanted = process.argv.slice(2);
for (const { name, commit } of RELEASES) {
  if (wanted.length > 0 && !wanted.some(start => name.startsWith(start))) continue;
  t.test(`what release ${name} has stored`, { skip }, async t => {
    const recording = recordingOf(commit);
    await t.test("the data directories", t => testDataDirectories(t, recording));
    for (const host of ["m1", "w1"])
      await t.test(`the records of ${host}`, t => testRecordsOfNode(t, recording, host));
    await t.test("the file of swarmd backup", t => testBackupFile(t, recording));
    if (Object.keys(recording.volumes).length > 0)
      await t.test("the bucket", t => testBucket(t, recording));
  });
}
