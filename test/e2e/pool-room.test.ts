import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, lstatSync, readdirSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import t from "tap";
import { errorMessage } from "../../src/base/errors.ts";
import { HeldCopies } from "../../src/features/backups/host/held-copies.ts";
import { backupSnapshotsIn } from "../../src/features/standby/host/pool.ts";
import { PoolExit } from "../../src/features/standby/host/pool-exit.ts";
import { PoolMeter } from "../../src/features/standby/host/pool-meter.ts";
import { Snapshots } from "../../src/features/standby/host/snapshots.ts";
import { CLUSTER_LABEL } from "../../src/worker/core/container-config.ts";
import { labUnavailable } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { restartWithOwnMounts } from "../support/own-mounts.ts";
import { NEVER, PoolDisk, sh } from "../support/pool-disk.ts";

/** How a real pool shares a small disk. */

const skip = labUnavailable() ?? false;
if (!skip) restartWithOwnMounts();
t.setTimeout(NO_TIMEOUT);

/** Frees the blocks of removed snapshots now, and not within 30 s. */
const CLEAN =
  "while btrfs filesystem sync .; btrfs subvolume list -d . | grep -q .; do :; done; sync -f .";

/** Unlike `sh`, it lets the pool grow meanwhile. */
const run = (script: string, dir: string): Promise<unknown> =>
  promisify(execFile)("sh", ["-ec", `cd "$1"; ${script}`, "sh", dir]);
const write = (file: string, mb: number): string => `head -c ${mb}M /dev/urandom >${file}`;
const sums = (dir: string): string => sh('cd "$1"; find . -type f | sort | xargs md5sum', dir);

/** Sends the rounds of volume `name`. Each resolves with the error of the receiver, or with "". */
function roundsOf(name: string, from: PoolDisk, to: PoolDisk): () => Promise<string> {
  let [parent, count] = ["", 0];
  return async () => {
    const server = createServer({ allowHalfOpen: true }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as { port: number };
    const near = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
    const [far] = await once(server, "connection");
    server.close();
    count += 1;
    const job = { id: "job", standbyId: name, round: `r${count}` };
    const [sender, receiver] = [new Snapshots(from.deps), new Snapshots(to.deps)];
    const send = {
      ...job,
      action: "send-round",
      names: [name],
      parent,
      recorded: "",
      isLast: false,
    } as const;
    const [, received] = await Promise.allSettled([
      sender.transfer(send, near, NEVER),
      receiver
        .transfer({ ...job, action: "receive-round", bytes: 0 }, far, NEVER)
        .finally(() => far.destroy()),
    ]);
    near.destroy();
    if (received.status === "rejected") return errorMessage(received.reason);
    for (const side of [sender, receiver]) await side.drop(name, [parent], NEVER);
    parent = job.round;
    return "";
  };
}

t.test("a runaway write gets the whole disk, and its space comes back", { skip }, async t => {
  const disk = new PoolDisk(t, 1_000);
  const dir = await disk.place("db", true);
  const meter = new PoolMeter(disk.deps);
  disk.start();
  await run(write("first", 20), dir);
  await t.rejects(run("cat /dev/urandom >junk", dir), /No space left/);
  t.ok(disk.freeMb < 130 && disk.freeMb >= 60, `${disk.freeMb} MB are left`);
  t.equal((await meter.describe()).pool?.shortage, "full");
  await run(`truncate -s -100M junk; sync -f .; ${write("last", 20)}; sync -f .; rm junk`, dir);
  const before = sums(dir);
  await disk.until("the pool shrinks", () => sh('sync -f "$1"', dir) === "" && disk.freeMb > 380);
  t.equal(sums(dir), before);
});

t.test("a bulk import into a resting pool does not outrun its growth", { skip }, async t => {
  const disk = new PoolDisk(t, 1_600);
  const dir = await disk.place("db", true);
  disk.start();
  const rests = async (): Promise<boolean> => {
    const startMs = performance.now();
    await disk.deps.pool.mounted?.rest.wait(100, 1_000, NEVER);
    return performance.now() - startMs >= 1_000;
  };
  await eventually(rests, { what: "the pool rests", timeoutMs: 120_000 });
  t.ok(disk.poolMb < 1_000, `it has ${disk.poolMb} MB`);
  await t.resolves(run("dd if=/dev/zero of=import bs=1M count=1200", dir));
});

t.test("gaps neither exhaust the metadata nor keep the pool large", { skip }, async t => {
  const disk = new PoolDisk(t, 2_000);
  const dir = await disk.place("db", true);
  disk.start();
  await run("for i in $(seq 700); do fallocate -l 2M f$i; done; sync -f .", dir);
  await run("rm f*[1-8]; sync -f .; head -c 40M /dev/urandom | split -b 2000 -a 4 - small", dir);
  await run("rm small*", dir);
  await disk.until("the pool shrinks", () => sh('sync -f "$1"', dir) === "" && disk.freeMb > 600);
  t.equal(readdirSync(dir).length, 140);
});

t.test("a copy leaves room for the volumes and for other copies", { skip }, async t => {
  const [home, keeper] = [new PoolDisk(t, 2_001), new PoolDisk(t, 600)];
  const [large, small] = [await home.place("large", true), await home.place("small", true)];
  const live = await keeper.place("live", true);
  for (const disk of [home, keeper]) disk.start();
  const [sendLarge, sendSmall] = [roundsOf("large", home, keeper), roundsOf("small", home, keeper)];
  t.strictSame([await sendLarge(), await sendSmall()], ["", ""]);

  await run(write("import", 500), large);
  t.match(await sendLarge(), /has no room for the copy/);
  t.strictSame(await new Snapshots(keeper.deps).list("large", NEVER), ["r1"]);
  t.strictSame((await new PoolMeter(keeper.deps).describe()).pool?.stopped, ["large"]);
  t.ok(keeper.freeMb > 64, "a manager can vote");

  await run("rm import", large);
  keeper.skip(180_000);
  await run(CLEAN, keeper.paths.mount);
  let steps = 0;
  do await run(write(`step${steps++}`, 20), large);
  while ((await sendLarge()) === "");
  t.ok(steps > 5, `a copy that grows slowly stops too, after ${steps} rounds`);
  for (let round = 0; round < 8; round += 1) {
    await run(write("table", 6), small);
    t.equal(await sendSmall(), "", "another one goes on");
    await run(CLEAN, keeper.paths.mount);
  }
  await t.resolves(run(`${write("table", 80)}; sync table`, live));
});

t.test("data leaves the pool of a disk that is nearly full", { skip }, async t => {
  const disk = new PoolDisk(t, 1_001);
  const dir = await disk.place("db", true);
  disk.start();
  // The files share each chunk, so only a compaction frees space.
  const add = "dd if=/dev/urandom bs=4M oflag=append conv=notrunc,fsync";
  const fill = `while ${add} of=rows count=1 && ${add} of=junk count=2; do :; done`;
  await run(`${fill}; rm junk; sync -f .`, dir);
  const before = sums(dir);
  t.ok(disk.freeMb < 200);
  t.equal(sums(await disk.place("db", false)), before);
  await disk.until("the empty pool goes", () => !existsSync(disk.paths.file));
});

t.test("a host that leaves takes its volumes out, and keeps others' copies", { skip }, async t => {
  const [disk, other] = [new PoolDisk(t, 900), new PoolDisk(t, 901)];
  const dir = await disk.place("db", true);
  await other.place("theirs", true);
  disk.start();
  await run(`${write("rows", 20)}; fallocate -l 100M large`, dir);
  t.strictSame(
    [await roundsOf("db", disk, other)(), await roundsOf("theirs", other, disk)()],
    ["", ""],
  );
  await disk.reboot();

  const check = (force = false) => PoolExit.prepare({ runDir: disk.dir, force }, disk.deps, NEVER);
  disk.engine.start("by-hand", ["db"]);
  await t.rejects(check(), /data of db must be copied .* container by-hand uses db/);
  disk.engine.stop("by-hand");
  disk.engine.start("db.1", ["db"]);
  disk.engine.labels.set("db.1", { [CLUSTER_LABEL]: "c1" });
  await t.rejects(check(), /fail over without its last writes.* swarmd volume move db/);
  t.ok(await check(true));
  disk.engine.stop("db.1");
  sh(
    `fallocate -l ${Math.floor(disk.freeMb) - 1}M "$1/other"; fallocate -l 150M ${dir}/more`,
    disk.top,
  );
  await t.rejects(check(), /the disk has no room for that/);
  sh(`rm "$1/other" ${dir}/more`, disk.top);
  const before = sums(dir);
  await (await check())?.run(NEVER);
  t.equal(await check(), null);
  const folder = join(disk.top, "docker/volumes/db/_data");
  t.ok(lstatSync(folder).isDirectory());
  t.equal(sums(folder), before);
  t.strictSame(readdirSync(disk.paths.mount), ["rounds-theirs"]);
  t.equal(disk.poolMb, 256);
});

t.test("a backup sees a recent file as changed next time, and no other", { skip }, async t => {
  const disk = new PoolDisk(t, 400);
  const dir = await disk.place("db", true);
  // The log refuses a new time, and comes first.
  const name = `"$(printf 'fil\\377')"`;
  sh(`cd "$1"; echo >log; chattr +a log; echo >${name}; chmod 4750 ${name}`, dir);
  const look = async (): Promise<string> => {
    const path = await disk.deps.pool.snapshotForBackup(join(dir, "../.."), NEVER);
    return sh('stat -c "%i %a %y %z" "$1"/*/_data/fil?', path);
  };
  const recent = await look();
  const kept = sh('stat -c "%a %y" "$1"/fil?', dir).trim();
  t.match(recent, kept, "it has its mode, and its time of modification");
  disk.deps.clock.nowMs = () => Date.now() + 120_000;
  const old = await look();
  t.not(old, recent);
  t.equal(await look(), old);
});

t.test(
  "a pool that cannot be mounted fails only the backups of its own volumes",
  { skip },
  async t => {
    const disk = new PoolDisk(t, 400);
    await disk.place("db", true);
    await disk.place("other", false);
    await disk.reboot();
    sh('wipefs --all --quiet "$1"', disk.paths.file);
    const held = new HeldCopies(disk.deps.engine, async (signal, names) => {
      const mount = await disk.deps.pool.findIfUsed(signal, names);
      return mount === null ? [] : backupSnapshotsIn(mount);
    });
    t.strictSame(await held.find(["other"], NEVER), []);
    await t.rejects(held.find(["other", "db"], NEVER), /mount/);
    await t.rejects(held.keepSnapshots([], NEVER), /mount/);
  },
);
