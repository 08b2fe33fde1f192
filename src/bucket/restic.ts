import { existsSync, lstatSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { Readable } from "node:stream";
import { json } from "node:stream/consumers";
import type { Clock } from "../base/clock.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import { fieldsOf, itemsOf, textOf } from "../model/api/untrusted.ts";
import type { Repository } from "../model/node/backup-work.ts";
import { CLUSTER_PATH } from "../recovery/repositories.ts";
import {
  type ProgramEnd,
  type ProgramOptions,
  runProgram,
  WITH_DAEMON,
} from "../volumes/host/programs.ts";
import type { Tagged } from "./core/snapshots.ts";
import { STALL_MINUTES, StallWatch } from "./stall-watch.ts";

/** Earlier versions cannot read compressed repositories. */
const OLDEST_MINOR = 14;
const SPARSE_MINOR = 15;
/** A repository that is missing or locked: 1 before restic 0.17, which tells them apart. */
const MENDABLE_CODES: readonly (number | null)[] = [1, 10, 11];
const QUOTED_LINES_MAX = 3;
const NO_SESSION = "unable to start the sftp session";

/** Returns the number behind `0.` in restic's version. Throws with the remedy if it is too old. */
export async function checkRestic(signal: AbortSignal): Promise<number> {
  const { code, stdout } = await runProgram(["sh", "-c", "restic version"], { signal });
  const [version = "", major = "", minor = ""] = /(\d+)\.(\d+)\.\d+/.exec(stdout) ?? [];
  if (code !== 0) throw failure("restic is not installed: run apt install restic");
  if (Number(major) > 0) return Number.POSITIVE_INFINITY;
  if (Number(minor) >= OLDEST_MINOR) return Number(minor);
  throw failure(
    `restic ${version} is too old: put 0.${OLDEST_MINOR} or newer into /usr/local/bin, from ` +
      "https://github.com/restic/restic/releases",
  );
}

function failure(text: string): SwarmError {
  return new SwarmError("failed_precondition", text);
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

  constructor(repository: Repository, cacheDir: string | null, clock: Clock, signal: AbortSignal) {
    this.#repository = repository;
    this.#cacheDir = cacheDir;
    this.#clock = clock;
    this.#signal = signal;
  }

  /** Creates the repository if necessary. Returns its snapshots, which proves the password. */
  async open(): Promise<readonly Tagged[]> {
    const end = await this.#run(["init"]);
    if (end.code === 0) return [];
    if (end.stderr.includes(NO_SESSION)) throw this.#failureOf(end);
    return this.snapshots().catch((error: unknown) => {
      this.#signal.throwIfAborted();
      const [ofReading, ofCreating] = [errorMessage(error), this.#failureOf(end).message];
      if (ofReading === ofCreating) throw error;
      throw failure(
        "check its address, the credentials and the recovery file\n" +
          `${ofReading}\nIt cannot be created: ${ofCreating}`,
      );
    });
  }

  /** Rejects unless restic finds the repository. The password may be wrong. */
  async reach(): Promise<void> {
    const end = await this.#run(["list", "keys", "--no-lock"]);
    if (end.code !== 0 && !end.stderr.includes("wrong password")) throw this.#failureOf(end);
  }

  async snapshots(): Promise<readonly Tagged[]> {
    let list: unknown;
    await this.#must(["snapshots", "--no-lock", "--json"], {
      read: async output => {
        // After an error the output is empty, and restic's own message says more.
        list = await json(output).catch(() => undefined);
      },
    });
    if (list === undefined) throw failure("restic: its list of snapshots is not valid JSON");
    return itemsOf(list, Number.POSITIVE_INFINITY, item => {
      const { id, tags } = fieldsOf(item);
      return { id: textOf(id), tags: itemsOf(tags, Number.POSITIVE_INFINITY, tag => textOf(tag)) };
    });
  }

  /** The repository is created for the first backup. Locks of processes that have died are removed. */
  async backUp(content: Content, atMs: number, tags: readonly string[]): Promise<void> {
    const time = new Date(atMs).toISOString().slice(0, 19).replace("T", " ");
    const source =
      "file" in content ? ["--stdin", "--stdin-filename", content.file] : [content.folder];
    const flags = ["--host", "swarmd", "--time", time, "--tag", tags.join(",")];
    const run = (): Promise<ProgramEnd> => this.#run(["backup", ...flags, ...source], content);
    let end = await run();
    if (MENDABLE_CODES.includes(end.code)) {
      const succeeds = async (command: string): Promise<boolean> =>
        (await this.#run([command])).code === 0;
      if ((await succeeds("init")) || (await succeeds("unlock"))) end = await run();
    }
    if (end.code !== 0) throw this.#failureOf(end);
  }

  /** Fills `dir` from the folder of the same name. Whatever else another node has put there is left out. */
  async restore(id: string, dir: string, options: { isVerified: boolean }): Promise<void> {
    const flags = [
      ...((await checkRestic(this.#signal)) >= SPARSE_MINOR ? ["--sparse"] : []),
      ...(options.isVerified ? ["--verify"] : []),
    ];
    const place = ["--target", dirname(dir), "--include", `/${basename(dir)}`];
    await this.#must(["restore", "--no-lock", id, ...place, ...flags]);
    if (!lstatSync(dir).isDirectory()) throw failure(`snapshot ${id} does not have a directory`);
  }

  /** Rejects if the file was incomplete, also after `read` has seen its end. */
  dump(id: string, file: string, read: (content: Readable) => Promise<void>): Promise<void> {
    return this.#must(["dump", "--no-lock", id, `/${file}`], { read });
  }

  /** Removes snapshots, and the data that no other one needs. */
  async forget(ids: readonly string[]): Promise<void> {
    if (ids.length === 0) return;
    await this.#must(["unlock"]);
    await this.#must(["forget", "--prune", ...ids]);
  }

  async #must(args: readonly string[], options: RunOptions = {}): Promise<void> {
    const end = await this.#run(args, options);
    if (end.code !== 0) throw this.#failureOf(end);
  }

  async #run(args: readonly string[], options: RunOptions = {}): Promise<ProgramEnd> {
    const { bucket, path, credentials, password } = this.#repository;
    if (bucket.startsWith("/")) this.#checkMounted(args[0] === "init");
    const cache =
      this.#cacheDir === null ? ["--no-cache"] : ["--cache-dir", this.#cacheDir, "--cleanup-cache"];
    // Other users can read a command line, but not an environment.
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

  /** Without its mount, restic would write to the host's own disk. */
  #checkMounted(isNew: boolean): void {
    const { bucket, path } = this.#repository;
    const isFirst = isNew && path === CLUSTER_PATH;
    if (existsSync(isFirst ? bucket : join(bucket, CLUSTER_PATH, "config"))) return;
    const lack = isFirst ? "does not exist" : "does not have the bucket";
    throw failure(`directory ${bucket} ${lack}: mount it on every host`);
  }

  #failureOf({ code, stderr }: ProgramEnd): SwarmError {
    if (stderr.includes(NO_SESSION)) {
      const [, why = "ssh has failed"] = /.*subprocess ssh: ([^\r\n]*)/s.exec(stderr) ?? [];
      return failure(`root must be able to log in to the sftp server without a question: ${why}`);
    }
    const { credentials, password } = this.#repository;
    const { AWS_DEFAULT_REGION: _, ...keys } = credentials;
    const lines = [...new Set(stderr.split("\n").filter(line => line.trim() !== ""))];
    const said = lines.slice(0, QUOTED_LINES_MAX).join("; ") || `exit code ${code}`;
    const secrets = [...Object.values(keys), password];
    return failure(`restic: ${secrets.reduce((text, one) => text.replaceAll(one, "***"), said)}`);
  }
}
