import type { Clock } from "../../base/clock.ts";
import { isSwarmError, SwarmError } from "../../base/errors.ts";
import type { Repository, Snapshot } from "../../model/node/backup-work.ts";
import { CLUSTER_PATH } from "../../recovery/repositories.ts";
import { RECEIPTS_DIR, type Receipt, receiptName, receiptsIn } from "./core/receipts.ts";
import { completeIn, receiptKey, snapshotsIn, type Tagged } from "./core/snapshots.ts";
import type { BucketFiles } from "./files/files.ts";
import { openFiles } from "./files/open.ts";
import { type Pruning, Restic } from "./restic.ts";

export interface Contents {
  /** All snapshots, including images and those that users have made. */
  readonly all: readonly Tagged[];
  /** The newest first. */
  readonly complete: readonly (Tagged & Snapshot)[];
  /** The backups that do not count as complete. */
  readonly unconfirmed: readonly (Tagged & Snapshot)[];
  readonly receipts: readonly Receipt[];
}

const CONFIG = "config";
const KEYS_DIR = "keys";
/** Without a file in one of these, a repository has nothing that could be restored. */
const CONTENT_DIRS = ["snapshots", "index", RECEIPTS_DIR];

/** One repository of restic, with its *receipts*: files that mark snapshots as complete backups. */
export class BackupRepository {
  readonly restic: Restic;
  readonly #path: string;
  readonly #files: BucketFiles;
  readonly #clock: Clock;

  constructor(repository: Repository, cacheDir: string | null, clock: Clock, signal: AbortSignal) {
    const { bucket: address, credentials, path } = repository;
    this.restic = new Restic(repository, cacheDir, clock, signal);
    this.#path = path;
    this.#files = openFiles({ address, credentials }, clock, signal);
    this.#clock = clock;
  }

  /** False only if listings prove that there is no repository, and nothing left of one. */
  async exists(): Promise<boolean> {
    const names = await this.#files.list(this.#path);
    if (names.includes(CONFIG)) return true;
    for (const dir of CONTENT_DIRS.filter(name => names.includes(name))) {
      if ((await this.#list(dir)).length === 0) continue;
      throw new SwarmError(
        "failed_precondition",
        `the bucket has backups in ${this.#path}, but has lost the file ${this.#path}/${CONFIG}: ` +
          "restore its last version at your provider, or move that directory away",
      );
    }
    return false;
  }

  /** Creates the repository unless it exists. restic before 0.17 would overwrite one that it cannot read. */
  async create(): Promise<void> {
    try {
      if (await this.exists()) return;
      // An interrupted `restic init` may have left a key. restic would later try that key for the new
      // repository, and fail.
      const keys = await this.#list(KEYS_DIR);
      await this.#files.remove(keys.map(key => this.#pathOf(KEYS_DIR, key)));
    } catch (error) {
      // A missing S3 bucket is fine here: restic creates it with the first repository.
      if (this.#path !== CLUSTER_PATH || !isSwarmError(error, "not_found")) throw error;
    }
    await this.restic.init();
  }

  /** Lists the snapshots and receipts. All lists are empty if the repository does not exist. */
  async contents(): Promise<Contents> {
    const receipts = receiptsIn(await this.#list(RECEIPTS_DIR));
    const all = receipts.length > 0 || (await this.exists()) ? await this.restic.snapshots() : [];
    const snapshots = snapshotsIn(all);
    const complete = completeIn(snapshots, receipts, this.#clock.nowMs());
    const counted = new Set(complete);
    return {
      all,
      complete,
      unconfirmed: snapshots.filter(snapshot => !counted.has(snapshot)),
      receipts,
    };
  }

  /** The receipts whose snapshots were deleted by somebody else, the last one first. */
  async orphanedReceipts({ complete, receipts }: Contents): Promise<readonly Receipt[]> {
    const keys = new Set(complete.map(receiptKey));
    const orphans = receipts.filter(receipt => !keys.has(receiptKey(receipt)));
    if (orphans.length === 0) return [];
    // A clean-up may have removed both receipt and snapshot between the two listings, which is no loss.
    // That happens if a restored test cluster checks the bucket while the original uses it. So list the
    // receipts again.
    const names = new Set(await this.#list(RECEIPTS_DIR));
    return orphans.filter(receipt => names.has(receiptName(receipt)));
  }

  /** Removes snapshots. Their receipts are removed first, so that a listed backup is always whole. */
  async forget(
    { receipts }: Contents,
    snapshots: readonly Tagged[],
    pruning: Pruning,
  ): Promise<void> {
    const keys = new Set(snapshotsIn(snapshots).map(receiptKey));
    const old = receipts.filter(receipt => keys.has(receiptKey(receipt)));
    await this.#files.remove(old.map(receipt => this.#pathOf(RECEIPTS_DIR, receiptName(receipt))));
    await this.restic.forget(
      snapshots.map(({ id }) => id),
      pruning,
    );
  }

  #list(dir: string): Promise<readonly string[]> {
    return this.#files.list(`${this.#path}/${dir}`);
  }

  #pathOf(dir: string, name: string): string {
    return `${this.#path}/${dir}/${name}`;
  }
}
