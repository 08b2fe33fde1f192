import { type Clock, sleep } from "../../base/clock.ts";
import type { SwarmError } from "../../base/errors.ts";
import type { BucketCatalog, BucketClaim, LastUser } from "../../control/ports.ts";
import type { ListedBackup } from "../../model/answers/bucket-views.ts";
import type { Snapshot } from "../../model/node/backup-work.ts";
import { type Bucket, type BucketAccess, CLUSTER_BACKUP } from "../../model/state/bucket-rows.ts";
import { plural } from "../../model/text/amounts.ts";
import { resticRepository } from "../../recovery/repositories.ts";
import { projectBackups } from "./core/project-backups.ts";
import {
  isForeign,
  lastFoundingIn,
  RECEIPTS_DIR,
  type Receipt,
  receiptName,
  receiptsIn,
  recoveryName,
  WRITER_DIR,
  writerOf,
} from "./core/receipts.ts";
import { expired, type Retained } from "./core/retention.ts";
import { isPartial, receiptKey, tagValues } from "./core/snapshots.ts";
import type { BucketFiles } from "./files/files.ts";
import { openFiles } from "./files/open.ts";
import { quickly } from "./quickly.ts";
import { BackupRepository, type Contents } from "./repository.ts";
import { failure, type Pruning } from "./restic.ts";

const ANSWER_LIMIT_MS = 25_000;
/** The waits for a backup to appear in a shared directory. Network file systems may show a new file late. */
const SHARED_WAITS_MS = [0, 5_000, 15_000, 40_000];

/** Which backups of a volume must stay: its retention rule, and those that releases need. */
type RetentionRules = Pick<Retained<Snapshot>, "keep" | "pinned">;

/** A repository, by the name of its volume or `CLUSTER_BACKUP`. */
export interface Expected {
  readonly name: string;
  /** Whether the cluster's state says that the repository has backups. */
  readonly isRecorded: boolean;
}

interface Uploaded {
  readonly names: readonly string[];
  readonly atMs: number;
  /** The host that has uploaded the backup. Undefined if it is this host. */
  readonly host?: string | undefined;
}

/**
 * Knows which backups a bucket has, and which cluster may write to it. An upload counts as a backup only
 * once it has a receipt (core/receipts.ts). Only the leader creates repositories, writes receipts and
 * removes backups, so an upload by a node that was cut off never counts.
 *
 * A *receipt* is a small file whose name has an *order*, a sequence number across the bucket, and a
 * *writer*, the time at which the writing cluster was created or restored. Each repository has the receipts
 * of its backups, and `WRITER_DIR` has the bucket's last one. A backup is *foreign* if another cluster has
 * made it since this one began.
 */
export class Catalog implements BucketCatalog {
  readonly #cacheDir: string;
  readonly #clock: Clock;
  readonly #lastOrder: () => number;
  /** `HOST:PATH` of each host that is known to share the bucket's directory with this one. */
  readonly #sharing = new Set<string>();

  /** `lastOrder` returns the order of this cluster's last receipt, which rises with each backup. */
  constructor(cacheDir: string, clock: Clock, lastOrder: () => number) {
    this.#lastOrder = lastOrder;
    this.#cacheDir = cacheDir;
    this.#clock = clock;
  }

  /**
   * Opens the bucket, proves that the keys can write and read, and returns who used it last. Each step
   * has its own time limit, because restic starts slowly on a small host that is making backups.
   */
  async open(access: BucketAccess, isRecorded: boolean, outer: AbortSignal): Promise<LastUser> {
    await this.#quickly(access, outer, signal =>
      this.#create(access, { name: CLUSTER_BACKUP, isRecorded }, signal),
    );
    const [newest] = await this.#quickly(access, outer, async signal => {
      const repository = this.#repository(access, CLUSTER_BACKUP, signal, null);
      if (await repository.exists()) return (await repository.contents()).complete;
      throw failure(
        "what was written to it cannot be listed. If the host name begins with the bucket's name, " +
          "remove it there",
      );
    });
    const [last] = await this.#quickly(access, outer, async signal => {
      const files = openFiles(access, this.#clock, signal);
      const probe = [`${WRITER_DIR}/probe`];
      await files.put(probe);
      await files.remove(probe);
      return receiptsIn(await files.list(WRITER_DIR));
    });
    return { clusterId: newest && tagValues(newest, "cluster")[0], writer: last?.writer };
  }

  /** The complete backups, the newest first. */
  list(bucket: BucketClaim, name: string, outer: AbortSignal): Promise<readonly ListedBackup[]> {
    return this.#quickly(bucket, outer, async signal => {
      const { complete, receipts } = await this.#repository(bucket, name, signal).contents();
      const writer = writerOf(bucket);
      const lastOrder = this.#lastOrder();
      // Until a restored cluster takes the bucket over, the backups of its original are not foreign.
      const others = bucket.isPaused
        ? []
        : receipts.filter(receipt => isForeign(receipt, writer, lastOrder));
      const keys = new Set(others.map(receiptKey));
      const orders = new Map(receipts.map(receipt => [receiptKey(receipt), receipt.order]));
      return complete.map(({ tags, ...snapshot }) => {
        const order = orders.get(receiptKey(snapshot));
        return { ...snapshot, ...(order && { order }), isForeign: keys.has(receiptKey(snapshot)) };
      });
    });
  }

  /** The names (`nameOnNode`) of the images in the bucket. */
  images(access: BucketAccess, outer: AbortSignal): Promise<readonly string[]> {
    return this.#quickly(access, outer, async signal => {
      const all = await this.#repository(access, CLUSTER_BACKUP, signal).restic.snapshots();
      return all.flatMap(snapshot => tagValues(snapshot, "image"));
    });
  }

  /** STORED(0.3): whether a backup without a receipt provably lacks files. */
  isPartial(
    access: BucketAccess,
    name: string,
    snapshot: Snapshot,
    outer: AbortSignal,
  ): Promise<boolean> {
    return this.#quickly(access, outer, async signal => {
      return isPartial(
        snapshot,
        await this.#repository(access, name, signal).restic.sizeOf(snapshot.id),
      );
    });
  }

  /**
   * Makes this cluster the bucket's writer. Without `force`, it throws if another cluster has written
   * since this one began. Returns the order of the bucket's last receipt.
   */
  takeOver(bucket: BucketClaim, force: boolean, outer: AbortSignal): Promise<number> {
    return this.#quickly(bucket, outer, async signal => {
      const files = openFiles(bucket, this.#clock, signal);
      // Backups are paused in a restored cluster until it takes over. A cluster that is not paused has
      // nothing to take over, and just checks that it is still the writer.
      if (!force && !bucket.isPaused)
        return (await this.#ownReceipts(files, bucket))[0]?.order ?? 0;
      const receipts = receiptsIn(await files.list(WRITER_DIR));
      const [last] = receipts;
      const writer = writerOf(bucket);
      // `writer` is the time at which this cluster began, so a later backup is that of another cluster.
      if (!force && last?.writer !== writer) {
        if (last && isForeign(last, writer, this.#lastOrder())) throw otherWriter(last.atMs);
        // STORED(0.3): that release leaves no receipts, so look at its hourly backups of the state.
        const [state] = (await this.#repository(bucket, CLUSTER_BACKUP, signal).contents())
          .complete;
        if (state && state.atMs > writer) throw otherWriter(state.atMs);
      }
      const order = Math.max(last?.order ?? 0, this.#lastOrder()) + 1;
      await write(files, { order, writer, atMs: this.#clock.nowMs() }, [], receipts);
      // Another cluster had replaced this one, and the user has chosen this one after all. Leave a marker,
      // from which the other cluster learns that it is now the replaced one.
      if (bucket.replacedAtMs)
        await files.put([`${WRITER_DIR}/${recoveryName(this.#clock.nowMs())}`]);
      return order;
    });
  }

  /**
   * Returns when the newest cluster that has used the bucket was created, restored or recovered. If this
   * cluster was recovered after that, it leaves a marker for the cluster that it has replaced.
   */
  compareFoundings(bucket: BucketClaim, outer: AbortSignal): Promise<number> {
    return this.#quickly(bucket, outer, async signal => {
      const files = openFiles(bucket, this.#clock, signal);
      const names = await files.list(WRITER_DIR);
      const lastMs = lastFoundingIn(names);
      const { recoveredAtMs = 0 } = bucket;
      if (lastMs === 0 && this.#lastOrder() > 0) throw failure("it is empty, or not mounted");
      if (lastMs > 0 && recoveredAtMs > lastMs)
        await files.put([`${WRITER_DIR}/${recoveryName(recoveredAtMs)}`]);
      return lastMs;
    });
  }

  /**
   * Creates missing repositories before a backup. Throws if this cluster must not write, or if backups have
   * disappeared.
   */
  async prepare(bucket: Bucket, all: readonly Expected[], signal: AbortSignal): Promise<void> {
    await this.#ownReceipts(openFiles(bucket, this.#clock, signal), bucket);
    for (const expected of all) await this.#create(bucket, expected, signal);
  }

  /**
   * Writes the receipt that makes an uploaded backup count, and returns its order. It first calls
   * `record`, which stores that order in the state.
   */
  async complete(
    bucket: Bucket,
    { names, atMs, host }: Uploaded,
    record: (order: number) => Promise<void>,
    signal: AbortSignal,
  ): Promise<number> {
    const files = openFiles(bucket, this.#clock, signal);
    const dirs = names.map(name => `${resticRepository(bucket, name).path}/${RECEIPTS_DIR}`);
    const earlier = await this.#ownReceipts(files, bucket);
    let last = Math.max(earlier[0]?.order ?? 0, this.#lastOrder());
    // Check each repository too, because a copied bucket may lack the receipt in `WRITER_DIR`.
    for (const dir of dirs) last = Math.max(last, receiptsIn(await files.list(dir))[0]?.order ?? 0);
    await record(last + 1);
    await write(files, { order: last + 1, writer: writerOf(bucket), atMs }, dirs, earlier);
    const isDirectory = bucket.address.startsWith("/");
    if (host !== undefined && isDirectory)
      await this.#checkShared(bucket, { names, atMs, host }, signal);
    return last + 1;
  }

  /**
   * Throws unless the leader sees the backup that `host` has written to the bucket's directory. If the
   * directory were local to that host, its backups would be lost with it.
   */
  async #checkShared(
    bucket: Bucket,
    { names: [name = ""], atMs, host }: Uploaded,
    signal: AbortSignal,
  ): Promise<void> {
    const key = `${host}:${bucket.address}`;
    if (this.#sharing.has(key)) return;
    for (const waitMs of SHARED_WAITS_MS) {
      await sleep(this.#clock, waitMs, signal);
      const { complete } = await this.#repository(bucket, name, signal).contents();
      if (complete.some(snapshot => snapshot.atMs === atMs)) {
        this.#sharing.add(key);
        return;
      }
    }
    throw failure(
      `the leader does not see the backup that ${host} has written to ${bucket.address}: ` +
        "mount the same remote file system there on every host, or use an S3 or sftp bucket",
    );
  }

  /**
   * Removes the old backups of volumes that are copied together, and images that no state needs.
   *
   * @param project - all volumes of their project, which are needed to tell which backups are complete.
   */
  async expire(
    bucket: Bucket,
    volumes: readonly (RetentionRules & { readonly name: string })[],
    signal: AbortSignal,
    { project = [], ...pruning }: Pruning & { readonly project?: readonly string[] } = {},
  ): Promise<void> {
    await this.#ownReceipts(openFiles(bucket, this.#clock, signal), bucket);
    const all: (Contents & RetentionRules & { readonly repository: BackupRepository })[] = [];
    for (const { name, ...rules } of volumes) {
      const repository = this.#repository(bucket, name, signal);
      all.push({ ...(await repository.contents()), ...rules, repository });
    }
    const histories = new Map<string, readonly ListedBackup[]>();
    for (const name of project.length > 1 ? project : [])
      histories.set(name, await this.list(bucket, name, signal));
    const expiredByVolume = expired(all, projectBackups(histories));
    for (const [i, contents] of all.entries()) {
      const old = new Set(expiredByVolume[i]);
      const kept = [...contents.complete, ...contents.unconfirmed].filter(
        snapshot => !old.has(snapshot),
      );
      const needed = new Set(kept.flatMap(snapshot => tagValues(snapshot, "needs")));
      const released = new Set([...old].flatMap(snapshot => tagValues(snapshot, "needs")));
      // An image goes if no remaining backup needs it. After a failed backup (`mayBeFull`), it goes only if
      // a removed backup needed it: the others were uploaded by the failed backup, and its retry needs
      // them.
      const isUnused = (name: string): boolean =>
        !needed.has(name) && (!pruning.mayBeFull || released.has(name));
      const unused = contents.all.filter(snapshot => tagValues(snapshot, "image").some(isUnused));
      await contents.repository.forget(contents, [...old, ...unused], pruning);
    }
  }

  /**
   * Checks that the repository still has its backups, and their data. Reads about `bytes` of the data.
   * @param last - the last backup that the state records.
   */
  async check(
    bucket: Bucket,
    { name, last }: { readonly name: string; readonly last: { readonly order?: number } | null },
    bytes: number,
    signal: AbortSignal,
  ): Promise<void> {
    const repository = this.#repository(bucket, name, signal);
    const contents = await repository.contents();
    const orphans = await repository.orphanedReceipts(contents);
    // A receipt without its snapshot proves a loss. A user has accepted the losses up to `acceptedOrder`.
    const lost = orphans.filter(({ order }) => order > (bucket.acceptedOrder ?? 0));
    if (lost[0] !== undefined) {
      throw deleted(`${plural(lost.length, "backup")}, the last one of ${timeText(lost[0].atMs)}`);
    }
    const hasLast = (order = 0): boolean =>
      contents.complete.length > 0 && (contents.receipts[0]?.order ?? 0) >= order;
    if (last !== null && !hasLast(last.order)) throw deleted("the last backup");
    await repository.restic.check(bytes);
  }

  /** Creates a new repository. If the state records backups in it, throws unless it still exists. */
  async #create(
    access: BucketAccess,
    { name, isRecorded }: Expected,
    signal: AbortSignal,
  ): Promise<void> {
    const repository = this.#repository(access, name, signal);
    if (!isRecorded) return repository.create();
    if (await repository.exists()) return;
    throw failure(
      `the bucket has lost the backups in ${resticRepository(access, name).path}: check its address or ` +
        "its mount. If they are gone permanently, start anew: swarmd bucket resume --force",
    );
  }

  /** The receipts in `WRITER_DIR`. Throws if they show that another cluster now uses the bucket. */
  async #ownReceipts(files: BucketFiles, bucket: BucketClaim): Promise<readonly Receipt[]> {
    // A replaced cluster must not write, or a backup of its outdated data would become the newest.
    if (bucket.replacedAtMs) throw otherWriter(bucket.replacedAtMs);
    const receipts = receiptsIn(await files.list(WRITER_DIR));
    const [last] = receipts;
    if (last === undefined) return receipts;
    if (last.writer !== writerOf(bucket)) throw otherWriter(last.atMs);
    if (isForeign(last, last.writer, this.#lastOrder())) throw unknownBackup(last.atMs);
    return receipts;
  }

  #repository(
    access: BucketAccess,
    name: string,
    signal: AbortSignal,
    cacheDir: string | null = this.#cacheDir,
  ): BackupRepository {
    return new BackupRepository(resticRepository(access, name), cacheDir, this.#clock, signal);
  }

  #quickly<T>(
    { address }: BucketAccess,
    signal: AbortSignal,
    ask: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return quickly({ address, clock: this.#clock, limitMs: ANSWER_LIMIT_MS }, signal, ask);
  }
}

/** Writes the receipt into the directories and into `WRITER_DIR`, where it replaces the earlier receipts. */
async function write(
  files: BucketFiles,
  receipt: Receipt,
  dirs: readonly string[],
  earlier: readonly Receipt[],
): Promise<void> {
  await files.put([WRITER_DIR, ...dirs].map(dir => `${dir}/${receiptName(receipt)}`));
  await files.remove(earlier.map(other => `${WRITER_DIR}/${receiptName(other)}`));
}

function timeText(atMs: number): string {
  return `${new Date(atMs).toISOString().slice(0, 19).replace("T", " ")} UTC`;
}

function deleted(what: string): SwarmError {
  return failure(
    `the bucket has lost ${what}. Find out who deletes files there, such as a lifecycle rule. ` +
      "Restore them at your provider, or accept the loss: swarmd bucket resume --force",
  );
}

function otherWriter(atMs: number): SwarmError {
  return failure(
    `another cluster has written to the bucket at ${timeText(atMs)}. Only one may use it. If the ` +
      "other one is off permanently, take the bucket over: swarmd bucket resume --force",
  );
}

function unknownBackup(atMs: number): SwarmError {
  return failure(
    `the bucket has a backup of ${timeText(atMs)} that this cluster does not know: a copy of its ` +
      "servers has run, or they were reset to a snapshot. To continue with the present data, " +
      "switch such a copy off, and run: swarmd bucket resume --force",
  );
}
