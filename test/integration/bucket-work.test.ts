import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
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
import { BucketWork } from "../../src/bucket/host/bucket-work.ts";
import { Stills } from "../../src/bucket/host/stills.ts";
import { Restic } from "../../src/bucket/restic.ts";
import { STALL_MINUTES } from "../../src/bucket/stall-watch.ts";
import { CLUSTER_BACKUP } from "../../src/model/state/bucket-rows.ts";
import { repositoryOf } from "../../src/recovery/repositories.ts";
import { realClock } from "../../src/system/real.ts";
import { Stages } from "../../src/volumes/host/stages.ts";
import { isInstalled } from "../lab/preflight.ts";
import { labUnavailable } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { FolderEngine } from "../support/folder-engine.ts";
import { DESCRIBE_FILES, MAKE_ODD_FILES } from "../support/odd-files.ts";
import { VirtualClock } from "../support/virtual-clock.ts";

/** Stills, backups and restores with the real rsync and restic, and a directory as the bucket. */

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
  const [cluster, repository] = [
    repositoryOf(access, CLUSTER_BACKUP),
    repositoryOf(access, "data"),
  ];
  const stills = new Stills(runDir, deps);
  return {
    disk,
    engine,
    work,
    repository,
    source: disk.folder("data"),
    still: async () => (await stills.take(["data"], 5_000, signal)).folders[0] ?? "",
    open: () => work.answers["open-bucket"]({ kind: "open-bucket", repository: cluster }, signal),
    list: async () =>
      (await work.answers.snapshots({ kind: "snapshots", repository }, signal)).snapshots,
    backUp: () => {
      const volumes = [{ name: "data", repository, generation: 1 }];
      return work.backUp({ action: "backup", volumes, before: [], pauseLimitMs: 5_000 }, signal);
    },
  };
}

/** Mounts a file system that `make` mounts at `$1`. */
function mounted(t: Test, make: string): string {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-stills-"));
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
  t.test(`a still has writes that change no time (${way})`, { skip: why }, async t => {
    const { source, still } = world(t, mount === "" ? t.testdir() : mounted(t, mount));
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
    await still();
    // As if the page had stayed dirty since the last still.
    memset(page, 2, SIZE);
    sh('cd "$1"; touch -r ../time mapped; echo 2 >twice', source);
    library.func("int munmap(void *, size_t)")(page, SIZE);
    const copy = await still();
    t.same(readFileSync(join(copy, "mapped")), Buffer.alloc(SIZE, 2));
    t.equal(sh(DESCRIBE_FILES, copy), sh(DESCRIBE_FILES, source));
    if (mount !== "") t.match(sh('filefrag -v "$1/mapped"', copy), /shared/);
  });
}

t.test("a still is made again if a container has started during the copy", { skip }, async t => {
  const { engine, still } = world(t);
  const started = { Id: "c1", Names: ["/late"], State: "running", Mounts: [{ Name: "data" }] };
  const lists = [[], [started], [], []];
  Object.assign(engine.docker(signal), { listContainers: async () => lists.shift() });
  await still();
  t.same(lists, []);
});

t.test("a still never fills the disk", { skip }, async t => {
  const { source, still } = world(t, mounted(t, 'mount -t tmpfs -o size=280m tmpfs "$1"'));
  sh('head -c 20M /dev/zero >"$1/big"', source);
  await t.rejects(still(), /not enough disk space for a copy of volume data/);
});

t.test("a backup comes back with its owners, and the present data is kept", { skip }, async t => {
  const { disk, work, source, repository, open, backUp, list } = world(t);
  await t.rejects(backUp(), /does not have the bucket: mount it/);
  await open();
  sh(
    'cd "$1"; chown 999:998 .; chmod 700 .; echo a >a; chown 7:8 a; chmod 4750 a; ln a b; ln -s /x c; mkfifo d',
    source,
  );
  const described = sh(DESCRIBE_FILES, source);
  await backUp();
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
      await work.maintain(
        { action: "expire", repository, keep: { hours: 1, days: 0, weeks: 0 } },
        signal,
      );
      t.equal((await list()).length, 2);
    },
  );

  rmSync(join(repository.bucket, repository.path), { recursive: true });
  await t.rejects(list(), /restic: /, "a missing repository is an error, and not an empty volume");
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
    const work = new BucketWork(
      { runDir: "", cacheDir: t.testdir(), engineSocket: "" },
      { engine: world(t).disk.engine, clock },
    );
    const opening = work.answers["open-bucket"](
      { kind: "open-bucket", repository: repositoryOf(access, CLUSTER_BACKUP) },
      signal,
    );
    await once(server, "connection");
    clock.advance(12_000);
    await t.rejects(opening, /no valid answer from s3:.* within 12 s/);

    const restic = new Restic(repositoryOf(access, CLUSTER_BACKUP), null, clock, signal);
    const failure = restic.forget(["0"]).catch((error: Error) => error.message);
    await once(server, "connection");
    const passTime = (): Promise<unknown> => {
      clock.advance(STALL_MINUTES * 60_000);
      return Promise.race([failure, null]);
    };
    t.match(await eventually(passTime, { what: "restic ends" }), /no progress for 20 minutes/);
  },
);
