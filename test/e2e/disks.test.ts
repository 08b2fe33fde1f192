import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import type Docker from "dockerode";
import t from "tap";
import { pack } from "tar-stream";
import { packFiles } from "../../cli/compose/files-image.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { FEW_FILES } from "../../src/features/project-files/host/file-batch.ts";
import { manifestPathOf } from "../../src/features/project-files/host/manifest-place.ts";
import { UnpackedImages } from "../../src/features/project-files/host/unpacked-images.ts";
import { fillVolume } from "../../src/features/project-files/host/volume-fill.ts";
import { FileImages } from "../../src/images/file-images.ts";
import { tarEntries } from "../../src/images/tar-entries.ts";
import { nameOnNode } from "../../src/model/service/options/cluster-image.ts";
import { asReadable } from "../../src/system/files/tar-streams.ts";
import { realClock } from "../../src/system/real.ts";
import { ROOT_OWNER } from "../../src/worker/core/file-owner.ts";
import type { LabHost } from "../lab/lab.ts";
import {
  census,
  disturbances,
  labUnavailable,
  must,
  startLab,
  swarmd,
  tasksOf,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** Power cuts and full disks, on ext4. recovery.test.ts fills the disk of one of three managers. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

const { signal } = new AbortController();
const IMAGE = "pushed:1";
const BYTES = 100_000;
const FULL = /the disk of this manager is full .* Free space/;

function fillerOf(host: LabHost): string {
  return join(host.paths.data, "filler");
}

/** ext4 gives some blocks back when it has written the others. */
async function fill(host: LabHost): Promise<void> {
  const script = `fallocate -l 1G "$0"; for i in 1 2 3; do dd if=/dev/zero bs=4k >>"$0"; sync -f "$0"; done`;
  await host.exec(["sh", "-c", script, fillerOf(host)]);
}

/** The path of the file that only `IMAGE` has. */
async function ownFile(host: LabHost): Promise<string> {
  const [id = ""] = (await host.docker(["images", "-q", "pushed"])).split("\n");
  return `${(await host.docker(["inspect", "-f", "{{.GraphDriver.Data.UpperDir}}", id])).trim()}/f`;
}

async function sizeOn(host: LabHost): Promise<number> {
  return Number(await host.exec(["stat", "-c", "%s", await ownFile(host)]));
}

/**
 * Fills a volume in `dir` with so many files, and unpacks them as for a read-only mount. No container is
 * involved, because the Engine's syncs would hide a missing one.
 */
async function deployFiles(dir: string, count: number, text: string): Promise<void> {
  const read = () => {
    const archive = pack();
    for (const name of ["files", "files/sub"]) archive.entry({ name, type: "directory" });
    for (let i = 0; i < count; i += 1) archive.entry({ name: `files/sub/${i}` }, `${text}\n`);
    archive.finalize();
    return tarEntries(asReadable(archive));
  };
  const images = new UnpackedImages(
    join(dir, "unpacked"),
    { open: (_image, _signal, use) => use(read), has: async () => true },
    async () => undefined,
  );
  await mkdir(join(dir, "_data"), { recursive: true });
  await images.pathOf(text, ROOT_OWNER, signal);
  const files = { ...(await images.filesOf(text, signal)), owner: ROOT_OWNER, labels: {} };
  await fillVolume(join(dir, "_data"), files, null, signal);
}

/** A store of its own on the host's disk. A real push would be followed by the Engine's syncs. */
async function fileImagesOf(host: LabHost): Promise<FileImages> {
  const DockerRootDir = `/proc/${await host.pid()}/root${host.paths.data}`;
  const docker = { info: async () => ({ DockerRootDir }) } as Docker;
  return new FileImages({ docker: () => docker }, { clock: realClock, logger: silentLogger });
}

t.test("disks", { skip }, async t => {
  const lab = await startLab(t, "disks", { managers: 1, workers: 1 });
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  await Promise.all([m1.useOwnDisk(), w1.useOwnDisk()]);
  const script = `head -c ${BYTES} /dev/urandom >/f`;
  await w1.docker(["run", "--name=made", "--entrypoint=sh", "swarmd/web:1", "-c", script]);
  await w1.docker(["commit", "-c", 'ENTRYPOINT ["sleep"]', "-c", 'CMD ["1d"]', "made", IMAGE]);
  const push = ["-H", `unix://${m1.socketPath}`, "image", "push", IMAGE];
  const create = (...args: string[]): Promise<string> =>
    must(m1, "service", "create", "-d", "--stop-grace-period=1s", ...args);

  await t.test("a pushed image survives a power cut", async t => {
    const unsynced = join(m1.paths.data, "unsynced");
    await must(w1, ...push);
    await m1.exec(["sh", "-c", `echo text >${unsynced}`]);
    await m1.poweroff({ losesCache: true });
    await m1.poweron();
    t.equal((await m1.tryExec(["cat", unsynced])).stdout, "", "the page cache is lost");
    t.equal(await sizeOn(m1), BYTES);
  });

  await t.test("a project's files survive a power cut", async t => {
    const [many, few] = [join(m1.paths.data, "many"), join(m1.paths.data, "few")];
    const root = `/proc/${await m1.pid()}/root`;
    // Many files are flushed with the whole disk, so the few come last.
    await deployFiles(root + few, 2, "old");
    await deployFiles(root + many, FEW_FILES + 1, "new");
    await deployFiles(root + few, 3, "new");
    const source = { name: "shop:swarmd-files", path: import.meta.dirname, shown: "", covered: [] };
    const { image, archive } = await packFiles(source, source.path, "amd64");
    await (await fileImagesOf(m1)).add(image, await archive(), signal);
    await m1.poweroff({ losesCache: true });
    await m1.poweron();
    t.ok(await (await fileImagesOf(m1)).find(nameOnNode(image), signal), "the image of a path");
    for (const [dir, count] of Object.entries({ [many]: FEW_FILES + 1, [few]: 3 })) {
      const linesIn = async (files: string): Promise<number> =>
        Number(await m1.exec(["sh", "-c", `cat ${dir}/${files} | grep -x new | wc -l`]));
      t.equal(await linesIn("_data/sub/*"), count, "in the volume");
      t.equal(await linesIn("unpacked/*/files/sub/*"), count, "of a read-only mount");
      t.equal(await linesIn("unpacked/*/content"), count, "for the next fill");
      t.match(await m1.exec(["cat", manifestPathOf(`${dir}/_data`)]), /"image":"new"/);
    }
  });

  await t.test("a damaged copy is named by a push, and replaced for a task", async t => {
    await m1.exec(["truncate", "-s", "0", await ownFile(m1)]);
    t.match(await swarmd(w1, push), { code: 1, stderr: /pushed:1 is damaged .* Push or deploy/ });
    await must(w1, ...push);
    t.equal(await sizeOn(m1), BYTES);
    await w1.exec(["truncate", "-s", "0", await ownFile(w1)]);
    await must(m1, "network", "create", "-d", "overlay", "net");
    await create("--name=app", "--mode=global", "--network=net", IMAGE);
    await untilRunning(m1, "app", 2);
    t.equal(await sizeOn(w1), BYTES);
  });

  await create("--name=db", "--network=net", "swarmd/web:1");
  await untilRunning(m1, "db", 1);
  const before = await census(lab.hosts());

  const findsDatabase = async (host: LabHost): Promise<void> => {
    const app = before.find(one => one.host === host.name && one.name.includes("app."));
    const get = ["exec", app?.id ?? "", "wget", "-qO-", "http://db/"];
    await until(`${host.name} answers names`, async () => /v1/.test(await host.docker(get)));
  };
  const restartFull = async (host: LabHost): Promise<void> => {
    await host.stop();
    await fill(host);
    await host.start();
    await findsDatabase(host);
  };

  await t.test("a worker starts on a full disk, reports it, and recovers", async t => {
    await restartFull(w1);
    const second = ["daemon", "--data-dir", w1.paths.data, "--socket", "/run/second.sock"];
    await w1.exec(["truncate", "-s", "-1M", fillerOf(w1)]);
    t.match(await swarmd(w1, second), { code: 3, stderr: /another swarmd/ });
    await fill(w1);
    await until("the disk is reported", async () =>
      /disk of w1/.test((await swarmd(m1, ["status"])).stdout),
    );
    await create("--name=late", "--constraint=node.hostname==w1", "--restart-delay=1s", IMAGE);
    await until("the task says why it fails", async () =>
      (await tasksOf(m1, "late")).some(({ Status }) => /no space left/i.test(Status.Err ?? "")),
    );
    await w1.exec(["rm", fillerOf(w1)]);
    await untilRunning(m1, "late", 1);
  });

  await t.test("a single manager answers, refuses changes, and recovers", async t => {
    const write = (name: string): ReturnType<typeof swarmd> =>
      swarmd(m1, ["secret", "create", name, "-"], { input: "s".repeat(BYTES) });
    const isReadOnly = async (): Promise<void> => {
      await until("the status names the disk", async () =>
        /The disk of manager m1 is full/.test((await swarmd(m1, ["status"])).stdout),
      );
      t.match(await write("refused"), { code: 1, stderr: FULL });
      t.match(await must(m1, "secret", "ls"), /before/);
      await until("both nodes answer about their images", async () =>
        /m1, ?w1/.test((await swarmd(m1, ["image", "ls"])).stdout),
      );
    };
    t.match(await write("before"), { code: 0 });
    await fill(m1);
    t.match(await write("first"), { code: 1, stderr: /no space left on device/i });
    await isReadOnly();
    await restartFull(m1);
    await isReadOnly();
    await m1.exec(["rm", fillerOf(m1)]);
    await until("it writes again", async () => (await write("after")).code === 0);
    t.strictSame(await disturbances(lab, before), []);
    await m1.poweroff({ losesCache: true });
    await m1.poweron();
    const names = await must(m1, "secret", "ls", "--format", "{{.Name}}");
    t.strictSame(names.trim().split("\n").sort(), ["after", "before"]);
  });

  await t.test("a node with a full disk leaves, and ends its tasks", async t => {
    await fill(w1);
    await must(w1, "leave");
    t.strictSame(await census([w1]), []);
  });
});
