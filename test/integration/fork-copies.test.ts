import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import { silentLogger } from "../../src/base/logger.ts";
import { newBackup } from "../../src/features/backups/core/bucket-view.ts";
import { BucketWork } from "../../src/features/backups/host/bucket-work.ts";
import { copyData } from "../../src/features/forks/copy-data.ts";
import { type CopyDeps, removeData } from "../../src/features/forks/copy-removal.ts";
import { manifestPathOf } from "../../src/features/project-files/host/manifest-place.ts";
import { HostVolumes } from "../../src/features/volumes/host/host-volumes.ts";
import { forkVolumeLabels } from "../../src/model/forks/own-volumes.ts";
import type { NodeQuestion } from "../../src/model/node/questions.ts";
import type { TunnelTarget } from "../../src/model/node/tunnel.ts";
import { MANIFEST } from "../../src/model/project-files/fill-manifest.ts";
import type { Fork } from "../../src/model/state/fork-rows.ts";
import { realClock } from "../../src/system/real.ts";
import { loopbackPair } from "../../src/system/sockets/loopback-pair.ts";
import { never } from "../support/control-calls.ts";
import { labUnavailable } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { FolderEngine } from "../support/folder-engine.ts";
import { NO_HOLD } from "../support/no-hold.ts";
import { NO_POOL } from "../support/no-pool.ts";
import { DESCRIBE_FILES, MAKE_ODD_FILES } from "../support/odd-files.ts";
import { ProjectCluster } from "../support/project-cluster.ts";

/** The leader and three nodes copy and remove the data of a fork, with the real rsync. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

const sh = (script: string, dir: string): string =>
  execFileSync("sh", ["-ec", script, "sh", dir], { encoding: "latin1" });

class Host {
  readonly disk: FolderEngine;
  readonly volumes: HostVolumes;
  readonly #bucket: BucketWork;

  constructor(root: string, nodeId: string, hostOf: (nodeId: string) => Host) {
    this.disk = new FolderEngine(join(root, nodeId));
    const options = { nodeId, runDir: join(root, "run"), cacheDir: "", engineSocket: "" };
    const deps = { engine: this.disk.engine, clock: realClock, logger: silentLogger };
    const openTunnel = async (id: string, target: TunnelTarget) => {
      if (target.kind !== "volume") throw new Error("only volumes have tunnels here");
      const { near, far } = await loopbackPair(never);
      (await hostOf(id).volumes.reach(target.job, never)).join(far);
      return near;
    };
    this.#bucket = new BucketWork(options, deps);
    const parts = { bucket: this.#bucket, pool: NO_POOL, volumeHold: NO_HOLD, openTunnel };
    this.volumes = new HostVolumes(options, { ...deps, ...parts });
  }

  get names(): readonly string[] {
    return [...this.disk.volumes.keys()].sort();
  }

  read(name: string): string {
    return readFileSync(join(this.disk.folder(name), "word"), "utf8");
  }

  write(name: string, word: string, labels = {}): void {
    writeFileSync(join(this.disk.folder(name, labels), "word"), word);
  }

  answer(question: NodeQuestion): Promise<unknown> {
    const all: Record<string, (question: never, signal: AbortSignal) => unknown> = {
      ...this.#bucket.answers,
      ...this.volumes.answers,
    };
    return Promise.resolve(all[question.kind]?.(question as never, never));
  }
}

/** The database of `shop` runs on n1, and its uploads are on n2. */
async function world(t: Test, nodeId = "n1") {
  const root = t.testdir();
  const cluster = new ProjectCluster();
  const { store } = cluster;
  await cluster.up({ db: { volume: "shop_db", node: "n1" }, web: { volume: "files", node: "n2" } });
  cluster.pass(20);
  const hosts = new Map<string, Host>();
  const hostOf = (id: string): Host =>
    hosts.getOrInsertComputed(id, () => new Host(root, id, hostOf));
  const [n1, n2] = [hostOf("n1"), hostOf("n2")];
  n1.write("shop_db", "rows");
  n1.disk.start("db", ["shop_db"]);
  n2.write("files", "pictures");
  n2.disk.start("web", ["files"]);
  const volumes = [
    { from: "files", bytes: 1, source: { nodeId: "n2" } },
    { from: "shop_db", bytes: 1, source: { nodeId: "n1" } },
  ];
  const fields = { id: "test", of: "shop", purpose: "staging", nodeId, release: 1, volumes };
  const fork = { ...fields, dataAtMs: 0, createdAtMs: cluster.clock.nowMs() } as unknown as Fork;
  const hooks = { onAsk: (_nodeId: string, _question: NodeQuestion): void => undefined };
  const ask = async (id: string, question: NodeQuestion, _ms: number, signal: AbortSignal) => {
    hooks.onAsk(id, question);
    signal.throwIfAborted();
    return hostOf(id).answer(question);
  };
  const deps: CopyDeps = {
    store,
    carrier: { ask },
    clock: realClock,
    ids: { newId: () => cluster.newId() },
    nodeId: "n1",
    logger: silentLogger,
  };
  return { cluster, store, n1, n2, hostOf, fork, deps, hooks };
}

const actionOf = (question: NodeQuestion): string =>
  question.kind === "volume-job" ? (question.start?.action ?? "") : question.kind;

t.test("volumes of two nodes come to a third, from one pause", { skip }, async t => {
  const { store, n1, n2, hostOf, fork, deps, hooks } = await world(t, "n3");
  const source = n1.disk.folder("shop_db");
  sh(MAKE_ODD_FILES, source);
  writeFileSync(manifestPathOf(n2.disk.folder("files")), "manifest");
  // The last write comes after the first round of rsync.
  n1.disk.onCall = call => call === "pause" && n1.write("shop_db", "last");
  const pausedAtResume: number[] = [];
  hooks.onAsk = (_, question) => {
    if (question.kind === "joint-backup" && question.cue?.kind === "resume")
      pausedAtResume.push(n1.disk.paused.size + n2.disk.paused.size);
  };
  const before = store.digest();
  t.ok((await copyData(deps, fork, never)) > 0);
  t.equal(pausedAtResume[0], 2);
  const n3 = hostOf("n3");
  t.strictSame(n3.names, ["test_db", "test_external-files"]);
  t.equal(n3.read("test_db"), "last");
  t.equal(sh(DESCRIBE_FILES, n3.disk.folder("test_db")), sh(DESCRIBE_FILES, source));
  t.strictSame(readdirSync(n3.disk.folder("test_external-files")).sort(), [MANIFEST, "word"]);
  t.strictSame(n3.disk.volumes.get("test_db")?.Labels, forkVolumeLabels(fork));
  t.strictSame([n1.names, n2.names], [["shop_db"], ["files"]], "no stage or shadow copy stays");
  t.strictSame(readdirSync(n2.disk.folder("files")), ["word"]);
  t.equal(n1.disk.paused.size + n2.disk.paused.size, 0);
  t.equal(store.digest(), before, "the state is unchanged");
});

for (const step of ["joint-backup", "relay-volume", "install", "discard"]) {
  t.test(`a new leader repeats a copy that has ended at ${step}`, { skip }, async t => {
    const { n1, n2, fork, deps, hooks } = await world(t);
    const term = new AbortController();
    hooks.onAsk = (_, question) => actionOf(question) === step && term.abort();
    await t.rejects(copyData(deps, fork, term.signal));
    n1.write("shop_db", "newer");
    await copyData(deps, fork, never);
    t.strictSame([n1.names, n2.names], [["shop_db", "test_db", "test_external-files"], ["files"]]);
    t.strictSame([n1.read("test_db"), n1.read("test_external-files")], ["newer", "pictures"]);
    t.equal(n1.disk.paused.size + n2.disk.paused.size, 0);
  });
}

t.test("the copy waits for a backup", { skip }, async t => {
  const { store, n1, fork, deps, hooks } = await world(t);
  const run = { id: "run", nodeId: "n1", atMs: 1 };
  store.put({ op: "create", table: "backups", row: { ...newBackup("shop_db", 0), run } });
  const asked: string[] = [];
  hooks.onAsk = (_, { kind }) => void asked.push(kind);
  const copy = copyData(deps, fork, never);
  await n1.answer({ kind: "measure-volumes", names: ["shop_db"], waitMs: 0 });
  t.strictSame(asked, []);
  store.put({ op: "patch", table: "backups", id: "shop_db", fields: { run: null } });
  await copy;
  t.equal(n1.read("test_db"), "rows");
});

t.test("a release during the copy fails it, and nothing stays", { skip }, async t => {
  const { cluster, n1, n2, fork, deps } = await world(t);
  const copy = copyData(deps, fork, never);
  await eventually(() => n1.names.length > 1, { what: "the stage" });
  await cluster.up({ db: { image: "db:2", volume: "shop_db", node: "n1" } });
  await t.rejects(copy, /shop has got another release during the copy/);
  t.strictSame([n1.names, n2.names], [["shop_db"], ["files"]]);
});

t.test("a volume that appears under the fork's name survives", { skip }, async t => {
  const { n1, fork, deps } = await world(t);
  n1.write("test_db", "mine");
  await t.rejects(copyData(deps, fork, never), /test_db on node n1 does not belong to fork test/);
  await removeData(deps, fork, never);
  t.strictSame([n1.names, n1.read("test_db")], [["shop_db", "test_db"], "mine"]);
});

t.test("the removal takes the fork's volumes and records, and no others", { skip }, async t => {
  const { store, n1, n2, fork, deps } = await world(t);
  await copyData(deps, fork, never);
  const labels = forkVolumeLabels(fork);
  n1.write("test_cache", "made by a task", labels);
  n2.write("test_db", "of an earlier copy", labels);
  n1.write("test_notes", "mine");
  n1.write("test_old", "of another project", { ...labels, "swarmd.fork": "blog" });
  n1.write("test_eu_db", "of another fork", forkVolumeLabels({ id: "test_eu", of: "shop" }));
  for (const name of ["test_db", "test_gone", "test_notes"]) {
    const row = { id: `n1/${name}`, name, nodeId: "n1", serviceName: "test_db", slot: 1 };
    store.put({
      op: "create",
      table: "volumes",
      row: { ...row, releasedTask: null, kind: "kept" },
    });
  }
  await removeData(deps, fork, never);
  await removeData(deps, fork, never);
  t.strictSame(
    [n1.names, n2.names],
    [["shop_db", "test_eu_db", "test_notes", "test_old"], ["files"]],
  );
  const records = [...store.view.table("volumes").all()].map(({ id }) => id);
  t.strictSame(records, ["n1/shop_db", "n1/test_notes", "n2/files"]);
});
