import { execFileSync } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import koffi from "koffi";
import t, { type Test } from "tap";
import { withSignal } from "../../src/base/async.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { MIB } from "../../src/base/units.ts";
import { BucketWork } from "../../src/features/backups/host/bucket-work.ts";
import { Directory } from "../../src/features/project-files/host/directory.ts";
import {
  hideManifest,
  saveManifest,
  storedManifest,
} from "../../src/features/project-files/host/volume-manifest.ts";
import { HostVolumes } from "../../src/features/volumes/host/host-volumes.ts";
import { receiveFolder, sendFolder } from "../../src/features/volumes/host/rsync.ts";
import type { Permitted } from "../../src/model/node/permitted.ts";
import type { JobReport, LocalJob, StreamJob } from "../../src/model/node/volume-work.ts";
import { NO_MANIFEST } from "../../src/model/project-files/fill-plan.ts";
import { joinStreams } from "../../src/rpc/tunnel/stream.ts";
import { realClock } from "../../src/system/real.ts";
import { loopbackPair } from "../../src/system/sockets/loopback-pair.ts";
import { labUnavailable } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { FolderEngine } from "../support/folder-engine.ts";
import { NO_HOLD } from "../support/no-hold.ts";
import { NO_POOL } from "../support/no-pool.ts";
import {
  DESCRIBE_FILES,
  MAKE_BUILD,
  MAKE_HOLES,
  MAKE_ODD_FILES,
  REPLACE_BUILD,
} from "../support/odd-files.ts";

/** Copies, exports and imports of volumes, with the real rsync and tar. */

// The tests keep the owners of files and mount file systems, which needs the rights of a lab.
const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

const sh = (script: string, dir: string): string =>
  execFileSync("sh", ["-c", script, "sh", dir], { encoding: "latin1", maxBuffer: 2 ** 28 });

function world(t: Test, root = t.testdir()) {
  const stopped = new AbortController();
  const { signal } = stopped;
  const sockets: Socket[] = [];
  let ids = 0;
  /** Connects the caller with a job of the host, as a tunnel does. */
  const tunnel = async (host: HostVolumes, job: StreamJob): Promise<Socket> => {
    const end = await host.reach(job, signal);
    const server = createServer({ allowHalfOpen: true }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as { port: number };
    const near = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
    const [far] = await once(server, "connection");
    server.close();
    for (const socket of [near, far]) sockets.push(socket.on("error", () => socket.destroy()));
    end.join(far);
    return near;
  };
  const hostOf = (nodeId: string, disk = new FolderEngine(join(root, nodeId))) => {
    const openTunnel = (_: string, target: object) =>
      tunnel(a.host, (target as { job: StreamJob }).job);
    const deps = { engine: disk.engine, openTunnel, clock: realClock, logger: silentLogger };
    const options = { nodeId, runDir: join(root, "run"), cacheDir: "", engineSocket: "" };
    const host: HostVolumes = new HostVolumes(options, {
      ...deps,
      bucket: new BucketWork(options, deps),
      pool: NO_POOL,
      volumeHold: NO_HOLD,
    });
    const end = async (id: string, start?: LocalJob): Promise<JobReport> => {
      const report = await host.answers["volume-job"](
        { kind: "volume-job", id, ...(start && { start }) },
        signal,
      );
      return report.state === "running" ? end(id) : report;
    };
    return { disk, host, end, run: (job: LocalJob) => end(`job${ids++}`, job) };
  };
  const a: ReturnType<typeof hostOf> = hostOf("a");
  const b = hostOf("b");
  t.teardown(() => {
    stopped.abort();
    for (const socket of sockets) socket.destroy();
  });
  const startCopy = async (flushedAtMs: number | null, usesJournal = true): Promise<string> => {
    const job = { id: `job${ids++}`, name: "data", usesJournal };
    const from = {
      nodeId: "a",
      job: { ...job, action: "send", isLast: flushedAtMs === null, unused: { names: ["data"] } },
    } as const;
    const to = {
      nodeId: "b",
      job: { ...job, action: "receive", stageId: "m", flushedAtMs },
    } as const;
    await b.host.answers["relay-volume"]({ kind: "relay-volume", from, to }, signal);
    return job.id;
  };
  const copy = async (...round: Parameters<typeof startCopy>) => b.end(await startCopy(...round));
  const install = (needsEmpty = false) =>
    b.run({
      action: "install",
      stageId: "m",
      volumes: [{ name: "data" as Permitted, labels: {}, needsEmpty }],
    });
  /** Moves the volume. `meanwhile` runs between the two copies. */
  const move = async (meanwhile = (): void => undefined): Promise<readonly string[]> => {
    const { startedAtMs } = await a.run({ action: "flush", names: ["data"] });
    const first = await copy(startedAtMs);
    meanwhile();
    const last = await startCopy(null);
    return [first, await b.end(last), await a.end(last), await install()].map(
      ({ state, error }) => error || state,
    );
  };
  const unpack = async (archive: Buffer): Promise<JobReport> => {
    const id = `job${ids++}`;
    (await tunnel(b.host, { action: "import", id, name: "data", stageId: "m" }))
      .resume()
      .end(archive);
    const report = await b.end(id);
    return report.state === "done" ? install() : report;
  };
  const source = a.disk.folder("data");
  const target = (): string => b.disk.folder("data");
  return {
    root,
    a,
    b,
    hostOf,
    signal,
    sockets,
    source,
    target,
    tunnel,
    startCopy,
    copy,
    install,
    move,
    unpack,
  };
}

/** Returns a new directory, whose `part` is a tmpfs. tap would remove its own before the unmount. */
function inMemory(t: Test, part: string, size: string): string {
  const root = mkdtempSync(join(tmpdir(), "swarmd-copies-"));
  sh(`mkdir -p "$1"; mount -t tmpfs -o size=${size} files "$1"`, join(root, part));
  t.teardown(() => void sh(`umount -l "${join(root, part)}" && rm -r "$1"`, root));
  return root;
}

const DONE = ["done", "done", "done", "done"];

t.test(
  "a move keeps every kind of file, and what changed during the first copy",
  { skip },
  async t => {
    const { source, target, move } = world(t);
    sh(MAKE_ODD_FILES, source);
    sh('cd "$1"; echo one >same-second; echo old >gone; echo both >x; ln x y', source);
    writeFileSync(join(target(), "stale"), "of an older copy");
    const changes =
      'cd "$1"; echo two >same-second; rm gone; rm y; echo else >y; chmod 600 deep/er/file';
    t.strictSame(await move(() => void sh(changes, source)), DONE);
    t.equal(sh(DESCRIBE_FILES, target()), sh(DESCRIBE_FILES, source));
    t.match(sh(DESCRIBE_FILES, target()), /sparse: 1/);
  },
);

t.test("a move finds files with the same size and time, and keeps new holes", { skip }, async t => {
  const { source, target, move } = world(t);
  sh(MAKE_BUILD, source);
  t.strictSame(await move(() => void sh(`${REPLACE_BUILD}\n${MAKE_HOLES}`, source)), DONE);
  t.equal(sh(DESCRIBE_FILES, target()), sh(DESCRIBE_FILES, source));
  t.ok(Number(sh('du -sk "$1" | cut -f1', target())) < 1024);
});

t.test("the last copy of a move fails if a container has come and gone", { skip }, async t => {
  const { source, a, b, startCopy } = world(t);
  writeFileSync(join(source, "file"), "data");
  a.disk.onCall = call => {
    if (call !== "past events") return;
    a.disk.start("job", ["data"]);
    a.disk.stop("job");
  };
  const id = await startCopy(null);
  // The receiver must have ended before the teardown removes its folder.
  const [report] = await Promise.all([a.end(id), b.end(id)]);
  t.match(report, {
    state: "failed",
    error: "container job used volume data during the copy",
    isDisturbed: true,
  });
});

t.test("a move finds writes through mapped memory, which change no time", { skip }, async t => {
  const { source, target, a, copy, install } = world(t);
  const library = koffi.load(null);
  const mmap = library.func("void *mmap(void *, size_t, int, int, int, long)");
  const memset = library.func("void *memset(void *, int, size_t)");
  const [READ_WRITE, SHARED, SIZE] = [3, 1, 4096];
  writeFileSync(join(source, "mapped"), Buffer.alloc(SIZE));
  const fd = openSync(join(source, "mapped"), "r+");
  const page = mmap(null, SIZE, READ_WRITE, SHARED, fd, 0);
  closeSync(fd);
  // The page has been dirty since long ago.
  memset(page, 1, SIZE);
  sh('touch -d 2001-01-01 "$1/mapped"', source);
  const { startedAtMs } = await a.run({ action: "flush", names: ["data"] });
  memset(page, 2, SIZE);
  await copy(startedAtMs);
  memset(page, 3, SIZE);
  library.func("int munmap(void *, size_t)")(page, SIZE);
  await copy(null);
  await install();
  t.strictSame(readFileSync(join(target(), "mapped")), Buffer.alloc(SIZE, 3));
});

t.test("100,000 small files arrive", { skip }, async t => {
  // On a slow disk, making and removing them would take minutes.
  const { source, target, move } = world(t, inMemory(t, ".", "2G"));
  sh(
    'cd "$1"; for d in $(seq 100); do mkdir $d; (cd $d; seq 1000 | split -l 1 -a 3); done',
    source,
  );
  t.strictSame(await move(() => void sh('echo new >"$1/7/xaaa"', source)), DONE);
  const summary = 'cd "$1"; find . -type f | wc -l; tar --sort=name --mtime=@0 -c . | sha256sum';
  t.equal(sh(summary, target()), sh(summary, source));
  t.match(sh(summary, target()), /^100000\n/);
});

t.test("a copy that breaks off is never installed, and its stage goes", { skip }, async t => {
  const { source, target, b, hostOf, signal, sockets, startCopy, install, copy, a } = world(t);
  sh('head -c 200M /dev/zero | tr "\\0" x >"$1/big"', source);
  writeFileSync(join(target(), "old"), "whole");
  const id = await startCopy(null);
  await eventually(() => (sockets[0]?.bytesRead ?? 0) > 1e6, { what: "the copy has begun" });
  sockets[1]?.destroy();
  t.match(await b.end(id), { state: "failed", error: /rsync/ });
  t.match(await install(), { state: "failed", error: /new data of volume data is gone/ });
  a.disk.containers.set("by-hand", ["data"]);
  await t.rejects(copy(null), /container by-hand uses volume data/);
  a.disk.containers.clear();
  await copy(null);
  t.match(await install(true), { state: "failed", error: /not empty/ });
  t.strictSame(readdirSync(target()), ["old"]);
  const { answers } = hostOf("b", b.disk).host;
  await answers["keep-stages"]({ kind: "keep-stages", ids: [] }, signal);
  t.equal(b.disk.volumes.size, 1, "the next daemon removes the stage when the move has ended");
});

t.test("a live round ends if a listed file has become a FIFO", { skip }, async t => {
  const root = t.testdir({ from: {}, to: {} });
  const { signal } = new AbortController();
  sh('cd "$1/from"; head -c 64M /dev/zero >a; echo b >b; echo c >c', root);
  const [source, target] = [await loopbackPair(signal), await loopbackPair(signal)];
  joinStreams(source.near, target.far);
  // The sockets cannot hold all of `a`, so rsync has not opened `b` yet.
  source.near.on("data", function replace() {
    if (source.near.bytesRead < MIB) return;
    source.near.off("data", replace);
    sh('cd "$1/from"; rm b; mkfifo b', root);
  });
  const live = { isLive: true };
  const [, isWhole] = await Promise.all([
    sendFolder({ dir: join(root, "from"), stream: source.far, signal }, live, join(root, "run")),
    receiveFolder({ dir: join(root, "to"), stream: target.near, signal }, live).finally(() =>
      target.near.destroy(),
    ),
  ]);
  t.strictSame([isWhole, readdirSync(join(root, "to"))], [false, ["a", "c"]]);
});

t.test("a full disk ends a copy and an import at once", { skip }, async t => {
  const { source, b, startCopy, unpack } = world(t, inMemory(t, "b", "1M"));
  sh('yes | head -c 2M >"$1/big"', source);
  const copying = b.end(await startCopy(null));
  // rsync's sender would give up after a minute, while the services are stopped.
  const report = await withSignal(copying, AbortSignal.timeout(30_000));
  t.match(report, { state: "failed", error: /No space left on device/ });
  const archive = Buffer.from(sh('tar -cC "$1" .', source), "latin1");
  t.match(await unpack(archive), { state: "failed", error: /disk is full/ });
});

t.test("an archive has every kind of file", { skip }, async t => {
  const { source, target, a, tunnel, unpack } = world(t);
  sh(MAKE_ODD_FILES, source);
  // Changes of the last moment count as changes during the export.
  const changedAtMs = Date.now();
  await eventually(() => Date.now() > changedAtMs + 50, { what: "the clock moves on" });
  const archive = await buffer(await tunnel(a.host, { action: "export", id: "e", name: "data" }));
  t.match(await a.end("e"), { state: "done", bytes: archive.length });
  t.match(await unpack(archive), { state: "done" });
  t.equal(sh(DESCRIBE_FILES, target()), sh(DESCRIBE_FILES, source));
});

t.test("a damaged or hostile archive changes nothing", { skip }, async t => {
  const { root, target, b, unpack } = world(t);
  writeFileSync(join(target(), "old"), "whole");
  sh('cd "$1"; mkdir outside work; echo secret >outside/file; cd work; echo x >f; echo y >g', root);
  const tar = (script: string): Buffer =>
    Buffer.from(sh(`cd "$1/work"; rm -f l; ${script}`, root), "latin1");
  const whole = tar("tar -c f g");
  const out = join(root, "outside");
  const archives = {
    nothing: Buffer.alloc(0),
    text: Buffer.from("no archive\n".repeat(200)),
    compressed: tar("tar -cz f"),
    "cut in a file": whole.subarray(0, 600),
    "cut between two files": whole.subarray(0, 1024),
    "a damaged header": Buffer.concat([
      whole.subarray(0, 1030),
      Buffer.from("!"),
      whole.subarray(1031),
    ]),
    "a name with ..": tar("tar -cP --transform 's,^,../../../../outside/new-,' f"),
    "an absolute name": tar(`tar -cP --transform 's,^,${out}/new-,' f`),
    "a file behind a link": tar(`ln -s ${out} l; tar -c --transform 's,^f,l/new,' l f`),
    "a file behind two links": tar(
      "ln -s ../../../../outside l; ln -sfn l m; tar -c --transform 's,^f,m/new,' l m f",
    ),
    "a hard link to the host": tar(`ln f l; tar -cP --transform 's,^f$,${out}/file,RS' f l`),
  };
  for (const [what, archive] of Object.entries(archives)) {
    t.match(
      await unpack(archive),
      { state: "failed", error: /^the archive was not imported: \S/ },
      what,
    );
  }
  t.strictSame(readdirSync(target()), ["old"]);
  t.equal(sh('cd "$1"; stat -c "%n %h" *; cat file', out), "file 1\nsecret\n");
  t.strictSame([...b.disk.volumes.keys()], ["data"]);
  t.match(await unpack(whole), { state: "done" });
  t.ok(existsSync(join(target(), "g")));
});

t.test("a copy that was not flushed is compared again", { skip }, async t => {
  const root = t.testdir({ bin: {} });
  const { a, b, copy, install } = world(t, root);
  sh('echo content >"$1/file"; touch -d 2020-01-01 "$1/file"', a.disk.folder("data"));
  const path = process.env["PATH"];
  writeFileSync(join(root, "bin/sync"), "#!/bin/sh\nexit 1\n", { mode: 0o755 });
  process.env["PATH"] = `${join(root, "bin")}:${path}`;
  // With a journal, the flush of the sender would fail first.
  const first = await copy(Date.now(), false).finally(() => {
    process.env["PATH"] = path;
  });
  t.match(first, { state: "failed", error: /sync/ });
  // What ext4 leaves of such a file after a power cut.
  const lose = 'cd "$1"; head -c 8 /dev/zero >file; touch -d 2020-01-01 file';
  for (const { Mountpoint } of b.disk.volumes.values()) sh(lose, Mountpoint);
  t.match([await copy(null), await install()], [{ state: "done" }, { state: "done" }]);
  t.equal(readFileSync(join(b.disk.folder("data"), "file"), "utf8"), "content\n");
});

t.test("a manifest travels with its data, and never describes other data", { skip }, async t => {
  const { source, target, move, unpack } = world(t);
  const manifestOf = async (dir: string) => (await Directory.use(dir, storedManifest))?.image;
  sh('echo a >"$1/a"', source);
  await Directory.use(source, root => saveManifest(root, { ...NO_MANIFEST, image: "one" }));
  await move();
  await Directory.use(target(), hideManifest);
  t.strictSame([await manifestOf(target()), sh('ls -A "$1"', target())], ["one", "a\n"]);
  await unpack(execFileSync("tar", ["-c", "a"], { cwd: source }));
  t.equal(await manifestOf(target()), undefined);
});
