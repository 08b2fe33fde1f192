import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import type { Clock } from "../../../base/clock.ts";
import { withDeadline } from "../../../base/deadline.ts";
import { SwarmError } from "../../../base/errors.ts";
import { MS_PER_MINUTE } from "../../../base/units.ts";
import { runProgram } from "../../volumes/host/programs.ts";
import { type SftpPlace, sftpPlaceOf } from "../core/address.ts";
import { type BucketFiles, CONTENT } from "./files.ts";

const LIMIT_MS = 5 * MS_PER_MINUTE;
/** In batch mode, sftp echoes each command after this prompt. */
const PROMPT = "sftp>";
const NO_SUCH_FILE = /No such file/;
/**
 * Matches the error messages of `ls`. The exit code is 0 even if the server refuses to read the directory.
 */
const LIST_FAILURE = /readdir|opendir|Can't ls|Couldn't/;

export function loginFailure(why: string): SwarmError {
  return new SwarmError(
    "failed_precondition",
    `root must be able to log in to the sftp server without a question: ${why}`,
  );
}

interface BatchEnd {
  readonly isDone: boolean;
  readonly lines: readonly string[];
  readonly stderr: string;
}

/** Runs OpenSSH's `sftp`, which logs in with the same settings as the `ssh` that restic runs. */
export class SftpFiles implements BucketFiles {
  readonly #place: SftpPlace;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;

  constructor(address: string, clock: Clock, signal: AbortSignal) {
    this.#place = sftpPlaceOf(address);
    this.#clock = clock;
    this.#signal = signal;
  }

  async list(dir: string): Promise<readonly string[]> {
    // Unlike `ls`, `cd` tells a missing directory from a refusal.
    const { isDone, lines, stderr } = await this.#run([`cd ${this.#pathOf(dir)}`, "ls -1"]);
    if (isDone && !LIST_FAILURE.test(stderr)) return lines.filter(line => !line.startsWith(PROMPT));
    // One line of output means that only `cd` was echoed, so `cd` is what has failed.
    if (lines.length === 1 && NO_SUCH_FILE.test(lastLineOf(stderr))) return [];
    throw sftpFailure(stderr);
  }

  async put(paths: readonly string[]): Promise<void> {
    await using dir = await mkdtempDisposable(join(tmpdir(), "swarmd-"));
    const file = join(dir.path, "content");
    await writeFile(file, CONTENT);
    // The hyphen lets a command fail, as `mkdir` does for a directory that exists.
    const commands = paths
      .map(path => this.#pathOf(path))
      .flatMap(path => [`-mkdir ${dirname(path)}`, `put -f "${file}" ${path}`]);
    const { isDone, stderr } = await this.#run(commands);
    if (!isDone) throw sftpFailure(stderr);
  }

  async remove(paths: readonly string[]): Promise<void> {
    if (paths.length === 0) return;
    const { isDone, stderr } = await this.#run(paths.map(path => `-rm ${this.#pathOf(path)}`));
    // With the hyphen, a failed `rm` shows only in the messages. A file that is already gone is no failure.
    const refusal = stderr
      .split("\n")
      .find(line => /delete/.test(line) && !NO_SUCH_FILE.test(line));
    if (!isDone || refusal !== undefined) throw sftpFailure(refusal ?? stderr);
  }

  /** The path on the server. It needs no quoting: addresses and volume names have no special characters. */
  #pathOf(path: string): string {
    const full = join(this.#place.path, path);
    return full.startsWith("/") ? full : `./${full}`;
  }

  async #run(commands: readonly string[]): Promise<BatchEnd> {
    const { login, port } = this.#place;
    const command = ["sftp", "-b", "-", ...(port === "" ? [] : ["-P", port]), "--", login];
    let output = "";
    const script = `${commands.join("\n")}\n`;
    const end = await withDeadline(this.#clock, "sftp", LIMIT_MS, this.#signal, signal =>
      runProgram(command, {
        signal,
        write: async input => void input.write(script),
        read: async stream => {
          output = await text(stream);
        },
      }),
    );
    const lines = output.split("\n").filter(line => line !== "");
    // Without even an echoed command, the login has failed.
    if (lines.length > 0) return { isDone: end.code === 0, lines, stderr: end.stderr };
    throw loginFailure(lastLineOf(end.stderr.replace(/^Connection closed\W*$/gm, "")));
  }
}

/** The error message in sftp's output. Earlier lines may be the server's banner. */
function lastLineOf(stderr: string): string {
  return stderr.trim().split("\n").at(-1)?.trim() || "it has failed without a message";
}

function sftpFailure(stderr: string): SwarmError {
  return new SwarmError("failed_precondition", `sftp: ${lastLineOf(stderr)}`);
}
