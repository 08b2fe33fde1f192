import { existsSync, lstatSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { json } from "node:stream/consumers";
import type { Clock } from "../../base/clock.ts";
import { isDiskFull, SwarmError } from "../../base/errors.ts";
import { KIB } from "../../base/units.ts";
import { boundedText, countOf, fieldsOf, itemsOf } from "../../model/api/untrusted.ts";
import type { Repository } from "../../model/node/backup-work.ts";
import type { DiskAmount } from "../../model/node/volume-work.ts";
import { CLUSTER_PATH } from "../../recovery/repositories.ts";
import {
  type ProgramEnd,
  type ProgramOptions,
  runProgram,
  WITH_DAEMON,
} from "../volumes/host/programs.ts";
import { withoutKeys } from "./core/address.ts";
import type { Tagged } from "./core/snapshots.ts";
import { loginFailure } from "./files/sftp.ts";
import { STALL_MINUTES, StallWatch } from "./stall-watch.ts";

/** Versions of restic before 0.14 cannot read compressed repositories. */
const OLDEST_MINOR = 14;
/** From this version on, restic restores sparse files with their holes. */
const SPARSE_MINOR = 15;
const LOCKED = "repository is already locked";
/** Matches restic's warning about snapshots that it cannot read. It still succeeds, without them. */
const UNREAD = /could not load|failed to load|^Ignoring /m;
const RETRY = /returned error, retrying|operation successful after/;
const DISK_ADVICE = ". The disk of the node or of the bucket is full: free space there";
const QUOTED_LINES_MAX = 3;
const NO_SESSION = "unable to start the sftp session";

/** Returns restic's minor version, or infinity from 1.0 on. Throws if restic is missing or too old. */
export async function checkRestic(signal: AbortSignal): Promise<number> {
  const { code, stdout } = await runProgram(["sh", "-c", "restic version"], { signal });
  const [version = "", major = "", minor = ""] = /(\d+)\.(\d+)\.\d+/.exec(stdout) ?? [];
  if (code !== 0)
    throw failure("restic is not installed: install it, for example with apt install restic");
  if (Number(major) > 0) return Number.POSITIVE_INFINITY;
  if (Number(minor) >= OLDEST_MINOR) return Number(minor);
  throw failure(
    `restic ${version} is too old: put 0.${OLDEST_MINOR} or newer into /usr/local/bin, from ` +
      "https://github.com/restic/restic/releases",
  );
}

export function failure(text: string): SwarmError {
  return new SwarmError("failed_precondition", text);
}

export interface Pruning {
  /** Do not repack files that are partly in use, because that needs room in the bucket. */
  readonly mayBeFull?: boolean;
  /** The last attempt has failed, and may have removed snapshots without their data. */
  readonly isUnfinished?: boolean;
}

type RunOptions = Pick<ProgramOptions, "cwd" | "write" | "read">;

/** What a snapshot has: a directory below `cwd`, or one file that `write` produces. */
export type Content =
  | { readonly cwd: string; readonly folder: string }
  | { readonly file: string; readonly write: NonNullable<RunOptions["write"]> };

/** Runs restic on one repository. Reading takes no lock, so it writes nothing to the bucket. */
export class Restic {
  readonly #repository: Repository;
  readonly #cacheDir: string | null;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  #minor: number | undefined;

  constructor(repository: Repository, cacheDir: string | null, clock: Clock, signal: AbortSignal) {
    this.#repository = repository;
    this.#cacheDir = cacheDir;
    this.#clock = clock;
    this.#signal = signal;
  }

  /** Creates the repository. Call it only if a listing has shown none: see `BackupRepository.create`. */
  async init(): Promise<void> {
    await checkRestic(this.#signal);
    await this.#runOrThrow(["init"]);
  }

  /** Tests the connection: rejects unless restic finds the repository. A wrong password proves that too. */
  async reach(): Promise<void> {
    const end = await this.#run(["list", "keys", "--no-lock"]);
    if (end.code !== 0 && !end.stderr.includes("wrong password")) throw this.#failureOf(end);
  }

  /** Lists the snapshots. Rejects unless restic could read every one. */
  async snapshots(): Promise<readonly Tagged[]> {
    return itemsOf(await this.#json(["snapshots"]), Number.POSITIVE_INFINITY, item => {
      const { id, tags } = fieldsOf(item);
      return {
        id: boundedText(id),
        tags: itemsOf(tags, Number.POSITIVE_INFINITY, tag => boundedText(tag)),
      };
    });
  }

  /** The total length of a snapshot's files, and the number of its files and directories. */
  async sizeOf(id: string): Promise<DiskAmount> {
    const size = fieldsOf(await this.#json(["stats", "--mode", "restore-size", id]));
    return { bytes: countOf(size["total_size"]), files: countOf(size["total_file_count"]) };
  }

  /** The sum of the lengths of the files below these paths of a snapshot's `folder`. */
  async lengthOf(id: string, folder: string, paths: readonly string[]): Promise<number> {
    let length = 0;
    const read = async (input: Readable): Promise<void> => {
      for await (const line of createInterface({ input }))
        length += countOf(fieldsOf(JSON.parse(line))["size"]);
    };
    const wanted = paths.map(path => resolve("/", folder, `./${path}`));
    await this.#runOrThrow(["ls", "--no-lock", "--json", "--recursive", id, ...wanted], { read });
    return length;
  }

  /** Whether `restore` gives sparse files their holes again. */
  async keepsHoles(): Promise<boolean> {
    this.#minor ??= await checkRestic(this.#signal);
    return this.#minor >= SPARSE_MINOR;
  }

  /** Makes a snapshot. Even if this rejects, a snapshot may exist, and it may lack files. */
  async backUp(content: Content, atMs: number, tags: readonly string[]): Promise<void> {
    const time = new Date(atMs).toISOString().slice(0, 19).replace("T", " ");
    const source =
      "file" in content ? ["--stdin", "--stdin-filename", content.file] : [content.folder];
    const flags = ["--host", "swarmd", "--time", time, "--tag", tags.join(",")];
    await this.#locking(["backup", ...flags, ...source], content);
  }

  /**
   * Fills `dir` from the snapshot's directory of the same name, or only with some `paths` in it.
   * Anything else that another node has put into the snapshot is ignored.
   */
  async restore(
    id: string,
    dir: string,
    { isVerified = false, paths = [] }: { isVerified?: boolean; paths?: readonly string[] } = {},
  ): Promise<void> {
    const flags = [
      ...((await this.keepsHoles()) ? ["--sparse"] : []),
      ...(isVerified ? ["--verify"] : []),
      // Without `paths`, the empty path selects the whole directory. `--include` takes a pattern, so
      // wildcards in names are escaped.
      ...(paths.length === 0 ? [""] : paths).map(path => {
        return `--include=${join("/", basename(dir), path).replace(/[\\*?[]/g, "\\$&")}`;
      }),
    ];
    await this.#runOrThrow(["restore", "--no-lock", id, "--target", dirname(dir), ...flags]);
    if (!lstatSync(dir).isDirectory()) throw failure(`snapshot ${id} does not have a directory`);
    const missing = paths.find(path => !hasEntry(dir, path));
    if (missing !== undefined)
      throw new SwarmError("not_found", `the backup has no file ${missing}`);
  }

  /** Checks that all snapshots have their data, and reads a random part of about this size. */
  check(sampleBytes: number): Promise<void> {
    const sample = `--read-data-subset=${Math.ceil(sampleBytes / KIB)}K`;
    // With the cache, the lists of files are downloaded only once.
    return this.#runOrThrow(["check", "--no-lock", "--with-cache", sample]);
  }

  /** Passes a snapshot's file to `read`. Rejects if it was incomplete, even after `read` has seen its end. */
  dump(id: string, file: string, read: (content: Readable) => Promise<void>): Promise<void> {
    return this.#runOrThrow(["dump", "--no-lock", id, `/${file}`], { read });
  }

  /** Removes snapshots, and the data that no other one needs. */
  async forget(ids: readonly string[], { mayBeFull, isUnfinished }: Pruning = {}): Promise<void> {
    const flags = mayBeFull ? ["--max-repack-size", "0"] : [];
    if (ids.length > 0) await this.#locking(["forget", "--prune", ...flags, ...ids]);
    else if (isUnfinished) await this.#locking(["prune", ...flags]);
  }

  /** Runs a command that locks the repository. If it is locked, removes stale locks and tries once more. */
  async #locking(args: readonly string[], options: RunOptions = {}): Promise<void> {
    let end = await this.#run(args, options);
    if (end.code !== 0 && end.stderr.includes(LOCKED)) {
      await this.#runOrThrow(["unlock"]);
      end = await this.#run(args, options);
    }
    if (end.code !== 0) throw this.#failureOf(end);
  }

  async #json(args: readonly string[]): Promise<unknown> {
    let answer: unknown;
    const end = await this.#run([...args, "--no-lock", "--json"], {
      read: async output => {
        // After an error the output is empty, and restic's own message says more.
        answer = await json(output).catch(() => undefined);
      },
    });
    if (end.code !== 0 || UNREAD.test(end.stderr)) throw this.#failureOf(end);
    if (answer === undefined) throw failure(`restic: the output of ${args[0]} is not valid JSON`);
    return answer;
  }

  async #runOrThrow(args: readonly string[], options: RunOptions = {}): Promise<void> {
    const end = await this.#run(args, options);
    if (end.code !== 0) throw this.#failureOf(end);
  }

  async #run(args: readonly string[], options: RunOptions = {}): Promise<ProgramEnd> {
    const { bucket, path, credentials, password } = this.#repository;
    if (bucket.startsWith("/")) this.#checkMounted(args[0] === "init");
    const cache =
      this.#cacheDir === null ? ["--no-cache"] : ["--cache-dir", this.#cacheDir, "--cleanup-cache"];
    // Pass secrets in the environment, because other users can read a command line.
    const env = {
      ...credentials,
      RESTIC_REPOSITORY: `${bucket}/${path}`,
      RESTIC_PASSWORD: password,
      TZ: "UTC",
    };
    const command = [...WITH_DAEMON, "restic", "--quiet", ...cache, ...args];
    const watch = new StallWatch(this.#clock);
    const onStart = watch.start.bind(watch);
    const end = await runProgram(command, {
      ...options,
      env,
      onStart,
      signal: this.#signal,
    }).finally(() => watch.stop());
    if (!watch.hasKilled) return end;
    const stall = `no progress for ${STALL_MINUTES} minutes: is the bucket full, or its server down?`;
    return { ...end, stderr: `${stall}\n${end.stderr}` };
  }

  /** Throws unless the bucket's directory is mounted. Otherwise restic would write to the host's own disk. */
  #checkMounted(isNew: boolean): void {
    const { bucket, path } = this.#repository;
    // An unmounted mount point exists too, so look for the file `config` of the cluster's repository. That
    // repository is created first, and only then must the bare directory be enough.
    const isFirst = isNew && path === CLUSTER_PATH;
    if (existsSync(isFirst ? bucket : join(bucket, CLUSTER_PATH, "config"))) return;
    const problem = isFirst ? "does not exist" : "does not have the bucket";
    throw failure(`directory ${bucket} ${problem}: mount it on every host`);
  }

  #failureOf({ code, stderr }: ProgramEnd): SwarmError {
    if (stderr.includes(NO_SESSION)) {
      const [, why = "ssh has failed"] = /.*subprocess ssh: ([^\r\n]*)/s.exec(stderr) ?? [];
      return loginFailure(why);
    }
    const { credentials, password } = this.#repository;
    const lines = [...new Set(stderr.split("\n").filter(line => line.trim() !== ""))];
    // Keep only the last message about a retry, because the others would crowd out the real error.
    const last = lines.findLast(line => RETRY.test(line));
    const relevant = lines.filter(line => line === last || !RETRY.test(line));
    const quoted = relevant.slice(0, QUOTED_LINES_MAX).join("; ") || `exit code ${code}`;
    const advice = isDiskFull(stderr) ? DISK_ADVICE : "";
    return failure(`restic: ${withoutKeys(quoted, { ...credentials, password })}${advice}`);
  }
}

/** Whether the path exists in `dir`. Follows no link, because a link may lead to the host's files. */
function hasEntry(dir: string, path: string): boolean {
  let parent = dir;
  for (const name of path.split("/").filter(part => part !== "" && part !== ".")) {
    if (!lstatSync(parent).isDirectory()) return false;
    parent = join(parent, name);
    if (!lstatSync(parent, { throwIfNoEntry: false })) return false;
  }
  return true;
}
