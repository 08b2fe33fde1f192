import { execFileSync } from "node:child_process";
import { randomBytes, randomInt } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import type { Clock } from "../../src/base/clock.ts";
import { errorMessage } from "../../src/base/errors.ts";
import { KIB, MIB, MS_PER_HOUR } from "../../src/base/units.ts";
import { Catalog } from "../../src/features/backups/catalog.ts";
import { receiptName, receiptsIn, writerOf } from "../../src/features/backups/core/receipts.ts";
import { tagsOf } from "../../src/features/backups/core/snapshots.ts";
import { openFiles } from "../../src/features/backups/files/open.ts";
import { Restic } from "../../src/features/backups/restic.ts";
import { BUCKET_ID, type Bucket, CLUSTER_BACKUP } from "../../src/model/state/bucket-rows.ts";
import { resticRepository } from "../../src/recovery/repositories.ts";
import { realClock } from "../../src/system/real.ts";
import { CACHE } from "../lab/engines.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { FAULTS, FaultyS3, REQUEST_KINDS, type Trouble } from "../support/faulty-s3.ts";
import { weakenKey } from "../support/restic-keys.ts";
import { S3_KEYS, S3Server, s3Unavailable } from "../support/s3-server.ts";

/** The real restic and a real S3 server, of which one kind of request fails. No backup may suffer. */

const NEWEST_RESTIC = join(CACHE, "restic/bin");
const HOURS = [1, 10, 20];
/** What retention keeps of them. */
const KEEP = { hours: 1, days: 0, weeks: 0 };
const KEPT_HOURS = [10, 20];
/** restic would go on for minutes. */
const REFUSALS_MAX = 2;
const TRIALS_AT_ONCE = 6;
const { signal: never } = new AbortController();
t.setTimeout(NO_TIMEOUT);

/** One cluster with its own path in the bucket. Each backup has a file with its hour. */
class Site {
  readonly bucket: Bucket;
  readonly catalog: Catalog;
  /** As in its state. */
  lastOrder = 0;
  /** By name: further files of the next backups. */
  files: Record<string, Uint8Array> = {};
  readonly #dir: string;

  constructor(address: string, scratch: string, fields: Partial<Bucket> = {}) {
    const keys = { AWS_ACCESS_KEY_ID: S3_KEYS.id, AWS_SECRET_ACCESS_KEY: S3_KEYS.secret };
    const access = { address, credentials: address.startsWith("/") ? {} : keys, password: "p" };
    const times = { version: 1, createdAtMs: 1, updatedAtMs: 1 };
    this.bucket = { ...access, ...times, id: BUCKET_ID, isPaused: false, ...fields };
    this.#dir = mkdtempSync(join(scratch, "site-"));
    this.catalog = new Catalog(join(this.#dir, "cache"), realClock, () => this.lastOrder);
  }

  async upload(name: string, hour: number, signal: AbortSignal): Promise<void> {
    const atMs = hour * MS_PER_HOUR;
    const cwd = mkdtempSync(join(this.#dir, "still-"));
    mkdirSync(join(cwd, "_data"));
    writeFileSync(join(cwd, "_data/hour"), `${hour}`);
    for (const [file, content] of Object.entries(this.files))
      writeFileSync(join(cwd, "_data", file), content);
    const tags = tagsOf({
      atMs,
      bytes: 1,
      generation: 1,
      isLive: false,
      writer: writerOf(this.bucket),
    });
    await this.#restic(name, signal).backUp({ cwd, folder: "_data" }, atMs, [...tags, "cluster=c"]);
  }

  /** As if the state knew of no backup, which leaves the bucket's own answers as the only protection. */
  async backUp(name: string, hour: number, signal = never): Promise<void> {
    await this.catalog.prepare(this.bucket, [{ name, isRecorded: false }], signal);
    await this.upload(name, hour, signal);
    const record = async (order: number): Promise<void> => {
      this.lastOrder = order;
    };
    const backup = { names: [name], atMs: hour * MS_PER_HOUR };
    await this.catalog.complete(this.bucket, backup, record, signal);
  }

  /** Restores the newest backups, and returns the hours in their files. */
  async restore(name: string, most = Number.POSITIVE_INFINITY, signal = never): Promise<number[]> {
    const hours: number[] = [];
    for (const { id } of (await this.catalog.list(this.bucket, name, signal)).slice(0, most)) {
      const dir = join(mkdtempSync(join(this.#dir, "restored-")), "_data");
      await this.#restic(name, signal).restore(id, dir);
      hours.push(Number(readFileSync(join(dir, "hour"), "utf8")));
    }
    return hours;
  }

  #restic(name: string, signal: AbortSignal): Restic {
    return new Restic(resticRepository(this.bucket, name), null, realClock, signal);
  }
}

interface Action {
  readonly name: string;
  /** The repository that it uses. */
  readonly of: string;
  readonly run: (site: Site, signal: AbortSignal) => Promise<unknown>;
  readonly result?: unknown;
  /** The backups after a success. */
  readonly after?: readonly number[];
}

const ACTIONS: readonly Action[] = [
  {
    name: "bucket set",
    of: CLUSTER_BACKUP,
    run: ({ catalog, bucket }, signal) => catalog.open(bucket, false, signal),
    result: { clusterId: "c", writer: 1 },
  },
  {
    name: "backup",
    of: "data",
    run: (site, signal) => site.backUp("data", 30, signal),
    after: [...HOURS, 30],
  },
  {
    name: "retention",
    of: "data",
    run: ({ catalog, bucket }, signal) =>
      catalog.expire(bucket, [{ name: "data", keep: KEEP }], signal),
    after: KEPT_HOURS,
  },
  {
    name: "check",
    of: "data",
    run: ({ catalog, bucket }, signal) =>
      catalog.check(bucket, { name: "data", last: {} }, 1e6, signal),
  },
  {
    name: "restore",
    of: "data",
    run: (site, signal) => site.restore("data", 1, signal),
    result: [20],
  },
];

/** Without locks, which come and go. */
const filesOf = (dir: string): string =>
  execFileSync("sh", ["-c", "find . -type f ! -path '*/locks/*' | sort | xargs cksum"], {
    cwd: dir,
    encoding: "utf8",
  });

/** Each of `dirs` gets a copy of a bucket with some backups, because the server does not notice later ones. */
async function world(t: Test, dirs: readonly string[]) {
  const scratch = t.testdir({ model: {} });
  const model = join(scratch, "model");
  const first = new Site(model, scratch);
  for (const name of [CLUSTER_BACKUP, "data"]) {
    await first.catalog.prepare(first.bucket, [{ name, isRecorded: false }], never);
    const { path, password } = resticRepository(first.bucket, name);
    weakenKey(join(model, path), password);
    for (const hour of HOURS) await first.backUp(name, hour);
  }
  // An S3 server has no empty directories.
  execFileSync("find", [model, "-type", "d", "-empty", "-delete"]);
  const before = filesOf(model);
  const filesAt = (dir: string): string => join(scratch, "s3/objects/backups", dir);
  for (const dir of dirs) cpSync(model, filesAt(dir), { recursive: true });
  // The port is fixed, so each test has an address of its own.
  const addr = `127.${randomInt(1, 255)}.${randomInt(255)}.9`;
  const s3 = await S3Server.start({ addr, dir: join(scratch, "s3"), command: words => [...words] });
  const proxy = await FaultyS3.start(s3.address);
  t.teardown(() => {
    proxy.stop();
    s3.stop();
  });
  return {
    proxy,
    bytesOf: (dir: string): number =>
      readdirSync(filesAt(dir), { recursive: true, encoding: "utf8" })
        .map(path => statSync(join(filesAt(dir), path), { throwIfNoEntry: false }))
        .reduce((sum, one) => sum + (one?.isFile() ? one.size : 0), 0),
    isUnchanged: (dir: string): boolean => filesOf(filesAt(dir)) === before,
    site: (dir: string, fields: Partial<Bucket> = {}) =>
      new Site(`${proxy.address}/${dir}`, scratch, fields),
  };
}

const dirOf = ({ name }: Action, kind: string, fault: string): string =>
  [name, kind, fault].join("-").replaceAll(" ", "-");

/** Returns false if the action sends no such request. */
async function trial(
  t: Test,
  { proxy, site: siteAt, isUnchanged }: Awaited<ReturnType<typeof world>>,
  action: Action,
  { kind, fault }: Omit<Trouble, "onHit">,
): Promise<boolean> {
  const what = `${action.name}, ${kind}, ${fault}`;
  const dir = dirOf(action, kind, fault);
  const [site, patience] = [siteAt(dir), new AbortController()];
  let isHit = false;
  const onHit = (times: number): void => {
    isHit = true;
    if (fault === "time-out" || times > REFUSALS_MAX) patience.abort(new Error("it was ended"));
  };
  const end = await proxy
    .during(dir, { kind, fault, onHit }, () => action.run(site, patience.signal))
    .then(result => ({ result }), errorMessage);
  const isDone = typeof end !== "string";
  if (isDone) t.strictSame(end.result, action.result, `${what}: the result is right`);
  else t.ok(isHit, `${what}: only a fault makes it fail`, { end });
  const hours = isUnchanged(dir) ? HOURS : (await siteAt(dir).restore(action.of)).reverse();
  const needed = action.name === "retention" ? KEPT_HOURS : HOURS;
  // A server that says so is believed that the file is gone.
  const isDeceived = kind === "DELETE" && fault === "404";
  if (isDone && !isDeceived)
    t.strictSame(hours, action.after ?? HOURS, `${what}: it has had its effect`);
  else
    t.strictSame(
      hours.filter(hour => needed.includes(hour)),
      needed,
      `${what}: earlier backups restore`,
    );
  return isHit;
}

async function everyFault(t: Test): Promise<void> {
  const pairs = ACTIONS.flatMap(action => REQUEST_KINDS.map(kind => ({ action, kind })));
  const place = await world(
    t,
    pairs.flatMap(({ action, kind }) => FAULTS.map(fault => dirOf(action, kind, fault))),
  );
  const met: string[] = [];
  const work = async (): Promise<void> => {
    for (let pair = pairs.shift(); pair !== undefined; pair = pairs.shift()) {
      for (const fault of FAULTS) {
        if (!(await trial(t, place, pair.action, { kind: pair.kind, fault }))) break;
        met.push(`${pair.action.name} ${pair.kind}`);
      }
    }
  };
  await Promise.all(Array.from({ length: TRIALS_AT_ONCE }, work));
  for (const kind of ["LIST", "GET", "PUT", "DELETE"])
    t.ok(met.includes(`retention ${kind}`), kind);
}

const skip = s3Unavailable() ?? false;

t.test("a bucket has one writer, and an upload alone is not a backup", { skip }, async t => {
  const { site } = await world(t, ["shop"]);
  const [production, drill] = [
    site("shop"),
    site("shop", { writer: 21 * MS_PER_HOUR, isPaused: true }),
  ];
  const takeOver = async (one: Site, force: boolean): Promise<void> => {
    one.lastOrder = await one.catalog.takeOver(one.bucket, force, never);
  };
  await production.upload("data", 22, never);
  t.strictSame(await production.restore("data"), [20, 10, 1]);
  await production.backUp("data", 23);
  await t.rejects(takeOver(drill, false), /another cluster has written .* resume --force/);
  await takeOver(drill, true);
  await takeOver(drill, false);
  await drill.backUp("data", 24);
  await t.rejects(production.backUp("data", 25), /another cluster has written/);
  await t.rejects(production.catalog.expire(production.bucket, [], never), /another cluster/);
  await takeOver(production, true);
  await production.backUp("data", 2);
  t.strictSame(await production.restore("data"), [2, 24, 23, 20, 10, 1], "whatever its clock says");
  await t.rejects(drill.backUp("data", 26), /another cluster has written/);

  // A server that was made from a snapshot of production's disk.
  const copy = Object.assign(site("shop"), { lastOrder: production.lastOrder });
  await copy.backUp("data", 27);
  await t.rejects(production.backUp("data", 28), /a copy of its servers .* resume --force/);
  await t.rejects(takeOver(production, false), /a copy of its servers/);
  const listed = await production.catalog.list(production.bucket, "data", never);
  t.strictSame(
    listed.filter(one => one.isForeign).map(({ atMs }) => atMs / MS_PER_HOUR),
    [27, 24],
  );
  await takeOver(production, true);
  await production.catalog.prepare(production.bucket, [], never);
  await t.rejects(copy.backUp("data", 29), /a copy of its servers/);
});

t.test("a full bucket loses its expired backups, and takes new ones again", { skip }, async t => {
  const { site: siteAt, proxy, bytesOf } = await world(t, ["shop"]);
  const site = siteAt("shop");
  // It shares a pack with data that expires, so restic would like to repack it.
  const lasting = randomBytes(MIB);
  for (const hour of [30, 40, 50, 60, 70]) {
    site.files = { lasting, changing: randomBytes(MIB) };
    await site.backUp("data", hour);
  }
  const quota = bytesOf("shop") + 32 * KIB;
  proxy.room = () => quota - bytesOf("shop");
  await site.catalog.expire(site.bucket, [{ name: "data", keep: KEEP }], never, {
    mayBeFull: true,
  });
  t.ok(proxy.room() > 2 * MIB);
  site.files = { lasting, changing: randomBytes(MIB) };
  await site.backUp("data", 80);
  t.strictSame(await site.restore("data"), [80, 70, 60]);
});

t.test("a backup in a host's own copy of the directory is a failure", { skip }, async t => {
  const dir = t.testdir({ shared: {} });
  const [leader, other] = [new Site(join(dir, "shared"), dir), new Site(join(dir, "copy"), dir)];
  await leader.catalog.open(leader.bucket, false, never);
  await leader.backUp("data", 1);
  cpSync(leader.bucket.address, other.bucket.address, { recursive: true });
  const clock: Clock = {
    nowMs: () => realClock.nowMs(),
    monoMs: () => realClock.monoMs(),
    setTimer: (name, ms, fn) => realClock.setTimer(name, name === "sleep" ? 0 : ms, fn),
  };
  const catalog = new Catalog(join(dir, "cache"), clock, () => leader.lastOrder);
  const backUp = async (site: Site, host: string, hour: number) => {
    await site.upload("data", hour, never);
    const backup = { names: ["data"], atMs: hour * MS_PER_HOUR, host };
    await catalog.complete(
      leader.bucket,
      backup,
      async order => {
        leader.lastOrder = order;
      },
      never,
    );
  };
  await t.resolves(backUp(leader, "m2", 2));
  await t.rejects(backUp(other, "m3", 3), /does not see the backup that m3 has written/);
});

t.test("a check notices backups that were deleted", { skip }, async t => {
  const { site: siteAt } = await world(t, ["shop"]);
  const { catalog, bucket } = siteAt("shop");
  const files = openFiles(bucket, realClock, never);
  const check = (fields: Partial<Bucket>, order: number): Promise<void> =>
    catalog.check({ ...bucket, ...fields }, { name: "data", last: { order } }, 1, never);
  const [newest] = await catalog.list(bucket, "data", never);
  const [receipt] = receiptsIn(await files.list("volumes/data/complete"));
  if (newest === undefined || receipt === undefined) throw new Error("the model has no backup");
  await files.remove([`volumes/data/snapshots/${newest.id}`]);
  await t.rejects(
    check({}, receipt.order),
    /lost 1 backup, the last one of 1970-01-01 20:00.* --force/,
  );
  await t.resolves(check({ acceptedOrder: receipt.order + 1 }, receipt.order));
  await files.remove([`volumes/data/complete/${receiptName(receipt)}`]);
  await t.rejects(check({}, receipt.order), /lost the last backup/);
  await t.resolves(check({}, receipt.order - 1), "the state of a drill knows only an earlier one");
});

t.test("no fault harms a backup, with the installed restic", { skip }, everyFault);

const noNewest =
  !existsSync(NEWEST_RESTIC) && `needs: micromamba create -p ${CACHE}/restic -c conda-forge restic`;

t.test("no fault harms a backup, with the newest restic", { skip: skip || noNewest }, async t => {
  process.env["PATH"] = `${NEWEST_RESTIC}:${process.env["PATH"]}`;
  await everyFault(t);
});
