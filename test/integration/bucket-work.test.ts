import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import koffi from "koffi";
import t, { type Test } from "tap";
import { MIB } from "../../src/base/units.ts";
import { Catalog } from "../../src/features/backups/catalog.ts";
import { writerOf } from "../../src/features/backups/core/receipts.ts";
import { BucketWork } from "../../src/features/backups/host/bucket-work.ts";
import { ShadowCopies } from "../../src/features/backups/host/shadow-copies.ts";
import { BackupRepository } from "../../src/features/backups/repository.ts";
import { Restic } from "../../src/features/backups/restic.ts";
import { STALL_MINUTES } from "../../src/features/backups/stall-watch.ts";
import { Stages } from "../../src/features/volumes/host/stages.ts";
import { BUCKET_ID, CLUSTER_BACKUP } from "../../src/model/state/bucket-rows.ts";
import { resticRepository } from "../../src/recovery/repositories.ts";
import { realClock } from "../../src/system/real.ts";
import { isInstalled } from "../lab/preflight.ts";
import { labUnavailable } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { exactly } from "../support/exactly.ts";
import { FolderEngine } from "../support/folder-engine.ts";
import { DESCRIBE_FILES, MAKE_ODD_FILES } from "../support/odd-files.ts";
import { VirtualClock } from "../support/virtual-clock.ts";

/** Shadow copies, backups and restores with the real rsync and restic, and a directory as the bucket. */

const skip = labUnavailable() ?? (isInstalled("restic") ? false : "restic is missing");
t.setTimeout(NO_TIMEOUT);
const { signal } = new AbortController();

const sh = (script: string, dir: string): string =>
  execFileSync("sh", ["-ec", script, "sh", dir], { encoding: "latin1" });

function world(t: Test, root = t.testdir()) {
  const disk = new FolderEngine(root);
  const { engine } = disk;
  const deps = { engine, engineSocket: "", clock: realClock };
  const runDir = join(root, "run");
  const work = new BucketWork({ runDir, cacheDir: join(root, "cache"), engineSocket: "" }, deps);
  const access = { address: join(root, "bucket"), credentials: {}, password: "p".repeat(32) };
  mkdirSync(access.address);
  const repository = resticRepository(access, "data");
  const times = { version: 1, createdAtMs: 1, updatedAtMs: 1 };
  const bucket = { ...access, ...times, id: BUCKET_ID, isPaused: false };
  let lastOrder = 0;
  const catalog = new Catalog(join(root, "cache"), realClock, () => lastOrder);
  const shadowCopies = new ShadowCopies({ runDir }, deps);
  return {
    disk,
    engine,
    work,
    repository,
    source: disk.folder("data"),
    shadowCopy: async () => (await shadowCopies.take(["data"], 5_000, signal)).folders[0] ?? "",
    bucket,
    catalog,
    open: () => catalog.open(access, false, signal),
    list: () => catalog.list(bucket, "data", signal),
    /** As the leader orders it. */
    backUp: async () => {
      await catalog.prepare(bucket, [{ name: "data", isRecorded: false }], signal);
      const volumes = [{ name: "data", repository, generation: 1 }];
      const job = { volumes, before: [], pauseLimitMs: 5_000, writer: writerOf(bucket) };
      const { atMs = 0 } = await work.backUp({ action: "backup", ...job }, signal);
      const record = async (order: number): Promise<void> => {
        lastOrder = order;
      };
      await catalog.complete(bucket, { names: ["data"], atMs }, record, signal);
    },
  };
}

/** Mounts a file system that `make` mounts at `$1`. */
function mounted(t: Test, make: string): string {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-shadow-"));
  t.teardown(() => void sh('umount -l "$1" || :; rm -rf "$1" "$1.img"', dir));
  sh(make, dir);
  return dir;
}

const XFS =
  'truncate -s 600M "$1.img"; mkfs.xfs -q -m reflink=1 "$1.img"; mount -o loop "$1.img" "$1"';

function xfsUnavailable(): string | false {
  const isKnown = readFileSync("/proc/filesystems", "utf8").includes("xfs");
  return (
    skip ||
    (isKnown && isInstalled("mkfs.xfs") && readdirSync("/dev").includes("loop-control")
      ? false
      : "needs XFS")
  );
}

for (const [way, mount, why] of [
  ["rsync", "", skip],
  ["reflinks", XFS, xfsUnavailable()],
] as const) {
  t.test(`a shadow copy has writes that change no time (${way})`, { skip: why }, async t => {
    const { source, shadowCopy } = world(t, mount === "" ? t.testdir() : mounted(t, mount));
    const library = koffi.load(null);
    const mmap = library.func("void *mmap(void *, size_t, int, int, int, long)");
    const memset = library.func("void *memset(void *, int, size_t)");
    const [READ_WRITE, SHARED, SIZE] = [3, 1, 4096];
    const path = join(source, "mapped");
    writeFileSync(path, Buffer.alloc(SIZE));
    const fd = openSync(path, "r+");
    const page = mmap(null, SIZE, READ_WRITE, SHARED, fd, 0);
    closeSync(fd);
    memset(page, 1, SIZE);
    sh(`${MAKE_ODD_FILES}\ncd "$1"; touch -r mapped ../time; echo 1 >twice`, source);
    await shadowCopy();
    // As if the page had stayed dirty since the last shadow copy.
    memset(page, 2, SIZE);
    sh('cd "$1"; touch -r ../time mapped; echo 2 >twice', source);
    library.func("int munmap(void *, size_t)")(page, SIZE);
    const copy = await shadowCopy();
    t.strictSame(readFileSync(join(copy, "mapped")), Buffer.alloc(SIZE, 2));
    t.equal(sh(DESCRIBE_FILES, copy), sh(DESCRIBE_FILES, source));
    if (mount !== "") t.match(sh('filefrag -v "$1/mapped"', copy), /shared/);
  });
}

t.test("a clone is removed after its upload", { skip: xfsUnavailable() }, async t => {
  const { disk, source, open, backUp } = world(t, mounted(t, XFS));
  await open();
  sh('echo a >"$1/a"', source);
  await backUp();
  t.strictSame([...disk.volumes.keys()], ["data"]);
});

t.test("a shadow copy never fills the disk", { skip }, async t => {
  const { source, shadowCopy } = world(t, mounted(t, 'mount -t tmpfs -o size=280m tmpfs "$1"'));
  sh('head -c 20M /dev/zero >"$1/big"', source);
  await t.rejects(shadowCopy(), /not enough disk space for a copy of volume data/);
});

t.test("neither holes nor a part of a backup fill the disk", { skip }, async t => {
  const { work, source, repository, open, backUp, list } = world(t);
  await open();
  sh(
    'cd "$1"; mkdir dir; head -c 30M /dev/zero >dir/big; truncate -s 100M holes; echo a >a',
    source,
  );
  await backUp();
  const [{ id: snapshot = "", bytes = 0, length = 0 } = {}] = await list();
  t.ok(bytes < 31 * MIB && length > 130 * MIB);
  const small = world(t, mounted(t, 'mount -t tmpfs -o size=280m tmpfs "$1"'));
  const part = { repository, snapshot, bytes, length };
  const download = (path: string) =>
    work.download({ ...part, paths: [path] }, small.source, signal);
  await t.rejects(download("dir/"), /not enough disk space for the export/);
  await download("a");
  if (await new Restic(repository, null, realClock, signal).keepsHoles()) return;
  const volumes = [{ ...part, name: "data" }];
  await t.rejects(
    small.work.restore({ action: "restore", stageId: "s", volumes }, signal),
    /not enough disk space for volume data .*holes/,
  );
});

t.test(
  "a backup fails if its shadow copy loses files before restic reads them",
  { skip },
  async t => {
    const root = t.testdir({ bin: {} });
    const { source, open, backUp } = world(t, root);
    await open();
    sh('cd "$1"; touch a b', source);
    const path = process.env["PATH"];
    const script = `#!/bin/sh\nrm -f _data/b; PATH='${path}' exec restic "$@"`;
    writeFileSync(join(root, "bin/restic"), script, { mode: 0o755 });
    process.env["PATH"] = `${root}/bin:${path}`;
    const failure = backUp().finally(() => Object.assign(process.env, { PATH: path }));
    await t.rejects(failure, /has lost files during the upload/);
  },
);

t.test("volumes get their new data all, or none does", { skip }, async t => {
  const { disk, source } = world(t);
  const stages = new Stages(disk.engine);
  writeFileSync(join(source, "old"), "");
  writeFileSync(join(await stages.open("s", "data", signal), "new"), "");
  const volumes = ["data", "wal"].map(name => ({ name, labels: {}, needsEmpty: false }));
  await t.rejects(stages.install("s", volumes, signal), /the new data of volume wal is gone/);
  t.strictSame(readdirSync(source), ["old"]);
});

t.test("a backup comes back with its owners, and the present data is kept", { skip }, async t => {
  const { disk, work, source, repository, bucket, catalog, open, backUp, list } = world(t);
  await t.rejects(backUp(), /does not have the bucket: mount it/);
  await open();
  sh(
    'cd "$1"; chown 999:998 .; chmod 700 .; echo a >a; chown 7:8 a; chmod 4750 a; ln a b; ln -s /x c; ln -s / root; mkfifo d',
    source,
  );
  const described = sh(DESCRIBE_FILES, source);
  await backUp();
  t.match(await list(), exactly([{ isForeign: false }]));
  writeFileSync(join(source, "later"), "later");
  const volumes = [{ name: "data", repository, snapshot: (await list())[0]?.id ?? "" }];
  await work.restore({ action: "restore", stageId: "s", volumes }, signal);
  const stages = new Stages(disk.engine);
  await stages.install(
    "s",
    [{ name: "data", labels: {}, needsEmpty: false, keptAs: "old" }],
    signal,
  );
  await stages.discard(() => true, signal);
  t.equal(sh(DESCRIBE_FILES, source), described);
  t.equal(readFileSync(join(disk.folder("old"), "later"), "utf8"), "later");

  await t.test("some files of it can be downloaded alone", async t => {
    const part = { repository, snapshot: volumes[0]?.snapshot ?? "", bytes: 1 };
    const dir = await stages.open("part", "data", signal);
    await work.download({ ...part, paths: ["./a", "/c"] }, dir, signal);
    t.strictSame(readdirSync(dir).sort(), ["a", "c"]);
    await t.rejects(work.download({ ...part, paths: ["*"] }, dir, signal), /has no file \*/);
    await t.rejects(
      work.download({ ...part, paths: ["root", "root/etc"] }, dir, signal),
      { message: "the backup has no file root/etc" },
      "a link does not lead to the files of the host",
    );
  });

  await t.test(
    "the locks of a restic that was killed stop neither backups nor the clean-up",
    async t => {
      const dir = join(repository.bucket, repository.path);
      const env = {
        PATH: process.env["PATH"],
        RESTIC_REPOSITORY: dir,
        RESTIC_PASSWORD: repository.password,
      };
      // It waits for the new password with an exclusive lock.
      const holder = spawn("restic", ["--no-cache", "key", "passwd"], { env });
      await eventually(() => readdirSync(join(dir, "locks")).some(name => /^\w{64}$/.test(name)), {
        what: "a lock",
      });
      holder.kill("SIGKILL");
      await once(holder, "exit");
      await backUp();
      const restic = new Restic(repository, null, realClock, signal);
      const tags = ["at=1", "bytes=1", "generation=1"];
      await restic.backUp({ cwd: source, folder: "a" }, 1_000, tags);
      const broken = async (input: NodeJS.WritableStream): Promise<void> => {
        input.write("half of it");
        throw new Error("the source broke");
      };
      await t.rejects(restic.backUp({ file: "f", write: broken }, 1_000, tags), /the source broke/);
      t.equal((await list()).length, 3, "an input that breaks off is not saved");
      const [, oldest] = (await list()).slice(1);
      t.equal(oldest && (await catalog.isPartial(bucket, "data", oldest, signal)), false);
      const claimed = oldest && { ...oldest, bytes: 40 * 2 ** 20 };
      t.ok(claimed && (await catalog.isPartial(bucket, "data", claimed, signal)));
      await restic.backUp({ cwd: source, folder: "a" }, 2_000, [
        "at=9000000",
        "bytes=1",
        "generation=1",
      ]);
      await catalog.expire(
        bucket,
        [{ name: "data", keep: { hours: 1, days: 0, weeks: 0 } }],
        signal,
      );
      t.equal((await list()).length, 3);
    },
  );

  const dir = join(repository.bucket, repository.path);
  const prepare = (isRecorded: boolean) =>
    catalog.prepare(bucket, [{ name: "data", isRecorded }], signal);
  rmSync(join(dir, "config"));
  await t.rejects(prepare(false), /has lost the file volumes\/data\/config/);
  rmSync(dir, { recursive: true });
  await t.rejects(prepare(true), /has lost the backups in volumes\/data/);
  t.strictSame([await list(), existsSync(dir)], [[], false]);
});

t.test(
  "a silent bucket is refused within seconds, and holds up no job forever",
  { skip },
  async t => {
    const server = createServer(socket => socket.on("error", () => undefined).resume()).listen(
      0,
      "127.0.0.1",
    );
    await once(server, "listening");
    t.teardown(() => void server.close());
    const { port } = server.address() as { port: number };
    const credentials = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "key" };
    const access = { address: `s3:http://127.0.0.1:${port}/backups`, credentials, password: "p" };
    const clock = new VirtualClock();
    const opening = new Catalog(t.testdir(), clock, () => 0).open(access, false, signal);
    await once(server, "connection");
    clock.advance(25_000);
    await t.rejects(opening, /no valid answer from s3:.* within 25 s/);

    const restic = new Restic(resticRepository(access, CLUSTER_BACKUP), null, clock, signal);
    const failure = restic.forget(["0"]).catch((error: Error) => error.message);
    await once(server, "connection");
    const passTime = (): Promise<unknown> => {
      clock.advance(STALL_MINUTES * 60_000);
      return Promise.race([failure, null]);
    };
    t.match(await eventually(passTime, { what: "restic ends" }), /no progress for 20 minutes/);
  },
);

t.test("each step of opening a bucket has its own time limit", { skip }, async t => {
  const { bucket } = world(t);
  const clock = new VirtualClock();
  const catalog = new Catalog(join(t.testdirName, "cache"), clock, () => 0);
  let stepMs = 20_000;
  for (const step of ["create", "contents"] as const) {
    const original: () => Promise<unknown> = BackupRepository.prototype[step];
    t.capture(BackupRepository.prototype, step, function (this: BackupRepository) {
      clock.advance(stepMs);
      return original.call(this);
    });
  }
  await t.resolves(catalog.open(bucket, false, signal), "slow steps pass");
  stepMs = 26_000;
  await t.rejects(catalog.open(bucket, false, signal), /no valid answer from .* within 25 s/);
});
